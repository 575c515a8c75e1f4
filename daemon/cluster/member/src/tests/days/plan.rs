//! Invents a day: incidents, repairs, values that hover, silences and acknowledgements.

use std::ops::Range;

use alert::Level;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

/// A length, or a time since the day's start at 05:00.
pub(super) type Seconds = i64;

pub(super) const MINUTE: Seconds = 60;
const HOUR: Seconds = 60 * MINUTE;

/// The time between the points of a series.
pub(super) const STEP: Seconds = 20;

/// From 09:00 to 18:00, when the night pager is off duty.
pub(super) const OFFICE_HOURS: Range<Seconds> = 4 * HOUR..13 * HOUR;

/// What the judge knows of a rule of the library.
pub(super) struct Rule {
    pub(super) name: &'static str,
    pub(super) script: &'static str,
    /// A line without a time, with the placeholders `TAGS` and `VALUE`.
    line: &'static str,
    /// What follows the host in the id of an alert.
    id_suffix: &'static str,
    /// Values that give OK, WARNING and CRITICAL. Empty for a level that it does not have.
    values: [Range<i64>; 3],
    pub(super) hold: Seconds,
    pub(super) keep: Seconds,
}

pub(super) static RULES: [Rule; 4] = [
    Rule {
        name: "disk-full",
        script: include_str!("../../../../../../library/templates/disk-full.tick"),
        line: "disk,TAGS,path=/,mode=rw used_percent=VALUE,free=1i",
        id_suffix: ":/",
        values: [20..80, 91..96, 96..101],
        hold: 5 * MINUTE,
        keep: 30 * MINUTE,
    },
    Rule {
        name: "memory-low",
        script: include_str!("../../../../../../library/templates/memory-low.tick"),
        line: "mem,TAGS available_percent=VALUE,available=1i",
        id_suffix: "",
        values: [20..80, 5..10, 0..5],
        hold: 5 * MINUTE,
        keep: 5 * MINUTE,
    },
    Rule {
        name: "cpu-high",
        script: include_str!("../../../../../../library/templates/cpu-high.tick"),
        line: "cpu,TAGS,cpu=cpu-total usage_idle=VALUE",
        id_suffix: ":cpu-total",
        values: [20..80, 0..10, 0..0],
        hold: 10 * MINUTE,
        keep: 5 * MINUTE,
    },
    // It notices a silent host within two intervals. Its trouble is that there is no point.
    Rule {
        name: "host-down",
        script: include_str!("../../../../../../library/templates/host-down.tick"),
        line: "system,TAGS load1=VALUE",
        id_suffix: "",
        values: [0..1, 0..0, 0..1],
        hold: 7 * MINUTE,
        keep: 0,
    },
];

impl Rule {
    pub(super) fn is_deadman(&self) -> bool {
        self.name == "host-down"
    }
}

const LEVELS: [Level; 3] = [Level::Ok, Level::Warning, Level::Critical];

/// Hosts and their teams. A host without a team is left to the fallback.
const HOSTS: [(&str, &str); 4] = [("db1", "db"), ("db2", "db"), ("web1", "web"), ("new", "")];

pub(super) struct Day {
    pub(super) series: Vec<Series>,
    /// Each is for all alerts of one host.
    pub(super) silences: Vec<(String, Range<Seconds>)>,
}

/// The data of one host for one rule.
pub(super) struct Series {
    pub(super) rule: &'static Rule,
    pub(super) host: String,
    pub(super) team: &'static str,
    /// For each step: the level that the condition gives, and the value.
    samples: Vec<(Level, i64)>,
    /// When someone acknowledges its alert, if that is firing.
    pub(super) acknowledged: Vec<Seconds>,
}

impl Day {
    pub(super) const LENGTH: Seconds = 20 * HOUR;
    /// All trouble is over by this time, so that all incidents can be closed.
    const LAST_TROUBLE: Seconds = Self::LENGTH - HOUR;

    pub(super) fn random(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let mut day = Self { series: Vec::new(), silences: Vec::new() };
        for rule in &RULES {
            for (host, team) in HOSTS {
                // A silence is for one series, so that most trouble is not silenced.
                let host = format!("{host}-{}", &rule.name[..1]);
                let samples = Vec::new();
                let mut series = Series { rule, host, team, samples, acknowledged: Vec::new() };
                day.add_incidents(&mut series, &mut random);
                day.series.push(series);
            }
        }
        day
    }

    fn add_incidents(&mut self, series: &mut Series, random: &mut StdRng) {
        let mut minutes = |range: Range<i64>| random.random_range(range) * MINUTE;
        // One incident is still fresh when the night pager comes on duty.
        let before_evening = OFFICE_HOURS.end - minutes(10..60);
        loop {
            let mut start = series.end() + random.random_range(15..180) * MINUTE;
            if (series.end()..start + HOUR).contains(&before_evening) {
                start = before_evening;
            }
            if start + 6 * HOUR > Self::LAST_TROUBLE && start > before_evening + HOUR {
                break;
            }
            series.extend(start - series.end(), 0);
            series.add_trouble(random);

            let end = series.end();
            let mut minutes = |range: Range<i64>| random.random_range(range) * MINUTE;
            let silence = start + minutes(-5..15)..end + minutes(-10..25);
            let acknowledged = start + minutes(5..30);
            if random.random_bool(0.3) && !silence.is_empty() {
                self.silences.push((series.host.clone(), silence));
            }
            if random.random_bool(0.2) {
                series.acknowledged.push(acknowledged);
            }
        }
        series.samples.truncate((Self::LAST_TROUBLE / STEP) as usize);
        series.extend(Self::LENGTH - series.end(), 0);
    }

    /// The points of a rule at this time, in line protocol.
    pub(super) fn lines(&self, rule: &Rule, at: Seconds) -> String {
        let rule_series = self.series.iter().filter(|series| series.rule.name == rule.name);
        let alive =
            rule_series.filter(|series| !rule.is_deadman() || series.level(at) == Level::Ok);
        let line = |series: &Series| {
            let team = if series.team.is_empty() { "" } else { ",team=" };
            let tags = format!("host={}{team}{}", series.host, series.team);
            rule.line.replace("TAGS", &tags).replace("VALUE", &series.value(at).to_string())
        };
        alive.map(line).collect::<Vec<_>>().join("\n")
    }
}

impl Series {
    pub(super) fn id(&self) -> String {
        format!("{}/{}{}", self.rule.name, self.host, self.rule.id_suffix)
    }

    /// The level that the condition gives for the last point until this time.
    pub(super) fn level(&self, at: Seconds) -> Level {
        self.sample(at).0
    }

    pub(super) fn value(&self, at: Seconds) -> i64 {
        self.sample(at).1
    }

    fn sample(&self, at: Seconds) -> (Level, i64) {
        self.samples[(at.clamp(0, Day::LENGTH - 1) / STEP) as usize]
    }

    fn end(&self) -> Seconds {
        self.samples.len() as Seconds * STEP
    }

    fn add_trouble(&mut self, random: &mut StdRng) {
        let levels: Vec<usize> = (1..3).filter(|i| !self.rule.values[*i].is_empty()).collect();
        let worst = *levels.last().expect("a rule has a level");
        let hold = self.rule.hold;
        match random.random_range(0..8) {
            // Just long enough to raise an alert, or not quite.
            0 | 1 => self.extend(hold + random.random_range(-1..5) * STEP, worst),
            2 | 3 => self.extend(hold + random.random_range(1..45) * MINUTE, worst),
            // Long enough for a reminder, which may be due just after the repair.
            4 => self.extend(hold + random.random_range(220..280) * MINUTE, worst),
            // It hovers, and is often bad for just one point.
            5 | 6 => {
                self.extend(hold + STEP, worst);
                for _ in 0..random.random_range(3..15) {
                    self.extend(random.random_range(1..14) * STEP, 0);
                    self.extend(random.random_range(1..3) * STEP, worst);
                }
            }
            // It wanders between the levels.
            _ => {
                for _ in 0..random.random_range(2..6) {
                    let level = levels[random.random_range(0..levels.len())];
                    self.extend(random.random_range(1..25) * MINUTE, level);
                }
            }
        }
    }

    /// Adds points at the level with this index. Their values drift, so that an old text shows.
    fn extend(&mut self, length: Seconds, level: usize) {
        let values = &self.rule.values[level];
        for _ in 0..length / STEP {
            let drift = self.end() / (2 * MINUTE) % (values.end - values.start);
            self.samples.push((LEVELS[level], values.start + drift));
        }
    }
}
