//! The rules of `library/` fit into a member that is limited to 128 MiB.

use model::line_protocol::{self, Interner, Precision};

use super::memory::estimate;
use super::*;
use crate::{Budget, SeriesKey};

/// What such a member has for the state of its tasks.
const LIMIT: usize = 32 << 20;

/// All rules, with one budget.
struct Library {
    rules: BTreeMap<String, Bench>,
    interner: Interner,
}

impl Library {
    #[expect(clippy::disallowed_methods, reason = "the rules are files")]
    fn start() -> Self {
        let settings = Settings { budget: Budget::new(LIMIT), ..ordered_settings() };
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../library/templates");
        let rules = std::fs::read_dir(folder).unwrap().map(|file| {
            let path = file.unwrap().path();
            // Pods report only every five minutes here, and `expire` must be three intervals.
            let script = std::fs::read_to_string(&path).unwrap();
            let script = script.replace("var expire = 5m", "var expire = 15m");
            let bench = Bench::start(&script, &settings).unwrap();
            (path.file_stem().unwrap().to_string_lossy().into_owned(), bench)
        });
        Self { rules: rules.collect(), interner: Interner::new() }
    }

    fn parse(&mut self, lines: &str) -> Vec<Arc<Point>> {
        let database = &"d".into();
        let policy = &"r".into();
        let interner = &mut self.interner;
        line_protocol::parse(
            lines.as_bytes(),
            Time(0),
            Precision::default(),
            interner,
            database,
            policy,
        )
        .unwrap()
    }

    /// Writes points of one measurement.
    fn write(&mut self, second: i64, points: &[Arc<Point>]) {
        let time = Time(second * 1_000_000_000);
        let moved =
            |point: &Arc<Point>| Point { time, hashes: Hashes::default(), ..Point::clone(point) };
        let points: Vec<_> = points.iter().map(moved).map(Arc::new).collect();
        let reads = |rule: &&mut Bench| rule.plan.measurements()[0].matches(&points[0]);
        for rule in self.rules.values_mut().filter(reads) {
            rule.pass_until(time);
            rule.task.handle_points(time, &points, &Nowhere);
            for point in &points {
                rule.task.seen.add(SeriesKey::from_point(point), time, time);
            }
            rule.drain();
        }
    }

    /// No point was dropped or failed, and all rules together take less than `bytes`.
    fn check(&self, bytes: usize) {
        let sizes: BTreeMap<_, _> =
            self.rules.iter().map(|(name, rule)| (name, estimate(&rule.task))).collect();
        assert!(sizes.values().sum::<usize>() < bytes, "{sizes:#?}");
        for (name, rule) in &self.rules {
            assert!(rule.task.dropped().counts().all(|(_, count)| count == 0), "{name}");
            assert!(rule.log.lines().all(|line| line.starts_with("raise")), "{:.300}", rule.log);
        }
    }
}

#[test]
#[ignore = "takes minutes: make soak PART=slow"]
fn three_thousand_hosts_fit_with_full_windows() {
    let mut library = Library::start();
    let disk = "used_percent=40,inodes_used=1i,inodes_total=10i";
    // Only disks have a long window, so the other inputs begin after an hour.
    let inputs = [
        (0, "disk,device=sda1,fstype=ext4,mode=rw,path=/", disk),
        (0, "disk,device=sdb1,fstype=ext4,mode=rw,path=/var", disk),
        (3_600, "cpu,cpu=cpu-total", "usage_idle=80"),
        (3_600, "mem", "available_percent=50,used_percent=50"),
        (3_600, "net,interface=eth0", "err_in=0i,err_out=0i,packets_recv=1i,packets_sent=1i"),
        (3_600, "system", "load1=1"),
    ]
    .map(|(first, series, fields)| {
        let line = |host| format!("{series},host=web{host}.example.com,team=shop {fields}");
        (first, library.parse(&(0..3_000).map(line).collect::<Vec<_>>().join("\n")))
    });
    for second in (0..4_000).step_by(10) {
        for (_, points) in inputs.iter().filter(|(first, _)| second >= *first) {
            library.write(second, points);
        }
    }
    // Otherwise the test would be charged for a part of the tags.
    drop(inputs);
    library.interner = Interner::new();
    assert!(!library.rules["disk-filling"].task.is_warming_up());
    // Above this, memory is reported as a problem.
    library.check(LIMIT * 4 / 5);
}

mod slow {
    use super::*;

    #[test]
    fn new_pods_are_watched_after_a_hundred_thousand_have_come_and_gone() {
        const STEPS: i64 = 4_000;
        let mut library = Library::start();
        // For two weeks, 25 pods begin every 5 minutes. One in a thousand is stuck, and one crashes.
        let line = |pod: i64| {
            let state = match pod % 1_000 {
                998 => "Pending,state=unknown,readiness=unready state_code=3i",
                999 => "Running,state=waiting,readiness=unready state_reason=\"CrashLoopBackOff\"",
                _ => "Running,state=running,readiness=ready state_code=0i",
            };
            format!(
                "kubernetes_pod_container,namespace=n,container_name=c,pod_name={pod},phase={state}"
            )
        };
        for step in 0..STEPS + 10 {
            let pods = 25 * (step - 3).max(0)..25 * (step + 1);
            let points = library.parse(&pods.map(line).collect::<Vec<_>>().join("\n"));
            library.write(300 * step, &points);
        }
        library.check(1 << 20);
        for rule in ["kubernetes-crash-loop", "kubernetes-pod-pending"] {
            assert_eq!(library.rules[rule].topics.raised.len(), 2 * 100, "{rule}: alerts and ends");
        }
    }
}
