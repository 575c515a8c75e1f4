//! The data of a stream task: the latest points in InfluxDB, or else the next ones that arrive.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use dataplane::input::ingest::{Inbox, Tap, Target};
use dataplane::input::task_queue::TaskQueue;
use engine::TaskKey;
use influx::stored_points::Measurements;
use influx::{Client, ident};
use model::{Dbrp, Duration, Extent, Point, Str, Tags, Time};
use parking_lot::Mutex;
use platform::system::clock;
use replica::Points;
use rules::inspect::findings::suggest;
use rules::inspect::series_state::has_tags;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::Inquiry;
use super::sample::{MAX_SERIES, NEXT_POINT, Samples, shared_tags};
use super::selection::SeriesSelection;
use super::words::{self, TagValues};
use crate::App;

/// How far back the latest points are looked for. Series that have ended count only if no other
/// one is selected.
const RECENT: Duration = Duration::from_secs(3_600);
const LONG_AGO: Duration = Duration::from_secs(7 * 24 * 3_600);

/// A point from a clock that is further ahead is not found.
const MAX_AHEAD: Duration = Duration::from_secs(366 * 24 * 3_600);

/// Maximum number of points from which the values of one series are computed.
const MAX_PAST_POINTS: usize = 20_000;

/// Maximum number of series, or values of a tag, among which a matching or similar one is looked for.
const MAX_COMPARED: usize = 10_000;

const NO_INFLUXDB: &str = "this member has no [[influxdb]] section, so it can't read past data";

pub(super) async fn latest(inquiry: &Inquiry<'_>) -> Samples {
    let listener =
        Arc::new(Listener { selection: inquiry.selection.clone(), ..Listener::default() });
    let mut samples = Samples::default();
    let mut in_influxdb = Err("InfluxDB has not responded yet".to_owned());
    let ask_influxdb = async {
        in_influxdb = stored(inquiry).await;
        if !matches!(in_influxdb, Ok(Stored::Points(_))) && !inquiry.wait.is_zero() {
            std::future::pending::<()>().await;
        }
    };
    let tap = (!inquiry.wait.is_zero()).then(|| listener.connect(inquiry));
    tokio::select! {
        _ = timeout(inquiry.time_limit(), ask_influxdb) => {}
        () = listener.has_points.notified() => {}
    }
    // Removing the tap waits until the task has got the write that the listener has heard.
    drop(tap);
    let heard = std::mem::take(&mut *listener.heard.lock());
    let is_subscribed = |dbrp| inquiry.app.ingest.sources.read().selects(dbrp);
    match in_influxdb {
        Ok(Stored::Points(points)) => {
            samples.is_stored = true;
            samples.add_points(points);
        }
        _ if !heard.points.is_empty() => samples.add_points(heard.points),
        Ok(Stored::Nothing(why)) if inquiry.settings.dbrps.iter().all(is_subscribed) => {
            samples.absence = Some(words::no_data(&why));
        }
        other => {
            let why = other.err().unwrap_or_else(|| not_arrived(inquiry, &heard));
            samples.absence = Some(words::no_data(&why));
            samples.awaited = Some(NEXT_POINT);
        }
    }
    samples
}

/// The last points that InfluxDB has from before the time of the inquiry.
pub(super) async fn earlier(inquiry: &Inquiry<'_>) -> Result<Samples, String> {
    if sources(inquiry).is_empty() {
        return Err(NO_INFLUXDB.to_owned());
    }
    let mut samples = Samples::default();
    match stored(inquiry).await? {
        Stored::Points(points) => samples.add_points(points),
        Stored::Nothing(why) => samples.absence = Some(words::no_data(&why)),
    }
    Ok(samples)
}

/// The points from which the task has computed its values for this one, and those that follow up
/// to `end`, in order of time.
pub(super) async fn before(
    inquiry: &Inquiry<'_>,
    point: &Point,
    lookback: Duration,
    end: Time,
) -> Result<Vec<Arc<Point>>, String> {
    let tags = shared_tags(&inquiry.plan, &point.tags);
    let read = between(inquiry, &tags, point.time.minus(lookback), end);
    timeout(inquiry.time_limit(), read).await.map_err(|_| words::TOO_SLOW)?
}

/// The points with these tags from `start` up to and including `end`, in order of time.
pub(super) async fn between(
    inquiry: &Inquiry<'_>,
    tags: &Tags,
    start: Time,
    end: Time,
) -> Result<Vec<Arc<Point>>, String> {
    if sources(inquiry).is_empty() {
        return Err(NO_INFLUXDB.to_owned());
    }
    let times = start..end.plus(Duration(1));
    let extent = Extent { times: &times, series: slice::from_ref(tags), only_latest: false };
    let mut points = read(inquiry, extent, MAX_PAST_POINTS).await?;
    if points.len() > MAX_PAST_POINTS {
        return Err(format!(
            "the value depends on more than {MAX_PAST_POINTS} points; use `kapacitor test -since`"
        ));
    }
    points.sort_by_key(|point| point.time);
    Ok(points)
}

/// The selected tags without those that InfluxDB lacks, because the task has added them.
pub(super) async fn stored_tags(inquiry: &Inquiry<'_>) -> Tags {
    let known = timeout(inquiry.time_limit(), tag_values(inquiry)).await;
    let known = known.ok().and_then(Result::ok).unwrap_or_default();
    if known.is_empty() {
        return inquiry.selection.tags.clone();
    }
    let is_stored = |(name, value): &&(Str, Str)| {
        let values = known.get(&**name);
        values.is_some_and(|values| values.contains(&**value) || values.len() >= MAX_COMPARED)
    };
    inquiry.selection.tags.iter().filter(is_stored).cloned().collect()
}

enum Stored {
    /// Never empty.
    Points(Vec<Arc<Point>>),
    /// InfluxDB has no such points, for this reason.
    Nothing(String),
}

async fn stored(inquiry: &Inquiry<'_>) -> Result<Stored, String> {
    let failed = |error: String| format!("failed to query InfluxDB: {error}");
    let now = inquiry.at.unwrap_or_else(clock::now);
    let end = now.plus(if inquiry.at.is_some() { Duration(1) } else { MAX_AHEAD });
    let limit = if inquiry.selection.has_patterns() { MAX_COMPARED } else { MAX_SERIES };
    for age in [RECENT, LONG_AGO] {
        let times = now.minus(age)..end;
        let series = slice::from_ref(&inquiry.selection.tags);
        let extent = Extent { times: &times, series, only_latest: true };
        let mut points = read(inquiry, extent, limit).await.map_err(failed)?;
        points.retain(|point| inquiry.selection.fits_patterns(&point.tags));
        if !points.is_empty() {
            return Ok(Stored::Points(points));
        }
    }
    let known = tag_values(inquiry).await.unwrap_or_default();
    if !known.is_empty()
        && let Some(unknown) =
            words::unknown_tag(&source_name(inquiry), &inquiry.selection.tags, &known)
    {
        return Ok(Stored::Nothing(unknown));
    }
    Ok(Stored::Nothing(format!(
        "InfluxDB has no points for {} in the last {}{}",
        series_name(inquiry),
        words::length(LONG_AGO),
        if inquiry.at.is_some() { " before that time" } else { "" }
    )))
}

async fn read(
    inquiry: &Inquiry<'_>,
    extent: Extent<'_>,
    limit: usize,
) -> Result<Vec<Arc<Point>>, String> {
    let mut points = Vec::new();
    for (measurements, client) in sources(inquiry) {
        let integers = measurements.integer_fields(&client).await?;
        if integers.has_measurements() {
            measurements.read(&client, extent, &integers, limit, &mut points).await?;
        }
    }
    Ok(points)
}

/// The measurements that the task reads.
fn measurements(inquiry: &Inquiry<'_>) -> BTreeSet<Measurements> {
    let mut all = BTreeSet::new();
    for filter in inquiry.plan.measurements() {
        let name = Some(filter.measurement.clone()).filter(|name| !name.is_empty());
        let dbrps =
            inquiry.settings.dbrps.iter().filter(|Dbrp { db, rp }| filter.matches_pair(db, rp));
        all.extend(dbrps.map(|dbrp| Measurements { dbrp: dbrp.clone(), name: name.clone() }));
    }
    all
}

/// Each of the task's measurements, with each InfluxDB that stores it, or else with the default
/// one.
fn sources(inquiry: &Inquiry<'_>) -> Vec<(Measurements, Arc<Client>)> {
    let App { influxdbs, reader, .. } = inquiry.app;
    let clients = influxdbs.now();
    let mut sources = Vec::new();
    for measurements in measurements(inquiry) {
        let mut names = reader.servers_of(&measurements.dbrp);
        if names.is_empty() {
            names.push(Str::default());
        }
        let found = names.iter().filter_map(|name| clients.get(name));
        sources.extend(found.map(|(_, client)| (measurements.clone(), client.clone())));
    }
    sources
}

/// The names of all tags in InfluxDB, with the values of the selected ones.
async fn tag_values(inquiry: &Inquiry<'_>) -> Result<TagValues, influx::Error> {
    let mut known = TagValues::new();
    for (Measurements { dbrp, name }, client) in sources(inquiry) {
        let from = name.map_or_default(|name| format!(" FROM {}", ident(&name)));
        let scope = format!("ON {}{from}", ident(&dbrp.db));
        for tag in client.names(&format!("SHOW TAG KEYS {scope}")).await? {
            let values = known.entry(tag.clone()).or_default();
            if inquiry.selection.tags.get(&tag).is_some()
                && !influx::statistics::has_tokens(&dbrp.db, &tag)
            {
                let statement = format!(
                    "SHOW TAG VALUES {scope} WITH KEY = {} LIMIT {MAX_COMPARED}",
                    ident(&tag)
                );
                let rows = client
                    .query("", &statement)
                    .await?
                    .into_iter()
                    .flat_map(|series| series.values);
                values.extend(rows.filter_map(|row| Some(row.get(1)?.as_str()?.to_owned())));
            }
        }
    }
    Ok(known)
}

/// `measurement "cpu"`
fn source_name(inquiry: &Inquiry<'_>) -> String {
    let name = |Measurements { dbrp, name }| match name {
        Some(name) => format!("measurement {name:?}"),
        None => format!("database {:?}", dbrp.db),
    };
    let names: BTreeSet<_> = measurements(inquiry).into_iter().map(name).collect();
    Vec::from_iter(names).join(" or ")
}

/// `measurement "cpu" with host=db1`
fn series_name(inquiry: &Inquiry<'_>) -> String {
    let source = source_name(inquiry);
    match inquiry.selection.describe() {
        Some(selection) => format!("{source} with {selection}"),
        None => source,
    }
}

/// Compares what the task reads with what is written to this member.
fn not_arrived(inquiry: &Inquiry<'_>, heard: &Heard) -> String {
    let received: Vec<_> = inquiry.app.ingest.received().into_keys().collect();
    let lacking = |Measurements { dbrp: Dbrp { db: database, rp: policy }, name }| {
        let dbrp = format!("{database}.{policy}");
        let dbrps: BTreeSet<_> = received.iter().map(|(db, rp, _)| format!("{db}.{rp}")).collect();
        if !dbrps.contains(&dbrp) {
            return Some(format!(
                "this member has received no points for {dbrp}: {}",
                suggest(&dbrp, &dbrps)
            ));
        }
        let dbrp_measurements =
            received.iter().filter(|(db, rp, _)| *db == database && *rp == policy);
        let names: BTreeSet<_> = dbrp_measurements.map(|(_, _, name)| name.to_string()).collect();
        // Beyond a limit, measurements are counted under an empty name.
        let name = name.filter(|name| !names.contains(&**name) && !names.contains(""))?;
        Some(format!(
            "this member has received no points for measurement {name:?}: {}",
            suggest(&name, &names)
        ))
    };
    let all_lacking: Option<Vec<_>> = measurements(inquiry).into_iter().map(lacking).collect();
    let wait = inquiry.wait;
    let source = format!("in {wait:?} of writes, {}", source_name(inquiry));
    let unknown = words::unknown_tag(&source, &inquiry.selection.tags, &heard.tag_values);
    let series = series_name(inquiry);
    match (all_lacking.and_then(|mut all| all.pop()), unknown) {
        _ if received.is_empty() => {
            "this member has received no points since it started".to_owned()
        }
        (Some(why), _) => why,
        (_, Some(why)) if heard.compared > 0 => why,
        _ if wait.is_zero() => format!("no stored points were found for {series}"),
        _ => format!("no points arrived for {series} within {wait:?}"),
    }
}

/// Gets the points of the task's measurements, before any filter.
#[derive(Default)]
struct Listener {
    selection: SeriesSelection,
    queue: Arc<TaskQueue>,
    heard: Mutex<Heard>,
    has_points: Notify,
}

#[derive(Default)]
struct Heard {
    /// The points of the selected series.
    points: Vec<Arc<Point>>,
    /// The tags of the first `compared` points of other series.
    tag_values: TagValues,
    compared: usize,
}

impl Listener {
    fn connect(self: &Arc<Self>, inquiry: &Inquiry<'_>) -> Tap {
        let key = inquiry.app.runner.new_key();
        let target = Target { inbox: self.clone(), queue: self.queue.clone() };
        inquiry.app.ingest.tap(key, &inquiry.settings.dbrps, &inquiry.plan.measurements(), target)
    }
}

impl Inbox for Listener {
    fn take(&self, _: TaskKey, Points { points, bytes, .. }: Points) {
        self.queue.release(bytes);
        let mut heard = self.heard.lock();
        for point in points.iter() {
            let is_selected = has_tags(&point.tags, &self.selection.tags)
                && self.selection.fits_patterns(&point.tags);
            if is_selected && heard.points.len() < MAX_PAST_POINTS {
                heard.points.push(point.clone());
                self.has_points.notify_one();
            } else if heard.compared < MAX_COMPARED {
                heard.compared += 1;
                words::add_tag_values(&mut heard.tag_values, &point.tags);
            }
        }
    }

    // The listener releases each write at once, so its queue never drops one.
    fn note_dropped(&self, _: TaskKey) {}
}
