//! Maps paths to resources, and decides which callers may access each resource.

use std::sync::Arc;

use influx::subscription::SUBSCRIBER;

use super::subscribers::Grant;
use crate::config::user::{Kind, Permission, User};

/// The parts of the API that have separate permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    /// `/live`: needs no login.
    Live,
    /// `/ready`: needs no login, except for its warnings.
    Ready,
    Ping,
    Write,
    Config,
    /// Reading is the same as `Api`. Only admins may make changes, as they could create an admin.
    Users,
    /// The members of the cluster, with the same rule as `Users`.
    Members,
    /// A copy of all data of the member, including keys and passwords.
    Backup,
    /// Everything else, including unknown paths.
    Api,
}

impl Resource {
    pub(crate) fn at(path: &str) -> Self {
        let below = path.strip_prefix("/kapacitor/v1").unwrap_or(path);
        let mut parts = below.split('/').filter(|part| !part.is_empty());
        match (parts.next(), parts.next()) {
            (Some("live"), None) => Self::Live,
            (Some("ready"), None) => Self::Ready,
            (Some("ping"), _) => Self::Ping,
            (Some("write" | "api"), _) => Self::Write,
            (Some("subscription"), Some("write")) => Self::Write,
            (Some("cluster"), Some("write" | "api" | "query")) => Self::Write,
            (Some("config"), _) => Self::Config,
            (Some("users"), _) => Self::Users,
            (Some("cluster"), Some("members" | "invitation")) => Self::Members,
            (Some("storage"), Some("backup")) => Self::Backup,
            _ => Self::Api,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Privilege {
    Read,
    Write,
    Delete,
}

impl Privilege {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Delete => "delete",
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Caller {
    /// Logins are disabled.
    Anyone,
    /// Has not logged in, and requests a path that needs no login.
    Stranger,
    /// Holds `admin.token` or an admin key.
    Admin,
    User(Arc<User>),
    /// An InfluxDB with the token of a subscription.
    Subscriber(Arc<Grant>),
}

impl Caller {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Anyone | Self::Stranger => "",
            Self::Admin => "admin",
            Self::User(user) => &user.name,
            Self::Subscriber(_) => SUBSCRIBER,
        }
    }

    pub(crate) fn may(&self, privilege: Privilege, resource: Resource) -> bool {
        match self {
            _ if matches!(resource, Resource::Live | Resource::Ready) => true,
            Self::Anyone | Self::Admin => true,
            Self::Stranger => false,
            Self::Subscriber(_) => matches!(resource, Resource::Ping | Resource::Write),
            Self::User(user) => {
                let changes = matches!(privilege, Privilege::Write | Privilege::Delete);
                let guarded = matches!(resource, Resource::Users | Resource::Members) && changes
                    || resource == Resource::Backup;
                user.kind == Kind::Admin
                    || (!guarded && user.permissions.iter().any(|p| opens(p, resource)))
            }
        }
    }

    /// True if the login has the permission `exec`.
    pub(crate) fn may_run_programs(&self) -> bool {
        match self {
            Self::Admin => true,
            Self::User(user) => {
                user.kind == Kind::Admin || user.permissions.iter().any(|p| p == Permission::Exec)
            }
            Self::Anyone | Self::Stranger | Self::Subscriber(_) => false,
        }
    }

    pub(crate) fn may_write_to(&self, database: &str) -> bool {
        match self {
            Self::Subscriber(grant) => grant.database == database,
            // The permission to write covers all databases.
            _ => true,
        }
    }
}

fn opens(permission: Permission, resource: Resource) -> bool {
    match permission {
        // `exec` limits handlers, not paths: see `host.rs`.
        Permission::None | Permission::Exec => false,
        Permission::Api => !matches!(resource, Resource::Write | Resource::Config),
        Permission::ConfigApi => matches!(resource, Resource::Ping | Resource::Config),
        Permission::WritePoints => matches!(resource, Resource::Ping | Resource::Write),
        Permission::All => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::user::Password;
    use crate::logging::Secret;

    fn user(kind: Kind, permissions: &[Permission]) -> Caller {
        let permissions = permissions.to_vec().into();
        let password = Password::Plain(Secret::new("x"));
        Caller::User(Arc::new(User { name: "ann".into(), kind, permissions, password }))
    }

    #[test]
    fn each_permission_opens_its_part_of_the_api() {
        use Permission::{All, Api, ConfigApi, None, WritePoints};
        let subscriber = Caller::Subscriber(Arc::new(Grant {
            influxdb: "main".into(),
            database: "d".into(),
            policy: "r".into(),
        }));
        let callers = [
            user(Kind::Normal, &[None]),
            user(Kind::Normal, &[Api]),
            user(Kind::Normal, &[ConfigApi]),
            user(Kind::Normal, &[WritePoints]),
            user(Kind::Normal, &[All]),
            user(Kind::Admin, &[]),
            subscriber,
        ];
        let (read, write, delete) = (Privilege::Read, Privilege::Write, Privilege::Delete);
        // A letter for each permitted caller: none, api, config_api, write_points, all, Admin, subscriber.
        for (privilege, path, who) in [
            (read, "/kapacitor/v1/ping", "-acwoAs"),
            (write, "/kapacitor/v1/write", "---woAs"),
            (write, "/write", "---woAs"),
            (write, "/api/v2/write", "---woAs"),
            (write, "/subscription/write", "---woAs"),
            (write, "/cluster/write", "---woAs"),
            (write, "/cluster/api/v2/write", "---woAs"),
            (write, "/cluster/query", "---woAs"),
            (read, "/kapacitor/v1/config", "--c-oA-"),
            (write, "/kapacitor/v1/config/influxdb/main", "--c-oA-"),
            (write, "/kapacitor/v1/tasks", "-a--oA-"),
            (delete, "/kapacitor/v1/tasks/write", "-a--oA-"),
            (read, "/metrics", "-a--oA-"),
            (read, "/kapacitor/v1/nothing", "-a--oA-"),
            (read, "/kapacitor/v1/users", "-a--oA-"),
            (write, "/kapacitor/v1/users", "-----A-"),
            (delete, "/kapacitor/v1/users/ann", "-----A-"),
            (read, "/kapacitor/v1/cluster", "-a--oA-"),
            (write, "/kapacitor/v1/cluster/members", "-----A-"),
            (write, "/kapacitor/v1/cluster/invitation", "-----A-"),
            (delete, "/kapacitor/v1/cluster/members/x", "-----A-"),
            (read, "/kapacitor/v1/storage/stores", "-a--oA-"),
            (read, "/kapacitor/v1/storage/backup", "-----A-"),
        ] {
            let resource = Resource::at(path);
            let may = callers.iter().zip("nacwoAs".chars());
            let may: String = may
                .map(|(c, letter)| if c.may(privilege, resource) { letter } else { '-' })
                .collect();
            assert_eq!(may, who, "{privilege:?} {path}");
        }
        assert!(callers[6].may_write_to("d") && !callers[6].may_write_to("other"));
        assert!(callers[3].may_write_to("other"));
    }

    #[test]
    fn strangers_see_whether_the_member_lives_and_is_ready() {
        for (path, may) in [
            ("/kapacitor/v1/live", true),
            ("/kapacitor/v1/ready", true),
            ("/kapacitor/v1/ready/x", false),
            ("/kapacitor/v1/ping", false),
            ("/", false),
        ] {
            assert_eq!(Caller::Stranger.may(Privilege::Read, Resource::at(path)), may, "{path}");
        }
    }
}
