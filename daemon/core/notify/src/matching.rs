//! `match`: the matchers or the lambda that select the events of a handler.
//!
//! In a lambda, references are tags of the event, and the levels are constants. In addition to the
//! usual functions there are `changed()`, `level()`, `name()`, `taskName()` and `alertDuration()`.
//! `now()` is the event's time, so that all members get the same result.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use alert::{Event, HandlerMatch};
use model::{Str, Time};
use tick::ast::{BinaryOp, Expr, ExprKind};
use tick::lambda::{Compiled, Env, Expected, Extra, Found, FunctionState, LKind, LValue, Scope};
use tick::limit::Work;

use crate::{Field, HandlerError, Matchers, Mismatch};

/// Bytes of text that a match may process per event. This is less than for other lambdas because
/// one thread evaluates all matches.
const MAX_WORK: usize = 1 << 20;

/// A compiled `match`.
#[derive(Clone, Debug)]
pub(crate) enum Match {
    Matchers(Matchers),
    Lambda(Lambda),
}

impl Match {
    pub(crate) fn compile(written: &HandlerMatch) -> Result<Self, HandlerError> {
        match written {
            HandlerMatch::Matchers(texts) => {
                let matchers = Matchers::parse(texts.iter().map(String::as_str))?;
                // Whoever writes this means the tag, which Kafka and MQTT inputs have.
                if let Some(matcher) = matchers.iter().find(|one| *one.field() == Field::Topic) {
                    return Err(HandlerError::Match(format!(
                        "`{matcher}` tests the handler's own topic; for a tag, write \"topic\" in quotes"
                    )));
                }
                Ok(Self::Matchers(matchers))
            }
            HandlerMatch::Lambda(text) => match Lambda::compile(text.trim()) {
                Ok(lambda) => Ok(Self::Lambda(lambda)),
                Err(_) if Matchers::are_in(text) && Matchers::parse([&**text]).is_ok() => {
                    Err(HandlerError::Match(
                        "write matchers as a list, such as [team=db, level=CRITICAL]".to_owned(),
                    ))
                }
                Err(error) => Err(HandlerError::Match(error)),
            },
        }
    }

    /// True if the handler gets the event. Callers treat an error as false.
    pub(crate) fn matches(&self, event: &Event) -> Result<bool, String> {
        match self {
            Self::Matchers(matchers) => matchers
                .accept_event(event, MAX_WORK)
                .ok_or_else(|| "the matchers had too much text to process".to_owned()),
            Self::Lambda(lambda) => lambda.matches(event),
        }
    }

    /// Like [`Self::matches`] for the first event of an alert.
    pub(crate) fn takes(&self, event: &Event) -> bool {
        match self {
            Self::Matchers(_) => self.matches(event) == Ok(true),
            Self::Lambda(lambda) => lambda.takes(event),
        }
    }

    /// False only if [`Self::matches`] is certain to reject the event, whatever came before it.
    pub(crate) fn may_take(&self, event: &Event) -> bool {
        match self {
            Self::Matchers(_) => self.matches(event) != Ok(false),
            Self::Lambda(lambda) => {
                let rejects = |changed| {
                    lambda.test(&mut FunctionState::default(), event, changed) == Ok(false)
                };
                lambda.code.is_stateful() || !(rejects(true) && rejects(false))
            }
        }
    }

    /// The first condition that fails, for an event that [`Self::takes`] rejects.
    pub(crate) fn mismatch(&self, event: &Event) -> Option<Mismatch> {
        match self {
            Self::Matchers(matchers) => matchers.mismatch(event),
            Self::Lambda(lambda) => lambda.mismatch(event),
        }
    }
}

/// A compiled match expression. Clones share the state of stateful functions.
#[derive(Clone)]
pub(crate) struct Lambda {
    text: Arc<str>,
    code: Compiled,
    state: Arc<Mutex<FunctionState>>,
}

/// The additional functions and constants of a match.
const EXTRA: Extra = Extra {
    functions: &[
        ("changed", LKind::Bool),
        ("level", LKind::Int),
        ("name", LKind::Str),
        ("taskName", LKind::Str),
        ("alertDuration", LKind::Duration),
    ],
    constants: &[("OK", 0), ("INFO", 1), ("WARNING", 2), ("CRITICAL", 3)],
};

impl Lambda {
    /// The error is a complete message.
    fn compile(text: &str) -> Result<Self, String> {
        let lambda =
            tick::parse_lambda(text).map_err(|e| format!("invalid match expression: {e}"))?;
        let code =
            Compiled::with_extra(&lambda, Expected::Bool, EXTRA).map_err(|e| e.to_string())?;
        Ok(Self { text: text.into(), code, state: Arc::default() })
    }

    fn matches(&self, event: &Event) -> Result<bool, String> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        self.test(&mut state, event, event.changed())
    }

    fn takes(&self, event: &Event) -> bool {
        self.test(&mut FunctionState::default(), event, true) == Ok(true)
    }

    /// Narrows the lambda down to the first operand of `AND` that is false.
    fn mismatch(&self, event: &Event) -> Option<Mismatch> {
        let text = |expr: &Expr| tick::Lambda { expr: expr.clone().into() }.to_string();
        let whole = tick::parse_lambda(&self.text).ok()?;
        let mut failed: &Expr = &whole.expr;
        while let ExprKind::Binary { op: BinaryOp::And, left, right, .. } = &failed.kind {
            failed = if Self::compile(&text(left)).ok()?.takes(event) { right } else { left };
        }

        let mut tested = Vec::new();
        for part in failed.walk() {
            let field = match &part.kind {
                ExprKind::Reference(name) => Field::Tag(name.to_string()),
                ExprKind::Call(call) if &*call.name == "level" => Field::Level,
                ExprKind::Call(call) if &*call.name == "taskName" => Field::Task,
                _ => continue,
            };
            if !tested.contains(&field) {
                tested.push(field);
            }
        }
        Some(Mismatch::new(text(failed), &tested, event))
    }

    /// Evaluates the lambda. Missing tags are first left missing, for `isPresent`. If that fails,
    /// the lambda is evaluated again with empty strings in their place.
    fn test(
        &self,
        state: &mut FunctionState,
        event: &Event,
        changed: bool,
    ) -> Result<bool, String> {
        let zone = jiff::tz::TimeZone::UTC;
        let env = Env { now: event.body.time, zone: &zone, seed: 0, work: &Work::new(MAX_WORK) };
        let mut test =
            |missing_tag| self.code.test(state, &EventScope { event, changed, missing_tag }, &env);
        test(None).or_else(|error| test(Some(Str::default())).map_err(|_| error.to_string()))
    }
}

impl fmt::Debug for Lambda {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Lambda").field(&self.text).finish()
    }
}

struct EventScope<'a> {
    event: &'a Event,
    changed: bool,
    /// The value of a tag that the event lacks.
    missing_tag: Option<Str>,
}

impl Scope for EventScope<'_> {
    fn lookup(&self, name: &str) -> Found<'_> {
        let tag = self.event.body.data.alert_tags().get(name);
        tag.or(self.missing_tag.as_ref()).map_or(Found::Missing, Found::Tag)
    }

    fn time(&self) -> Option<Time> {
        Some(self.event.body.time)
    }

    fn names(&self) -> Vec<String> {
        self.event.body.data.alert_tags().iter().map(|(key, _)| key.to_string()).collect()
    }

    fn call(&self, function: &str) -> Option<LValue> {
        let body = &self.event.body;
        Some(match function {
            "changed" => LValue::Bool(self.changed),
            "level" => LValue::Int(i64::from(body.level.number())),
            "name" => LValue::Str(body.data.name.clone()),
            "taskName" => LValue::Str(body.data.task.clone()),
            "alertDuration" => LValue::Duration(body.duration),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use alert::sample::event;

    use super::*;

    #[test]
    fn matches_judge_tags_levels_and_changes() {
        // A CRITICAL event of task `al` over `kiln,bay=a`, new to the topic.
        let event = event("t", "x", Level::Critical, 5);
        for (text, wanted) in [
            ("changed() == TRUE", Ok(true)),
            ("changed() == TRUE AND level() >= WARNING", Ok(true)),
            ("level() == INFO", Ok(false)),
            ("\"bay\" == 'a'", Ok(true)),
            ("\"bay\" =~ /^b/", Ok(false)),
            ("name() == 'kiln' AND taskName() == 'al'", Ok(true)),
            ("\"alertname\" == 'al'", Ok(true)),
            ("\"gone\" == 'a'", Ok(false)),
            ("\"gone\" != 'a' AND \"gone\" == ''", Ok(true)),
            ("isPresent(\"gone\")", Ok(false)),
            ("alertDuration() >= 2s", Ok(false)),
            ("strHasPrefix(\"bay\", 'a')", Ok(true)),
        ] {
            let matching = Lambda::compile(text).expect(text);
            assert_eq!(matching.matches(&event), wanted, "{text}");
        }
        for text in ["level()", "\"gone\" > 5"] {
            let matching = Lambda::compile(text).expect(text);
            assert!(matching.matches(&event).is_err(), "{text}");
        }
    }

    #[test]
    fn wrong_expressions_are_refused_at_creation() {
        let error = |text: &str| Lambda::compile(text).expect_err(text);
        assert!(error("level( ==").starts_with("invalid match expression: "));
        assert_eq!(error("level() == HIGH"), "unknown identifier \"HIGH\"");
        for (text, expect) in [
            ("levl() >= WARNING", "undefined function: \"levl\", did you mean \"level\"?"),
            ("level(1) >= WARNING", "function \"level\" takes no arguments"),
        ] {
            assert_eq!(error(text), expect, "{text}");
        }
    }

    /// The event is replayed after a restart, so it must not crash the member.
    #[test]
    fn a_match_that_takes_any_memory_or_time_is_an_error_of_the_event() {
        let by = "x".repeat(1_000);
        let long = |text: &str| format!("strReplace({text}, '', '{by}', -1)");
        let event = event("t", "x", Level::Critical, 5);
        for (text, expect) in [
            (format!("{} == ''", long(&long("\"bay\""))), "the resulting string exceeds 1 MiB"),
            (format!("{} =~ /(?:x?){{1000}}y/", long("\"bay\"")), "processes too much text"),
        ] {
            let matching = Lambda::compile(&text).expect("valid");
            let error = matching.matches(&event).expect_err("too long");
            assert!(error.ends_with(expect), "{error}");
        }
    }

    #[test]
    fn stateful_functions_keep_their_state() {
        let matching = Lambda::compile("count() > 1").expect("valid");
        let event = event("t", "x", Level::Info, 1);
        assert_eq!(matching.matches(&event), Ok(false));
        assert_eq!(matching.clone().matches(&event), Ok(true));
    }

    proptest::proptest! {
        #[test]
        fn random_matches_compile_or_are_refused(text in "[a-z\"'()<>=&|! 0-9]{0,40}") {
            let _ = Lambda::compile(&text);
        }
    }
}
