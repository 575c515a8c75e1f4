//! The distribution of topics over members, and the share of topics that move when a member joins.

use super::Measurement;
use crate::world::member_id;

const TOPICS: usize = 1_000;
const MEMBERS: usize = 10;
/// The busiest member is the first owner of at most this many times the mean number of topics.
const MAX_IMBALANCE: f64 = 1.35;
/// A join moves at most this many times 1/N of the topics.
const MAX_MOVED: f64 = 1.2;

pub(super) fn measure() -> [Measurement; 2] {
    let first = |size, topic| dedup::order(&format!("topic-{topic}"), (0..size).map(member_id))[0];
    let owned = |n| (0..TOPICS).filter(|topic| first(MEMBERS, *topic) == member_id(n)).count();
    let imbalance = ((0..MEMBERS).map(owned).max().unwrap_or(0) * MEMBERS) as f64 / TOPICS as f64;
    let moved = (0..TOPICS).filter(|topic| first(MEMBERS, *topic) != first(MEMBERS + 1, *topic));
    let moved = moved.count() as f64 / TOPICS as f64;
    [
        Measurement::new("owners of 1000 topics, max over mean", MEMBERS, imbalance, "")
            .at_most(MAX_IMBALANCE),
        Measurement::new("topics moved by a join", MEMBERS + 1, moved, "of all")
            .at_most(MAX_MOVED / (MEMBERS + 1) as f64),
    ]
}
