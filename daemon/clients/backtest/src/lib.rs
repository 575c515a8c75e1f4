//! Reads past data from InfluxDB, and feeds it to backtests in order of time.
//!
//! `kapacitor test -since`, `kapacitor apply -dry-run -since` and the preview on a task's page all
//! call [`run`]. They differ only in their way to [`InfluxDb`]. Nothing here sends or writes.

mod past;
mod reads;

use engine::{Answer, Plan, Query, SeriesList};
use influx::Parts;
use model::{Dbrp, Str, Time};
use replay::{Backtest, Tally};

use self::past::Past;
pub use self::reads::Reads;

/// The reason why a run has ended early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    InfluxDb(#[from] influx::Error),
    /// The error of a task or of the caller, only to be shown.
    #[error("{0}")]
    Other(String),
}

impl From<String> for Error {
    fn from(text: String) -> Self {
        Self::Other(text)
    }
}

/// Sends the queries for past data.
pub trait InfluxDb {
    /// Sends a statement that only reads.
    fn start(&self, query: Query) -> impl Future<Output = Result<Parts, influx::Error>>;

    /// The `[[influxdb]]` that has the points of a database and retention policy. It is empty for
    /// the default one.
    fn name_for(&self, _dbrp: &Dbrp) -> Str {
        Str::default()
    }

    /// Is called once for each measurement that is read. An error ends the run.
    fn add_reader(&self) -> Result<(), String> {
        Ok(())
    }
}

/// Runs backtests on the same data, and returns a tally for each.
///
/// `watch` is called after each step, with the time that is reached. Its error ends the run.
pub async fn run(
    influx: &impl InfluxDb,
    reads: &Reads,
    mut backtests: Vec<Backtest>,
    range: (Time, Time),
    mut watch: impl FnMut(Time, &[Backtest]) -> Result<(), String>,
) -> Result<Vec<Tally>, Error> {
    let (from, to) = range;
    let begins = backtests.iter().map(Backtest::begins).fold(from, Time::min);
    let mut past = Past::open(influx, reads, begins..to).await?;
    let mut next = past.next().await?;
    loop {
        let until = next.as_ref().map_or(to, |point| point.time);
        let now = backtests.iter().filter_map(Backtest::poll_timeout).fold(until, Time::min);
        for backtest in &mut backtests {
            while let Some((token, query)) = backtest.advance(now)? {
                backtest.answer(token, answer(influx, query).await?)?;
            }
        }
        watch(now.max(from), &backtests)?;
        if now == until {
            let Some(point) = next else { break };
            backtests.iter_mut().try_for_each(|backtest| backtest.point(&point))?;
            next = past.next().await?;
        }
    }
    Ok(backtests.into_iter().map(Backtest::finish).collect())
}

/// The reasons why a tally may mislead, as sentences.
pub fn caveats(plan: &Plan, dbrps: &[Dbrp], tally: &Tally) -> Vec<String> {
    let mut caveats = Vec::new();
    let reads = Reads::from_tasks([(plan, dbrps)]).to_string();
    if tally.points == 0 && !reads.is_empty() {
        caveats
            .push(format!("InfluxDB has no points of {reads} for this rule in this time range."));
    }
    if tally.queries > 0 && !tally.has_rows {
        caveats.push("None of the rule's queries returned data.".to_owned());
    }
    if plan.has_category() && tally.alerts() > 0 {
        caveats.push(
            "The rule ran in isolation, so the counts include alerts that other tasks would \
             inhibit."
                .to_owned(),
        );
    }
    caveats
}

async fn answer(influx: &impl InfluxDb, query: Query) -> Result<Answer, Error> {
    query.check_read_only()?;
    let (SeriesList(series), _memory) = influx.start(query).await?.whole().await?;
    Ok(Answer::Series(series))
}
