//! The report of each group: merges those that members send, and looks them up.

use alert::{Event, GroupKey, HandlerName, Level, Report};
use model::{Str, Time};

use super::candidate::SavedAlert;
use super::group::{self, Group};
use super::tracking::group_for;
use super::{Reporter, ReporterOutput};

impl Reporter {
    /// Takes the report of a message that any member has sent. Returns false if it is outdated.
    /// Otherwise, a message that was due for its group no longer is.
    pub fn merge(&mut self, now: Time, report: Report) -> bool {
        let key = report.group_key();
        let report = self.report(key).map(|known| known.merged_with(&report)).unwrap_or(report);
        let is_expired = group::expiry(&report) <= now && report.level() == Level::Ok;
        if is_expired || self.report(key) == Some(&report) {
            return false;
        }
        let name = report.handler_name();
        let new = || Group::new(name.clone(), report.group.clone(), report.key.clone());
        let group = self.groups.entry(key).or_insert_with(new);
        self.digest ^= report.hash() ^ group.report.as_ref().map_or(0, Report::hash);
        let has_grown = group.grows_with(&report);
        let settled = group.set_report(now, report);
        group.wake_by(now, key, &mut self.timers);
        if has_grown {
            self.skip_acknowledgements(key, now);
        }
        for id in settled {
            self.remove_candidate(now, &name, &id);
            self.outputs.push_back(ReporterOutput::Save(SavedAlert::none(&name, id)));
        }
        true
    }

    /// True if the handler has last reported an alert as firing. The alert must be firing, or have
    /// just been observed to end.
    pub fn has_reported(&self, name: &HandlerName, event: &Event) -> bool {
        let Some(policy) = self.policy(name) else { return false };
        let (group, _) = group_for(name, policy, event);
        let report = self.report(GroupKey::new(&name.topic, &name.handler, &group));
        let reported = report.and_then(|report| report.alert(event.body.key()));
        reported.is_some_and(|alert| alert.level != Level::Ok)
    }

    /// The ids of the alerts in a group whose current level is not in its report.
    pub fn differences(&self, key: GroupKey) -> Vec<Str> {
        self.groups.get(&key).map_or_default(Group::differences)
    }

    pub fn report(&self, key: GroupKey) -> Option<&Report> {
        self.groups.get(&key)?.report.as_ref()
    }

    /// All reports in the order of their keys, starting at `from`.
    pub fn reports_from(&self, from: GroupKey) -> impl Iterator<Item = (GroupKey, &Report)> {
        self.groups.range(from..).filter_map(|(key, group)| Some((*key, group.report.as_ref()?)))
    }

    /// A hash of all reports. It is equal on members that have the same reports.
    pub fn digest(&self) -> u64 {
        self.digest
    }
}
