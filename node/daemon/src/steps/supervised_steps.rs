//! Hands the commands of steps to [supervisors](node_actions::steps), and collects their reports, also
//! after a restart of the agent.

use crate::{checks::check_runner::launch_for, context::Daemon};
use node_actions::steps::{files::AttemptFiles, supervisor::StepOrder};
use node_probes::checks::RunningLaunch;
use protocol::{
    record::attempt_report::AttemptReport,
    types::{id::Name, outcome::Outcome},
};
use std::{sync::Arc, time::Duration};

/// Starting a process blocks the agent's thread, so the report of the crash goes first.
const AFTER_REPORT: Duration = Duration::from_millis(1);

/// Prepares for the step that usually follows a crash.
pub(crate) fn expect_step(daemon: &Daemon) {
    let (spare, data) = (Arc::clone(&daemon.host.spare_supervisor), daemon.data.clone());
    tokio::spawn(async move {
        tokio::time::sleep(AFTER_REPORT).await;
        if let Err(error) = spare.keep_ready(&data).await {
            tracing::info!(error = format!("{error:#}"), "no supervisor was started in advance");
        }
    });
}

/// Returns `None` if the agent stops first. The command then continues.
pub(crate) async fn run(daemon: &Daemon, mut order: StepOrder) -> Option<AttemptReport> {
    // A report is kept until the log has it.
    remove_files(daemon, |files| {
        !files.is_locked() && !daemon.agent().owes_report(files.incident, files.attempt)
    });
    let check = order.variables.get("HEARTEN_CHECK").and_then(|it| Name::parse(it).ok());
    let check = check.filter(|it| launch_for(daemon, it).is_some());
    let _launch = check.map(|it| RunningLaunch::begin(&daemon.host.facts, it));
    let supervisor = match daemon.host.spare_supervisor.start(&mut order).await {
        Ok(supervisor) => supervisor,
        Err(error) => {
            let why = format!("the supervisor of the step did not start: {error:#}");
            return Some(own_report(daemon, Outcome::Refused, why));
        }
    };
    let Some(report) =
        daemon.shutdown.cancel_commands.run_until_cancelled(supervisor.wait_for_report()).await
    else {
        let AttemptFiles { incident, attempt, .. } = order.files;
        tracing::info!(%incident, attempt, "a step continues without the agent");
        daemon.agent().detach_attempt(incident, attempt);
        return None;
    };
    Some(report.unwrap_or_else(|why| own_report(daemon, Outcome::Unknown, why.to_string())))
}

/// Waits for the steps that an earlier agent has started. Call it before the event loop starts, which
/// would report their outcome as unknown.
pub(crate) fn resume(daemon: &Arc<Daemon>) {
    for files in list(daemon) {
        daemon.agent().detach_attempt(files.incident, files.attempt);
        let collected = collect(Arc::clone(daemon), files);
        daemon
            .shutdown
            .work
            .spawn(daemon.shutdown.cancel_commands.clone().run_until_cancelled_owned(collected));
    }
}

async fn collect(daemon: Arc<Daemon>, files: AttemptFiles) {
    // Until then, the replica may not contain the attempt.
    let mut applied = daemon.log.applied.subscribe();
    while !daemon.agent().context().log_knows_this_start() && applied.changed().await.is_ok() {}
    let report = files.wait_for_report().await;
    let report =
        report.unwrap_or_else(|why| own_report(&daemon, Outcome::Unknown, why.to_string()));
    daemon.host.facts.forget();
    daemon.tell(crate::outgoing::finished(&daemon, files.incident, files.attempt, report)).await;
}

/// Ends all steps, because this host is no longer a member of its mesh.
pub(crate) fn cancel_all(daemon: &Daemon) {
    remove_files(daemon, |_| true);
}

/// The report of an attempt that did not start, or whose supervisor sent none.
pub(crate) fn own_report(daemon: &Daemon, outcome: Outcome, output: String) -> AttemptReport {
    let finished_at = daemon.log_now();
    AttemptReport { outcome, exit_code: None, started_at: None, finished_at, output }
}

fn remove_files(daemon: &Daemon, is_obsolete: impl Fn(&AttemptFiles) -> bool) {
    for files in list(daemon).into_iter().filter(is_obsolete) {
        if let Err(error) = files.remove() {
            tracing::warn!(incident = %files.incident, %error, "could not delete the files of a step");
        }
    }
}

fn list(daemon: &Daemon) -> Vec<AttemptFiles> {
    AttemptFiles::list(&daemon.data).unwrap_or_else(|error| {
        tracing::error!(%error, "could not read the folder \"steps\" in the data directory");
        Vec::new()
    })
}
