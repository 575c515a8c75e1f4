//! The configuration: from `kapacitor.conf`, environment and flags to a validated [`Config`].
//!
//! `schema` declares all options. `toml_file` and `environment` fill in a `Draft` according to it,
//! and `build` turns that into the typed [`Config`]. Flags take precedence over the environment,
//! and the environment over the file. All errors are reported together, each with its location.

pub mod address;
mod alert_link;
mod build;
mod draft;
mod environment;
mod error;
mod influxdb;
pub mod keys;
pub mod kubernetes;
pub mod overrides;
mod sample;
pub mod schema;
mod settings;
mod toml_file;
mod typed;
mod unsupported;
pub mod user;
pub(crate) mod users_file;
pub mod values;

#[cfg(test)]
mod options_page;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use client::text_file;
use ipnet::IpNet;

pub use alert_link::AlertLink;
pub use error::{ConfigError, ConfigErrors, Origin};
pub use influxdb::check_protocols;
pub use sample::render;
pub use settings::Settings;
pub use typed::{
    Agent, Alert, Auth, Cluster, Config, Deadman, Function, Http, Https, InfluxDb, Load, Mode,
    Protocol, Replay, Rpc, Stats, Storage, Tls, TlsVersion, Udp,
};

use draft::Draft;

/// Maximum size of the file, in bytes.
const FILE_LIMIT: u64 = 4 * 1024 * 1024;

/// The environment variable with the path of the file.
const PATH_VARIABLE: &str = "KAPACITOR_CONFIG_PATH";

/// The command-line flags.
#[derive(Clone, Debug, Default)]
pub struct Flags {
    pub config: Option<PathBuf>,
    pub pidfile: Option<PathBuf>,
    pub hostname: Option<String>,
    pub log_file: Option<String>,
    pub log_level: Option<String>,
    /// Handler kinds, separated by commas.
    pub disable_handlers: Option<String>,
    /// Networks, separated by commas; see [`connect::Guard::parse`].
    pub blacklist_cidrs: Option<String>,
}

/// The process environment.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    pub vars: BTreeMap<String, String>,
    /// Default locations of the file. The first one that is not empty is used.
    pub places: Vec<PathBuf>,
    /// The base directory if there is no file.
    pub home: Option<PathBuf>,
}

impl Environment {
    pub fn from_process() -> Self {
        let vars: BTreeMap<String, String> = std::env::vars_os()
            .filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?)))
            .collect();
        let home =
            vars.get("HOME").filter(|h| !h.is_empty()).map(|h| Path::new(h).join(".kapacitor"));
        let mut places: Vec<PathBuf> = home.iter().map(|h| h.join("kapacitor.conf")).collect();
        places.push(PathBuf::from("/etc/kapacitor/kapacitor.conf"));
        Self { vars, places, home }
    }
}

/// Finds, reads and validates the configuration.
///
/// # Errors
/// If the file cannot be read, or with all mistakes in the file, the environment and the flags.
pub fn load(flags: &Flags, environment: &Environment) -> Result<Config, ConfigErrors> {
    let draft = match find(flags, environment) {
        Some(path) => read_text(&path).map(|text| toml_file::read(&path, &text)),
        None => Ok(defaults_at_home(environment)),
    };
    let mut draft = draft.map_err(|error| ConfigErrors(vec![error]))?;
    environment::apply(&mut draft, &environment.vars);
    for (flag, section, key, value) in [
        ("hostname", "", "hostname", &flags.hostname),
        ("log-file", "logging", "file", &flags.log_file),
        ("log-level", "logging", "level", &flags.log_level),
    ] {
        if let Some(value) = value.as_ref().filter(|value| !value.is_empty()) {
            draft.settings.set(section, key, value);
            draft.origins.insert(format!("{section}.0.{key}"), Origin::Flag(flag));
        }
    }
    finish(draft, flags)
}

/// Like [`load`], but from a text, without environment and flags.
///
/// # Errors
/// All mistakes in the text.
pub fn parse(path: &Path, text: &str) -> Result<Config, ConfigErrors> {
    finish(toml_file::read(path, text), &Flags::default())
}

fn finish(mut draft: Draft, flags: &Flags) -> Result<Config, ConfigErrors> {
    let protocol = influxdb::default_protocol(&draft.settings);
    for (index, element) in draft.settings.elements_mut("influxdb").iter_mut().enumerate() {
        if !draft.origins.contains_key(&format!("influxdb.{index}.subscription-protocol")) {
            element.0["subscription-protocol"] = protocol.clone();
        }
    }
    let mut config = build::build(&draft, flags);
    config.warnings.extend(check_permissions(&config));
    config.warnings.extend(check_proxies(&config.auth));
    config.warnings.extend(check_certificate(&config));
    config.warnings.extend(check_protocols(&config).into_iter().map(|(_, text)| text));
    config.warnings.extend(influxdb::check_udp(&config));
    let mut errors = draft.errors.into_inner();
    errors.sort_by_key(|error| match error.origin {
        Origin::File(_) => 0,
        Origin::Line(_, line) => line,
        _ => usize::MAX,
    });
    if errors.is_empty() { Ok(config) } else { Err(ConfigErrors(errors)) }
}

/// Returns a warning for each file of secrets that is world-readable.
fn check_permissions(config: &Config) -> Vec<String> {
    let private_key = config.http.https.as_ref().and_then(|https| https.private_key.as_ref());
    let files = [
        config.cluster.keys_file.as_ref(),
        config.auth.users_file.as_ref(),
        config.auth.write_tokens_file.as_ref(),
        private_key,
    ];
    let is_public = |path: &&PathBuf| path.metadata().is_ok_and(|file| file.mode() & 0o004 != 0);
    let public = files.into_iter().flatten().filter(is_public).map(|path| path.display());
    let warning = "any user on this host can read the secrets in";
    public.map(|path| format!("{warning} {path}: run chmod 600 {path}")).collect()
}

/// Returns a warning for each list of proxies that includes every address.
fn check_proxies(auth: &Auth) -> Vec<String> {
    let lists = [
        ("sign-on-proxies", &auth.sign_on_proxies, "impersonate any user"),
        ("trusted-proxies", &auth.trusted_proxies, "spoof their IP address"),
    ];
    let warning = |(key, networks, risk): (&str, &Vec<IpNet>, &str)| {
        let everyone = networks.iter().find(|network| network.prefix_len() == 0)?;
        Some(format!(
            "[auth] {key} includes {everyone}, so anyone who can reach this member can {risk}: \
             list only the addresses of your proxies"
        ))
    };
    lists.into_iter().filter_map(warning).collect()
}

/// Returns a warning if a certificate is set but not used. Most files list the default path.
fn check_certificate(config: &Config) -> Option<String> {
    let defaults = Settings::default();
    let is_set = |key: &&str| {
        let path = config.settings.elements("http")[0].text(key);
        !path.is_empty() && path != defaults.elements("http")[0].text(key)
    };
    let key = ["https-certificate", "https-private-key"].into_iter().find(is_set)?;
    config.http.https.is_none().then(|| {
        format!("[http] {key} is set, but the API uses plain HTTP: set https-enabled = true")
    })
}

/// The file to use; `None` means the defaults.
fn find(flags: &Flags, environment: &Environment) -> Option<PathBuf> {
    let variable = environment.vars.get(PATH_VARIABLE).filter(|path| !path.is_empty());
    let has_content = |path: &&PathBuf| path.metadata().is_ok_and(|m| m.is_file() && m.len() > 0);
    let named = flags.config.clone().or(variable.map(PathBuf::from));
    let path = named.or_else(|| environment.places.iter().find(has_content).cloned());
    path.filter(|path| path != "/dev/null")
}

fn read_text(path: &Path) -> Result<String, ConfigError> {
    text_file::read(path, FILE_LIMIT).map_err(|error| match error {
        text_file::Error::Encoding { line } => {
            let text = "invalid UTF-8: save the file as UTF-8";
            ConfigError::new(Origin::Line(path.into(), line), "", text)
        }
        _ => ConfigError::new(Origin::File(path.into()), "failed to read", error.to_string()),
    })
}

/// The defaults, with all paths below `~/.kapacitor` if there is a home directory.
fn defaults_at_home(environment: &Environment) -> Draft {
    let mut draft = Draft::default();
    if let Some(home) = &environment.home {
        draft.settings.set("", "data_dir", &home.to_string_lossy());
        draft.settings.set("load", "dir", &home.join("load").to_string_lossy());
    }
    draft
}
