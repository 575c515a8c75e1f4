//! Shared code for end-to-end tests that run the programs as processes.
//!
//! A test starts members ([`Member`]), a real InfluxDB ([`Influxd`]) and a receiver of
//! alerts ([`Receiver`]), each on a separate loopback address ([`host::fresh`]), so that any number
//! of tests can run in parallel. It waits for conditions with [`until`], never for a fixed time.
//! All processes end with the test, and a failure prints their logs. [`cluster`] joins members, and
//! [`LineReceiver`] stands in for receivers without HTTP. The harness for Python is `e2e/harness`.
//!
//! Members have the default of every option, apart from addresses and paths. A test that is about
//! an option sets it itself.
//!
//! `KAPACITOR_PROGRAMS` is the directory of the programs under test. The default is the tests' own
//! build. No test skips itself: if a program is missing, it fails ([`program::need`]).

pub mod cluster;
pub mod corpus;
pub mod host;
pub mod http;
mod influx;
mod influxd;
mod lab;
mod line_receiver;
mod load;
mod member;
mod process;
pub mod program;
mod receiver;
mod wait;

// Only their features are needed: see Cargo.toml.
use {byteorder as _, chrono as _};

pub use influx::Influx;
pub use influxd::Influxd;
pub use lab::{Host, Lab};
pub use line_receiver::LineReceiver;
pub use load::{Events, Load, copies, repeated};
pub use member::Member;
pub use process::Process;
pub use receiver::{Alert, Behaviour, Received, Receiver};
pub use wait::{DEADLINE, holds, until, within};
