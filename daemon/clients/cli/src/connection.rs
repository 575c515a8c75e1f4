//! The global flags and environment variables, which select the member to connect to.

use client::{Client, Options, Trust, text_file};

use crate::admin_token;
use crate::command::{Call, Failure};
use crate::flags::{Flag, parse_bool};

pub(crate) const GLOBAL_FLAGS: &[Flag] = &[
    Flag::value("url", "URL", URL_HELP),
    Flag::value("config", "FILE", CONFIG_HELP),
    Flag::value("caCert", "FILE", "trust only this CA certificate (default: $KAPACITOR_CA_CERT)"),
    Flag::switch("skipVerify", "accept any TLS certificate (default: $KAPACITOR_UNSAFE_SSL)"),
];

const URL_HELP: &str = "the member's HTTP API: http://[USER:PASSWORD@]HOST:PORT\n\
    (default: $KAPACITOR_URL, the address in -config, or http://localhost:9092)";
const CONFIG_HELP: &str = "the local member's kapacitor.conf, used to find its address and admin \
                           token\n\
                           (default: $KAPACITOR_CONFIG_PATH, or the file that kapacitord would \
                           use)";

impl Call {
    /// A client for the selected member, with the credentials that are available on this host.
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        let url = self.line.flag("url").or_else(|| self.environment.var("KAPACITOR_URL"));
        let url = url.filter(|url| !url.is_empty()).map(str::to_owned);
        let url = url.or_else(|| admin_token::local_url(self.value("config"), &self.environment));
        let url = url.unwrap_or_else(|| Options::default().url);
        admin_token::log_in(self, self.connect(Options { url, ..Options::default() })?)
    }

    /// A client that sends no credentials except those in its URL.
    pub(crate) fn connect(&self, options: Options) -> Result<Client, Failure> {
        match (Client::new(Options { trust: self.trust()?, ..options }), self.ca_file()) {
            (Err(client::Error::Setup(why)), Some(file)) => {
                Err(Failure::Usage(format!("cannot use -caCert {file}: {why}")))
            }
            (client, _) => Ok(client?),
        }
    }

    fn ca_file(&self) -> Option<&str> {
        let file = self.line.flag("caCert").or_else(|| self.environment.var("KAPACITOR_CA_CERT"));
        file.filter(|file| !file.is_empty())
    }

    pub(crate) fn trust(&self) -> Result<Trust, Failure> {
        let skip =
            self.value("skipVerify").or_else(|| self.environment.var("KAPACITOR_UNSAFE_SSL"));
        let invalid = || Failure::usage("invalid KAPACITOR_UNSAFE_SSL: expected true or false");
        if skip.map_or(Some(false), parse_bool).ok_or_else(invalid)? {
            return Ok(Trust::All);
        }
        let Some(file) = self.ca_file() else { return Ok(Trust::System) };
        let unreadable = |why| Failure::Usage(format!("cannot read -caCert {file}: {why}"));
        let pem = text_file::read_lossy(file, text_file::MAX_BYTES).map_err(unreadable)?;
        Ok(Trust::Only(pem.into_bytes()))
    }
}
