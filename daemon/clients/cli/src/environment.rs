//! The input of the process other than its arguments.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use jiff::tz::TimeZone;

#[derive(Clone, Debug)]
pub(crate) struct Environment {
    pub(crate) vars: BTreeMap<String, String>,
    /// The time zone for times in lists.
    pub(crate) zone: TimeZone,
    /// Default locations of `kapacitor.conf`. The first file that is not empty is used.
    pub(crate) config_places: Vec<PathBuf>,
    /// The Git commit that the program was built from.
    pub(crate) commit: Option<&'static str>,
}

impl Environment {
    pub(crate) fn from_process(commit: Option<&'static str>) -> Self {
        let vars = std::env::vars_os();
        let vars = vars.filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let mut this =
            Self { vars: vars.collect(), zone: TimeZone::system(), config_places: vec![], commit };
        this.config_places.extend(this.home().map(|home| home.join("kapacitor.conf")));
        this.config_places.push("/etc/kapacitor/kapacitor.conf".into());
        this
    }

    /// An empty variable counts as unset.
    pub(crate) fn var(&self, name: &str) -> Option<&str> {
        self.vars.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// `~/.kapacitor`, the data directory of a daemon that runs without a configuration file.
    pub(crate) fn home(&self) -> Option<PathBuf> {
        self.var("HOME").map(|home| Path::new(home).join(".kapacitor"))
    }
}
