//! The queues while InfluxDB rejects points, hangs or is down.

use axum::Router;
use axum::http::StatusCode;

use super::*;
use crate::DEADLINE;

fn place() -> Arc<Destination> {
    Arc::new(Destination {
        influxdb: "".into(),
        database: "d".into(),
        retention_policy: "".into(),
        consistency: "".into(),
        precision: "ns".into(),
    })
}

#[tokio::test]
async fn a_partial_write_loses_only_the_rejected_points() {
    for (error, expect) in
        [("partial write: field type conflict dropped=1", (3, 1)), ("database not found", (0, 4))]
    {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let answer = async move || (StatusCode::BAD_REQUEST, format!(r#"{{"error": "{error}"}}"#));
        let router = Router::new().fallback(answer);
        tokio::spawn(async move { axum::serve(listener, router).await });
        let dir = tempfile::tempdir().expect("a directory");
        let writer = Writer::new(Arc::new(InfluxDbs::at(&url)), dir.path(), Handle::current());
        let counters = Arc::<engine::WriteCounters>::default();
        let to = place();
        let lines = "cpu value=1\n".repeat(4);
        let write = Write { node: "out".into(), to, lines, points: 4, counters: counters.clone() };
        writer.write(&"t".into(), write);
        writer.stop(Instant::now() + DEADLINE).await;
        let [(_, status)] = &writer.status()[..] else { panic!("one place") };
        assert_eq!((status.written, status.lost), expect, "{error}");
        assert_eq!(counters.written.load(Ordering::Relaxed), expect.0, "{error}");
        assert!(status.loss.as_ref().is_some_and(|why| why.ends_with(error)), "{status:?}");
    }
}

#[tokio::test]
async fn a_request_that_is_never_answered_is_saved_with_those_behind_it() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    let dir = tempfile::tempdir().expect("a directory");
    let writer = Writer::new(Arc::new(InfluxDbs::at(&url)), dir.path(), Handle::current());
    let written = ["cpu value=1 1\n", "cpu value=2 2\n"];
    for lines in written.map(str::to_owned) {
        let counters = Arc::default();
        let write = Write { node: "out".into(), to: place(), lines, points: 1, counters };
        writer.write(&"t".into(), write);
    }
    let _unanswered = listener.accept().await.expect("the first request");
    writer.save().await;

    let lines = |item| match item {
        Item::Lines { write, .. } => write.lines,
        Item::Create(_) => panic!("no database was created"),
    };
    let saved: Vec<_> = SavedWrites::new(dir.path()).read().into_iter().map(lines).collect();
    assert_eq!(saved, written);
}

#[tokio::test]
async fn an_outage_queues_points_and_drops_the_oldest_beyond_the_limit() {
    let influxdbs = Arc::new(InfluxDbs::at("http://127.0.0.1:1"));
    let dir = tempfile::tempdir().expect("a directory");
    let writer = Writer::new(influxdbs, dir.path(), Handle::current());
    let to = place();
    let counters = Arc::<engine::WriteCounters>::default();
    let size = max_waiting() / 8;
    for points in 1..=10 {
        let to = to.clone();
        let counters = counters.clone();
        let write = Write { node: "out".into(), to, lines: "x".repeat(size), points, counters };
        writer.write(&"t".into(), write);
    }
    let [(database, status)] = &writer.status()[..] else { panic!("one place") };
    assert_eq!((&*database.influxdb, status.waiting, status.lost), ("default", 8 * size, 1 + 2));
    let to = Arc::new(Destination { database: "e".into(), ..Destination::clone(&to) });
    let lines = "x".to_owned();
    let unused = Arc::default();
    let write = Write { node: "out".into(), to, lines, points: 1, counters: unused };
    writer.write(&"t".into(), write);
    let lost: Vec<u64> = writer.status().iter().map(|(_, status)| status.lost).collect();
    assert_eq!(lost, [1 + 2 + 3, 0], "one database takes no room from another");
    let stopped = tokio::time::timeout(DEADLINE, writer.stop(Instant::now() + 2 * DEADLINE));
    stopped.await.expect("an InfluxDB that is away does not hold up the end");
    let why = writer.status()[0].1.trouble.clone();
    assert!(why.is_some_and(|why| why.contains("failed to reach")));
    assert_eq!(counters.written.load(Ordering::Relaxed), 0);
}
