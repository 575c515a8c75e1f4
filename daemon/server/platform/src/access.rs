//! Who may connect, and what they may do: the limits of a port, TLS, logins and permissions.

pub mod auth;
pub mod listener;
pub mod tls;
