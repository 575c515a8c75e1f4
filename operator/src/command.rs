//! The command line: `run`, `check`, `crds` and `version`.

use std::io::Write as _;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context as _, bail};
use clap::{ArgAction, Args, Parser};
use tokio::signal::unix::{SignalKind, signal};
use tracing_subscriber::EnvFilter;

use crate::context::{Context, Options};
use crate::health::Health;
use crate::{controller, crd, definitions, health, lease, webhook};

/// Runs Kapacitor clusters on Kubernetes.
#[derive(Debug, Parser)]
#[command(name = "kapacitor-operator", version)]
enum Command {
    /// Run the operator and reconcile KapacitorCluster resources
    #[command(after_help = "RUST_LOG sets the log level; the default is info,kube_runtime=warn.")]
    Run(Flags),
    /// Print the name of the current leader, or fail if there is none
    Check(Flags),
    /// Check the task, template or handler on standard input; `run` starts this for each resource
    #[command(hide = true)]
    CheckSpec,
    /// Print the CustomResourceDefinitions as YAML
    Crds,
    /// Print the version
    Version,
}

#[derive(Debug, Args)]
struct Flags {
    /// Default image for clusters that don't specify one
    #[arg(long, default_value = concat!("localhost/kapacitord:", env!("CARGO_PKG_VERSION")))]
    image: String,
    /// Comma-separated list of namespaces to watch [default: all]
    #[arg(long, value_delimiter = ',')]
    namespaces: Vec<String>,
    /// Allow privileged containers, host paths and other node access in spec.podTemplate
    #[arg(long, action = ArgAction::Set, default_value_t = false)]
    allow_unsafe_pods: bool,
    /// Comma-separated list of namespaces whose clusters may select tasks and handlers from other
    /// namespaces
    #[arg(long, value_delimiter = ',')]
    shared_cluster_namespaces: Vec<String>,
    /// Name of the ValidatingWebhookConfiguration and its Service and Secret [default: no webhook]
    #[arg(long)]
    webhook: Option<String>,
    /// Listen address for the webhook
    #[arg(long, default_value = "0.0.0.0:9443")]
    webhook_listen: SocketAddr,
    /// Listen address for /healthz, /readyz and /metrics
    #[arg(long, default_value = "0.0.0.0:8080")]
    listen: SocketAddr,
    /// Name of the leader election Lease in the operator's namespace
    #[arg(long, default_value = "kapacitor-operator")]
    lease_name: String,
}

/// Runs the command in the arguments of the process.
pub fn run() -> ExitCode {
    let result = match Command::parse() {
        Command::Run(flags) => with_context(&flags, operate),
        Command::Check(flags) => with_context(&flags, check),
        Command::CheckSpec => definitions::run_as_child().and_then(|result| print(&result)),
        Command::Crds => print(&crd::files().map(|(_, yaml)| yaml).join("---\n")),
        Command::Version => print(concat!("kapacitor-operator ", env!("CARGO_PKG_VERSION"), "\n")),
    };
    let Err(error) = result else { return ExitCode::SUCCESS };
    let _ = writeln!(std::io::stderr(), "kapacitor-operator: {}", connect::causes(&*error));
    ExitCode::FAILURE
}

/// Connects to Kubernetes and runs `command`.
fn with_context(
    flags: &Flags,
    command: impl AsyncFnOnce(&Flags, Arc<Context>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let _ = connect::crypto_provider().install_default();
    let options = Options {
        image: flags.image.clone(),
        // The chart passes an empty value for all namespaces.
        namespaces: flags.namespaces.iter().filter(|name| !name.is_empty()).cloned().collect(),
        allow_unsafe_pods: flags.allow_unsafe_pods,
        shared_cluster_namespaces: flags.shared_cluster_namespaces.clone(),
    };
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.context("failed to start the runtime")?.block_on(async {
        let client = kube::Client::try_default()
            .await
            .context("failed to load the Kubernetes client configuration")?;
        command(flags, Arc::new(Context::new(client, options))).await
    })
}

async fn operate(flags: &Flags, context: Arc<Context>) -> anyhow::Result<()> {
    let default_level = |_| EnvFilter::new("info,kube_runtime=warn");
    // The client's warning about a response that it can't decode quotes the whole response.
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(default_level);
    let filter = filter.add_directive("kube_client::client=error".parse()?);
    tracing_subscriber::fmt()
        .json()
        .with_span_list(false)
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .init();
    let health = Health::default();
    let webhook = async {
        let Some(name) = &flags.webhook else { return std::future::pending().await };
        webhook::serve(&context.client, name, flags.webhook_listen).await
    };
    tokio::select! {
        served = webhook => served.with_context(|| format!("failed to listen on {}", flags.webhook_listen)),
        served = health.serve(flags.listen, context.clone()) => {
            served.with_context(|| format!("failed to listen on {}", flags.listen))
        }
        never = health.monitor(&context) => never,
        result = lead(&flags.lease_name, &health, &context) => result,
    }
}

/// Waits for the lease, then runs the controllers until SIGTERM. A process that loses the lease
/// exits.
async fn lead(lease_name: &str, health: &Health, context: &Arc<Context>) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate()).context("failed to handle SIGTERM")?;
    let acquire = async {
        health.until_ready().await;
        lease::Leadership::acquire(&context.client, lease_name).await
    };
    let mut leadership = tokio::select! {
        acquired = acquire => acquired.with_context(|| format!("failed to acquire lease {lease_name}"))?,
        _ = terminate.recv() => return Ok(()),
    };
    tracing::info!(lease = lease_name, "became the leader");
    context.metrics.leader.set(1);
    tokio::select! {
        () = controller::run(context) => {}
        // A separate task, so that many resources do not delay the clusters or the probes.
        ended = tokio::spawn(definitions::run(context.clone())) => ended.context("failed to manage definitions")?,
        _ = terminate.recv() => {}
        () = leadership.lost() => bail!("lost lease {lease_name} to another operator"),
    }
    leadership.release().await;
    Ok(())
}

async fn check(flags: &Flags, context: Arc<Context>) -> anyhow::Result<()> {
    let errors = health::list_errors(&context).await;
    anyhow::ensure!(errors.is_empty(), "{}", errors.join("; "));
    print(&format!("{} is the leader\n", lease::leader(&context.client, &flags.lease_name).await?))
}

fn print(text: &str) -> anyhow::Result<()> {
    std::io::stdout().write_all(text.as_bytes()).context("failed to write to stdout")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_of_the_chart_are_accepted() {
        let line =
            "operator run --image=k:1 --namespaces=a,b --allow-unsafe-pods=true --listen=0.0.0.0:1";
        let Command::Run(flags) = Command::parse_from(line.split(' ')) else { panic!("{line}") };
        assert_eq!(flags.namespaces, ["a", "b"]);
        assert!(flags.allow_unsafe_pods);
        assert!(Command::try_parse_from(["operator", "check", "--namespaces="]).is_ok());
    }
}
