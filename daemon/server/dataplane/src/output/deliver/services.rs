//! Builds the request of a handler from the current configuration and sends it.

use std::sync::Arc;

use alert::Event;
use connect::Guard;
use engine::HttpPost;
use futures::future::select_ok;
use notify::Outcome;
use platform::config::address::join;
use platform::system::{clock, fault_injection};
use receiver::{Context, HandlerKind, HandlerRequest, Http, Options, Render, Sections, Work};

use super::crash_guard::CrashGuard;
use super::exec::Programs;
use super::http::Clients;
use super::kafka::Producers;
use super::latency::DeliveryLatency;
use super::mail::Sessions;
use super::mqtt::Publisher;
use super::oauth::TokenCache;
use super::secrets::Secrets;
use super::throttle::Throttle;
use super::{ATTEMPT_LIMIT, http, log_file, mail, permanent, retryable, tcp, udp};
use crate::cluster::overrides::Overrides;
use crate::output::history_recorder::Recorder;

/// The clients and other resources for outgoing requests.
pub struct Services {
    pub write_log: Arc<crate::input::write_log::SharedLog>,
    pub overrides: Arc<Overrides>,
    pub clients: Clients,
    /// The host name for SMTP.
    pub hostname: String,
    pub kafka: Producers,
    pub mqtt: Publisher,
    pub smtp: Sessions,
    pub programs: Programs,
    pub throttle: Throttle,
    pub tokens: TokenCache,
    pub crash_guard: CrashGuard,
    pub files: Arc<log_file::Files>,
    pub history: Recorder,
    pub latency: DeliveryLatency,
    /// Base URL of this member's HTTP API.
    pub api: String,
    /// `[http] external-url`, or empty.
    pub external_url: String,
}

impl Services {
    /// The handler sections, including API overrides.
    pub fn sections(&self) -> Arc<Sections> {
        self.overrides.in_effect().sections.clone()
    }

    /// Makes one attempt to deliver an event. A `privileged` handler may write to any file.
    pub async fn attempt(
        &self,
        kind: &HandlerKind,
        options: &Options,
        event: &Arc<Event>,
        privileged: bool,
    ) -> Outcome {
        fault_injection::point("render");
        match kind.work {
            Work::Send(render) => {
                self.render_and_send(render, kind, options, event, privileged).await
            }
            Work::Collect => permanent(format!("{} does not send notifications", kind.name)),
        }
    }

    /// Makes one attempt to acknowledge an incident. See [`HandlerKind::acknowledge`].
    pub(super) async fn acknowledge(
        &self,
        kind: &HandlerKind,
        options: &Options,
        event: &Arc<Event>,
    ) -> Outcome {
        match kind.acknowledge {
            Some(render) => self.render_and_send(render, kind, options, event, false).await,
            None => permanent(format!("{} has no incidents to acknowledge", kind.name)),
        }
    }

    async fn render_and_send(
        &self,
        render: Render,
        kind: &HandlerKind,
        options: &Options,
        event: &Arc<Event>,
        privileged: bool,
    ) -> Outcome {
        let sections = self.sections();
        let attempt = async {
            let section = sections.element(kind, options)?;
            let context = Context {
                event,
                options,
                section,
                api: &self.api,
                external_url: &self.external_url,
                now: clock::now(),
                zone: &clock::zone(),
            };
            let request = context.request(kind, render)?;
            let secrets = Secrets::for_handler(kind, options, section);
            let turn = match &kind.limits {
                Some(limits) => {
                    match self.throttle.turn(kind.name, limits, limits.destination(&context)).await
                    {
                        Ok(turn) => Some(turn),
                        Err(busy) => return Ok(busy),
                    }
                }
                None => None,
            };
            let outcome = self.send(request, section, secrets, privileged).await?;
            if let Some(turn) = turn {
                turn.end(&outcome);
            }
            Ok::<_, String>(outcome)
        };
        attempt.await.unwrap_or_else(permanent)
    }

    /// An error means that the request cannot be sent at all, for example to a blocked address.
    async fn send(
        &self,
        request: HandlerRequest,
        section: &Options,
        secrets: Secrets,
        privileged: bool,
    ) -> Result<Outcome, String> {
        let guard = &self.overrides.guard_for(section, None);
        if let Err(why) = self.check_network(&request, section, guard).await {
            return Ok(retryable(why));
        }

        Ok(match request {
            HandlerRequest::Http(request) => {
                http::attempt(&self.client(&request, section).await?, request, secrets).await
            }
            HandlerRequest::Tcp { address, data, answer } => {
                guard.check_address(&address).await?;
                tcp::attempt(&address, guard, data.as_bytes(), answer).await
            }
            HandlerRequest::Mail(mut mail) => {
                guard.check_address(&format!("{}:{}", mail.host, mail.port)).await?;
                let request = mail.login.as_mut().and_then(|login| login.token_request.take());
                match self.token(request, section, &secrets).await {
                    // Boxed because this future is much larger than the others.
                    Ok(token) => {
                        Box::pin(mail::attempt(&self.smtp, &self.hostname, mail, token, guard))
                            .await
                    }
                    Err(failed) => failed,
                }
            }
            HandlerRequest::Udp { address, packet } => {
                guard.check_address(&address).await?;
                udp::attempt(&address, guard, &packet).await
            }
            HandlerRequest::Mqtt(message) => {
                guard.check_address(&format!("{}:{}", message.host, message.port)).await?;
                self.mqtt.attempt(message, section, guard).await
            }
            HandlerRequest::Kafka(mut record) => {
                for broker in section.texts("brokers") {
                    guard.check_address(broker).await?;
                }
                match self.token(record.token_request.take(), section, &secrets).await {
                    Ok(token) => self.kafka.attempt(record, token, section, guard).await,
                    Err(failed) => failed,
                }
            }
            HandlerRequest::Exec { program, arguments, input } => {
                self.programs.attempt(program, arguments, input).await
            }
            HandlerRequest::File { path, mode, text } => {
                log_file::attempt(&self.files, log_file::Target { path, privileged }, mode, text)
                    .await
            }
        })
    }

    /// Returns the OAuth access token for a login that needs one.
    async fn token(
        &self,
        request: Option<Box<Http>>,
        section: &Options,
        secrets: &Secrets,
    ) -> Result<Option<String>, Outcome> {
        let Some(request) = request else { return Ok(None) };
        // The TLS options of the section are for the receiver, not for the server of tokens.
        let guard = self.overrides.guard_for(section, Some(&request.url));
        guard.check_url(&request.url).await.map_err(permanent)?;
        let client = self.clients.client(&request, Options::none(), guard).map_err(permanent)?;
        self.tokens.get(&client, *request, secrets).await.map(Some)
    }

    /// A member that may be offline first connects to the receiver, to find out: see
    /// [`replica::Clearance`]. HTTP clients check their own connections, because those may go
    /// through a proxy.
    async fn check_network(
        &self,
        request: &HandlerRequest,
        section: &Options,
        guard: &Guard,
    ) -> Result<(), String> {
        if !self.write_log.read().contact.may_be_offline() {
            return Ok(());
        }
        let addresses = match request {
            HandlerRequest::Tcp { address, .. } => vec![address.clone()],
            HandlerRequest::Mail(mail) => vec![join(&mail.host, mail.port)],
            HandlerRequest::Mqtt(message) => vec![join(&message.host, message.port)],
            HandlerRequest::Kafka(_) => {
                section.texts("brokers").into_iter().map(str::to_owned).collect()
            }
            _ => Vec::new(),
        };
        if addresses.is_empty() {
            return Ok(());
        }
        let began = clock::instant();
        let connect = select_ok(addresses.iter().map(|address| Box::pin(guard.connect(address))));
        match tokio::time::timeout(ATTEMPT_LIMIT, connect).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => return Err(format!("failed to connect: {error}")),
            Err(_) => return Err(format!("failed to connect within {ATTEMPT_LIMIT:?}")),
        }
        let connected = clock::instant();
        Ok(self.write_log.clearance(|log| log.contact.clear_connection(began, connected)).await?)
    }

    /// The client for a request with this element of a section. Fails if the address is blocked.
    async fn client(&self, http: &Http, element: &Options) -> Result<reqwest::Client, String> {
        let guard = self.overrides.guard_for(element, Some(&http.url));
        guard.check_url(&http.url).await?;
        // Members may share a trusted address with their proxy, so this header could log in as
        // anyone.
        if let Some(name) = &self.overrides.in_effect().auth.user_header
            && !guard.is_open()
            && http.headers.iter().any(|(other, _)| other.eq_ignore_ascii_case(name))
        {
            return Err(format!("cannot set '{name}' header, which is the [auth] user-header"));
        }
        self.clients.client(http, element, guard)
    }

    /// Builds a GET request for a URL or the name of an `[[httppost]]` endpoint.
    pub(crate) async fn get(
        &self,
        source: &str,
    ) -> Result<(reqwest::Client, reqwest::Request), String> {
        let sections = self.sections();
        let is_url = source.starts_with("http://") || source.starts_with("https://");
        let endpoint = if is_url { Some(Options::none()) } else { sections.endpoint(source) };
        let expected = "file:///directory, an http(s):// URL or an [[httppost]] endpoint";
        let endpoint = endpoint.ok_or(format!("invalid source {source:?}: expected {expected}"))?;
        let url = if is_url { source } else { endpoint.text("url") };
        let mut http = Http::text("", url, String::new());
        http.add_endpoint(endpoint);
        let client = self.client(&http, endpoint).await?;
        let mut request = http::build(&client, http)?;
        *request.method_mut() = reqwest::Method::GET;
        *request.body_mut() = None;
        Ok((client, request))
    }

    /// The client and request for an `httpPost` node.
    pub(crate) async fn prepare_http_post(
        &self,
        request: HttpPost,
    ) -> Result<(reqwest::Client, Http), String> {
        let mut http = Http::text("", &request.url, request.body);
        if let Some(kind) = request.content_type {
            http = http.header("Content-Type", kind);
        }
        let sections = self.sections();
        let endpoint = match &request.endpoint {
            None => Options::none(),
            Some(name) => sections
                .endpoint(name)
                .filter(|endpoint| endpoint.text("url") == &*request.endpoint_url)
                .ok_or_else(|| format!("endpoint '{name}' has changed: reload the task"))?,
        };
        http.add_endpoint(endpoint);
        http = request.headers.iter().fold(http, |http, (name, value)| http.header(name, value));
        http.timeout = request.timeout;
        Ok((self.client(&http, endpoint).await?, http))
    }
}
