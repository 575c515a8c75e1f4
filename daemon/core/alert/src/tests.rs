//! Arbitrary input from users or the network never causes a panic.

use proptest::prelude::*;

use crate::{Event, Glob, HandlerSpec};

proptest! {
    #[test]
    fn random_bytes_are_no_event_or_a_readable_one(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        if let Some(event) = Event::from_wire(&bytes) {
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
    let wire = model::wire::encode(&event);
    for cut in 0..wire.len() {
        assert!(Event::from_wire(&wire[..cut]).is_none(), "{cut}");
    }
}
