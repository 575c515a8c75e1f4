//! `aggregate`: publishes one summary per interval to another topic. Its state is
//! `notify::Aggregate`.

use model::Duration;
use template::{Mode, Object, Template, Value};

use crate::parameter::option;
use crate::{Form, HandlerKind, Options, Work};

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
    check_message(options.text("message"))
}

/// Validates the message template of an `aggregate` handler.
fn check_message(text: &str) -> Result<(), String> {
    Template::parse("message", text, Mode::Text)?
        .check(&Summary { count: 1, interval: Duration(1) })
}

/// The data of the message template.
pub struct Summary {
    pub count: u64,
    pub interval: Duration,
}

impl Object for Summary {
    fn fields(&self) -> &'static [&'static str] {
        &["Count", "Interval"]
    }

    fn field(&self, name: &str) -> Option<Value> {
        match name {
            "Count" => Some(Value::Int(self.count as i64)),
            "Interval" => Some(Value::Duration(self.interval.0)),
            _ => None,
        }
    }
}
