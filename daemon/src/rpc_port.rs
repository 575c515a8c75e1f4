//! The RPC port: decodes calls from other members and passes them to the member.

use std::net::SocketAddr;
use std::sync::Arc;

use app::App;
use app::handler_tests::HANDLER_TESTS;
use app::status::doctor::{CHECK, Checks};
use app::status::problems::{PROBLEMS, Problems, SIDELOAD_FILES};
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{ConnectInfo, Extension, State};
use axum::http::{HeaderValue, header};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::any;
use dataplane::cluster::ask::{HISTORY, INCIDENT_DETAILS, INCIDENTS};
use dataplane::cluster::call::{CONTENT_TYPE, RETRY_AFTER_MS};
use dataplane::cluster::member_handle::MemberHandle;
use dataplane::cluster::remote_log::{LOG, RemoteFollowers};
use dataplane::input::refused_writes::REFUSED_WRITES;
use dataplane::input::write_body;
use futures::future::BoxFuture;
use member::{Command, CommandError, Input};
use model::{MemberId, Str};
use platform::access::listener::rejections::Rejections;
use platform::access::listener::{ConnectionInfo, Responder, bodies};
use platform::access::tls::ClientCertificates;
use platform::system::clock;
use rpc::{
    Call, Header, MAX_INBOUND_CALLS, Question, Refusal, Reply, Request, WireError, WriteKind,
};
use rules::end_alerts::{self, END_ALERTS, FORGET_GROUPS};
use rules::inspect;
use rules::inspect::live::LIVE;
use rules::tasks::alerts_of_deleted::HAS_TASK;
use serde_json::json;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

#[derive(Clone)]
pub(crate) struct Port {
    pub(crate) app: Arc<App>,
    pub(crate) problems: Arc<Problems>,
    pub(crate) followers: Arc<RemoteFollowers>,
    pub(crate) checks: Arc<Checks>,
}

struct Caller {
    address: SocketAddr,
    connection: Arc<ConnectionInfo>,
}

/// Serves both kinds of connection to the port.
pub(crate) struct Server {
    port: Port,
    router: Arc<Router>,
}

impl Server {
    pub(crate) fn new(port: Port) -> Self {
        Self { router: Arc::new(router(port.clone())), port }
    }
}

impl Responder for Server {
    fn respond(self: Arc<Self>, request: axum::extract::Request) -> BoxFuture<'static, Response> {
        self.router.clone().respond(request)
    }

    /// Takes only the valid writes of known peers. A caller repeats any other over HTTP, where it
    /// gets the reason for the refusal.
    fn respond_framed<'a>(
        &'a self,
        certificates: &'a ClientCertificates,
        request: Vec<u8>,
    ) -> BoxFuture<'a, Option<Vec<u8>>> {
        Box::pin(async move {
            let app = &self.port.app;
            if !app.credentials.permits(Call::Write, certificates) {
                return None;
            }
            match rpc::decode_request(Call::Write.path(), &request) {
                Ok((header, Request::Write(write))) if app.member.is_from_peer(&header) => {
                    Some(rpc::encode_answer(&self.port.take_write(write).await))
                }
                _ => None,
            }
        })
    }
}

fn router(port: Port) -> Router {
    let permits = Arc::new(Semaphore::new(MAX_INBOUND_CALLS));
    let measure = from_fn_with_state(port.app.bodies.clone(), bodies::measure);
    let writes = Router::new().route(Call::Write.path(), any(answer)).route_layer(measure);
    writes.fallback(answer).with_state((port, permits))
}

async fn answer(
    State((port, permits)): State<(Port, Arc<Semaphore>)>,
    ConnectInfo(address): ConnectInfo<SocketAddr>,
    Extension(connection): Extension<Arc<ConnectionInfo>>,
    request: axum::extract::Request,
) -> Response {
    let path = request.uri().path();
    let Some(call) = Call::from_path(path) else {
        // An HTTP error would tell a member of a later release that this one is down.
        return respond(&Err(WireError::UnknownPath(path.to_owned()).into()));
    };
    let caller = Caller { address, connection };
    match admit(&port, &permits, call, &caller, request).await {
        Ok((_permit, body)) => {
            let answer = match read(&port.app.member, &port.app.rpc_rejections, call, &caller, body)
            {
                Ok((header, request)) => port.handle(&caller, header, request).await,
                Err(refusal) => Err(refusal),
            };
            respond(&answer)
        }
        Err(refusal) => {
            let reason = match refusal {
                Refusal::Busy { .. } => "busy",
                Refusal::Malformed(_) => "malformed",
                _ => "key",
            };
            port.app.rpc_rejections.note(reason, &address, call.path());
            respond(&Err(refusal))
        }
    }
}

fn respond(answer: &rpc::Answer) -> Response {
    let mut response = Response::new(Body::from(rpc::encode_answer(answer)));
    let kind = HeaderValue::from_static(CONTENT_TYPE);
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    response
}

/// Authorizes a call, takes a permit for it and reads its body. The permit is released if the body
/// does not arrive within the call's deadline. Writes need no permit: they may wait for tasks and
/// must not block other calls.
async fn admit<'a>(
    port: &Port,
    permits: &'a Semaphore,
    call: Call,
    caller: &Caller,
    request: axum::extract::Request,
) -> Result<(Option<SemaphorePermit<'a>>, Bytes), Refusal> {
    if !port.app.credentials.permits(call, caller.connection.certificates()) {
        return Err(Refusal::Unauthenticated);
    }
    let busy = |_| Refusal::Busy { retry_after_ms: RETRY_AFTER_MS };
    let permit =
        if call == Call::Write { None } else { Some(permits.try_acquire().map_err(busy)?) };
    let body = axum::body::to_bytes(request.into_body(), call.request_limit());
    // A caller that is short of CPU waits for longer than usual.
    let deadline = if call == Call::Compare { replica::MAX_WAIT } else { call.deadline() };
    match timeout(deadline, body).await {
        Ok(Ok(body)) => Ok((permit, body)),
        _ => Err(Refusal::Malformed("the request body is too large or timed out".into())),
    }
}

impl Port {
    /// Handles a call. The member checks the caller first, even if the daemon does the actual work.
    /// Only the writes of known peers bypass it, because there are so many.
    async fn handle(&self, caller: &Caller, header: Header, request: Request) -> rpc::Answer {
        let request = match request {
            Request::Write(write) if self.app.member.is_from_peer(&header) => {
                return self.take_write(write).await;
            }
            other => other,
        };

        let path = request.call().path();
        let for_daemon = matches!(
            request.call(),
            Call::Write | Call::AddMe | Call::Ask | Call::State | Call::Compare
        )
        .then(|| request.clone());
        let answer = self.app.member.request(header, request).await;
        let answer = answer.unwrap_or_else(|_| Err(Refusal::NotNow("shutting down".into())));
        if let Err(Refusal::Removed { .. }) = &answer {
            self.app.rpc_rejections.note("removed", &caller.address, path);
        }
        let reply = answer?;
        match for_daemon {
            Some(Request::Write(write)) => self.take_write(write).await,
            Some(Request::AddMe(address)) => self.add(header, address).await.map(|()| reply),
            Some(Request::Ask(question)) => self.answer_question(header.from, question).await,
            Some(Request::State(request)) => {
                Ok(Reply::State(self.app.runner.state(header.from, request).await))
            }
            Some(Request::Compare(request)) => {
                let influxdb_up_for = self.app.ingest.sources.read().up_for(clock::both());
                let page = self.app.ingest.write_log.write().serve(clock::instant(), request);
                Ok(Reply::Log(rpc::LogPage { influxdb_up_for, ..page }))
            }
            _ => Ok(reply),
        }
    }

    async fn take_write(&self, write: rpc::Write) -> rpc::Answer {
        match write_body::take(&self.app.bodies, &self.app.ingest, WriteKind::Cluster, write).await
        {
            Ok(_) => Ok(Reply::Ok),
            Err(error) => Err(Refusal::NotNow(error.to_string().into())),
        }
    }

    async fn answer_question(&self, from: MemberId, question: Question) -> rpc::Answer {
        let Question { about, json } = question;
        let app = &self.app;
        let answer = match &*about {
            PROBLEMS => return self.problems.take(from, &json),
            CHECK => {
                self.checks.own(app).await.map_err(|_| Refusal::NotNow("shutting down".into()))?
            }
            HISTORY => {
                json!(app.services.history.read(parse(&json)?, &app.member_id.to_string()).await)
            }
            INCIDENTS => {
                let me = app.member_id.to_string();
                json!(app.services.history.read_incidents(parse(&json)?, &me).await)
            }
            INCIDENT_DETAILS => json!(app.services.history.read_details(parse(&json)?).await),
            HANDLER_TESTS => json!(app.handler_tests.own()),
            SIDELOAD_FILES => {
                let source: u64 = parse(&json)?;
                json!(app.sideloads.digests().get(&source).map(|digest| &digest.files))
            }
            LIVE => inspect::live::answer(&app.tasks, parse(&json)?).await,
            HAS_TASK => json!(app.tasks.task(&parse::<String>(&json)?).is_some()),
            END_ALERTS => {
                end_alerts::end_for_peer(&app.tasks, parse(&json)?).await;
                json!(null)
            }
            FORGET_GROUPS => json!(end_alerts::forget_here(&app.tasks, &parse(&json)?).await),
            REFUSED_WRITES => {
                app.ingest.refused.merge(clock::now(), &parse(&json)?);
                json!(null)
            }
            LOG => json!(self.followers.poll(&app.log, parse(&json)?)),
            _ => return Err(Refusal::Unsupported(format!("unknown query {about:?}").into())),
        };
        Ok(Reply::Text(answer.to_string().into()))
    }

    /// Adds a member at its own request. [`Refusal::OtherMember`] tells it that its ID is in use.
    async fn add(&self, caller: Header, rpc_address: Str) -> Result<(), Refusal> {
        let going = |_| Refusal::NotNow("shutting down".into());
        let id_in_use = Refusal::OtherMember { id: caller.from };
        if caller.from == self.app.member_id {
            let own_address = self.app.member.look(|member| member.rpc_address().clone());
            if caller.boot != self.app.dialer.header.boot
                || rpc_address != own_address.await.map_err(going)?
            {
                return Err(id_in_use);
            }
            let why = format!(
                "this seed is the member itself: list it as {rpc_address} in [cluster] seeds"
            );
            return Err(Refusal::NotNow(why.into()));
        }
        // The caller waits for a restored seed, instead of creating a second cluster.
        let has_cluster = |member: &member::Member| member.has_cluster() || member.is_unconfirmed();
        if !self.app.member.look(has_cluster).await.map_err(going)? {
            return Err(Refusal::NoCluster);
        }
        match self.app.member.command(Command::AddMember { rpc_address }).await {
            Ok(_) => Ok(()),
            Err(CommandError::DuplicateId { .. }) => Err(id_in_use),
            Err(why) => Err(Refusal::NotNow(why.to_string().into())),
        }
    }
}

fn parse<T: serde::de::DeserializeOwned>(json: &str) -> Result<T, Refusal> {
    serde_json::from_str(json).map_err(|error| Refusal::Malformed(error.to_string().into()))
}

/// Decodes the body of an admitted call.
fn read(
    member: &MemberHandle,
    refused: &Rejections,
    call: Call,
    caller: &Caller,
    body: Bytes,
) -> Result<(Header, Request), Refusal> {
    let writes = matches!(call, Call::Frame | Call::Push);
    if writes && !member.hears_peers() {
        refused.note("busy", &caller.address, call.path());
        return Err(Refusal::Busy { retry_after_ms: RETRY_AFTER_MS });
    }
    let (header, request) = rpc::decode_request(call.path(), &body)
        .inspect_err(|error| refused.note("undecodable", &caller.address, &error.to_string()))?;
    caller.connection.at_end(|| {
        let handle = member.clone();
        let member = header.from;
        move || handle.tell(Input::HungUp { member })
    });
    Ok((header, request))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use super::*;

    #[test]
    fn peers_must_retry_while_the_disk_is_far_behind() {
        let (member, _mailbox) = MemberHandle::mailbox();
        let refused = Arc::new(Rejections::new("rpc"));
        let address = SocketAddr::from(([127, 0, 0, 1], 9));
        let caller = Caller { address, connection: Arc::default() };
        for (bytes, behind) in [(0, false), (1 << 30, true)] {
            member.load().writes.store(bytes, Ordering::Relaxed);
            for (call, writes) in [(Call::Frame, true), (Call::Push, true), (Call::Sync, false)] {
                // The body is invalid, which only shows once it is decoded.
                let answer = read(&member, &refused, call, &caller, Bytes::new());
                let busy = matches!(answer, Err(Refusal::Busy { .. }));
                assert_eq!(busy, behind && writes, "{call:?} with {bytes}: {answer:?}");
            }
        }
        assert_eq!(refused.counts()["busy"], 2);
    }
}
