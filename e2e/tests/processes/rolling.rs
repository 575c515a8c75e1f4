//! Rolling aggregates give the same answers as InfluxDB, in a new rule and after a restart.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::{SystemTime, UNIX_EPOCH};

use e2e::{Influxd, Member, until};

use crate::problems::follow;

/// A bucket of this period is as long as the interval of the points, so results are exact.
const PERIOD: i64 = 1_000;
const INTERVAL: i64 = 10;

/// The name of each result, its aggregate, and the same question in InfluxQL.
const QUESTIONS: [(&str, &str, &str); 7] = [
    ("sum", r#"sumOver("v", 1000s)"#, "SELECT sum(v) FROM m WHERE RANGE"),
    ("count", r#"countOver("v" > 50, 1000s)"#, "SELECT count(v) FROM m WHERE v > 50 AND RANGE"),
    ("mean", r#"meanOver("v", 1000s)"#, "SELECT mean(v) FROM m WHERE RANGE"),
    ("min", r#"minOver("v", 1000s)"#, "SELECT min(v) FROM m WHERE RANGE"),
    ("max", r#"maxOver("v", 1000s)"#, "SELECT max(v) FROM m WHERE RANGE"),
    (
        "increase",
        r#"increaseOver("total", 1000s)"#,
        "SELECT sum(d) FROM (SELECT difference(total) AS d FROM m WHERE START GROUP BY host)",
    ),
    // The field is a straight line that rises by one each second.
    (
        "forecast",
        r#"forecastOver("line", 1000s, 1h) - 3600"#,
        "SELECT last(line) FROM m WHERE RANGE",
    ),
];

/// The points of three hosts at these times.
fn points(seconds: impl Iterator<Item = i64>) -> String {
    let mut lines = String::new();
    for second in seconds {
        for host in 1..=3 {
            let value = (second / INTERVAL * 7_919 * host % 9_973) as f64 / 100.0;
            let total = second * host + second / 30;
            let line = second - 1_700_000_000;
            let fields = format!("v={value},total={total}i,line={line}");
            writeln!(lines, "m,service=api,host={host} {fields} {second}000000000")
                .expect("written");
        }
    }
    lines
}

/// Waits until the task has a result for this time, and compares it.
fn agrees(member: &Member, influxd: &Influxd, end: i64) {
    let result = until("the task has the newest points", || {
        let series = member.json("/tasks/rolling/out")?["series"][0].clone();
        let columns = series["columns"].as_array().ok_or("no result")?;
        let names = columns.iter().filter_map(|name| Some(name.as_str()?.to_owned()));
        let values =
            series["values"][0].as_array().ok_or("no row")?.iter().map(serde_json::Value::as_f64);
        let result: BTreeMap<_, _> = names.zip(values).collect();
        if result["end"] == Some(end as f64) { Ok(result) } else { Err(format!("{result:?}")) }
    });

    let start = end - PERIOD;
    for (name, _, question) in QUESTIONS {
        let statement = question
            .replace("FROM m", "FROM telegraf.autogen.m")
            .replace("RANGE", &format!("time > {start}s"))
            .replace("START", &format!("time >= {start}s"));
        let answer = influxd.query(&statement);
        let expected = answer["results"][0]["series"][0]["values"][0][1].as_f64().expect(name);
        let got = result[name].expect(name);
        assert!((got - expected).abs() <= 1e-9 * expected.abs(), "{name}: {got}, not {expected}");
    }
}

#[test]
fn rolling_aggregates_agree_with_influxdb() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs() as i64;
    let end = now / INTERVAL * INTERVAL - INTERVAL;
    influxd.write("telegraf", &points((end - 2 * PERIOD..=end).step_by(INTERVAL as usize)));
    let mut member = Member::prepare();
    follow(&mut member, &influxd);
    member.run();

    let lambdas = QUESTIONS.map(|(_, aggregate, _)| format!("lambda: {aggregate}")).join(", ");
    let names = QUESTIONS.map(|(name, ..)| format!("'{name}'")).join(", ");
    let script = format!(
        "stream.lateness(1s)|from('m').groupBy('service')\
         |eval({lambdas}, lambda: unixNano(\"time\") / 1000000000).as({names}, 'end')|httpOut('out')"
    );
    member.define("rolling", &script);
    agrees(&member, &influxd, end);

    member.stop();
    member.run();
    influxd.write("telegraf", &points([end + INTERVAL].into_iter()));
    agrees(&member, &influxd, end + INTERVAL);
}
