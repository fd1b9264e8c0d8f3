//! Chooses the binary that runs the agent, and supervises a new one during its trial.
//!
//! One program image tells the next one its role through an environment variable. So a trial ends with
//! the process: after a crash or a power failure, the host runs the old binary.

use super::binaries::{Binaries, release_of};
use anyhow::{Context, Result};
use node_api::{
    Request, client,
    upgrade::{UpgradeRequest, UpgradeState},
};
use node_setup::release::Release;
use protocol::{record::upgrade::TrialLimits, types::format::Format};
use rustix::process::{Pid, Signal, kill_process, set_parent_process_death_signal};
use semver::Version;
use serde::{Deserialize, Serialize};
use std::{
    ops::ControlFlow, os::unix::process::CommandExt, path::Path, process::Command, time::Duration,
};
use tokio::{
    process::Child,
    signal::unix::{SignalKind, signal},
    time::{sleep, timeout},
};

const VARIABLE: &str = "HEARTEN_LAUNCH";

/// How often the supervisor asks the new agent whether it is healthy.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// An agent that takes longer to stop is killed. It is less than `TimeoutStopSec` of the systemd unit.
const STOP_WITHIN: Duration = Duration::from_secs(15);

/// The role of a program image. Different releases exchange this as JSON.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Launch {
    /// The name of this binary, if it is in the data directory.
    pub(crate) binary: Option<String>,
    /// For a binary on trial: the newest format of the binary that the host could return to.
    pub(crate) fallback_format: Option<Format>,
    /// For a supervisor: the binary that it tries.
    pub(crate) tries: Option<(String, TrialLimits)>,
    pub(crate) failed_trial: Option<String>,
}

impl Launch {
    /// The role of this process.
    pub(crate) fn own() -> Result<Self> {
        let Ok(text) = std::env::var(VARIABLE) else { return Ok(Self::default()) };
        serde_json::from_str(&text).with_context(|| format!("only Hearten may set {VARIABLE}"))
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command
            .args(std::env::args_os().skip(1))
            .env(VARIABLE, serde_json::json!(self).to_string());
        command
    }

    /// Starts this program again in the same process. Returns only if that fails.
    ///
    /// A new program image releases the sockets and the store, whichever task still holds them.
    pub(crate) fn restart(&self) -> anyhow::Error {
        // The path keeps the name of the process. But a package manager may have replaced the file.
        let program = std::env::current_exe().ok().filter(|path| path.exists());
        let error = self.command(program.as_deref().unwrap_or(Path::new("/proc/self/exe"))).exec();
        anyhow::Error::new(error).context("the agent could not restart itself: start it again")
    }
}

/// Hands over to the right binary. Returns `Continue` if this one has to run the agent, and `Break` if
/// a signal has stopped a trial.
pub(crate) async fn launch(data: &Path) -> Result<ControlFlow<()>> {
    let own = Launch::own()?;
    if own.fallback_format.is_some() {
        // Without its supervisor, this agent would keep the old one from starting.
        set_parent_process_death_signal(Some(Signal::KILL))?;
    } else if let Some((name, limits)) = &own.tries {
        let failed_trial = match supervise(data, name, *limits).await {
            Ok(ControlFlow::Break(())) => return Ok(ControlFlow::Break(())),
            Ok(ControlFlow::Continue(())) => None,
            Err(error) => Some(format!("{error:#}")),
        };
        if let Some(reason) = &failed_trial {
            tracing::error!(reason, "the upgrade is rolled back");
        }
        return Err(Launch { binary: own.binary, failed_trial, ..Launch::default() }.restart());
    } else if let Err(error) = run_current(data, own).await {
        tracing::error!(
            "the binary of the last upgrade cannot run, so this one tries to: {error:#}"
        );
    }
    Ok(ControlFlow::Continue(()))
}

/// Replaces this program with the binary of the last upgrade, if there is one.
async fn run_current(data: &Path, own: Launch) -> Result<()> {
    let binaries = Binaries::of(data);
    let Some(name) = binaries.current().filter(|name| Some(name) != own.binary.as_ref()) else {
        return Ok(());
    };
    let program = binaries.verified(&name).context("copy it from another host")?;
    let is_new_package = own.binary.is_none()
        && binaries.replaced_version().is_some_and(|version| version != Release::own().version);
    if is_new_package
        && Version::parse(&Release::own().version)?
            >= Version::parse(&release_of(&program).await?.version)?
    {
        tracing::info!("the installed version has caught up, and replaces the last upgrade");
        return Ok(binaries.unset_current()?);
    }
    Err(Launch { binary: Some(name), ..own }.command(&program).exec().into())
}

/// Runs a binary until it ends, which it does when an admin keeps it or rolls it back.
async fn supervise(data: &Path, name: &str, limits: TrialLimits) -> Result<ControlFlow<()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut hangup = signal(SignalKind::hangup())?;
    let fallback_format = Some(Release::own().newest_format);
    let launch = Launch { binary: Some(name.to_owned()), fallback_format, ..Launch::default() };
    let mut command =
        tokio::process::Command::from(launch.command(&Binaries::of(data).verified(name)?));
    // systemd listens only to this process.
    tokio::spawn(crate::lifecycle::service_socket::report_without_agent());
    let child = command.env_remove("NOTIFY_SOCKET").kill_on_drop(true).spawn();
    let mut child = child.context("the new agent could not start")?;
    let mut unhealthy = std::pin::pin!(timeout(limits.undecided_for, unhealthy(data, limits)));
    let result = loop {
        tokio::select! {
            status = child.wait() => {
                let status = status?;
                anyhow::ensure!(status.success(), "the new agent ended with {status}");
                return Ok(ControlFlow::Continue(()));
            }
            _ = hangup.recv() => send(&child, Signal::HUP),
            _ = terminate.recv() => break Ok(ControlFlow::Break(())),
            _ = interrupt.recv() => break Ok(ControlFlow::Break(())),
            problem = &mut unhealthy => break Err(match problem {
                Ok(problem) => anyhow::anyhow!("the new agent was not healthy: {problem}"),
                Err(_elapsed) => anyhow::anyhow!("`hearten upgrade` did not finish in time"),
            }),
        }
    };
    send(&child, Signal::TERM);
    if timeout(STOP_WITHIN, child.wait()).await.is_err() {
        child.kill().await?;
    }
    result
}

fn send(child: &Child, signal: Signal) {
    let pid = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
    if let Some(Err(error)) = pid.map(|pid| kill_process(pid, signal)) {
        tracing::warn!(%error, "could not send a signal to the new agent");
    }
}

/// Returns the problem of the new agent when it has lasted too long.
async fn unhealthy(data: &Path, limits: TrialLimits) -> String {
    loop {
        let mut last = "it does not answer".to_owned();
        let healthy = async {
            loop {
                match state(data).await.map(|state| state.problem) {
                    Some(None) => return,
                    Some(Some(problem)) => last = problem,
                    None => {}
                }
                sleep(ASK_EVERY).await;
            }
        };
        if timeout(limits.unhealthy_for, healthy).await.is_err() {
            return last;
        }
        sleep(ASK_EVERY).await;
    }
}

async fn state(data: &Path) -> Option<UpgradeState> {
    let (data, request) = (data.to_owned(), UpgradeRequest::State);
    let asking = move || client::call(&data, &Request::Upgrade { host: None, request });
    serde_json::from_value(node_disk::blocking::run_blocking(asking).await.ok()?.ok()?).ok()
}
