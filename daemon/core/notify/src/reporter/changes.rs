//! What becomes of the reports when their handler is edited or deleted.

use std::sync::Arc;

use alert::{
    Event, Farewell, GroupKey, HandlerName, Insertions, Level, Position, Report, ReportedAlert,
};
use model::{Duration, Str, Time};

use super::group::Group;
use super::{Facts, Message, Reporter, message};
use crate::Policy;

/// No farewell waits for longer than this.
pub const FAREWELL_TIME: Duration = Duration::from_secs(24 * 3600);

impl Reporter {
    /// The IDs of a handler's groups, each with the level that its receiver has.
    pub fn groups_of(&self, name: &HandlerName) -> impl Iterator<Item = (&Str, Level)> {
        let groups = self.groups.values().filter(move |group| group.handler == *name);
        groups.map(|group| (&group.id, group.level))
    }

    /// Holds back the messages of a handler that has a new receiver. The alerts that become due in
    /// the meantime, and end before `until`, aren't sent: the same change may be ending them.
    pub fn settle(&mut self, now: Time, name: &HandlerName, until: Time) {
        for group in self.groups.values_mut().filter(|group| group.handler == *name) {
            group.settling = now..until;
        }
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
            Farewell::HandlerChanged | Farewell::Outdated => {
                "was changed and no longer sends this notification"
            }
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

    /// The report of a group after an attempt that got no response, so that the receiver may have
    /// either this message or the last one. Alerts that only this one has are listed at the lowest
    /// level, so that their true levels are still news.
    pub fn doubtful_report(&self, now: Time, message: &Message) -> Report {
        let attempted = message.report(now);
        let known = self.report(attempted.group_key());
        let firing = |alert: &&ReportedAlert| alert.level != Level::Ok;
        let mut alerts: Vec<_> =
            known.iter().flat_map(|known| &known.alerts).filter(firing).cloned().collect();
        alerts.extend(attempted.alerts.iter().filter(firing).map(|alert| ReportedAlert {
            level: Level::Info,
            position: Position::FIRST,
            ..alert.clone()
        }));
        alerts.sort_by(|a, b| a.id.cmp(&b.id));
        alerts.dedup_by(|later, earlier| later.id == earlier.id);
        // The report of a later attempt must outrank it, also by another member's clock.
        let at =
            known.map_or(now.minus(Duration::from_secs(60)), |known| known.at.plus(Duration(1)));
        Report { at, alerts, is_uncertain: true, ..attempted }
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
