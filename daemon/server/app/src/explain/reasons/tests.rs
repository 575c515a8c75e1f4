//! The reasons as tables. A course is drawn with one character for every ten seconds.

use alert::Level::{Critical, Ok, Warning};

use super::*;
use crate::explain::incident::tests::{incidents, second};

const NOW: i64 = 3_000;

/// `.` is a good value, `p` waits for CRITICAL, `q` waits for WARNING, `W` and `C` have these
/// levels, and `k` is kept at CRITICAL.
fn course(drawing: &str, delay: Option<i64>) -> Course {
    let moment = |(index, state): (i64, char)| {
        let (level, met, pending, value) = match state {
            'p' => (Ok, Critical, Some(Critical), 99),
            'q' => (Ok, Warning, Some(Warning), 85),
            'W' => (Warning, Warning, None, 85),
            'C' => (Critical, Critical, None, 99),
            'k' => (Critical, Ok, None, 1),
            _ => (Ok, Ok, None, 1),
        };
        let at = second(10 * index);
        Moment { at, time: at, level, met, pending, timer: None, values: format!("v={value}") }
    };
    let conditions = vec![(Critical, "v > 90".to_owned()), (Warning, "v > 80".to_owned())];
    let moments = (0..).zip(drawing.chars()).map(moment).collect();
    Course::new(conditions, delay.map(Duration::from_secs), moments)
}

/// Shows times as minutes and seconds.
fn shorten(text: &str) -> String {
    text.replace("1970-01-01T00:", "").replace('Z', "")
}

fn answer(evidence: &Evidence<'_>) -> String {
    shorten(
        &why_paged(evidence).into_iter().flat_map(Reason::sentences).collect::<Vec<_>>().join(" "),
    )
}

fn incident(changes: &[(i64, Level)]) -> IncidentAt {
    IncidentAt::find(&incidents(changes, 0), None).expect("an incident")
}

fn evidence(incident: &IncidentAt) -> Evidence<'_> {
    Evidence {
        incident,
        values: "v=99",
        silences: &[],
        acknowledgements: &[],
        edits: &[],
        course: Err("no InfluxDB"),
        now: second(NOW),
    }
}

const UNKNOWN: &str = "It fired with v=99, but the cause is unknown: no InfluxDB.";

#[test]
fn the_data_shows_a_spike_or_lasting_trouble_or_nothing() {
    let no_match = "It fired with v=99, but the cause is unknown: \
                    the data now in InfluxDB doesn't reach CRITICAL at that time.";
    #[rustfmt::skip]
    let cases = [
        ("..C..", None, 20, "It was a spike: v > 90 was true for a single value at 00:20, \
            with v=99 (before: v=1; after: v=1). Add .for() to ignore such spikes."),
        (".CCCkkkkkkkkkkkkkkk.", None, 10, "It was a spike: v > 90 was true for only 30s, starting \
            at 00:10, with v=99 (before: v=1; after: v=1). Add .for() to ignore such spikes."),
        (".pppCCCCCCCCCCCC.", Some(30), 40, "It was a spike: v > 90 was true for only 2m30s, \
            starting at 00:10, with v=99 (before: v=1; after: v=1). A longer .for() would \
            ignore the spike."),
        (".CCCCCCCCCCCCC.", None, 10,
            "v > 90 was true from 00:10 until 02:20, with v=99 (before: v=1; after: v=1)."),
        // Whether these are spikes is not known.
        (".WC", None, 20, "v > 90 was true from 00:20, with v=99 (before: v=85)."),
        ("CC.", None, 10, "v > 90 was true from at least 00:00 until 00:20, with v=99 (after: v=1)."),
        // The timer of WARNING hides that of CRITICAL.
        (".qqqWC", Some(30), 50, "v > 90 was true from 00:20, with v=99 (before: v=85)."),
        (".pp.pp..pppC", Some(30), 110, "v > 90 was true from 01:20, with v=99 (before: v=1). \
            v > 90 was true 50% of the time since 00:00, but good values reset the .for(30s) timer \
            2 times, most recently at 01:00."),
        (".....C", None, 20, no_match),
        (".WWW.", None, 20, no_match),
        (".pp.", Some(30), 20, no_match),
        ("", None, 20, no_match),
    ];
    for (drawing, delay, rise, expected) in cases {
        let incident = incident(&[(rise, Critical), (NOW, Ok)]);
        let course = course(drawing, delay);
        let evidence = Evidence { course: Result::Ok(&course), ..evidence(&incident) };
        assert_eq!(answer(&evidence), expected, "{drawing}");
    }
    assert_eq!(answer(&evidence(&incident(&[(20, Critical)]))), UNKNOWN);
}

#[test]
fn an_alert_that_has_lasted_is_no_spike() {
    // A window gives one zero and then sleeps, and a host that is down has no results.
    let mut slept = course(".C.", None);
    slept.moments[2].at = second(1_800);
    let recovered = incident(&[(10, Critical), (1_800, Ok)]);
    let said = answer(&Evidence { course: Result::Ok(&slept), ..evidence(&recovered) });
    assert!(said.starts_with("v > 90 was true from 00:10 until 30:00"), "{said}");

    // The running task hasn't had the good value that InfluxDB has by now.
    let firing = incident(&[(10, Critical)]);
    let said = answer(&Evidence { course: Result::Ok(&course(".C.", None)), ..evidence(&firing) });
    assert!(said.starts_with("v > 90 was true from 00:10"), "{said}");

    let mut hourly = course(".C.", None);
    for (hour, moment) in (-1..).zip(&mut hourly.moments) {
        moment.at = second(10 + 3_600 * hour);
    }
    let said = answer(&Evidence { course: Result::Ok(&hourly), ..evidence(&recovered) });
    assert!(said.starts_with("It was a spike"), "{said}");
}

#[test]
fn a_change_of_the_task_is_the_cause_only_if_the_new_rule_would_have_fired_before_it() {
    use EditKind::{Changed, Created, Enabled, Saved};
    let lasting = "v > 90 was true from 00:40, with v=99 (before: v=1).";
    let doubt = "Also, the task was changed by ann at 00:35 (crit: 99 → 90); \
                 it may or may not have fired without that change.";
    #[rustfmt::skip]
    let cases = [
        ("CCCCC", vec![(Changed, 35), (Enabled, 36)], "It fired because the task was changed by \
            ann at 00:35 (crit: 99 → 90): its current condition, v > 90, had already been true \
            since at least 00:00, with v=99.".to_owned()),
        ("..CCC", vec![(Changed, 5), (Enabled, 35)], "When the task was enabled by ann at 00:35, \
            v > 90 had already been true since 00:20, with v=99 (before: v=1).".to_owned()),
        ("....C", vec![(Changed, 35)], format!("{lasting} {doubt}")),
        ("CC..C", vec![(Changed, 35)], format!("{lasting} {doubt}")),
        ("....C", vec![(Created, 35), (Enabled, 50)], lasting.to_owned()),
        ("....C", vec![(Changed, -90_000)], lasting.to_owned()),
        ("....C", vec![(Saved, 50)], "It fired with v=99, but the cause is unknown: the task was \
            changed or enabled by ann at 00:50, and the previous version isn't stored.".to_owned()),
    ];
    for (drawing, edits, expected) in cases {
        let incident = incident(&[(40, Critical)]);
        let course = course(drawing, None);
        let edit = |(kind, at)| {
            let changes = Vec::from_iter((kind == Changed).then(|| "crit: 99 → 90".to_owned()));
            Edit { kind, at: second(at), author: "ann".to_owned(), changes }
        };
        let edits: Vec<_> = edits.into_iter().map(edit).collect();
        let evidence =
            Evidence { course: Result::Ok(&course), edits: &edits, ..evidence(&incident) };
        assert_eq!(answer(&evidence), expected, "{drawing}");
    }
}

#[test]
fn a_silence_is_named_if_its_end_let_the_alert_through() {
    let ran_out = |at| {
        format!("A silence by ann (\"disks\") expired at {at}, while the alert was still firing. ")
    };
    let was_over = "A silence by ann (\"disks\") had expired shortly before, at 16:00. ".to_owned();
    // The alert fires from second 1000 on.
    for (periods, recovery, expected) in [
        (vec![(0, 1200)], None, ran_out("20:00")),
        (vec![(1100, 1200)], Some(1500), ran_out("20:00")),
        (vec![(0, 1200), (1100, 1800)], None, ran_out("30:00")),
        (vec![(0, 1200), (1100, NOW + 1)], None, String::new()),
        (vec![(0, 1200)], Some(1100), String::new()),
        (vec![(0, 960)], None, was_over),
        (vec![(0, 960), (0, NOW + 1)], None, String::new()),
        (vec![(0, 60)], None, String::new()),
    ] {
        let silence = |(begin, end): &(i64, i64)| Silence {
            begin: second(*begin),
            end: second(*end),
            author: "ann".into(),
            comment: "disks".into(),
            ..Silence::default()
        };
        let silences: Vec<_> = periods.iter().map(silence).collect();
        let mut changes = vec![(1000, Critical)];
        changes.extend(recovery.map(|at| (at, Ok)));
        let incident = incident(&changes);
        let evidence = Evidence { silences: &silences, ..evidence(&incident) };
        assert_eq!(answer(&evidence), expected + UNKNOWN, "{periods:?}");
    }
}

#[test]
fn an_acknowledgement_is_named_if_the_level_rose_above_it() {
    let named = "It was acknowledged by ann at 00:30 as WARNING, but then rose to CRITICAL, \
                 which cleared the acknowledgement. ";
    for (at, level, expected) in [
        (30, Warning, named),
        // This one is of an earlier incident.
        (10, Warning, ""),
        (30, Critical, ""),
        (50, Critical, ""),
    ] {
        let acknowledgements = [Acknowledgement {
            alert: "a".into(),
            level,
            event_time: second(at),
            at: second(at),
            author: "ann".into(),
            comment: "".into(),
        }];
        let incident = incident(&[(20, Warning), (40, Critical)]);
        let evidence = Evidence { acknowledgements: &acknowledgements, ..evidence(&incident) };
        assert_eq!(answer(&evidence), format!("{expected}{UNKNOWN}"), "{at} {level}");
    }
}

#[test]
fn a_timer_keeps_being_reset() {
    #[rustfmt::skip]
    let cases = [
        ("pppp.pppp.p", "v > 90 was true 80% of the time since 00:00, but isolated good values \
            reset the .for(1m) timer 2 times, most recently at 01:30. Averaging over a window \
            would smooth out isolated good values."),
        ("q..q.......", "v > 80 was true 20% of the time since 00:00, but good values \
            reset the .for(1m) timer 2 times, most recently at 00:40."),
        ("pppp.pppp", ""),
        ("ppppppC.ppppppC.", ""),
        ("", ""),
    ];
    for (drawing, expected) in cases {
        let course = course(drawing, Some(60));
        let reason =
            keeps_resetting(&course, second(NOW)).map(|reason| reason.sentences().join(" "));
        assert_eq!(shorten(&reason.unwrap_or_default()), expected, "{drawing}");
    }
}

#[test]
fn a_series_has_stopped_once_its_next_point_is_overdue() {
    for (times, now, expected) in [
        (
            vec![0, 10, 20],
            680,
            Some("No data for 11m0s: this series reported at least every 10s until 00:20."),
        ),
        (vec![0, 10, 20], 300, None),
        (vec![0, 600, 1200], 2000, None),
        // One point does not tell how often they come.
        (vec![0], 2000, None),
        // A door that has retransmitted, and a log.
        (vec![0, 2], 2000, None),
        (vec![0, 1, 20, 23], 2000, None),
    ] {
        let times: Vec<_> = times.into_iter().map(second).collect();
        let answer = stopped(&times, second(now)).map(|verdict| shorten(&verdict.answer));
        assert_eq!(answer.as_deref(), expected, "{times:?}");
    }
}
