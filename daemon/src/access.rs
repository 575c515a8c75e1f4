//! Who may connect, and what they may do: the limits of a port, TLS, logins and permissions.

pub(crate) mod auth;
pub(crate) mod listener;
pub(crate) mod tls;
