//! Sends a member's own problems to the others.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use member::Member;
use model::{BootGeneration, MemberId, Str};
use rpc::{Answer, Call, Question, Refusal, Reply};

use super::{Problems, Report};
use crate::app::App;
use crate::net::ask::ask_others;

/// The value of [`Question::about`].
pub(crate) const PROBLEMS: &str = "problems";

/// Interval between checks for changes.
const PAUSE: Duration = Duration::from_secs(1);

impl Problems {
    /// Accepts the report of another member.
    pub(crate) fn take(&self, from: MemberId, json: &str) -> Answer {
        let report = serde_json::from_str(json);
        let report: Report = report.map_err(|e| Refusal::Malformed(e.to_string().into()))?;
        self.lock().receive(from, report);
        Ok(Reply::Text("".into()))
    }
}

/// Sends the report to the other members whenever it changes, or one of them starts or comes back.
pub(super) async fn share(app: Arc<App>, problems: Arc<Problems>) {
    // The last report that arrived, and the members that received it.
    let mut sent = (Vec::new(), Str::default());
    while let Ok(up) = app.member.look(others).await {
        let report = problems.lock().report();
        let json: Str = serde_json::to_string(&report).expect("texts and numbers").into();
        let (count, news) = (up.len(), (up, json.clone()));
        if count > 0 && news != sent {
            let question = Question { about: PROBLEMS.into(), json };
            let caller = &app.dialer.caller;
            let answers = ask_others(&app.member, caller, question, Call::Ask.deadline()).await;
            if answers.len() == count && answers.iter().all(|(_, answer)| answer.is_ok()) {
                sent = news;
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The other members that are up, with their boot generations.
fn others(member: &Member) -> Vec<(MemberId, Option<BootGeneration>)> {
    let boots: BTreeMap<_, _> =
        member.cluster_view().members.into_iter().map(|member| (member.id, member.boot)).collect();
    let others = member.others().into_iter().filter(|other| other.is_up);
    others.map(|other| (other.member, boots.get(&other.member).copied().flatten())).collect()
}
