//! Rendezvous hashing: all members compute the same order for a topic, and adding or removing a
//! member does not reorder the others.

use model::MemberId;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Sorts `members` by their hash for `topic`.
pub fn order(topic: &str, members: impl IntoIterator<Item = MemberId>) -> Vec<MemberId> {
    let topic = xxh3_64(topic.as_bytes());
    let weigh = |id: MemberId| (xxh3_64_with_seed(id.as_uuid().as_bytes(), topic), id);
    let mut weighed: Vec<(u64, MemberId)> = members.into_iter().map(weigh).collect();
    weighed.sort_unstable();
    weighed.into_iter().map(|(_, id)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(count: u8) -> Vec<MemberId> {
        let id = |n: u8| format!("00000000-0000-4000-8000-0000000000{n:02x}").parse();
        (1..=count).map(|n| id(n).expect("valid")).collect()
    }

    #[test]
    fn each_member_is_first_for_its_share_of_topics_and_a_removal_reorders_no_others() {
        let all = members(3);
        let mut first = [0; 3];
        for topic in 0..3_000 {
            let topic = topic.to_string();
            let sorted = order(&topic, all.iter().rev().copied());
            assert_eq!(sorted, order(&topic, all.clone()), "independent of the input order");
            first[all.iter().position(|id| *id == sorted[0]).expect("one of them")] += 1;
            let without = order(&topic, sorted.iter().copied().filter(|id| *id != sorted[1]));
            assert_eq!(without, [sorted[0], sorted[2]]);
        }
        assert!(first.iter().all(|count| (800..1_200).contains(count)), "{first:?}");
    }
}
