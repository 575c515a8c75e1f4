//! What becomes of the reports when their handler is edited or deleted.

use std::sync::Arc;

use alert::{Event, Farewell, GroupKey, HandlerName, Insertions, Level, Report, ReportedAlert};
use model::{Duration, Str, Time};

use super::group::Group;
use super::{Facts, Reporter, message};
use crate::Policy;

/// No farewell waits for longer than this.
const FAREWELL_TIME: Duration = Duration::from_secs(3600);

impl Reporter {
    /// The IDs of a handler's groups, each with the level that its receiver has.
    pub fn groups_of(&self, name: &HandlerName) -> impl Iterator<Item = (&Str, Level)> {
        let groups = self.groups.values().filter(move |group| group.handler == *name);
        groups.map(|group| (&group.id, group.level))
    }

    /// Keeps the report of a group for its farewell, even if its handler is gone.
    pub fn await_farewell(&mut self, now: Time, key: GroupKey) {
        if let Some(group) = self.groups.get_mut(&key) {
            group.kept_until = now.plus(FAREWELL_TIME);
        }
    }

    /// The message that ends all alerts in a group's report. Returns `None` if none is firing.
    /// `policy` is that of the handler which has sent them.
    pub fn compose_farewell(
        &self,
        facts: &Facts<'_>,
        key: GroupKey,
        policy: &Policy,
        farewell: Farewell,
    ) -> Option<Event> {
        let Group { handler, id, key: tags, report, .. } = self.groups.get(&key)?;
        let mut emptied = Group::new(handler.clone(), id.clone(), tags.clone());
        emptied.set_report(facts.now, report.clone()?);
        emptied.trust_states();
        let mut event = message::compose(facts, policy, &emptied, &self.zone)?.event;

        let what = match farewell {
            Farewell::HandlerDeleted | Farewell::TopicDeleted => "was deleted",
            Farewell::HandlerChanged => "was changed and no longer sends this notification",
        };
        let body = Arc::make_mut(&mut event.body);
        body.message =
            format!("The handler {handler} {what}. Its alerts may still be firing.").into();
        body.insertions = Insertions::whole();
        Arc::make_mut(event.group.as_mut()?).has_own_message = true;
        Some(event)
    }

    /// The next report of a group, with all alerts ended. Returns `None` if none is firing.
    pub fn emptied_report(&self, now: Time, key: GroupKey) -> Option<Report> {
        let report = self.report(key).filter(|report| report.level() != Level::Ok)?;
        let ended = |alert: &ReportedAlert| ReportedAlert { level: Level::Ok, ..alert.clone() };
        Some(report.followed_by(now, report.alerts.iter().map(ended)))
    }

    /// The report of an alert that a handler sent before it had `notify`.
    pub fn adopted_report(&self, now: Time, name: &HandlerName, state: &Event) -> Report {
        let HandlerName { topic, handler } = name.clone();
        let group = state.body.key().clone();
        let known = self.report(GroupKey::new(&topic, &handler, &group)).cloned();
        let before = known.unwrap_or(Report {
            topic,
            handler,
            group,
            key: None,
            at: Time::default(),
            alerts: Vec::new(),
            senders: Vec::new(),
            is_uncertain: false,
        });
        let body = &state.body;
        // All members compute the same report, and reminders count from the last event.
        let at = body.time.min(now);
        let (id, level, position) = (body.key().clone(), body.level, body.position);
        before.followed_by(at, [ReportedAlert { id, level, position, at, tags: None }].into_iter())
    }
}
