//! The reader against a server that refuses long ranges, as InfluxDB 3 Core does.

use axum::Router;
use axum::http::StatusCode;
use model::Dbrp;
use serde_json::json;

use super::*;
use crate::Settings;

const HOUR: i64 = 3_600_000_000_000;
const TIMES: Range<Time> = Time(0)..Time(4 * HOUR);

/// The hosts, and the hours at which each has a point.
const STORED: [(&str, &[i64]); 2] = [("a", &[0, 1, 2, 3]), ("b", &[0, 1])];

/// Starts a server that refuses ranges of over `max_hours`, with this status.
async fn serve(max_hours: i64, status: StatusCode) -> Client {
    let respond = move |form: String| async move {
        if form.contains("FIELD+KEYS") {
            let series =
                json!({"name": "m", "columns": ["key", "type"], "values": [["v", "integer"]]});
            return (StatusCode::OK, json!({"results": [{"series": [series]}]}).to_string());
        }
        let numbers: Vec<i64> = form.split(['+', '&']).flat_map(str::parse).collect();
        let times = numbers[0]..numbers[1];
        if times.end - times.start > max_hours * HOUR {
            let error = "Query would scan 432 Parquet files.\n\nTo remove this limitation, upgrade";
            return (status, json!({"error": error}).to_string());
        }

        let mut body = String::new();
        for (host, hours) in STORED {
            let rows = hours.iter().map(|hour| [hour * HOUR, 1]);
            let mut rows: Vec<_> = rows.filter(|[time, _]| times.contains(time)).collect();
            // `LIMIT 1` leaves all rows if each has another field.
            if form.contains("DESC") {
                rows.reverse();
            }
            if !rows.is_empty() {
                let series = json!({
                    "name": "m", "tags": {"host": host}, "columns": ["time", "v"], "values": rows,
                });
                body += &json!({"results": [{"series": [series]}]}).to_string();
            }
        }
        (StatusCode::OK, body)
    };
    connect_to(Router::new().fallback(respond)).await
}

async fn connect_to(router: Router) -> Client {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let urls = vec![format!("http://{}", listener.local_addr().expect("bound"))];
    tokio::spawn(axum::serve(listener, router).into_future());
    Client::new(Settings { urls, ..Settings::default() }).expect("valid settings")
}

fn measurement() -> Measurements {
    Measurements { dbrp: Dbrp::new("d", "autogen"), name: Some("m".into()) }
}

/// The host and hour of each point that is read, or the error.
async fn read(client: &Client, only_latest: bool, limit: usize) -> Result<String, String> {
    let extent = Extent { times: &TIMES, series: &[], only_latest };
    let mut points = Vec::new();
    measurement().read(client, extent, &IntegerFields::default(), limit, &mut points).await?;
    let show = |point: &Arc<Point>| {
        format!("{}{}", point.tags.get("host").expect("a tag"), point.time.0 / HOUR)
    };
    Ok(points.iter().map(show).collect::<Vec<_>>().join(" "))
}

#[tokio::test]
async fn a_field_that_is_newer_than_the_list_of_fields_keeps_its_type() {
    let client = serve(4, StatusCode::OK).await;
    let extent = Extent { times: &TIMES, series: &[], only_latest: false };
    let mut points = Vec::new();
    let outdated = IntegerFields::default();
    measurement().read(&client, extent, &outdated, 9, &mut points).await.expect("it works");
    assert_eq!(points[0].fields.get("v"), Some(&model::Value::Int(1)));
}

#[tokio::test]
async fn slices_give_the_same_results_as_one_query() {
    for (max_hours, status) in
        [(4, StatusCode::OK), (2, StatusCode::OK), (1, StatusCode::INTERNAL_SERVER_ERROR)]
    {
        let client = serve(max_hours, status).await;
        for (only_latest, limit, expected) in
            [(false, 9, "a0 a1 a2 a3 b0 b1"), (true, 9, "a3 b1"), (true, 0, "a3")]
        {
            let found = read(&client, only_latest, limit).await;
            assert_eq!(found.as_deref(), Ok(expected), "{max_hours}");
        }
        let newest = newest_of_each(&[measurement()], &client, &TIMES).await.unwrap();
        assert_eq!(newest.into_values().collect::<Vec<_>>(), [Time(3 * HOUR)]);
        assert_eq!(measurement().count(&client, &TIMES).await, Ok(6));
    }
}

#[tokio::test]
async fn slicing_ends_at_a_minute() {
    let error = read(&serve(0, StatusCode::OK).await, false, 9).await.expect_err("refused");
    let expected = "InfluxDB rejected a query for just one minute of data at 1970-01-01T00:00:00Z: \
                    Query would scan 432 Parquet files.";
    assert_eq!(error, expected);
}

/// Starts a server that responds to each statement with the series that `respond` returns.
async fn serve_series(respond: fn(&str) -> Json) -> Client {
    let respond = move |form: String| async move {
        json!({"results": [{"series": respond(&form)}]}).to_string()
    };
    connect_to(Router::new().fallback(respond)).await
}

#[tokio::test]
async fn series_that_differ_only_in_invalid_bytes_are_one() {
    let client = serve_series(|form| {
        let series = |host: &str, hours: &[i64]| {
            let mut rows: Vec<_> = hours.iter().map(|hour| [hour * HOUR, 1]).collect();
            if form.contains("DESC") {
                rows.reverse();
            }
            json!({"name": "m", "tags": {"host": host}, "columns": ["time", "v"], "values": rows})
        };
        json!([series("\u{fffd}", &[0, 2]), series("a", &[1]), series("\u{fffd}", &[1, 3])])
    });
    let client = client.await;
    for (only_latest, expected) in [(false, "a1 ?0 ?1 ?2 ?3"), (true, "a1 ?3")] {
        assert_eq!(read(&client, only_latest, 9).await, Ok(expected.replace('?', "\u{fffd}")));
    }
}

#[tokio::test]
async fn the_counts_of_a_series_are_summed_over_its_rows() {
    let client = serve_series(|_| {
        let series = |host: &str, counts: [Option<u64>; 2]| {
            json!({
                "name": "m", "tags": {"host": host, "unused": ""},
                "columns": ["time", "count_v", "count_w"], "values": [[7, counts[0], counts[1]]],
            })
        };
        json!([
            series("a", [Some(2), Some(0)]),
            series("b", [None, Some(1)]),
            series("a", [Some(3), None])
        ])
    });
    let extent = Extent { times: &TIMES, series: &[], only_latest: false };
    let counts = measurement().count_values_by_series(&client.await, extent, &[], 9).await;
    let expected = [("a", "v", 5), ("b", "w", 1)].map(|(host, field, count)| {
        (Tags::from_unsorted(vec![("host".into(), host.into())]), [(field.into(), count)].into())
    });
    assert_eq!(counts, Ok(expected.into()));
}

#[tokio::test]
async fn probes_and_counts_see_measurements_whose_types_conflict() {
    // As in InfluxDB, the first type hides the measurements with another one.
    let client = serve_series(|form| {
        let types = [("number", "float"), ("flag", "boolean")].into_iter();
        if form.contains("SHOW") {
            return types
                .map(|(name, kind)| json!({"name": name, "values": [["v", kind]]}))
                .collect();
        }
        let name =
            if form.contains("flag") && !form.contains("number") { "flag" } else { "number" };
        json!([{"name": name, "values": [[1, 1]]}])
    });
    let client = client.await;
    let source = |name: Option<&str>| Measurements { name: name.map(Into::into), ..measurement() };
    for all in [&[source(None)][..], &[source(Some("number")), source(Some("flag"))]] {
        let newest = newest_of_each(all, &client, &TIMES).await.unwrap();
        assert_eq!(newest.into_keys().collect::<Vec<_>>(), ["flag", "number"]);
    }
    assert_eq!(source(None).count(&client, &TIMES).await, Ok(2));
}

#[tokio::test]
async fn a_field_keeps_its_name_if_another_measurement_has_such_a_tag() {
    let client = serve_series(|form| {
        if form.contains("SHOW") {
            return json!([
                {"name": "http", "values": [["n", "float"]]},
                {"name": "job", "values": [["status", "float"]]},
            ]);
        }
        let series = |name: &str, tags: Json, field: &str| json!({"name": name, "tags": tags, "columns": ["time", field], "values": [[1, 7]]});
        let http = series("http", json!({"status": "200"}), "n");
        match (form.contains("http"), form.contains("job")) {
            (true, true) => json!([http, series("job", json!({"status": ""}), "status_1")]),
            (true, false) => json!([http]),
            (false, _) => json!([series("job", json!({}), "status")]),
        }
    });
    let client = client.await;
    let all = Measurements { name: None, ..measurement() };
    let known = all.integer_fields(&client).await.expect("listed");
    let extent = Extent { times: &TIMES, series: &[], only_latest: false };
    let mut points = Vec::new();
    all.read(&client, extent, &known, 9, &mut points).await.expect("it works");
    let show = |point: &Arc<Point>| {
        format!("{}.{}", point.name, point.fields.iter().next().expect("a field").0)
    };
    assert_eq!(points.iter().map(show).collect::<Vec<_>>(), ["job.status", "http.n"]);
}

#[tokio::test]
async fn all_series_are_read_if_the_condition_on_tags_is_refused() {
    let respond = async |form: String| {
        let series = json!({"name": "m", "columns": ["time", "v"], "values": [[1, true]]});
        let result = if form.contains("tag") {
            json!({"error": "too long"})
        } else {
            json!({"series": [series]})
        };
        json!({"results": [result]}).to_string()
    };
    let client = connect_to(Router::new().fallback(respond)).await;
    let series = [[(Str::from("host"), Str::from("a"))].into_iter().collect()];
    let extent = Extent { times: &TIMES, series: &series, only_latest: false };
    let mut points = Vec::new();
    let known = IntegerFields::default();
    measurement().read(&client, extent, &known, 9, &mut points).await.expect("it works");
    assert_eq!(points.len(), 1);

    let condition = Some("\"host\"::tag = 'a'".to_owned());
    let mut filtered = InTimeOrder::new(&measurement(), &TIMES, condition, known);
    assert!(filtered.next(&client).await.is_err(), "a caller's own condition is never left out");
}

#[test]
fn a_series_must_have_all_tags_of_one_entry() {
    let tags = |names: &[&str]| -> Tags {
        names.iter().map(|name| (Str::from(*name), Str::from("x"))).collect()
    };
    for (series, expected) in [
        (vec![], None),
        (vec![tags(&["a"]), tags(&[])], None),
        (vec![tags(&["a"]), tags(&["b\r"])], None),
        (vec![tags(&["a", "b\r"])], Some(r#"("a"::tag = 'x')"#)),
        (
            vec![tags(&["a", "b"]), tags(&["c"])],
            Some(r#"("a"::tag = 'x' AND "b"::tag = 'x') OR ("c"::tag = 'x')"#),
        ),
    ] {
        assert_eq!(condition(&series).as_deref(), expected);
    }
}
