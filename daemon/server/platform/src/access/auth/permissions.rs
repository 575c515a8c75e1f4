//! The callers of the API, and what each of them may do. `web::api::routes` says what each route
//! needs.

use std::net::IpAddr;
use std::sync::Arc;

use influx::subscription_plan::SUBSCRIBER;

use super::anonymous::AnonymousRights;
use super::subscription_tokens::Grant;
use crate::config::user::{Kind, Permission, Permissions, User};

/// What a caller needs for a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// Not even a login.
    Nothing,
    /// Like `Any`, but open to everyone by default.
    Ping,
    /// Like `Read`, but open to everyone by default.
    Metrics,
    /// Any permission.
    Any,
    Read,
    Silence,
    WritePoints,
    /// The token of a subscription. No permission is enough, because members compare these writes,
    /// and one that reaches a single member makes the others fall behind.
    Subscription,
    Api,
    ConfigApi,
    /// An admin. No permission is enough, because with such a route a caller could gain all
    /// permissions, and run programs.
    Admin,
}

impl Needs {
    /// The least permission that meets it, as it is written in the configuration.
    pub fn permission(self) -> Option<&'static str> {
        match self {
            Self::Nothing | Self::Subscription | Self::Admin => None,
            Self::Ping | Self::Metrics | Self::Any | Self::Read => Some("read"),
            Self::Silence => Some("silence"),
            Self::WritePoints => Some("write_points"),
            Self::Api => Some("api"),
            Self::ConfigApi => Some("config_api"),
        }
    }

    pub(crate) fn is_met_by(self, permissions: &Permissions) -> bool {
        let needs = match self {
            Self::Ping => Self::Any,
            Self::Metrics => Self::Read,
            other => other,
        };
        let meets = |permission| match permission {
            // `exec` limits handlers, not routes: see `exec_permission.rs`.
            Permission::None | Permission::Exec => false,
            Permission::Read => matches!(needs, Self::Any | Self::Read),
            Permission::Silence => matches!(needs, Self::Any | Self::Silence),
            Permission::WritePoints => matches!(needs, Self::Any | Self::WritePoints),
            Permission::Api => matches!(needs, Self::Any | Self::Read | Self::Silence | Self::Api),
            Permission::ConfigApi => matches!(needs, Self::Any | Self::ConfigApi),
            Permission::All => !matches!(needs, Self::Subscription | Self::Admin),
        };
        self == Self::Nothing || permissions.iter().any(meets)
    }
}

#[derive(Clone, Debug)]
pub enum Identity {
    Anonymous,
    /// Holds `admin.token` or an admin key.
    Admin,
    User(Arc<User>),
    /// An InfluxDB with the token of a subscription.
    Subscriber(Arc<Grant>),
    /// Holds a write token.
    Writer,
}

/// The sender of a request.
#[derive(Clone, Debug)]
pub struct Caller {
    pub identity: Identity,
    pub address: IpAddr,
    /// A login only adds to these rights.
    pub anonymous: Arc<AnonymousRights>,
}

impl Caller {
    /// Empty without a login.
    pub fn name(&self) -> &str {
        match &self.identity {
            Identity::Anonymous => "",
            Identity::Admin => "admin",
            Identity::User(user) => &user.name,
            Identity::Subscriber(_) => SUBSCRIBER,
            Identity::Writer => "~writer",
        }
    }

    /// True for a user or an admin. The tokens of writers don't count.
    pub fn is_logged_in(&self) -> bool {
        matches!(self.identity, Identity::Admin | Identity::User(_))
    }

    /// The name under which its changes are recorded: that of its login, or else one such as
    /// `anonymous (192.0.2.1)`.
    pub fn author(&self) -> String {
        self.author_claiming("")
    }

    /// Like [`Self::author`], for a request that names its author. Without a login, anyone can
    /// claim any name.
    pub fn author_claiming(&self, name: &str) -> String {
        if !self.name().is_empty() {
            return self.name().to_owned();
        }
        let name = if name.is_empty() { "anonymous" } else { name };
        let place = match self.address.to_canonical() {
            address if address.is_loopback() => " (localhost)".to_owned(),
            address => format!(" ({address})"),
        };
        // A client that updates a silence claims the name that it has read there.
        format!("{}{place}", name.strip_suffix(&place).unwrap_or(name))
    }

    pub fn has(&self, needs: Needs) -> bool {
        self.anonymous.meet(needs)
            || match &self.identity {
                Identity::Anonymous => false,
                Identity::Admin => true,
                Identity::User(user) => {
                    user.kind == Kind::Admin || needs.is_met_by(&user.permissions)
                }
                Identity::Subscriber(_) => {
                    matches!(
                        needs,
                        Needs::Ping | Needs::Any | Needs::WritePoints | Needs::Subscription
                    )
                }
                Identity::Writer => matches!(needs, Needs::Ping | Needs::WritePoints),
            }
    }

    /// True if the login has the permission `exec`.
    pub(crate) fn may_run_programs(&self) -> bool {
        let has_exec =
            |user: &User| user.permissions.iter().any(|granted| granted == Permission::Exec);
        self.has(Needs::Admin) || matches!(&self.identity, Identity::User(user) if has_exec(user))
    }

    pub fn may_write_to(&self, database: &str) -> bool {
        match &self.identity {
            Identity::Subscriber(grant) => grant.database == database,
            // The permission to write covers all databases.
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::user::Password;

    fn caller(identity: Identity, anonymous: &[Permission]) -> Caller {
        let anonymous = Arc::new(AnonymousRights {
            permissions: anonymous.to_vec().into(),
            may_monitor: false,
        });
        Caller { identity, address: [192, 0, 2, 1].into(), anonymous }
    }

    fn user(kind: Kind, permissions: &[Permission]) -> Identity {
        let permissions = permissions.to_vec().into();
        let password = Password::None;
        Identity::User(Arc::new(User { name: "ann".into(), kind, permissions, password }))
    }

    fn subscriber() -> Identity {
        let influxdb = "main".into();
        let database = "d".into();
        let policy = "r".into();
        Identity::Subscriber(Arc::new(Grant { influxdb, database, policy }))
    }

    #[test]
    fn each_permission_meets_its_needs() {
        use Permission::{All, Api, ConfigApi, Exec, Read, Silence, WritePoints};
        let normal = |permission| user(Kind::Normal, &[permission]);
        let cases: [(Identity, &[Permission], &str); 15] = [
            (Identity::Anonymous, &[], ""),
            (Identity::Anonymous, &[Read, WritePoints, Silence], "Any Read Silence WritePoints"),
            (Identity::Anonymous, &[All], "Any Read Silence WritePoints Api ConfigApi"),
            (normal(Exec), &[], ""),
            (normal(Read), &[], "Any Read"),
            (normal(Silence), &[], "Any Silence"),
            (normal(Silence), &[Read], "Any Read Silence"),
            (normal(WritePoints), &[], "Any WritePoints"),
            (normal(Api), &[], "Any Read Silence Api"),
            (normal(ConfigApi), &[], "Any ConfigApi"),
            (normal(All), &[], "Any Read Silence WritePoints Api ConfigApi"),
            (
                user(Kind::Admin, &[]),
                &[],
                "Any Read Silence WritePoints Api ConfigApi Subscription Admin",
            ),
            (Identity::Admin, &[], "Any Read Silence WritePoints Api ConfigApi Subscription Admin"),
            (subscriber(), &[], "Any WritePoints Subscription"),
            (Identity::Writer, &[], "WritePoints"),
        ];
        let all = [
            Needs::Any,
            Needs::Read,
            Needs::Silence,
            Needs::WritePoints,
            Needs::Api,
            Needs::ConfigApi,
            Needs::Subscription,
            Needs::Admin,
        ];
        for (identity, anonymous, expect) in cases {
            let caller = caller(identity, anonymous);
            let met =
                all.iter().filter(|needs| caller.has(**needs)).map(|needs| format!("{needs:?}"));
            assert_eq!(met.collect::<Vec<_>>().join(" "), expect, "{caller:?}");
            assert!(caller.has(Needs::Nothing));
        }
    }

    #[test]
    fn a_subscriber_writes_only_to_its_database() {
        let subscriber = caller(subscriber(), &[]);
        assert!(subscriber.may_write_to("d") && !subscriber.may_write_to("other"));
    }
}
