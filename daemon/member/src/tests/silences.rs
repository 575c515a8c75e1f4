//! A silence holds an alert back until its time is over.

use std::time::Duration;

use model::Time;
use notify::{Selector, Silence};
use rpc::SpecKey;

use super::world::{EPOCH, World};
use crate::Command;

const SECOND: Duration = Duration::from_secs(1);
const LENGTH: Duration = Duration::from_mins(10);

#[test]
fn an_alert_is_sent_once_when_its_silence_ends_also_after_a_restart() {
    let mut world = World::new(1);
    world.put_handler(0, "cpu", "h", "post");
    let selector = Selector { topic: "cpu".to_owned(), ..Selector::default() };
    let end = Time(EPOCH + LENGTH.as_nanos() as i64);
    let silence = Silence { selector, end, ..Silence::default() };
    let text = serde_json::to_string(&silence).expect("plain data").into();
    let share = Command::Share(vec![(SpecKey::Silence { id: "s".into() }, Some(text))]);
    world.command(0, share).expect("shared");
    world.raise(&[0], "cpu", "a", 1);
    world.run(SECOND);

    world.kill(0);
    world.start(0);
    world.run(LENGTH.saturating_sub(world.now + SECOND));
    assert!(world.sent.is_empty());
    world.run(2 * SECOND);
    assert_eq!(world.copies().into_values().collect::<Vec<_>>(), [1]);
}
