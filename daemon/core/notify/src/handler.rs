//! A topic handler: a validated and compiled spec.

use std::sync::Arc;

use alert::{Event, HandlerMatch, HandlerName, HandlerSpec, Level};
use model::Str;
use receiver::{Action, Destination, KindError};

use crate::matching::Match;
use crate::policy::{InvalidPolicy, Policy};
use crate::route::Verdict;
use crate::{Contradiction, InvalidMatcher, Matcher, Matchers, Mismatch};

#[derive(Clone, Debug)]
pub struct Handler {
    spec: Arc<HandlerSpec>,
    action: Action,
    destination: Destination,
    matching: Option<Match>,
    policy: Option<Arc<Policy>>,
}

/// A spec that cannot be compiled (HTTP 500, `failed to create handler: …`).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandlerError {
    #[error(transparent)]
    Kind(#[from] KindError),
    #[error("{0}")]
    Match(String),
    #[error(transparent)]
    Matcher(#[from] InvalidMatcher),
    #[error(transparent)]
    Policy(#[from] InvalidPolicy),
    /// The handler would publish to the topic that it listens to.
    #[error("handler {handler:?} would publish events from topic {topic:?} back to the same topic")]
    Cycle { handler: String, topic: String },
    #[error("publish and aggregate cannot use secrets: the API shows topics and events unredacted")]
    OpenSecret,
}

impl Handler {
    /// Validates kind and options and compiles the match. [`HandlerSpec::validate`] checks the ids.
    ///
    /// # Errors
    /// If the kind, the options, the match or `notify` is invalid, or they do not fit each other.
    /// [`HandlerError::Cycle`] if the handler would publish to its own topic.
    pub fn compile(spec: Arc<HandlerSpec>) -> Result<Self, HandlerError> {
        let action = Action::parse(&spec.kind, &spec.options)?;
        if action.is_internal() && spec.has_secrets() {
            return Err(HandlerError::OpenSecret);
        }
        if action.targets().contains(&spec.topic.as_str()) {
            let handler = spec.id.clone();
            let topic = spec.topic.clone();
            return Err(HandlerError::Cycle { handler, topic });
        }
        let matching =
            if spec.matching.is_empty() { None } else { Some(Match::compile(&spec.matching)?) };
        let policy = Policy::for_handler(spec.notify.as_ref(), action.kind)?.map(Arc::new);
        let refuse = |why: &str| Err(InvalidPolicy(why.to_owned()).into());
        if policy.is_some() && action.is_internal() {
            return refuse(
                "publish and aggregate don't send notifications; set notify on the destination \
                 topic's handlers instead",
            );
        }
        if policy.is_none() && action.forwards_acknowledgements() {
            return refuse(
                "forward-acknowledgements needs notify to track the pager's incidents; add \
                 `notify: {}` to the handler",
            );
        }
        if policy.is_some() && compact_lambda(&spec).contains("changed()") {
            return refuse(
                "remove changed() from the match: the handler already sends only changes",
            );
        }
        let destination = action.destination();
        let handler = Self { spec, action, destination, matching, policy };
        handler.check_grouping(&["channel", "chat-id", "to-templates", "to-field", "url"])?;
        Ok(handler)
    }

    /// Checks a handler that is being added or changed: see [`Action::check_new`].
    ///
    /// # Errors
    /// If an option can't be delivered as it's written.
    pub fn check_new(&self) -> Result<(), HandlerError> {
        self.action.check_new()?;
        self.check_grouping(&["to", "teams-list", "recipients-list", "device"])
    }

    /// Checks a `match` that is being added or changed. A stored one loads in any case.
    ///
    /// # Errors
    /// [`HandlerError::Match`] if it has a [`Contradiction`].
    pub fn check_new_match(&self) -> Result<(), HandlerError> {
        self.contradiction().map_or(Ok(()), |found| Err(HandlerError::Match(found.to_string())))
    }

    /// The reason why its matchers accept no alert, if there is one.
    pub fn contradiction(&self) -> Option<Contradiction> {
        let Some(Match::Matchers(matchers)) = &self.matching else { return None };
        matchers.contradiction()
    }

    /// Fails if the alerts of one group could have different recipients in one of these options.
    fn check_grouping(&self, options: &[&'static str]) -> Result<(), HandlerError> {
        let group_by = self.policy().and_then(|policy| policy.group_by.as_ref());
        match group_by.and_then(|tags| ungrouped_address_tag(&self.spec, options, tags)) {
            Some((option, tag)) => Err(InvalidPolicy(format!(
                "{option} depends on the tag {tag:?}, which may differ within a group: add it to group-by"
            ))
            .into()),
            None => Ok(()),
        }
    }

    pub fn spec(&self) -> &Arc<HandlerSpec> {
        &self.spec
    }

    pub fn action(&self) -> &Action {
        &self.action
    }

    /// The number of concurrent first attempts. A log file keeps the order of the topic.
    pub fn parallel(&self) -> usize {
        match &self.action.kind.limits {
            _ if self.action.kind.name == "log" => 1,
            Some(limits) => limits.concurrent,
            None => crate::DeliveryLimits::PARALLEL,
        }
    }

    /// True if a rejected message is never sent again. A program that has failed may still have
    /// done part of its work.
    pub fn is_rejection_final(&self) -> bool {
        self.action.kind.name == "exec"
    }

    /// True if its events are given up after the delivery timeout. A program may act on an event,
    /// which does harm when that is long out of date.
    pub fn events_expire(&self) -> bool {
        self.action.kind.name == "exec"
    }

    /// True for the kind `publish`.
    pub fn publishes(&self) -> bool {
        self.action.kind.name == "publish"
    }

    /// Its `notify` block.
    pub fn policy(&self) -> Option<&Policy> {
        self.policy.as_deref()
    }

    /// True if the handler matches an alert in this state, regardless of earlier events. The state
    /// of the functions in its `match` does not change.
    pub fn takes(&self, event: &Event) -> bool {
        self.exclusion(event).is_none()
            && self.matching.as_ref().is_none_or(|matching| matching.takes(event))
    }

    /// The condition that a received alert fails, whatever the handler's `match` says.
    fn exclusion(&self, event: &Event) -> Option<&'static str> {
        if event.body.is_never_sent() {
            Some("a severity other than none")
        } else if event.body.source.is_received() && self.action.kind.name == "alertmanager" {
            // The alert could come back from there.
            Some("an alert that wasn't posted to /api/v2/alerts")
        } else {
            None
        }
    }

    /// The condition that keeps the handler from [taking](Self::takes) an alert.
    pub fn mismatch(&self, event: &Event) -> Option<Mismatch> {
        if let Some(condition) = self.exclusion(event) {
            return Some(Mismatch::new(condition.to_owned(), &[], event));
        }
        self.matching.as_ref().filter(|matching| !matching.takes(event))?.mismatch(event)
    }

    /// True if the handler would match the alert at a lower level other than OK.
    pub(crate) fn takes_lower_level(&self, event: &Event) -> bool {
        let lower = [Level::Info, Level::Warning].into_iter();
        lower.filter(|level| *level < event.body.level).any(|level| self.takes(&event.at(level)))
    }

    /// False only if the handler is certain not to match the event, whatever came before it.
    pub(crate) fn may_take(&self, event: &Event) -> bool {
        self.exclusion(event).is_none()
            && self.matching.as_ref().is_none_or(|matching| matching.may_take(event))
    }

    pub fn has_match(&self) -> bool {
        self.matching.is_some()
    }

    pub fn destination(&self) -> Destination {
        self.destination
    }

    /// True if its receiver keeps an incident open until it's told of its end.
    pub fn keeps_incidents(&self) -> bool {
        receiver::keeps_incidents(self.action.kind.name)
    }

    /// True if its messages are about groups instead of single alerts.
    pub fn has_groups(&self) -> bool {
        self.policy().is_some_and(|policy| policy.group_by.is_some())
    }

    /// Advice for a `match` that is valid, but probably does not do what its author wants.
    pub fn advice(&self) -> Option<String> {
        typo_advice(&self.spec)
            .or_else(|| severity_advice(&self.spec))
            .or_else(|| self.general_advice().map(str::to_owned))
    }

    fn general_advice(&self) -> Option<&'static str> {
        let lambda = compact_lambda(&self.spec);
        if lambda.contains(r#""==""#) || lambda.contains(r#""!=""#) {
            return Some(
                "its match compares two tags: to compare with a value, use single quotes, as in \
                 \"team\" == 'db'",
            );
        }
        let is_sent = |level| self.takes(&alert::sample::event("", "", level, 0));
        let drops_ends = if let Some(Match::Matchers(matchers)) = &self.matching {
            !matchers.allow_level(Level::Ok)
        } else {
            lambda.contains("level()")
                && !is_sent(Level::Ok)
                && (lambda.contains('"') || Level::ALL.into_iter().any(is_sent))
        };
        match self.action.kind.name {
            _ if !drops_ends || self.policy.is_some() || self.keeps_incidents() => None,
            "aggregate" => None,
            "publish" => Some(
                "its match seems to drop recoveries, so only pagers and handlers with notify get \
                 them in the topics that it publishes to: filter by level in those topics' \
                 handlers instead",
            ),
            _ => Some(
                "its match seems to drop recoveries, so the receiver never learns that an alert \
                 has ended: add `notify: {}` to the handler, so that it sends a recovery for \
                 every alert it has sent",
            ),
        }
    }

    pub fn name(&self) -> HandlerName {
        self.spec.name()
    }

    /// Evaluates the handler's `match`. Without one, every event matches.
    pub fn judge(&self, event: &Event) -> Verdict {
        if self.exclusion(event).is_some() {
            return Verdict::Filtered;
        }
        match self.matching.as_ref().map_or(Ok(true), |matching| matching.matches(event)) {
            Ok(true) => Verdict::Matched,
            Ok(false) => Verdict::Filtered,
            Err(why) => Verdict::MatchFailed(why),
        }
    }
}

/// See [`Matcher::advice`]. Writing a name in quotes shows that the tag is meant.
fn typo_advice(spec: &HandlerSpec) -> Option<String> {
    let HandlerMatch::Matchers(texts) = &spec.matching else { return None };
    let matchers = Matchers::parse(texts.iter().map(String::as_str)).ok()?;
    let is_quoted = |matcher: &Matcher| {
        let quoted = format!("\"{}\"", matcher.field());
        texts.iter().any(|text| text.contains(&quoted))
    };
    matchers.iter().filter(|matcher| !is_quoted(matcher)).find_map(Matcher::advice)
}

/// Alertmanager's routes select levels with the label `severity`, which is an ordinary tag here.
/// Writing the name in quotes shows that the tag is meant.
fn severity_advice(spec: &HandlerSpec) -> Option<String> {
    let HandlerMatch::Matchers(texts) = &spec.matching else { return None };
    let unquoted = texts.iter().filter(|text| !text.contains("\"severity\""));
    let matchers = Matchers::parse(unquoted.map(String::as_str)).ok()?;
    let matcher = matchers.iter().find(|matcher| matcher.field().to_string() == "severity")?;

    // An exception such as `severity!=info` has to hold for both spellings.
    let is_exception = matcher.accepts("");
    let names = [Level::Info, Level::Warning, Level::Critical].map(Level::name);
    let is_selected = |name: &&str| {
        let results = [matcher.accepts(name), matcher.accepts(&name.to_lowercase())];
        if is_exception { !results.contains(&false) } else { results.contains(&true) }
    };
    let replacement = match names.into_iter().filter(is_selected).collect::<Vec<_>>()[..] {
        [level] => format!("level={level}"),
        [lower, higher] => format!("level=~{lower}|{higher}"),
        // The matcher doesn't tell levels apart.
        _ => return None,
    };
    Some(format!(
        "{matcher} tests a tag named severity, not the alert's level: write {replacement}, or put \
         \"severity\" in quotes if your alerts have that tag"
    ))
}

/// The first option that chooses the recipient by a tag that is not among `group_by`, and that tag.
fn ungrouped_address_tag(
    spec: &HandlerSpec,
    options: &[&'static str],
    group_by: &[Str],
) -> Option<(&'static str, String)> {
    options.iter().find_map(|&option| {
        // `.Tags "team"` or `.Tags.team`, here within JSON.
        let text = spec.options.get(option)?.to_string();
        let names = text.split(".Tags").skip(1).filter_map(|rest| {
            rest.trim_start_matches([' ', '.', '\\', '"']).split([' ', '\\', '}', ')']).next()
        });
        let ungrouped = names
            .filter(|name| !name.is_empty())
            .find(|name| !group_by.iter().any(|tag| **tag == **name))?;
        Some((option, ungrouped.to_owned()))
    })
}

/// The lambda of a handler without its white space. Empty if it has none.
fn compact_lambda(spec: &HandlerSpec) -> String {
    match &spec.matching {
        HandlerMatch::Matchers(_) => String::new(),
        HandlerMatch::Lambda(lambda) => lambda.replace(char::is_whitespace, ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn handler(json: &str) -> Result<Handler, String> {
        let spec = HandlerSpec::from_json(json.as_bytes()).expect("json");
        Handler::compile(Arc::new(spec)).map_err(|e| e.to_string())
    }

    #[test]
    fn a_handler_that_would_misroute_is_refused_or_gets_advice() {
        let slack = r##""kind": "slack", "options": {"channel": "#{{ index .Tags \"team\" }}"}"##;
        let publish = r#""kind": "publish", "options": {"topics": ["b"]}"#;
        let pager = r#""kind": "pagerduty2", "options": {"forward-acknowledgements": true}"#;
        for (kind, fields, expect) in [
            (pager, r#""match": ["team=db"]"#, "forward-acknowledgements needs notify"),
            (pager, r#""notify": {}"#, "fine"),
            (r#""kind": "pagerduty2""#, r#""match": ["level=CRITICAL"]"#, "fine"),
            (slack, r#""notify": {"group-by": ["dc"]}"#, "channel depends on the tag \"team\""),
            (slack, r#""notify": {"group-by": ["dc", "team"]}"#, "fine"),
            (slack, r#""match": "changed()", "notify": {}"#, "remove changed()"),
            (slack, r#""match": "level() >= WARNING""#, "add `notify: {}`"),
            (slack, r#""match": "level() >= WARNING", "notify": {}"#, "fine"),
            (slack, r#""match": "level() != INFO""#, "fine"),
            (slack, r#""match": "\"team\" == \"db\"""#, "compares two tags"),
            (publish, r#""match": "level() == CRITICAL""#, "only pagers and handlers with notify"),
            (slack, r#""match": ["team=db", "level=CRITICAL"]"#, "add `notify: {}`"),
            (slack, r#""match": ["team=db", "level=CRITICAL"], "notify": {}"#, "fine"),
            (slack, r#""match": ["team=db", "level!=INFO"]"#, "fine"),
            (slack, r#""match": ["team=db", "host=~a("]"#, "`host=~a(` at column 8: unclosed"),
            (slack, r#""match": ["topic=orders"]"#, "write \"topic\" in quotes"),
            (slack, r#""match": "team=db""#, "write matchers as a list"),
            (slack, r#""match": ["team=db, severity=critical"]"#, "write level=CRITICAL, or"),
            (slack, r#""match": ["severity!=info"]"#, "write level=~WARNING|CRITICAL, or"),
            (slack, r#""match": ["\"severity\"=critical"]"#, "fine"),
            (slack, r#""match": ["severity=err"]"#, "fine"),
            (slack, r#""match": ["severity=*"]"#, "fine"),
            (slack, r#""match": ["Level=CRITICAL"]"#, "write level in lower case"),
            (slack, r#""match": ["\"Level\"=CRITICAL"]"#, "fine"),
            (publish, r#""notify": {}"#, "publish and aggregate don't send"),
        ] {
            let compiled = handler(&format!(r#"{{"id": "h", "topic": "a", {kind}, {fields}}}"#));
            let said = compiled.map_or_else(
                |error| error,
                |handler| handler.advice().unwrap_or_else(|| "fine".to_owned()),
            );
            assert!(said.contains(expect), "{fields}: {said}");
        }
    }

    #[test]
    fn a_match_with_a_contradiction_loads_but_is_refused_as_a_new_one() {
        let json = r#"{"id": "h", "topic": "a", "kind": "slack", "match": ["a=1", "a=2"]}"#;
        let stored = handler(json).expect("it loads");
        assert!(matches!(stored.check_new_match(), Err(HandlerError::Match(_))));
    }

    #[test]
    fn an_event_must_pass_all_matchers() {
        // An event of task `al` over `kiln,bay=a`.
        let event = |id: &str, level| alert::sample::event("a", id, level, 5);
        let slow = Verdict::MatchFailed("the matchers had too much text to process".to_owned());
        for (matchers, event, expect) in [
            (r#"["bay=a", "level=CRITICAL"]"#, event("x", Level::Critical), Verdict::Matched),
            (r#"["bay=a", "level=CRITICAL"]"#, event("x", Level::Warning), Verdict::Filtered),
            (r#"["alertname=al", "team=db"]"#, event("x", Level::Critical), Verdict::Filtered),
            ("[]", event("x", Level::Ok), Verdict::Matched),
            (r#"["alert!~.*y"]"#, event(&"x".repeat(900_000), Level::Critical), slow),
        ] {
            let json =
                format!(r#"{{"id": "h", "topic": "a", "kind": "slack", "match": {matchers}}}"#);
            assert_eq!(handler(&json).expect(matchers).judge(&event), expect, "{matchers}");
        }
    }

    #[test]
    fn a_mismatch_names_only_the_condition_that_failed() {
        // An event of task `al` over `kiln,bay=a`.
        let event = alert::sample::event("a", "x", Level::Warning, 5);
        for (matching, expected) in [
            (r#"["bay=a", "level=WARNING"]"#, ""),
            (r#"["task=al", "bay=b", "level=WARNING"]"#, "bay=b, but the alert has bay=a"),
            (r#"["severity=critical"]"#, "severity=critical, but the alert has no severity tag"),
            (
                r#""\"bay\" == 'a' AND level() == CRITICAL AND changed()""#,
                "level() == CRITICAL, but the alert has level=WARNING",
            ),
            (
                r#""\"bay\" == 'b' OR \"bay\" == 'c'""#,
                r#""bay" == 'b' OR "bay" == 'c', but the alert has bay=a"#,
            ),
            (r#""alertDuration() > 1h""#, "alertDuration() > 1h"),
        ] {
            let json =
                format!(r#"{{"id": "h", "topic": "a", "kind": "slack", "match": {matching}}}"#);
            let found = handler(&json).expect(matching).mismatch(&event);
            let expected = (!expected.is_empty()).then(|| format!("requires {expected}"));
            assert_eq!(found.map(|mismatch| mismatch.to_string()), expected, "{matching}");
        }
    }

    #[test]
    fn publishing_to_its_own_topic_is_refused() {
        let got =
            handler(r#"{"id":"p","topic":"a","kind":"publish","options":{"topics":["b","a"]}}"#);
        let text = "handler \"p\" would publish events from topic \"a\" back to the same topic";
        assert_eq!(got.err().as_deref(), Some(text));
    }
}
