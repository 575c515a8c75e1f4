//! `publish`: republishes the event to other topics, in order.

use crate::parameter::option;
use crate::{Form, HandlerKind, Options, Work};

pub(super) static PUBLISH: HandlerKind = HandlerKind {
    options: &[option("topics", Form::Texts)],
    check,
    ..HandlerKind::new("publish", Work::Collect)
};

fn check(options: &Options) -> Result<(), String> {
    let topics = options.texts("topics");
    if topics.is_empty() {
        return Err("publish needs at least one topic".to_owned());
    }
    if topics.contains(&"") {
        return Err("publish topic must not be empty".to_owned());
    }
    Ok(())
}
