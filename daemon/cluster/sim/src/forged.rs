//! A member must survive arbitrary frames from a peer. The fuzz target `member` supplies them.

use std::time::Duration;

use rpc::{Call, Request};

use crate::{EventName, Settings, World};

/// Sends a member frames, one every tenth of a second. Each frame in `bytes` is prefixed with a
/// length byte.
///
/// # Panics
/// Unless the member still delivers alerts afterwards.
pub fn survive(bytes: &[u8]) {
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
}
