//! Arbitrary input from users or the network never causes a panic.

use proptest::prelude::*;

use crate::{Event, Glob, HandlerSpec};

proptest! {
    #[test]
    fn random_bytes_are_no_event_or_a_readable_one(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        if let Ok(event) = postcard::from_bytes::<Event>(&bytes) {
            let _ = (event.alert_data(), event.weight());
        }
        let _ = HandlerSpec::from_json(&bytes);
    }

    #[test]
    fn random_patterns_answer_for_random_ids(pattern in r"[\[\]\\*?^a-c/-]{0,20}", id in "[a-c/*-]{0,20}") {
        if let Ok(glob) = Glob::parse(&pattern) {
            let _ = glob.matches(&id);
        }
    }
}

#[test]
fn an_event_cut_anywhere_is_refused() {
    let event = crate::sample::event("t", "x", crate::Level::Info, 1);
    let wire = postcard::to_allocvec(&event).expect("wire");
    for cut in 0..wire.len() {
        assert!(postcard::from_bytes::<Event>(&wire[..cut]).is_err(), "{cut}");
    }
}
