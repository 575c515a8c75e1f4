//! `aggregate`: publishes one summary per interval to another topic. Its state is
//! [`crate::Aggregate`].

use super::parameter::option;
use super::{Form, HandlerKind, Options, Work};

pub(super) static AGGREGATE: HandlerKind = HandlerKind {
    options: &[
        option("id", Form::Text),
        option("interval", Form::Duration),
        option("topic", Form::Text),
        option("message", Form::Text),
    ],
    check,
    ..HandlerKind::new("aggregate", Work::Collect)
};

fn check(options: &Options) -> Result<(), String> {
    if options.duration("interval").0 <= 0 {
        return Err("aggregate interval must be positive".to_owned());
    }
    if options.text("topic").is_empty() {
        return Err("aggregate topic must not be empty".to_owned());
    }
    crate::aggregate::check_message(options.text("message"))
}
