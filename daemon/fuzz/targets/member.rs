//! A whole member must survive arbitrary frames from a peer. Each call is prefixed with a length byte and is
//! given a tenth of a second.
#![no_main]

use std::time::Duration;

use rpc::{Call, Request};
use sim::{EventName, Settings, World};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut world = World::formed(1, 2, Settings::default());
    world.define(0, "t", "h", None);
    let mut rest = bytes;
    while let Some((length, more)) = rest.split_first() {
        let (frame, more) = more.split_at(usize::from(*length).min(more.len()));
        rest = more;
        if let Ok((_, Request::Frame(frame))) = rpc::decode_request(Call::Frame.path(), frame) {
            world.make_up(1, 0, frame.messages);
            world.run(Duration::from_millis(100));
        }
    }
    let event = EventName::critical("t", "after all", 1);
    world.raise(&[0, 1], &event);
    world.run(Duration::from_mins(1));
    assert!(world.observed.event(&event).is_settled(&"h".into()), "it goes on delivering");
});
