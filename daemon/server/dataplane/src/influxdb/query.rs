//! Runs the queries of batch tasks.

use std::sync::Arc;
use std::time::Duration;

use connect::response::MemoryReservation;
use engine::{Query, Series, SeriesList};
use influx::Client;
use influx::statistics::may_reveal_tokens;
use model::Str;
use platform::system::clock;
use tokio::sync::OwnedSemaphorePermit;

use super::{InfluxDbs, reply_of};

/// Maximum concurrent queries per InfluxDB. More would slow it down for all its users.
pub(super) const MAX_QUERIES: usize = 64;

/// Time limit for each chunk of a chunked response.
const PART_LIMIT: Duration = Duration::from_mins(5);

/// The statements besides `SELECT` that [`relay`] takes.
const LISTINGS: [&str; 3] = ["SHOW MEASUREMENTS ", "SHOW TAG KEYS ", "SHOW FIELD KEYS "];

/// The reason why a query has no result.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The statement was not sent, because it might write.
    #[error("{0}")]
    NotReadOnly(String),
    #[error(
        "invalid query: it could read the subscription tokens in _internal; name each measurement \
         as \"_internal\".\"monitor\".\"NAME\", and don't use destination, * or / with subscriber"
    )]
    RevealsTokens,
    #[error("[[influxdb]] {0:?} is not configured")]
    NotConfigured(Str),
    #[error("the response from InfluxDB stalled for {PART_LIMIT:?}")]
    Stalled,
    #[error(transparent)]
    InfluxDb(#[from] influx::Error),
}

/// Runs a query. Keep the reservation for as long as the series are in use.
///
/// # Errors
/// [`QueryError::NotReadOnly`], [`QueryError::RevealsTokens`] or [`QueryError::NotConfigured`] if
/// the query is not sent, and [`QueryError::InfluxDb`] if it fails.
pub async fn query(
    influxdbs: &InfluxDbs,
    query: Query,
) -> Result<(Vec<Series>, MemoryReservation), QueryError> {
    let (name, client, _permit) = admit(influxdbs, &query, &query.statement).await?;
    let answer = client.select(&query.statement).await;
    influxdbs.sources.write().handle_reply(clock::both(), &name, reply_of(&answer));
    let (SeriesList(series), reservation) = answer?;
    Ok((series, reservation))
}

/// Runs a query whose result may not fit in memory, passing the series to `take` chunk by chunk.
///
/// # Errors
/// As [`query()`], [`QueryError::Stalled`] if a chunk takes too long, or the first error of `take`.
/// Earlier series have been passed on by then.
pub async fn query_in_parts<E: From<QueryError>>(
    influxdbs: &InfluxDbs,
    query: Query,
    mut take: impl FnMut(Series) -> Result<(), E>,
) -> Result<(), E> {
    let (_, client, _permit) = admit(influxdbs, &query, &query.statement).await?;
    let mut answer = client.select_in_parts(&query.statement).await.map_err(QueryError::from)?;
    loop {
        let part = tokio::time::timeout(PART_LIMIT, answer.next()).await;
        let part = part.map_err(|_| QueryError::Stalled)?.map_err(QueryError::from)?;
        let Some((SeriesList(series), _reservation)) = part else { return Ok(()) };
        series.into_iter().try_for_each(&mut take)?;
    }
}

/// Starts a query for a client, and returns the response unread. The query counts towards the limit
/// only until then, so that a slow client cannot hold up the queries of tasks.
///
/// # Errors
/// As [`query()`], until the response begins.
pub async fn relay(influxdbs: &InfluxDbs, query: Query) -> Result<reqwest::Response, QueryError> {
    // The rest of a listing must pass the same check as the rest of a SELECT.
    let rest = LISTINGS.iter().find_map(|start| query.statement.strip_prefix(start));
    let statement = rest.map_or_else(|| query.statement.clone(), |rest| format!("SELECT {rest}"));
    let checked = Query { influxdb: query.influxdb.clone(), statement };
    let (_, client, _permit) = admit(influxdbs, &checked, &query.statement).await?;
    Ok(client.start_select(&query.statement).await?)
}

/// Checks that the statement only reads, looks up its InfluxDB and waits until that may be queried.
/// Every query of a task, recording or replay passes through here. `statement` is the text that
/// will be sent.
async fn admit(
    influxdbs: &InfluxDbs,
    query: &Query,
    statement: &str,
) -> Result<(Str, Arc<Client>, OwnedSemaphorePermit), QueryError> {
    query.check_read_only().map_err(QueryError::NotReadOnly)?;
    if may_reveal_tokens(statement) {
        return Err(QueryError::RevealsTokens);
    }
    let name = &*query.influxdb;
    let clients = influxdbs.now();
    let (name, client) = clients.get(name).ok_or_else(|| QueryError::NotConfigured(name.into()))?;
    let permit = influxdbs.queries_of(name).acquire_owned().await.expect("it is never closed");
    Ok((name.clone(), client.clone(), permit))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::net::TcpListener;

    use super::*;
    use crate::DEADLINE;

    #[tokio::test]
    async fn a_statement_that_could_write_is_not_sent() {
        let influxdbs = InfluxDbs::at("http://127.0.0.1:1");
        let statement = "SELECT v FROM d.r.m; DROP DATABASE d".to_owned();
        let request = Query { influxdb: "".into(), statement };
        let whole = query(&influxdbs, request.clone()).await.map(drop);
        for result in [whole, query_in_parts(&influxdbs, request, |_| Ok(())).await] {
            assert!(matches!(result, Err(QueryError::NotReadOnly(_))));
        }
    }

    #[tokio::test]
    async fn queries_beyond_the_limit_wait() {
        let listen = async || TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let listener = listen().await;
        let other = listen().await;
        let section = |name: &str, listener: &TcpListener| {
            let address = listener.local_addr().expect("bound");
            format!("[[influxdb]]\nname = \"{name}\"\nurls = [\"http://{address}\"]\n")
        };
        let sections =
            format!("{}default = true\n{}", section("a", &listener), section("b", &other));
        let influxdbs = Arc::new(InfluxDbs::from_sections(&sections));
        let ask = |name: &str| {
            let influxdbs = Arc::clone(&influxdbs);
            let request = Query { influxdb: name.into(), statement: "SELECT".to_owned() };
            tokio::spawn(async move { query(&influxdbs, request).await });
        };
        for _ in 0..=MAX_QUERIES {
            ask("");
        }
        let mut running = Vec::new();
        while running.len() < MAX_QUERIES {
            running.push(listener.accept().await.expect("a query"));
        }
        ask("b");
        let asked = tokio::time::timeout(DEADLINE, other.accept()).await;
        assert!(asked.is_ok(), "an InfluxDB that does not answer delays no other");
        assert_eq!(influxdbs.queries_of(&"a".into()).available_permits(), 0);
        running.pop();
        listener.accept().await.expect("the one that waited");
    }
}
