//! The flags and arguments that select alerts. They are the same for all commands.

use model::Str;
use notify::{Field, InvalidSelector, Matcher, Matchers, Selector};

use crate::command::{Call, CommandResult, Failure};
use crate::flags::Flag;

pub(crate) const TOPIC: Flag = Flag::value("topic", "PATTERN", "select alerts by topic");
pub(crate) const TASK: Flag = Flag::value("task", "PATTERN", "select alerts by task");
pub(crate) const ALERT: Flag = Flag::value("alert", "PATTERN", "select alerts by ID");
pub(crate) const TAG: Flag = Flag::value(
    "tag",
    "MATCHER",
    "select alerts by tag, such as team=db or 'host!~db[0-9]+'; may be repeated",
);
pub(crate) const LEVEL: Flag =
    Flag::value("level", "LEVEL", "select alerts by level, such as CRITICAL");

/// The arguments of the commands that call [`Call::selectors`].
pub(crate) const MATCHERS_OR_IDS: &str = "[matcher | alert ID or pattern]...";

impl Call {
    /// The selector that the flags describe, with these matchers. One argument may be the ID of a
    /// received alert instead, which would otherwise be taken for matchers that select nothing.
    pub(crate) fn selector(&self, arguments: &[&str]) -> Result<Selector, Failure> {
        let (ids, matchers): (Vec<&str>, Vec<&str>) =
            arguments.iter().partition(|argument| is_received_id(argument));
        match ids[..] {
            [] | [_] => self.selector_with(&matchers, ids.first().copied()),
            _ => Err(Failure::usage("Must provide at most one alert ID")),
        }
    }

    /// Each argument that is no matcher stands for an `-alert`, and gives a selector of its own.
    pub(crate) fn selectors(&self) -> Result<Vec<Selector>, Failure> {
        let (matchers, ids): (Vec<&str>, Vec<&str>) =
            self.arguments().into_iter().partition(|argument| Matchers::are_in(argument));
        if ids.is_empty() {
            return Ok(vec![self.selector(&matchers)?]);
        }
        ids.into_iter().map(|pattern| self.selector_with(&matchers, Some(pattern))).collect()
    }

    /// Advice for a selector without results, if its ID may have been meant as a matcher, like
    /// `k8s.io/name=x`. Trying that unasked could end all alerts, for the ID `http/code!=200`.
    pub(crate) fn advice_on_id(&self, Selector { alert, .. }: &Selector) -> Option<String> {
        let is_ambiguous =
            self.arguments().contains(&&**alert) && Matchers::parse([&**alert]).is_ok();
        is_ambiguous.then(|| {
            format!(
                "{alert} was treated as an alert ID. To select by that tag, use -tag '{alert}'.\n"
            )
        })
    }

    /// Advice for a selector without results, if alerts have a tag that looks like one of its
    /// matchers. A shell removes the quotes from a pasted `"topic"=site/door`.
    pub(crate) async fn advice_on_tags(&self, selector: &Selector) -> String {
        let mut advice = String::new();
        for matcher in selector.matchers.iter() {
            let field = matcher.field();
            let Some(value) = matcher.only_value().filter(|_| !matches!(field, Field::Tag(_)))
            else {
                continue;
            };
            let mut by_tag = Selector::default();
            by_tag.matchers.push(Matcher::exact(Field::Tag(field.to_string()), value));
            let Ok(client) = self.client() else { break };
            if client.alerts(&by_tag, None).await.is_ok_and(|found| !found.alerts.is_empty()) {
                advice.extend([format!(
                    "To select by the tag named {field}, use -tag '{matcher}'.\n"
                )]);
            }
        }
        advice
    }

    fn selector_with(&self, matchers: &[&str], alert: Option<&str>) -> Result<Selector, Failure> {
        let flags = self.line.flags.iter().map(|(name, value)| (*name, value.as_str()));
        let matchers = matchers.iter().map(|matcher| ("match", *matcher));
        let alert = alert.map(|pattern| (ALERT.name, pattern));
        let selector = Selector::parse(flags.chain(matchers).chain(alert))?;
        match selector.contradiction() {
            Some(contradiction) => Err(InvalidSelector::Contradiction(contradiction).into()),
            None => Ok(selector),
        }
    }
}

fn is_received_id(argument: &str) -> bool {
    let digits = alert::received::fingerprint(argument);
    digits.len() == 16 && u64::from_str_radix(digits, 16).is_ok() && !Matchers::are_in(argument)
}

/// Applies a change to the selected alerts, and prints their ids after the word `done`. Fails if a
/// selector matches no alert in the state `needed`.
pub(crate) async fn change_alerts(
    call: &Call,
    needed: &str,
    done: &str,
    change: impl AsyncFn(&Selector) -> Result<Vec<Str>, client::Error>,
) -> CommandResult {
    let lines = async |selector: &Selector| Ok(report_lines(done, &change(selector).await?));
    change_and_report(call, needed, lines).await
}

pub(crate) fn report_lines(done: &str, ids: &[Str]) -> String {
    let mut lines = String::new();
    lines.extend(ids.iter().map(|id| format!("{done} {id}\n")));
    lines
}

/// Like [`change_alerts`], for a change that returns its own [`report_lines`].
pub(crate) async fn change_and_report(
    call: &Call,
    needed: &str,
    change: impl AsyncFn(&Selector) -> Result<String, client::Error>,
) -> CommandResult {
    let mut changed = String::new();
    let mut unmatched = Vec::new();
    let mut advice = String::new();
    for selector in call.selectors()? {
        selector.validate()?;
        let lines = change(&selector).await?;
        if lines.is_empty() {
            unmatched.push(selector.to_string());
            advice.extend(call.advice_on_id(&selector));
            advice += &call.advice_on_tags(&selector).await;
        }
        changed += &lines;
    }
    if unmatched.is_empty() {
        return Ok(changed.into());
    }
    let unmatched = unmatched.join(", or ");
    let error = format!("no {needed} alert matches {unmatched}: see `kapacitor list alerts`");
    Err(format!("{error}\n{advice}{changed}").trim_end().to_owned().into())
}

impl From<InvalidSelector> for Failure {
    fn from(error: InvalidSelector) -> Self {
        Self::Usage(error.to_string())
    }
}
