//! Properties of the table, checked against a naive model, and the rules for files, conflicts and
//! tombstones.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::*;

use super::*;

fn member(n: u8) -> MemberId {
    format!("00000000-0000-4000-8000-0000000000{n:02x}").parse().expect("valid")
}

fn handler(id: &str) -> RegisterKey {
    RegisterKey::Handler { topic: "cpu".into(), id: id.into() }
}

fn write(s: &mut Registers, id: &str, value: Option<&str>, file: Option<u64>) -> Stamp {
    s.write(Time(0), handler(id), value.map(Into::into), file).expect("fits")
}

fn all(s: &Registers) -> Vec<(RegisterKey, RegisterState)> {
    s.iter().map(|(key, state)| (key.clone(), state.clone())).collect()
}

fn sync(from: &Registers, to: &mut Registers) -> Vec<Merged> {
    from.iter().map(|(key, state)| to.merge(key, state.clone()).expect("valid")).collect()
}

/// Syncs, and returns the new conflicts.
fn conflicts(from: &Registers, to: &mut Registers) -> Vec<Conflict> {
    sync(from, to).into_iter().filter_map(|merged| merged.conflict).collect()
}

fn day(number: u64) -> Time {
    Time(Duration::from_hours(24 * number).as_nanos() as i64)
}

fn empty(n: u8) -> Registers {
    Registers::new(member(n), 0)
}

/// A step of a random history: a write, or a merge between two members.
#[derive(Clone, Debug)]
enum Step {
    Write { who: usize, key: u8, value: Option<u8>, file: Option<u8> },
    Sync { from: usize, to: usize },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        (0..3usize, 0..3u8, proptest::option::of(0..4u8), proptest::option::of(0..4u8))
            .prop_map(|(who, key, value, file)| Step::Write { who, key, value, file }),
        (0..3usize, 0..3usize).prop_map(|(from, to)| Step::Sync { from, to }),
    ]
}

fn run(steps: &[Step]) -> Vec<Registers> {
    let mut members: Vec<Registers> = (0..3).map(empty).collect();
    for s in steps {
        match s {
            Step::Write { who, key, value, file } => {
                let value = value.map(|v| format!("{{\"v\":{v}}}"));
                write(
                    &mut members[*who],
                    &format!("h{key}"),
                    value.as_deref(),
                    file.map(u64::from),
                );
            }
            Step::Sync { from, to } => {
                let from = members[*from].clone();
                sync(&from, &mut members[*to]);
            }
        }
    }
    members
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn merging_is_commutative_associative_and_idempotent(steps in prop::collection::vec(step(), 0..60)) {
        let m = run(&steps);
        let join = |a: &Registers, b: &Registers| { let mut x = a.clone(); sync(b, &mut x); x };
        prop_assert_eq!(all(&join(&m[0], &m[1])), all(&join(&m[1], &m[0])));
        prop_assert_eq!(
            all(&join(&join(&m[0], &m[1]), &m[2])),
            all(&join(&m[0], &join(&m[1], &m[2])))
        );
        let mut twice = m[0].clone();
        prop_assert!(sync(&m[0], &mut twice).iter().all(|merged| !merged.changed));
        prop_assert_eq!(all(&twice), all(&m[0]));
    }

    #[test]
    fn the_loser_is_the_latest_write_that_the_winner_had_not_seen(
        steps in prop::collection::vec(step(), 0..12)
    ) {
        // With this few steps no history is truncated, so the naive model knows everything.
        let mut known: Vec<BTreeMap<RegisterKey, BTreeSet<Stamp>>> = vec![BTreeMap::new(); 3];
        let mut writes: BTreeMap<(RegisterKey, Stamp), (Option<Str>, BTreeSet<Stamp>)> = BTreeMap::new();
        for (at, step) in steps.iter().enumerate() {
            match step {
                Step::Write { who, key, .. } => {
                    let key = handler(&format!("h{key}"));
                    let m = run(&steps[..=at]);
                    let state = m[*who].state(&key).expect("just written");
                    let seen = known[*who].entry(key.clone()).or_default();
                    writes.insert((key, state.stamp), (state.value.clone(), seen.clone()));
                    seen.insert(state.stamp);
                }
                Step::Sync { from, to } => {
                    for (key, stamps) in known[*from].clone() {
                        known[*to].entry(key).or_default().extend(stamps);
                    }
                }
            }
        }
        for (m, known) in run(&steps).iter().zip(&known) {
            for (key, state) in m.iter() {
                let (value, seen) = &writes[&(key.clone(), state.stamp)];
                let lost = known[key].iter().rev().find(|stamp| {
                    **stamp < state.stamp
                        && !seen.contains(stamp)
                        && writes[&(key.clone(), **stamp)].0 != *value
                });
                prop_assert_eq!(state.lost.as_ref(), lost);
            }
        }
    }

    #[test]
    fn the_highest_stamp_wins_as_in_a_naive_map(steps in prop::collection::vec(step(), 0..60)) {
        let m = run(&steps);
        let mut naive: BTreeMap<RegisterKey, (Stamp, Option<Str>)> = BTreeMap::new();
        for (k, s) in m.iter().flat_map(all) {
            let e = naive.entry(k).or_insert((s.stamp, s.value.clone()));
            if s.stamp > e.0 {
                *e = (s.stamp, s.value);
            }
        }
        let mut joined = m[2].clone();
        sync(&m[0], &mut joined);
        sync(&m[1], &mut joined);
        let got: BTreeMap<_, _> = joined.iter().map(|(k, s)| (k.clone(), (s.stamp, s.value.clone()))).collect();
        prop_assert_eq!(got, naive);
    }

    #[test]
    fn equal_tables_have_equal_digests_and_row_hashes(steps in prop::collection::vec(step(), 0..60)) {
        let mut m = run(&steps);
        let first = m[0].clone(); let second = m[1].clone();
        prop_assert_eq!(all(&first) == all(&second), first.digest() == second.digest());
        sync(&first, &mut m[1]);
        sync(&second, &mut m[0]);
        prop_assert!(m[0].hashes_from(0).eq(m[1].hashes_from(0)));
        prop_assert_eq!(all(&m[0]), all(&m[1]));
        prop_assert_eq!(m[0].digest(), m[1].digest());
    }
}

#[test]
fn concurrent_edits_converge_and_every_member_names_the_loser() {
    let mut a = empty(1);
    let mut b = empty(2);
    let mut late = empty(3);
    let mut apart = empty(4);
    write(&mut a, "h", Some("base"), None);
    assert!(conflicts(&a, &mut b).is_empty());
    sync(&a, &mut apart);
    let loser = write(&mut a, "h", Some("left"), None);
    let winner = write(&mut b, "h", Some("right"), None);
    let named = |lost| [Conflict { key: handler("h"), winner, loser, lost }];
    sync(&a, &mut apart);
    assert_eq!(conflicts(&b, &mut a), named(Some("left".into())));
    assert_eq!(conflicts(&a, &mut b), named(None), "b never had the text");
    assert_eq!(conflicts(&a, &mut late), named(None), "nor did the new member");
    assert_eq!(conflicts(&b, &mut apart), named(Some("left".into())));
    for s in [&a, &b, &late, &apart] {
        assert_eq!(s.value(&handler("h")).map(|v| &**v), Some("right"));
        assert_eq!(s.conflicts().count(), 1);
        assert_eq!(s.digest(), a.digest());
    }
    for from in [&a.clone(), &late.clone()] {
        assert!(conflicts(from, &mut b).is_empty(), "reported once");
    }
    write(&mut b, "h", Some("both"), None);
    sync(&b, &mut a);
    assert_eq!(a.conflicts().count(), 0, "a later edit ends it");
}

#[test]
fn a_conflict_has_the_losing_value() {
    for (left, right, lost) in [
        (None, Some("right"), Some(None)),
        (Some("left"), None, Some(Some("left".into()))),
        (Some("same"), Some("same"), None),
        (None, None, None),
    ] {
        let mut a = empty(1);
        let mut b = empty(2);
        write(&mut a, "h", left, None);
        write(&mut b, "h", right, None);
        let found = conflicts(&b, &mut a).into_iter().next().map(|conflict| conflict.lost);
        assert_eq!(found, lost, "{left:?} against {right:?}");
    }
}

#[test]
fn an_edit_made_after_the_other_was_seen_is_not_a_conflict() {
    let mut a = empty(1);
    let mut b = empty(2);
    let mut far = empty(3);
    write(&mut a, "h", Some("one"), None);
    sync(&a, &mut far);
    for n in 0..5 {
        sync(&a, &mut b);
        write(&mut b, "h", Some(&format!("b{n}")), None);
        sync(&b, &mut a);
        write(&mut a, "h", Some(&format!("a{n}")), None);
    }
    assert!(conflicts(&a, &mut far).is_empty());
}

fn file(hash: u64, before: Option<SeenFile>) -> HandlerFile {
    HandlerFile { hash, before }
}

#[test]
fn a_reverted_file_is_loaded_again_and_an_outdated_one_is_not() {
    use SeenFile::{Content, Gone};
    let mut a = empty(1);
    let key = handler("h");
    write(&mut a, "h", Some("one"), Some(1));
    write(&mut a, "h", Some("two"), Some(2));
    assert_eq!(a.file_verdict(&key, file(1, Some(Content(2)))), FileVerdict::Load);
    write(&mut a, "h", Some("by hand"), None);
    // Another member sees the second version only now, and then the first one again.
    assert_eq!(a.file_verdict(&key, file(2, Some(Content(1)))), FileVerdict::Replaced);
    assert_eq!(a.file_verdict(&key, file(1, Some(Content(2)))), FileVerdict::Load);
    write(&mut a, "h", None, None);
    assert_eq!(a.file_verdict(&key, file(2, Some(Content(2)))), FileVerdict::Replaced);
    assert_eq!(a.file_verdict(&key, file(2, Some(Gone))), FileVerdict::Load);
}

#[test]
fn a_file_is_loaded_once_and_never_over_what_replaced_it() {
    let mut a = empty(1);
    let key = handler("h");
    assert_eq!(a.file_verdict(&key, file(7, None)), FileVerdict::Load);
    write(&mut a, "h", Some("from file"), Some(7));
    assert_eq!(a.file_verdict(&key, file(7, None)), FileVerdict::Current);
    write(&mut a, "h", Some("by hand"), None);
    assert_eq!(a.file_verdict(&key, file(7, None)), FileVerdict::Replaced);
    assert_eq!(a.file_verdict(&key, file(8, None)), FileVerdict::Load);
    write(&mut a, "h", None, None);
    assert_eq!(
        a.file_verdict(&key, file(7, None)),
        FileVerdict::Replaced,
        "a deleted one stays deleted"
    );
}

#[test]
fn a_file_that_lost_a_concurrent_edit_is_not_loaded_again() {
    let mut a = empty(1);
    let mut b = empty(2);
    write(&mut a, "h", Some("a"), Some(1));
    write(&mut b, "h", Some("b"), Some(2));
    sync(&b, &mut a);
    sync(&a, &mut b);
    for s in [&a, &b] {
        assert_eq!(s.file_verdict(&handler("h"), file(1, None)), FileVerdict::Replaced);
        assert_eq!(s.file_verdict(&handler("h"), file(2, None)), FileVerdict::Current);
    }
}

#[test]
fn a_tombstone_waits_for_its_age_and_for_every_roster_member() {
    let mut a = empty(1);
    let mut b = empty(2);
    write(&mut a, "h", Some("x"), None);
    sync(&a, &mut b);
    write(&mut a, "h", None, None);
    let roster = [member(2)];
    a.note_peer_digest(member(2), b.digest());
    assert!(a.collect_tombstones(day(90), &roster).is_empty(), "b has the handler still");
    sync(&a, &mut b);
    assert!(b.value(&handler("h")).is_none(), "an expired tombstone still reaches it");
    assert!(b.collect_tombstones(day(89), &roster).is_empty(), "it is not old enough");
    b.expire(day(90));
    a.note_peer_digest(member(2), b.digest());
    assert_eq!(a.collect_tombstones(day(90), &roster), [handler("h")]);
    assert_eq!(a.digest(), 0);
    assert!(a.highest() >= 2, "the version counter never goes back");
}

#[test]
fn members_that_forget_a_tombstone_one_after_the_other_do_not_bring_it_back() {
    let mut a = empty(1);
    let mut b = empty(2);
    write(&mut a, "h", None, None);
    sync(&a, &mut b);
    let roster = [member(1), member(2)];
    let later = day(91);
    for registers in [&mut a, &mut b] {
        registers.expire(later);
        registers.note_peer_digest(member(1), 0);
        registers.note_peer_digest(member(2), 0);
    }
    assert_eq!(a.collect_tombstones(later, &roster).len(), 1);
    assert_eq!(a.digest(), b.digest(), "nothing differs, so nothing is sent");
    assert_eq!(b.collect_tombstones(later, &roster).len(), 1);
    assert_eq!((a.iter().len(), b.iter().len()), (0, 0));
}

#[test]
fn deleted_definitions_are_remembered_for_90_days_and_silences_for_one() {
    for (key, days) in [
        (RegisterKey::task("t"), 90),
        (RegisterKey::template("t"), 90),
        (handler("h"), 90),
        (RegisterKey::Override { path: "slack/ops".into() }, 90),
        (RegisterKey::Silence { id: "s".into() }, 1),
        (RegisterKey::Acknowledgement { alert: "a".into() }, 1),
    ] {
        let mut registers = empty(1);
        registers.write(day(0), key.clone(), Some("{}".into()), None).expect("fits");
        let snapshot = registers.clone();
        registers.write(day(0), key.clone(), None, None).expect("fits");

        assert_eq!(registers.collect_tombstones(Time(day(days).0 - 1), &[]), [], "{key}");
        sync(&snapshot, &mut registers);
        assert_eq!(registers.value(&key), None, "{key}");
        assert_eq!(registers.collect_tombstones(day(days), &[]), [key]);
    }
}

#[test]
fn archived_tombstones_leave_room_for_new_definitions_and_the_oldest_expire_early() {
    let mut registers = empty(1);
    let long = |n: i64| handler(&format!("{n:0>1000}"));
    let deleted = (0..).take_while(|n| registers.write(Time(*n), long(*n), None, None).is_ok());
    let newest = deleted.last().expect("some fit");

    registers.collect_tombstones(day(2), &[]);
    assert!(registers.state(&long(0)).is_none() && registers.state(&long(newest)).is_some());
    assert_eq!(registers.totals.pools, Pools::default());
    let value = Str::from("x".repeat(MAX_VALUE_BYTES - 2 * MAX_NAME_BYTES));
    for n in 0..MAX_BYTES / MAX_VALUE_BYTES {
        registers.write(day(2), long(newest - n as i64), Some(value.clone()), None).expect("fits");
    }
    assert_eq!(registers.collect_tombstones(day(2), &[]), []);
}

#[test]
fn names_are_limited_and_count_towards_the_total_size() {
    let mut registers = empty(1);
    let mut write = |name: String| registers.write(Time(0), handler(&name), None, None);
    assert!(matches!(write("h".repeat(2_000)), Err(RegisterError::LongName(_))));
    let long = |n: usize| format!("{n:0>1000}");
    let refused = (0..MAX_KEYS).find_map(|n| write(long(n)).err());
    assert_eq!(refused, Some(RegisterError::TooMuch(Pool::Definitions)));
}

#[test]
fn the_number_of_registers_is_limited() {
    let mut registers = empty(1);
    for n in 0..MAX_KEYS {
        write(&mut registers, &format!("h{n}"), Some("{}"), None);
    }
    let wall = Time(0);
    let one_more = registers.write(wall, handler("more"), Some("{}".into()), None);
    assert_eq!(one_more, Err(RegisterError::Full(Pool::Definitions)));
    assert!(registers.write(wall, handler("h0"), None, None).is_ok(), "known ones may be changed");
    let mut other = empty(2);
    write(&mut other, "theirs", Some("{}"), None);
    let (key, state) = all(&other).remove(0);
    assert_eq!(registers.merge(&key, state.clone()), Err(RegisterError::Full(Pool::Definitions)));

    assert!(registers.write(wall, silence("own"), Some("{}".into()), None).is_ok());
    assert!(registers.merge(&silence("theirs"), state).is_ok());
}

fn silence(id: &str) -> RegisterKey {
    RegisterKey::Silence { id: id.into() }
}

/// A write that takes exactly one MiB.
fn mebibyte(key: RegisterKey) -> RegisterWrite {
    let value = "x".repeat((1 << 20) - size(&key, None));
    (key, Some(value.into()))
}

/// A table whose definitions take all of their room.
fn full(member: u8) -> Registers {
    let mut registers = empty(member);
    let writes: Vec<_> =
        (0..MAX_BYTES >> 20).map(|n| mebibyte(handler(&format!("{member}-{n}")))).collect();
    registers.write_all(Time(0), &writes).expect("they fit exactly");
    registers
}

#[test]
fn definitions_leave_room_for_silences_and_acknowledgements() {
    let mut merged = full(1);
    sync(&full(2), &mut merged);
    let mut restarted = empty(1);
    for (key, state) in all(&full(1)) {
        restarted.restore(key, state);
    }
    for mut registers in [full(1), merged, restarted] {
        let mut write = |key| registers.write(Time(0), key, Some("{}".into()), None).map(drop);
        for definition in [RegisterKey::task("t"), RegisterKey::Override { path: "smtp/".into() }] {
            assert_eq!(write(definition), Err(RegisterError::TooMuch(Pool::Definitions)));
        }
        assert_eq!(write(silence("s")), Ok(()));
        assert_eq!(write(RegisterKey::Acknowledgement { alert: "a".into() }), Ok(()));
    }
}

#[test]
fn a_set_of_writes_is_made_whole_or_not_at_all() {
    let mut registers = full(1);
    let before = all(&registers);
    let shrunk = (handler("1-0"), Some("{}".into()));
    let deleted = (handler("1-1"), None);
    let added = mebibyte(handler("new"));

    let too_much = [added.clone(), shrunk.clone()];
    let error = RegisterError::TooMuch(Pool::Definitions);
    assert_eq!(registers.refusals(&too_much), [(handler("new"), error.clone())]);
    assert_eq!(registers.write_all(Time(0), &too_much), Err(error));
    assert!(all(&registers) == before, "nothing was written");

    // The room is freed by later writes, and deleting what doesn't exist takes none.
    let fitting = [added, shrunk, deleted, (handler("unknown"), None)];
    let written = registers.write_all(Time(0), &fitting);
    assert_eq!(written, Ok(["new", "1-0", "1-1"].map(handler).to_vec()));
}

#[test]
fn a_table_that_is_over_its_limit_accepts_changes_that_do_not_grow_it() {
    let mut registers = full(1);
    sync(&full(2), &mut registers);
    let replaced = [mebibyte(handler("new")), (handler("1-0"), None), (handler("1-1"), None)];
    assert_eq!(registers.refusals(&replaced), []);
}

#[test]
fn a_new_member_receives_silences_with_the_definitions_if_they_fit_into_the_call() {
    let mut registers = full(1);
    let mut sent = Vec::new();
    for id in ["a", "b", "c"] {
        registers.write_all(Time(0), &[mebibyte(silence(id))]).expect("fits");
        sent.push(registers.for_new_member().len());
    }
    assert_eq!(sent, [13, 14, 12]);
}

#[test]
fn damaged_or_hostile_states_are_refused_by_name() {
    let mut a = empty(1);
    let state = |version, value: Option<Str>| RegisterState {
        stamp: Stamp { version, member: member(9) },
        value,
        written: 0,
        past_writes: vec![],
        lost: None,
    };
    assert_eq!(
        a.merge(&handler("v"), state(u64::MAX, None)),
        Err(RegisterError::Version(u64::MAX))
    );
    let big = state(1, Some("x".repeat(MAX_VALUE_BYTES + 1).into()));
    assert_eq!(a.merge(&handler("big"), big), Err(RegisterError::TooLarge(MAX_VALUE_BYTES + 1)));
    assert!(a.merge(&handler("ok"), state(3, Some("fine".into()))).is_ok_and(|m| m.replaced));
    assert_eq!(a.highest(), 3);
    assert_eq!(write(&mut a, "ok", None, None).version, 4);
}
