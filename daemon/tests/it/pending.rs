//! Alerts that wait because of `.for()`.

use std::collections::BTreeMap;

use crate::daemon::{Daemon, same, until};
use crate::http_client::request;

const SCRIPT: &str = r#"stream|from().groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "value" > 90).for(10m).topic('cpu')"#;

const MINUTE: i64 = 60_000_000_000;

async fn shows(member: &Daemon, path: &str, text: &str) -> Result<(), String> {
    let page = request(member.http(), "GET", path, &[], b"").await.text();
    if page.contains(text) { Ok(()) } else { Err(page) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pending_alert_is_on_the_page_and_keeps_its_timer_over_a_restart() {
    let mut member = Daemon::start().await;
    member.define("cpu", SCRIPT).await;
    member.write(&format!("cpu,host=a value=99 {MINUTE}\ncpu,host=b value=99 {MINUTE}")).await;
    until("both are pending", async || shows(&member, "/ui/tasks", "2 pending alerts").await).await;
    shows(&member, "/ui/task?id=cpu", "becomes CRITICAL at").await.expect("they are listed");

    member.restart().await;
    member.write(&format!("cpu,host=a value=99 {}", 11 * MINUTE)).await;
    until("one is pending", async || shows(&member, "/ui/tasks", "1 pending alert").await).await;
    let firing = BTreeMap::from([("a".to_owned(), "CRITICAL".to_owned())]);
    until("the other fires", async || same(&member.events("cpu").await, &firing)).await;
}
