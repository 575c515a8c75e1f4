//! How the list changes over time. `e2e/tests/processes/problems.rs` causes each kind in a real
//! cluster.

use model::{Dbrp, MemberId};
use sources::{PollError, PollTarget};

use super::list::{Halt, MAX_PER_KIND, ProblemSummary};
use super::symptom::{Symptom, task_symptom};
use super::*;

fn second(second: i64) -> Time {
    Time((1_000_000 + second) * 1_000_000_000)
}

fn id(number: u128) -> MemberId {
    MemberId::from_uuid(uuid::Uuid::from_u128(number))
}

fn kind(name: &str) -> usize {
    KINDS.iter().position(|kind| kind.name == name).expect("a kind")
}

fn symptom(subject: &str) -> Symptom {
    symptom::symptom(subject, subject, subject)
}

/// The list on a member: subject, first second, members.
fn shown(list: &ProblemList) -> Vec<(String, i64, String)> {
    let all = list.all().into_iter();
    let row = |found: ClusterProblem| {
        let since = found.problem.since.since(second(0)).as_secs_f64() as i64;
        (found.problem.subject, since, found.members.join(" "))
    };
    all.map(row).collect()
}

fn up(members: &[u128]) -> BTreeMap<MemberId, Str> {
    members.iter().map(|number| (id(*number), format!("m{number}").into())).collect()
}

#[test]
fn a_problem_keeps_its_time_while_it_lasts_and_short_ones_are_not_shown() {
    let mut list = ProblemList::default();
    list.set_members(id(1), up(&[1]), &[id(1)]);
    let disk = kind("disk");
    let receiver = kind("receiver");
    for (now, found, expect) in [
        (0, vec![disk, receiver], vec![("disk", 0)]),
        (4, vec![disk, receiver], vec![("disk", 0)]),
        (5, vec![disk, receiver], vec![("receiver", 0), ("disk", 0)]),
        (6, vec![receiver], vec![("receiver", 0)]),
        (7, vec![disk], vec![("disk", 7)]),
        (8, vec![disk, receiver], vec![("disk", 7)]),
        (9, vec![], vec![]),
    ] {
        list.update(second(now), found.into_iter().map(|n| (n, symptom(KINDS[n].name))));
        let expect =
            expect.into_iter().map(|(name, since)| (name.to_owned(), since, "m1".to_owned()));
        assert_eq!(shown(&list), expect.collect::<Vec<_>>(), "second {now}");
    }
}

#[test]
fn a_task_is_halted_on_the_members_that_have_not_run_it_for_a_minute() {
    let mut list = ProblemList::default();
    list.set_members(id(1), up(&[1, 2]), &[id(1), id(2), id(3)]);
    for other in [2, 3] {
        list.receive(
            id(other),
            ProblemSummary { halted: vec!["t".into()], ..ProblemSummary::default() },
        );
    }
    for (now, is_halted, expect) in [
        (0, true, "m2"),
        (59, true, "m2"),
        (60, true, "m1 m2"),
        (61, false, "m2"),
        (62, true, "m2"),
    ] {
        list.update(second(now), std::iter::empty());
        list.set_halted(is_halted.then(|| ("t".into(), Halt::NotLive)).into_iter());
        assert_eq!(
            list.halted_on()["t"],
            expect.split(' ').map(Str::from).collect(),
            "second {now}"
        );
    }
}

#[test]
fn a_task_is_halted_while_its_polls_keep_failing_but_not_while_they_are_slow() {
    let dbrp = |database: &str| Dbrp::new(database, "autogen");
    let denied = || PollError::Query("not authorized".to_owned());
    let input = engine::TaskInput::Writes(vec![(dbrp("read"), vec![Some("cpu".into())])]);
    for (database, measurement, error, seconds, is_halted) in [
        ("read", None, denied(), 10, false),
        ("read", None, denied(), 15, true),
        ("read", Some("cpu"), PollError::TooLarge, 15, true),
        ("read", Some("disk"), PollError::TooLarge, 600, false),
        ("read", None, PollError::TooSlow, 600, false),
        ("other", None, denied(), 600, false),
    ] {
        let target = PollTarget { dbrp: dbrp(database), measurement: measurement.map(Str::from) };
        let errors = [(target, error)].into();
        let mut list = ProblemList::default();
        list.set_members(id(1), up(&[1]), &[id(1)]);
        for now in [0, seconds] {
            list.update(second(now), std::iter::empty());
            let halt = observer::find_halt(true, &input, &errors);
            list.set_halted(halt.map(|halt| ("t".into(), halt)).into_iter());
        }
        assert_eq!(list.halted_on().contains_key("t"), is_halted, "{errors:?} for {seconds}s");
    }
}

#[test]
fn a_lost_alert_is_shown_at_once() {
    let mut list = ProblemList::default();
    list.set_members(id(1), up(&[1]), &[id(1)]);
    let lost = Symptom { is_final: true, ..symptom("pager") };
    list.update(second(0), [(kind("receiver"), lost)].into_iter());
    assert_eq!(shown(&list), [("pager".to_owned(), 0, "m1".to_owned())]);
}

#[test]
fn members_show_the_same_list_and_nothing_of_one_that_is_away() {
    let all = [id(1), id(2)];
    let mut members = [1, 2].map(|number| {
        let mut list = ProblemList::default();
        list.set_members(id(number), up(&[1, 2]), &all);
        let own = format!("only {number}");
        let found = ["both", &own].map(|subject| (kind("disk"), symptom(subject)));
        list.update(second(number as i64), found.into_iter());
        list
    });
    let summaries = members.each_ref().map(ProblemList::summary);
    let [first, second] = &mut members;
    first.receive(id(2), summaries[1].clone());
    second.receive(id(1), summaries[0].clone());
    let row = |subject: &str, since, members: &str| (subject.to_owned(), since, members.to_owned());
    let expect = [row("both", 1, "m1 m2"), row("only 1", 1, "m1"), row("only 2", 2, "m2")];
    assert_eq!((&*shown(first), &*shown(second)), (&expect[..], &expect[..]));
    first.set_members(id(1), up(&[1]), &all);
    assert_eq!(shown(first), [row("both", 1, "m1"), row("only 1", 1, "m1")]);
    first.set_members(id(1), up(&[1, 2]), &all);
    assert_eq!(shown(first), expect, "it was only cut off, and does not resend");
}

#[test]
fn of_many_problems_of_one_kind_the_first_are_shown() {
    let mut list = ProblemList::default();
    list.set_members(id(1), up(&[1]), &[id(1)]);
    let failing = |n| task_symptom(&format!("{n:05}"), String::new(), "");
    let all = (0..10_000).map(|n| (kind("task-fails"), failing(n)));
    list.update(second(0), all);
    let all = list.all();
    assert_eq!(all.len(), MAX_PER_KIND + 1);
    assert!(
        all.iter().any(|found| found.problem.text.starts_with("9970 more problems")),
        "{all:?}"
    );
    let problems = Problems(Mutex::new(list));
    assert_eq!((problems.counts()["task-fails"], problems.by_task().len()), (10_000, 10_000));
}

#[test]
fn a_problem_belongs_to_a_task_only_if_it_names_one() {
    let mut list = ProblemList::default();
    let found = [symptom("task list.yaml"), task_symptom("cpu", "bad".to_owned(), "fix it")];
    list.update(second(0), found.into_iter().map(|found| (kind("file"), found)));
    let task_problems = Problems(Mutex::new(list)).by_task();
    let expected = TaskProblem { text: "bad; fix it".to_owned(), is_fatal: false };
    assert_eq!(task_problems, [("cpu".to_owned(), expected)].into());
}

#[test]
fn a_fatal_problem_of_a_task_outranks_its_other_problems() {
    for (names, expected, is_fatal) in [
        (["section", "point-time"], "section; fix it", false),
        (["section", "task-fails"], "task-fails; fix it", true),
        (["task-fails", "point-time"], "task-fails; fix it", true),
    ] {
        let mut list = ProblemList::default();
        let found = names.map(|name| (kind(name), task_symptom("t", name.into(), "fix it")));
        list.update(second(0), found.into_iter());
        let task_problems = Problems(Mutex::new(list)).by_task();
        assert_eq!(task_problems["t"], TaskProblem { text: expected.to_owned(), is_fatal });
    }
}

#[test]
fn a_receiver_works_again_when_any_member_has_delivered_to_it() {
    let mut list = ProblemList::default();
    let delivered = |at| [("pager".to_owned(), second(at))].into();
    for (heard, failed, now, expect) in [
        (None, 10, 11, true),
        (Some(9), 10, 11, true),
        (Some(12), 10, 13, false),
        // The later time wins.
        (Some(5), 10, 13, false),
        (None, 14, 15, true),
        (None, 14, 14 + 86_400, false),
    ] {
        if let Some(at) = heard {
            list.receive(
                id(2),
                ProblemSummary { delivered: delivered(at), ..ProblemSummary::default() },
            );
        }
        assert_eq!(list.still_fails("pager", second(failed), second(now)), expect, "{now}");
    }
}

#[test]
fn each_kind_is_documented() {
    let page = include_str!("../../../../../../docs/troubleshooting.md");
    for kind in KINDS.map(|kind| kind.name) {
        assert!(page.contains(&format!("\n| `{kind}` |")), "docs/troubleshooting.md lacks {kind}");
    }
}

#[test]
fn a_cluster_is_idle_only_if_no_member_has_had_data() {
    // `there` is what the other member has reported, if anything.
    for (has_tasks, here, there, expect) in [
        (false, false, Some(false), Some(Idle::NoTasks)),
        (true, false, Some(false), Some(Idle::NoData)),
        (true, true, Some(false), None),
        (true, false, Some(true), None),
        (true, false, None, None),
    ] {
        let mut list = ProblemList { has_data: here, ..ProblemList::default() };
        list.set_members(id(1), up(&[1, 2]), &[id(1), id(2)]);
        if let Some(has_data) = there {
            list.receive(id(2), ProblemSummary { has_data, ..ProblemSummary::default() });
        }
        assert_eq!(list.idle(has_tasks), expect, "{has_tasks} {here} {there:?}");
    }
}
