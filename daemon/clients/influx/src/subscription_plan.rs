//! Compares the subscriptions that a member needs with those in InfluxDB, and plans the changes.
//!
//! The rules follow Kapacitor's `services/influxdb`. A subscription with the member's name is
//! dropped if it is wrong or not needed, a missing one is created, and all others are left alone.
//! Subscriptions named by very old releases of the original (`kapacitor`, or the bare cluster id)
//! are replaced.

use std::collections::{BTreeMap, BTreeSet};

use model::Dbrp;
use reqwest::Url;
use serde_json::Value;

use crate::client::{Client, Series};
use crate::error::{Error, Refusal};
use crate::quote::{ident, literal};

/// The user name in front of a token: `http://~subscriber:TOKEN@host:port`.
pub const SUBSCRIBER: &str = "~subscriber";

/// A row of `SHOW SUBSCRIPTIONS`. Destinations may contain tokens: never log them.
#[derive(Clone, PartialEq, Eq)]
pub struct Subscription {
    pub source: Dbrp,
    pub name: String,
    pub destinations: Vec<Url>,
    /// InfluxDB still sends to a previous destination. It tracks subscriptions by name in the
    /// background, and can miss that one was dropped and created again. Only [`observe`] detects
    /// this.
    pub is_stale: bool,
}

/// InfluxDB's statistics for a destination that it sends to.
pub struct WriterStats {
    pub source: Dbrp,
    /// The name of the subscription.
    pub name: String,
    /// It may contain a token: never log it.
    pub destination: Url,
    pub points_written: u64,
    pub write_failures: u64,
}

impl Subscription {
    /// True if there is exactly one destination, and it has credentials.
    pub fn has_login(&self) -> bool {
        matches!(&self.destinations[..], [to] if !to.username().is_empty())
    }

    /// The destination port, if there is exactly one destination.
    pub fn port(&self) -> Option<u16> {
        let [destination] = &self.destinations[..] else { return None };
        destination.port_or_known_default()
    }

    /// The secret token, if there is exactly one destination.
    pub fn token(&self) -> Option<&str> {
        let [destination] = &self.destinations[..] else { return None };
        if destination.username() == SUBSCRIBER { destination.password() } else { None }
    }
}

/// The subscriptions that a member should have in one InfluxDB.
#[derive(Clone, Debug)]
pub struct DesiredSubscriptions {
    /// `kapacitor-` followed by the cluster id or the server id, depending on `subscription-mode`.
    pub name: String,
    /// Names that old releases of the original used for the same subscription.
    pub legacy_names: Vec<String>,
    /// Where InfluxDB should send points: `http://host:port` and a path. Port 0 matches any port
    /// and leaves the check to the caller.
    pub destination: String,
    /// `subscriptions`: retention policies by database. An empty list means all policies, an empty
    /// map all databases.
    pub only: BTreeMap<String, Vec<String>>,
    /// `excluded-subscriptions`.
    pub except: BTreeMap<String, Vec<String>>,
    /// The member is to have no subscriptions.
    pub disabled: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubscriptionChange {
    Create { source: Dbrp },
    Drop { source: Dbrp, name: String, reason: DropReason },
}

/// The reason for dropping a subscription, for the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// Subscriptions are disabled, or the source is no longer selected.
    Unwanted,
    /// It sends to another address or path, or to none.
    WrongDestination,
    /// See [`Subscription::is_stale`].
    Stale,
    /// The member would reject its writes: the credentials are wrong or missing, or the port is not
    /// open.
    Rejected,
    /// It has a name from an old release of the original.
    LegacyName,
    /// It sends the same points to this member, under the id of an earlier cluster or member at
    /// this address.
    Duplicate,
}

/// Returns the changes in the order in which to apply them. Subscriptions that send here under
/// another name are dropped last, so that no point is missed. `accepts` returns true if the member
/// would accept a subscription's writes, judging by its credentials and, if the desired port is 0,
/// by its port.
pub fn plan(
    desired: &DesiredSubscriptions,
    sources: &BTreeSet<Dbrp>,
    present: &[Subscription],
    accepts: impl Fn(&Subscription) -> bool,
) -> Vec<SubscriptionChange> {
    let needed: BTreeSet<&Dbrp> =
        sources.iter().filter(|source| desired.includes(source)).collect();

    let mut first = Vec::new();
    let mut last = Vec::new();
    let mut in_place = BTreeSet::new();
    for subscription in present {
        let is_ours = subscription.name == desired.name;
        let reason = if is_ours {
            if !needed.contains(&subscription.source) {
                DropReason::Unwanted
            } else if !same_destination(&subscription.destinations, &desired.destination)
                || !same_path(&subscription.destinations, &desired.destination)
            {
                DropReason::WrongDestination
            } else if subscription.is_stale {
                DropReason::Stale
            } else if !accepts(subscription) {
                DropReason::Rejected
            } else {
                in_place.insert(&subscription.source);
                continue;
            }
        } else if desired.legacy_names.contains(&subscription.name) {
            DropReason::LegacyName
        } else if is_named_by_id(&subscription.name)
            && same_destination(&subscription.destinations, &desired.destination)
            // Another port on this host may belong to another member.
            && (!desired.destination.ends_with(":0") || accepts(subscription))
        {
            DropReason::Duplicate
        } else {
            continue;
        };

        // A subscription with this member's name must go before it can be created anew.
        let drops = if is_ours { &mut first } else { &mut last };
        drops.push(SubscriptionChange::Drop {
            source: subscription.source.clone(),
            name: subscription.name.clone(),
            reason,
        });
    }

    let missing = needed.into_iter().filter(|source| !in_place.contains(*source));
    first.extend(missing.map(|source| SubscriptionChange::Create { source: source.clone() }));
    first.append(&mut last);
    first
}

impl DesiredSubscriptions {
    /// True if the member should subscribe to this source.
    pub fn includes(&self, source: &Dbrp) -> bool {
        let lists = |map: &BTreeMap<String, Vec<String>>| {
            let policies = map.get(&*source.db);
            policies.is_some_and(|all| all.is_empty() || all.iter().any(|rp| **rp == *source.rp))
        };
        !self.disabled && (self.only.is_empty() || lists(&self.only)) && !lists(&self.except)
    }

    /// The statement that subscribes to a source. If there is a `token`, the statement contains it
    /// and must not be logged.
    pub fn create_statement(&self, source: &Dbrp, token: Option<&str>) -> String {
        let destination = match (token, self.destination.split_once("://")) {
            (Some(token), Some((scheme, rest))) => {
                &format!("{scheme}://{SUBSCRIBER}:{token}@{rest}")
            }
            _ => &self.destination,
        };
        let target = name_on(&self.name, source);
        let destination = literal(destination);
        format!("CREATE SUBSCRIPTION {target} DESTINATIONS ANY {destination}")
    }
}

/// `DROP SUBSCRIPTION "name" ON "db"."rp"`.
pub fn drop_statement(source: &Dbrp, name: &str) -> String {
    format!("DROP SUBSCRIPTION {}", name_on(name, source))
}

fn name_on(name: &str, source: &Dbrp) -> String {
    format!("{} ON {}.{}", ident(name), ident(&source.db), ident(&source.rp))
}

/// True for `kapacitor-` followed by the id of a cluster or member.
fn is_named_by_id(name: &str) -> bool {
    let is_id = |id: &str| id.len() == 36 && id.bytes().all(|b| b.is_ascii_hexdigit() || b == b'-');
    name.strip_prefix("kapacitor-").is_some_and(is_id)
}

/// True if the only destination has the same scheme, host and port. Port 0 matches any port. Paths
/// are ignored.
fn same_destination(present: &[Url], needed: &str) -> bool {
    let ([present], Ok(needed)) = (present, Url::parse(needed)) else { return false };
    let host = |url: &Url| url.host_str().map(str::to_ascii_lowercase);
    let port = Url::port_or_known_default;
    present.scheme() == needed.scheme()
        && host(present) == host(&needed)
        && (needed.port() == Some(0) || port(present) == port(&needed))
}

fn same_path(present: &[Url], needed: &str) -> bool {
    let ([present], Ok(needed)) = (present, Url::parse(needed)) else { return false };
    present.path().trim_end_matches('/') == needed.path().trim_end_matches('/')
}

/// Reads all retention policies and all subscriptions from the server.
///
/// # Errors
/// The error of the first statement that fails, except for a database that was dropped meanwhile.
/// See also [`list`].
pub async fn observe(client: &Client) -> Result<(BTreeSet<Dbrp>, Vec<Subscription>), Error> {
    let mut sources = BTreeSet::new();
    for database in client.names("SHOW DATABASES").await? {
        let statement = format!("SHOW RETENTION POLICIES ON {}", ident(&database));
        match client.names(&statement).await {
            Ok(policies) => {
                let source = |policy| Dbrp::new(database.as_str(), policy);
                sources.extend(policies.into_iter().map(source));
            }
            // The database was dropped in the meantime.
            Err(Error::Refused { reason: Refusal::DatabaseNotFound, .. }) => {}
            Err(e) => return Err(e),
        }
    }
    let mut subscriptions = list(client).await?;
    mark_stale(&mut subscriptions, &writer_stats(client).await);
    Ok((sources, subscriptions))
}

fn mark_stale(subscriptions: &mut [Subscription], writers: &[WriterStats]) {
    for Subscription { source, name, destinations, is_stale } in subscriptions {
        let mut own =
            writers.iter().filter(|writer| writer.name == *name && writer.source == *source);
        *is_stale = own.any(|writer| !destinations.contains(&writer.destination));
    }
}

/// The destinations that the server sends to. The result is empty if it provides no statistics.
pub async fn writer_stats(client: &Client) -> Vec<WriterStats> {
    let series = client.query("", "SHOW STATS FOR 'subscriber'").await.unwrap_or_default();
    series.iter().filter_map(parse_writer_stats).collect()
}

fn parse_writer_stats(series: &Series) -> Option<WriterStats> {
    let tag = |name| series.tags.get(name).cloned();
    let value = |name: &str| {
        let at = series.columns.iter().position(|column| column == name)?;
        series.values.first()?.get(at)?.as_u64()
    };
    Some(WriterStats {
        source: Dbrp::new(tag("database")?, tag("retention_policy")?),
        name: tag("name")?,
        destination: tag("destination")?.parse().ok()?,
        points_written: value("pointsWritten")?,
        write_failures: value("writeFailures")?,
    })
}

/// All subscriptions on the server, including those of other programs.
///
/// # Errors
/// The error of the query. [`Error::is_unavailable_statement`] is true of it if the login may not list
/// subscriptions.
pub async fn list(client: &Client) -> Result<Vec<Subscription>, Error> {
    Ok(parse(&client.query("", "SHOW SUBSCRIPTIONS").await?))
}

/// Parses the result of `SHOW SUBSCRIPTIONS`, which has one series per database.
fn parse(series: &[Series]) -> Vec<Subscription> {
    let mut all = Vec::new();
    for database in series {
        for row in &database.values {
            let cell =
                |name: &str| row.get(database.columns.iter().position(|column| column == name)?);
            let text = |name| cell(name).and_then(Value::as_str).unwrap_or_default().to_owned();
            let urls = cell("destinations").and_then(Value::as_array).into_iter().flatten();
            all.push(Subscription {
                source: Dbrp::new(database.name.as_str(), text("retention_policy")),
                name: text("name"),
                destinations: urls.filter_map(|url| url.as_str()?.parse().ok()).collect(),
                is_stale: false,
            });
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(database: &str, policy: &str) -> Dbrp {
        Dbrp::new(database, policy)
    }

    fn present(database: &str, policy: &str, name: &str, destinations: &[&str]) -> Subscription {
        Subscription {
            source: source(database, policy),
            name: name.into(),
            destinations: destinations.iter().map(|d| d.parse().expect("a URL")).collect(),
            is_stale: false,
        }
    }

    fn desired() -> DesiredSubscriptions {
        DesiredSubscriptions {
            name: "kapacitor-1".into(),
            legacy_names: vec!["kapacitor".into()],
            destination: "http://me:9092".into(),
            only: BTreeMap::new(),
            except: BTreeMap::from([("_kapacitor".into(), vec!["autogen".into()])]),
            disabled: false,
        }
    }

    fn statements(
        desired: &DesiredSubscriptions,
        sources: &[Dbrp],
        present: &[Subscription],
    ) -> Vec<String> {
        let steps = plan(desired, &sources.iter().cloned().collect(), present, |s| !s.has_login());
        let statement = |step: &SubscriptionChange| match step {
            SubscriptionChange::Create { source } => desired.create_statement(source, None),
            SubscriptionChange::Drop { source, name, .. } => drop_statement(source, name),
        };
        steps.iter().map(statement).collect()
    }

    #[test]
    fn missing_ones_are_created_with_quoted_names() {
        let sources = [source("a\"b", "autogen"), source("_kapacitor", "autogen")];
        assert_eq!(
            statements(&desired(), &sources, &[]),
            [
                r#"CREATE SUBSCRIPTION "kapacitor-1" ON "a\"b"."autogen" DESTINATIONS ANY 'http://me:9092'"#
            ]
        );
    }

    #[test]
    fn wrong_unwanted_and_legacy_ones_are_dropped_and_foreign_ones_stay() {
        let sources = [source("d", "r"), source("d", "s"), source("d", "t"), source("e", "r")];
        let now = [
            present("d", "r", "kapacitor-1", &["http://elsewhere:9092"]),
            present("d", "s", "kapacitor-1", &["http://me:9092/"]),
            present("d", "t", "kapacitor-1", &["http://me:9092/path"]),
            present("e", "r", "kapacitor-2", &["http://other:9092"]),
            present("e", "r", "kapacitor", &["http://me:9092"]),
            present("gone", "r", "kapacitor-1", &["http://me:9092"]),
        ];
        assert_eq!(
            statements(&desired(), &sources, &now),
            [
                r#"DROP SUBSCRIPTION "kapacitor-1" ON "d"."r""#,
                r#"DROP SUBSCRIPTION "kapacitor-1" ON "d"."t""#,
                r#"DROP SUBSCRIPTION "kapacitor-1" ON "gone"."r""#,
                r#"CREATE SUBSCRIPTION "kapacitor-1" ON "d"."r" DESTINATIONS ANY 'http://me:9092'"#,
                r#"CREATE SUBSCRIPTION "kapacitor-1" ON "d"."t" DESTINATIONS ANY 'http://me:9092'"#,
                r#"CREATE SUBSCRIPTION "kapacitor-1" ON "e"."r" DESTINATIONS ANY 'http://me:9092'"#,
                r#"DROP SUBSCRIPTION "kapacitor" ON "e"."r""#,
            ]
        );
    }

    #[test]
    fn one_of_an_earlier_id_that_sends_here_as_well_is_dropped() {
        let old = "kapacitor-f74f3547-efaf-4e6e-8b05-fb12b19f8287";
        let now = [
            present("d", "r", "kapacitor-1", &["http://me:9092"]),
            present("d", "r", old, &["http://ME:9092/"]),
            present("d", "s", old, &["http://me:9093"]),
            present("d", "s", "somebody", &["http://me:9092"]),
        ];
        let done = statements(&desired(), &[source("d", "r")], &now);
        assert_eq!(done, [format!(r#"DROP SUBSCRIPTION "{old}" ON "d"."r""#)]);
        // With UDP, the port shows which member on this host the subscription belongs to.
        let udp = DesiredSubscriptions { destination: "udp://me:0".into(), ..desired() };
        let now = [present("d", "r", old, &["udp://me:4000"])];
        for (port, changes) in [(4000, 1), (4001, 0)] {
            let accepts = |s: &Subscription| s.port() == Some(port);
            assert_eq!(plan(&udp, &BTreeSet::new(), &now, accepts).len(), changes, "{port}");
        }
    }

    #[test]
    fn one_that_still_sends_to_a_previous_destination_is_replaced() {
        for (database, name, sends_to, changes) in [
            ("d", "kapacitor-1", "http://me:9092", 0),
            ("d", "kapacitor-1", "https://me:9092", 2),
            ("d", "kapacitor-1", "http://~subscriber:old@me:9092", 2),
            ("d", "kapacitor-2", "http://other:9092", 0),
            ("e", "kapacitor-1", "https://me:9092", 0),
        ] {
            let writer = WriterStats {
                source: source(database, "r"),
                name: name.into(),
                destination: sends_to.parse().unwrap(),
                points_written: 0,
                write_failures: 0,
            };
            let mut now = [present("d", "r", "kapacitor-1", &["http://me:9092"])];
            mark_stale(&mut now, &[writer]);
            let done = statements(&desired(), &[source("d", "r")], &now);
            assert_eq!(done.len(), changes, "{name} on {database} sends to {sends_to}");
        }
    }

    #[test]
    fn only_listed_sources_are_wanted_and_disabled_means_none() {
        let sources = [source("d", "r"), source("d", "s"), source("e", "r")];
        let mut desired = desired();
        desired.only = BTreeMap::from([("d".into(), vec!["s".into()])]);
        assert_eq!(statements(&desired, &sources, &[]).len(), 1);
        desired.disabled = true;
        let now = [present("d", "s", "kapacitor-1", &["http://me:9092"])];
        assert_eq!(
            statements(&desired, &sources, &now),
            [r#"DROP SUBSCRIPTION "kapacitor-1" ON "d"."s""#]
        );
    }

    #[test]
    fn a_subscription_stays_only_with_accepted_credentials() {
        let sources = BTreeSet::from([source("d", "r")]);
        for (destination, token, stays_without, stays_with) in [
            ("http://me:9092", None, true, false),
            ("http://~subscriber:good@ME:9092/", Some("good"), false, true),
            ("http://~subscriber:old@me:9092", Some("old"), false, false),
            ("http://ann:good@me:9092", None, false, false),
            ("http://~subscriber:good@other:9092", Some("good"), false, false),
        ] {
            let now = [present("d", "r", "kapacitor-1", &[destination])];
            assert_eq!(now[0].token(), token, "{destination}");
            let stays =
                |may: fn(&Subscription) -> bool| plan(&desired(), &sources, &now, may).is_empty();
            assert_eq!(stays(|s| !s.has_login()), stays_without, "{destination}");
            assert_eq!(stays(|s| s.token() == Some("good")), stays_with, "{destination}");
        }
        assert_eq!(
            desired().create_statement(&source("d", "r"), Some("tok")),
            r#"CREATE SUBSCRIPTION "kapacitor-1" ON "d"."r" DESTINATIONS ANY 'http://~subscriber:tok@me:9092'"#
        );
    }
}
