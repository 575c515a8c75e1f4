//! Finds the tasks that want a point, by database, retention policy, measurement and tag value.
//!
//! All tasks of a member share the index, so an unwanted point costs a few lookups regardless of
//! the number of tasks. A task with several matching `from` nodes gets a point once. The original
//! delivers it twice, which is a bug.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use model::line_protocol::Wanted;
use model::{Dbrp, Point, Str, Tags};
use rustc_hash::FxBuildHasher;

use crate::tag_filter::TagFilter;

/// The points that a `from` node selects. An empty string matches anything.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Filter {
    pub database: Str,
    pub retention_policy: Str,
    pub measurement: Str,
    pub tags: TagFilter,
}

impl Filter {
    /// True if it accepts points of this database and retention policy.
    pub fn matches_pair(&self, database: &str, retention_policy: &str) -> bool {
        (self.database.is_empty() || *self.database == *database)
            && (self.retention_policy.is_empty() || *self.retention_policy == *retention_policy)
    }

    /// Ignores `tags`, which is only a hint for the index.
    pub(crate) fn matches(&self, point: &Point) -> bool {
        let accepts =
            |filter: &Str, name: &Str| filter.is_empty() || model::same_text(filter, name);
        accepts(&self.measurement, &point.name)
            && accepts(&self.database, &point.database)
            && accepts(&self.retention_policy, &point.retention_policy)
    }
}

/// Identifies a task in the index. The daemon assigns the numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskKey(pub u64);

/// Tasks by the points that they want.
#[derive(Debug, Default)]
pub struct Index {
    tasks: BTreeMap<TaskKey, Vec<Entry>>,
    pairs: HashMap<Dbrp, Matches, FxBuildHasher>,
    /// The number of changes to `pairs`.
    changes: u64,
}

/// An index entry of a task. There is one for each measurement that it names, or a single one if it
/// wants all measurements.
#[derive(Debug)]
struct Entry {
    pair: Dbrp,
    /// `None` for all measurements.
    measurement: Option<Str>,
    tag: Option<TagValues>,
}

/// A tag and the values that a task accepts for it, sorted.
type TagValues = (Str, Box<[Str]>);

/// The tasks that want points of one database and retention policy. Look it up once per write.
#[derive(Debug, Default)]
pub struct Matches {
    by_measurement: HashMap<Str, Tasks, FxBuildHasher>,
    any: Tasks,
    /// The value of `Index::changes` at the last change of these matches. No other pair has the
    /// same.
    version: u64,
}

/// The tasks that want points of a measurement. Each is listed either in `all` or under one tag.
#[derive(Debug, Default)]
struct Tasks {
    all: Vec<TaskKey>,
    by_tag: Vec<ByTag>,
}

/// Tasks that want points with certain values of a tag.
#[derive(Debug)]
struct ByTag {
    tag: Str,
    all: Vec<TaskKey>,
    by_value: HashMap<Str, Vec<TaskKey>, FxBuildHasher>,
}

/// Tasks that get the same points, and a range of those points.
#[derive(Clone)]
struct Found<'a> {
    tasks: &'a [TaskKey],
    range: Range<usize>,
}

impl Index {
    /// Adds or replaces a task. `wanted` comes from [`crate::Plan::wanted`].
    pub fn insert(&mut self, key: TaskKey, dbrps: &[Dbrp], wanted: &[Filter]) {
        self.remove(key);
        let mut entries = Vec::new();
        for pair in dbrps.iter().collect::<BTreeSet<_>>() {
            let Dbrp { db: database, rp: policy } = pair;
            for (measurement, tags) in by_measurement(database, policy, wanted) {
                let matches = self.pairs.entry(pair.clone()).or_default();
                self.changes += 1;
                matches.version = self.changes;
                let tag = matches.tasks_mut(measurement.as_ref()).insert(key, tags);
                entries.push(Entry { pair: pair.clone(), measurement, tag });
            }
        }
        entries.shrink_to_fit();
        self.tasks.insert(key, entries);
    }

    pub fn remove(&mut self, key: TaskKey) {
        for Entry { pair, measurement, tag } in self.tasks.remove(&key).unwrap_or_default() {
            let Some(matches) = self.pairs.get_mut(&pair) else { continue };
            self.changes += 1;
            matches.version = self.changes;
            let tasks = matches.tasks_mut(measurement.as_ref());
            tasks.remove(key, tag);
            if tasks.is_empty()
                && let Some(measurement) = measurement
            {
                matches.by_measurement.remove(&measurement);
            }
            if matches.any.is_empty() && matches.by_measurement.is_empty() {
                self.pairs.remove(&pair);
            }
        }
    }

    /// Returns the tasks that want points of this pair, or `None` if there are none.
    pub fn matches(&self, database: &Str, retention_policy: &Str) -> Option<&Matches> {
        self.pairs.get(&Dbrp::new(database.clone(), retention_policy.clone()))
    }

    /// The databases and retention policies that tasks read from, in any order.
    pub fn pairs(&self) -> impl Iterator<Item = &Dbrp> {
        self.pairs.keys()
    }

    /// The measurements of a pair that tasks read. A single `None` stands for all.
    pub fn measurements(&self, pair: &Dbrp) -> BTreeSet<Option<Str>> {
        match self.pairs.get(pair) {
            Some(matches) if matches.any.is_empty() => {
                matches.by_measurement.keys().cloned().map(Some).collect()
            }
            found => found.map(|_| None).into_iter().collect(),
        }
    }

    /// The measurements of a pair that tasks name, and `None` if any task reads all of them.
    pub fn wanted(&self, pair: &Dbrp) -> BTreeSet<Option<Str>> {
        let Some(matches) = self.pairs.get(pair) else { return BTreeSet::new() };
        let named = matches.by_measurement.keys().cloned().map(Some);
        named.chain((!matches.any.is_empty()).then_some(None)).collect()
    }

    /// The retention policies of a database that tasks read from.
    pub fn policies(&self, database: &str) -> BTreeSet<&Str> {
        let pairs = self.pairs.keys().filter(|pair| *pair.db == *database);
        pairs.map(|pair| &pair.rp).collect()
    }

    /// The tag conditions by which the index finds a task, in script syntax.
    pub fn conditions(&self, key: TaskKey) -> BTreeSet<String> {
        let entries = self.tasks.get(&key).into_iter().flatten();
        entries.filter_map(|entry| entry.tag.as_ref()).map(condition).collect()
    }
}

/// A task's tag filters for a pair, by measurement. If it wants all measurements, the only key is
/// `None`.
fn by_measurement(
    database: &str,
    policy: &str,
    wanted: &[Filter],
) -> BTreeMap<Option<Str>, TagFilter> {
    let wanted: Vec<&Filter> =
        wanted.iter().filter(|filter| filter.matches_pair(database, policy)).collect();
    let any = wanted.iter().any(|filter| filter.measurement.is_empty());
    let mut all = BTreeMap::<_, TagFilter>::new();
    for filter in wanted {
        let measurement = (!any).then(|| filter.measurement.clone());
        let tags = all.remove(&measurement).into_iter().fold(filter.tags.clone(), TagFilter::or);
        all.insert(measurement, tags);
    }
    all
}

/// `"host" == 'a' OR "host" == 'b'`
fn condition((tag, values): &TagValues) -> String {
    let test = |value: &Str| format!("\"{tag}\" == '{}'", value.replace('\'', "\\'"));
    values.iter().map(test).collect::<Vec<_>>().join(" OR ")
}

impl Matches {
    fn tasks_mut(&mut self, measurement: Option<&Str>) -> &mut Tasks {
        match measurement {
            Some(measurement) => self.by_measurement.entry(measurement.clone()).or_default(),
            None => &mut self.any,
        }
    }

    /// The tasks that want this measurement, and those that want all.
    fn tasks(&self, measurement: &str) -> impl Iterator<Item = &Tasks> {
        self.by_measurement.get(measurement).into_iter().chain([&self.any])
    }

    /// The series of a measurement that tasks want, as in [`model::Extent::series`].
    pub fn wanted_series(&self, measurement: &Str) -> Vec<Tags> {
        if self.measurement(measurement).is_some() {
            return Vec::new();
        }
        let by_tags = self.tasks(measurement).flat_map(|tasks| &tasks.by_tag);
        let pairs =
            by_tags.flat_map(|by_tag| by_tag.by_value.keys().map(|value| (&by_tag.tag, value)));
        let pairs: BTreeSet<_> = pairs.collect();
        let tags =
            |(tag, value): (&Str, &Str)| Tags::from_unsorted(vec![(tag.clone(), value.clone())]);
        pairs.into_iter().map(tags).collect()
    }

    /// Distributes the points to tasks, in order of key. Tasks that get the same points share a
    /// slice.
    pub fn share(&self, points: Vec<Arc<Point>>) -> Vec<(TaskKey, Arc<[Arc<Point>]>)> {
        let mut found = Vec::new();
        self.any.find(&points, 0, &mut found);
        if !self.by_measurement.is_empty() {
            let mut at = 0;
            for run in points.chunk_by(|a, b| Arc::ptr_eq(&a.name, &b.name)) {
                if let Some(tasks) = self.by_measurement.get(&run[0].name) {
                    tasks.find(run, at, &mut found);
                }
                at += run.len();
            }
        }
        if found.is_empty() { Vec::new() } else { share(&points.into(), found) }
    }
}

impl Wanted for Matches {
    fn measurement(&self, name: &Str) -> Option<bool> {
        if self.tasks(name).any(|tasks| !tasks.all.is_empty()) {
            return Some(true);
        }
        self.tasks(name).all(Tasks::is_empty).then_some(false)
    }

    fn series(&self, name: &Str, tags: &Tags) -> bool {
        let mut asked = self.tasks(name).flat_map(|tasks| &tasks.by_tag);
        asked.any(|by_tag| !by_tag.tasks(tags).is_empty())
    }

    fn version(&self) -> u64 {
        self.version
    }
}

fn share(
    points: &Arc<[Arc<Point>]>,
    mut found: Vec<Found<'_>>,
) -> Vec<(TaskKey, Arc<[Arc<Point>]>)> {
    let slice = |found: &[Found<'_>]| {
        if found.iter().map(|found| found.range.len()).sum::<usize>() == points.len() {
            return points.clone();
        }
        found.iter().flat_map(|found| &points[found.range.clone()]).cloned().collect()
    };
    // The sort is stable: points stay in order.
    found.sort_by_key(|found| found.tasks.as_ptr());
    let groups = found.chunk_by(|a, b| a.tasks.as_ptr() == b.tasks.as_ptr());
    let groups = collect_exactly(groups.clone().count(), groups);
    let slices: Vec<_> = groups.iter().map(|group| slice(group)).collect();
    let mut tasks = Vec::with_capacity(groups.iter().map(|group| group[0].tasks.len()).sum());
    for (n, group) in groups.iter().enumerate() {
        tasks.extend(group[0].tasks.iter().map(|key| (*key, n)));
    }
    tasks.sort_unstable();
    let share = |task: &[(TaskKey, usize)]| match task {
        [(key, n)] => (*key, slices[*n].clone()),
        several => {
            let mut found: Vec<_> = several.iter().flat_map(|(_, n)| groups[*n]).cloned().collect();
            found.sort_unstable_by_key(|found| found.range.start);
            let (key, _) = several[0];
            (key, slice(&found))
        }
    };
    collect_exactly(tasks.len(), tasks.chunk_by(|(key, _), (next, _)| key == next).map(share))
}

/// Collects into one allocation. A vector that grows leaves its smaller copies behind, which stay
/// resident for a while.
fn collect_exactly<T>(capacity: usize, items: impl Iterator<Item = T>) -> Vec<T> {
    let mut all = Vec::with_capacity(capacity);
    all.extend(items);
    all
}

impl Tasks {
    /// Adds a task under the tag by which it shares points with the fewest other tasks, and returns
    /// that tag. With many tasks like `"cpu" == 'cpu-total' AND "host" == 'a'`, that is the host.
    fn insert(&mut self, key: TaskKey, tags: TagFilter) -> Option<TagValues> {
        let rank = |(tag, values): &(Str, BTreeSet<Str>)| {
            let known = self.by_tag.iter().find(|by_tag| by_tag.tag == *tag);
            known.map_or((0, usize::MAX), |by_tag| {
                let tasks = values.iter().filter_map(|value| by_tag.by_value.get(value));
                (tasks.map(Vec::len).sum(), usize::MAX - by_tag.by_value.len())
            })
        };
        let Some((tag, values)) = tags.tags().min_by_key(rank) else {
            add(&mut self.all, key);
            return None;
        };
        let known = self.by_tag.iter().position(|by_tag| by_tag.tag == tag);
        let at = known.unwrap_or_else(|| {
            let tag = tag.clone();
            let all = Vec::new();
            let by_value = HashMap::default();
            self.by_tag.push(ByTag { tag, all, by_value });
            self.by_tag.len() - 1
        });
        add(&mut self.by_tag[at].all, key);
        for value in &values {
            add(self.by_tag[at].by_value.entry(value.clone()).or_default(), key);
        }
        Some((tag, values.into_iter().collect()))
    }

    fn remove(&mut self, key: TaskKey, tag: Option<TagValues>) {
        let Some((tag, values)) = tag else {
            remove(&mut self.all, key);
            return;
        };
        let Some(at) = self.by_tag.iter().position(|by_tag| by_tag.tag == tag) else { return };
        let by_tag = &mut self.by_tag[at];
        remove(&mut by_tag.all, key);
        for value in &values {
            if let Some(tasks) = by_tag.by_value.get_mut(value) {
                remove(tasks, key);
                if tasks.is_empty() {
                    by_tag.by_value.remove(value);
                }
            }
        }
        if by_tag.all.is_empty() {
            self.by_tag.remove(at);
        }
    }

    fn is_empty(&self) -> bool {
        self.all.is_empty() && self.by_tag.is_empty()
    }

    /// Appends the tasks that want each of these points. The first point has index `at` in the
    /// write.
    fn find<'a>(&'a self, points: &[Arc<Point>], at: usize, found: &mut Vec<Found<'a>>) {
        if !self.all.is_empty() {
            found.push(Found { tasks: &self.all, range: at..at + points.len() });
        }
        for by_tag in &self.by_tag {
            found.reserve(points.len());
            for (n, point) in points.iter().enumerate() {
                let tasks = by_tag.tasks(&point.tags);
                if !tasks.is_empty() {
                    found.push(Found { tasks, range: at + n..at + n + 1 });
                }
            }
        }
    }
}

impl ByTag {
    /// The tasks that want a point with these tags. A point without the tag goes to all of them,
    /// because the name in the script may refer to a field.
    fn tasks(&self, tags: &Tags) -> &[TaskKey] {
        let Some(value) = tags.get(&self.tag) else { return &self.all };
        self.by_value.get(value).map_or(&[], Vec::as_slice)
    }
}

fn add(tasks: &mut Vec<TaskKey>, key: TaskKey) {
    if let Err(at) = tasks.binary_search(&key) {
        tasks.insert(at, key);
    }
}

fn remove(tasks: &mut Vec<TaskKey>, key: TaskKey) {
    if let Ok(at) = tasks.binary_search(&key) {
        tasks.remove(at);
    }
}
