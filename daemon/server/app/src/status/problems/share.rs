//! Sends a member's own problems to the others, and reads their clocks from the responses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use dataplane::cluster::ask::ask_others;
use member::{Input, Member};
use model::{BootGeneration, MemberId, Str, Time};
use platform::system::clock;
use rpc::{Answer, Call, Question, Refusal, Reply};

use super::Problems;
use super::clocks::{Comparison, Reading};
use super::list::ProblemSummary;
use crate::App;

/// The value of [`Question::about`] for a `ProblemSummary`.
pub const PROBLEMS: &str = "problems";

/// Interval between checks for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Interval between comparisons of clocks that are not known to agree.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

impl Problems {
    /// Accepts the summary of another member.
    ///
    /// # Errors
    /// [`Refusal::Malformed`] if `json` is not a summary.
    pub fn take(&self, from: MemberId, json: &str) -> Answer {
        let summary = serde_json::from_str(json);
        let summary: ProblemSummary =
            summary.map_err(|e| Refusal::Malformed(e.to_string().into()))?;
        let mut list = self.lock();
        list.receive(from, summary);
        let reading = Reading { time: clock::now(), zone: list.zone.clone() };
        Ok(Reply::Text(serde_json::to_string(&reading).expect("texts and numbers").into()))
    }

    /// Compares this member's clock with the responses to a summary that was sent at `asked`.
    /// Returns true if all agree.
    fn compare_clocks(&self, asked: Time, readings: Vec<(MemberId, Reading)>) -> bool {
        let answered = clock::now();
        let compare = |(id, reading)| (id, Comparison::new(reading, asked, answered));
        let clocks = readings.into_iter().map(compare);
        let mut list = self.lock();
        list.clocks = clocks.collect();
        list.clocks.values().all(|clock| clock.agrees)
    }
}

/// Sends the summary to the other members whenever it changes, one of them starts or comes back, or
/// the clocks need to be compared.
pub(super) async fn share(app: Arc<App>, problems: Arc<Problems>) {
    // The last summary that reached all other members, and those members.
    let mut sent = None;
    let mut steps = clock::Steps::start();
    let mut recheck_at = None;
    while let Ok(up) = app.member.look(others).await {
        let summary = problems.lock().summary();
        let json: Str = serde_json::to_string(&summary).expect("texts and numbers").into();
        let count = up.len();
        let news = (up, json.clone());
        if steps.poll().is_some() {
            recheck_at = Some(Duration::ZERO);
        }
        let is_recheck_due = recheck_at.is_some_and(|at| at <= clock::elapsed());
        if count > 0 && (sent.as_ref() != Some(&news) || is_recheck_due) {
            let question = Question { about: PROBLEMS.into(), json };
            let caller = &app.dialer.caller;
            let asked = clock::now();
            let answers = ask_others(&app.member, caller, question, Call::Ask.deadline()).await;
            let readings = readings(&answers);
            for (id, reading) in &readings {
                app.member.tell(Input::PeerClock(*id, reading.time));
            }
            let agree = problems.compare_clocks(asked, readings);
            recheck_at = (!agree).then(|| clock::elapsed() + RECHECK_INTERVAL);
            let has_arrived =
                answers.len() == count && answers.iter().all(|(_, answer)| answer.is_ok());
            sent = has_arrived.then_some(news);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The clock readings in the responses to a summary.
fn readings(answers: &[(MemberId, Result<Str, String>)]) -> Vec<(MemberId, Reading)> {
    let read = answers.iter().filter_map(|(id, answer)| {
        let reading = serde_json::from_str(answer.as_ref().ok()?).ok()?;
        Some((*id, reading))
    });
    read.collect()
}

/// The other members that are up, with their boot generations.
fn others(member: &Member) -> Vec<(MemberId, Option<BootGeneration>)> {
    let boots: BTreeMap<_, _> =
        member.cluster_view().members.into_iter().map(|member| (member.id, member.boot)).collect();
    let others = member.others().into_iter().filter(|other| other.is_up);
    others.map(|other| (other.member, boots.get(&other.member).copied().flatten())).collect()
}
