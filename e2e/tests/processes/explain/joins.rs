//! Tasks that join several inputs.

use std::time::SystemTime;

use super::{explains, script, site, site_with_lateness, wait_for_level};

#[test]
fn a_join_is_explained_by_all_of_its_inputs() {
    let (member, influxd) = site();
    let judge = r#".as('a', 'b')|alert().crit(lambda: "a.v" > "b.v")"#;
    let branches = r#"var all = stream|from('http').groupBy('host')
        all|where(lambda: "code" == '500')|sum('v').as('v')|join(all|sum('v').as('v'))"#;
    member.define("ratio", &format!("{branches}{judge}"));
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let lines = [now - 86_460, now - 20, now - 10, now].map(|time| {
        format!("http,host=db1,code=200 v=99 {time}000000000\nhttp,host=db1,code=500 v=1 {time}000000000\n")
    });
    influxd.write("telegraf", &lines.concat());
    explains(&member, "ratio", "host=db1", "within-limit", "false for a.v=1, b.v=100");

    let query = "batch|query('SELECT mean(v) AS v FROM telegraf.autogen.http').period(1h).every(1s).groupBy('host')";
    let script = format!("var old = {query}.offset(1d)\n{query}|join(old){judge}");
    member.define_of("batch", "halved", &script);
    explains(
        &member,
        "halved",
        "host=db1",
        "error",
        "add |shift(1d) to the input that ends on line 1",
    );
}

#[test]
fn a_join_that_has_recovered_by_its_fill_shows_the_filled_value() {
    let (member, influxd) = site_with_lateness("1s");
    let join = r#"|join(stream|from('reqs').groupBy('host')).as('e', 'r').fill(0.0)
        |alert().crit(lambda: "e.n" > 0.1 * "r.n").topic('t')"#;
    member.define("errs", &script("errs", join));
    influxd.write("telegraf", "errs,host=db1 n=50\nreqs,host=db1 n=100");
    wait_for_level(&member, "errs", "CRITICAL");
    influxd.write("telegraf", "reqs,host=db1 n=100");
    wait_for_level(&member, "errs", "OK");
    explains(&member, "errs", "host=db1", "within-limit", "false for e.n=0, r.n=100");
}
