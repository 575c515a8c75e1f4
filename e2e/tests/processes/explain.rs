//! `kapacitor explain` names each cause in its first line.

mod batch;
mod causes;
mod joins;
mod past;
mod without_influxdb;

use std::time::SystemTime;

use e2e::{Influxd, Member, until};

use crate::gaps::gets_points;
use crate::problems::follow;

fn site() -> (Member, Influxd) {
    site_with_lateness("30s")
}

fn site_with_lateness(lateness: &str) -> (Member, Influxd) {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let mut member = Member::prepare();
    follow(&mut member, &influxd);
    member.set("[task]", "lateness", &format!("{lateness:?}"));
    member.set("[task]", "catch-up", "\"0s\"").run();
    gets_points(&member, &influxd);
    (member, influxd)
}

fn script(task: &str, nodes: &str) -> String {
    format!("stream|from('{task}').groupBy('host'){}", nodes.replace("ALERT", &alert(task)))
}

fn alert(task: &str) -> String {
    format!(r#"|alert().id('{task}/{{{{ .Tags.host }}}}').crit(lambda: "v" > 90).topic('{task}')"#)
}

/// Waits until the JSON has this cause, and the first line this text. `-at` may follow the tag.
fn explains(member: &Member, task: &str, tag: &str, cause: &str, text: &str) {
    let words: Vec<_> = match tag.split_once(" -at ") {
        Some((tag, at)) => vec!["explain", task, "-tag", tag, "-at", at],
        None => vec!["explain", task, "-tag", tag],
    };
    until(&format!("{task} for {tag} is {cause}: {text}"), || {
        let json = member.cli(&[&words[..], &["-o", "json"]].concat());
        let json: serde_json::Value = serde_json::from_str(&json.out).map_err(|_| json.err)?;
        let said = member.cli(&words).out;
        let is_named = said.lines().next().is_some_and(|line| line.contains(text));
        if json["cause"] == cause && is_named { Ok(()) } else { Err(format!("{json}\n{said}")) }
    });
}

/// Writes a burst of lines at uneven times, as a log does.
fn write_log(influxd: &Influxd, series: &str) {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_millis();
    let lines = [900, 899, 850, 400, 398, 10].map(|age| format!("{series} {}000000\n", now - age));
    influxd.write("telegraf", &lines.concat());
}

fn wait_for_level(member: &Member, task: &str, level: &str) {
    until(&format!("{task} has been {level}"), || {
        let history = member.json(&format!("/history?task={task}"))?.to_string();
        history.contains(&format!(r#""level":"{level}""#)).then_some(()).ok_or(history)
    });
}
