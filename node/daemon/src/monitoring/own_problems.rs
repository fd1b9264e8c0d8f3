//! Reports problems of the agent itself: exhausted resources, a large ledger, and a clone of this
//! host.

use crate::{cluster::raft_status::RaftView, monitoring::problem_board::Problems};
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_system::facts::shortage;
use protocol::{
    agent::alarms::state::Alarm,
    codec,
    ledger::{Ledger, history_size::LEDGER_BYTES_WARNING},
    types::health_report::{CLONE_PROBLEM, LEDGER_PROBLEM, RESOURCE_PROBLEM},
};
use std::{sync::Arc, time::Duration};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

const LOOK_EVERY: Duration = Duration::from_secs(4);

/// Measuring a large ledger takes a tenth of a second, and the next entry waits. So that is done less often.
const MEASURE_EVERY: Duration = Duration::from_secs(60);

/// A clone ends by itself, so nothing tells this host when it is gone for good.
const CLONE_SHOWN_FOR: Duration = Duration::from_secs(3_600);

/// Raises and ends the alarms about this agent.
pub(crate) struct ProblemWatcher {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) raft: RaftView,
    pub(crate) problems: Problems,
    pub(crate) work: TaskTracker,
}

/// Keeps this host from leading while it could not notify anyone.
pub(crate) async fn watch_resources(task: Arc<ProblemWatcher>) {
    while task.stop.run_until_cancelled(task.clock.tick(LOOK_EVERY)).await.is_some() {
        let problem = shortage::of_descriptors().or_else(shortage::of_processes).map(|lack| {
            format!(
                "{lack}, so its checks are unknown and it avoids leading: raise {} in its unit, or restart it",
                lack.setting()
            )
        });
        task.problems.set(RESOURCE_PROBLEM, problem);
    }
}

/// Notifies people of a problem, and shows it in the status of all hosts. `None` ends it.
fn raise(task: &ProblemWatcher, alarm: Alarm, fact: &'static str, text: Option<String>) {
    task.agent.lock().set_alarm(alarm, text.clone());
    task.problems.set(fact, text);
}

pub(crate) async fn watch_ledger(task: Arc<ProblemWatcher>) {
    let mut due = Duration::ZERO;
    while task.stop.run_until_cancelled(task.clock.tick(MEASURE_EVERY)).await.is_some() {
        let leads = task.raft.status().leads;
        let began = task.clock.now().mono;
        if leads && began < due {
            continue;
        }
        let ledger = leads.then(|| Arc::clone(task.agent.lock().context().shared_ledger()));
        match node_disk::blocking::run_blocking(move || size_problem(&*ledger?)).await {
            Ok(_) if !leads => {
                task.agent.lock().hand_over_alarm(Alarm::LedgerLarge);
                task.problems.set(LEDGER_PROBLEM, None);
            }
            Ok(text) => raise(&task, Alarm::LedgerLarge, LEDGER_PROBLEM, text),
            Err(error) => tracing::warn!(%error, "could not measure the ledger"),
        }
        due = began + ((task.clock.now().mono - began) * 2_000).min(MEASURE_EVERY * 10);
    }
}

fn size_problem(ledger: &Ledger) -> Option<String> {
    let bytes = Some(codec::size(ledger)).filter(|bytes| *bytes > LEDGER_BYTES_WARNING)?;
    let advice = "close open incidents, and remove jobs and documents that you don't need";
    Some(format!("the ledger has {} MiB, and every host keeps it in memory: {advice}", bytes >> 20))
}

/// An agent at this address has proved that it has the key of this host.
pub(crate) fn found_clone(task: Arc<ProblemWatcher>, address: &str) {
    if task.problems.current().contains_key(CLONE_PROBLEM) {
        return;
    }
    let text = format!(
        "a clone at {address} has the same key as this host; this host keeps its place; on the clone, empty the data directory and join with a new token"
    );
    let report = |task: &ProblemWatcher, text| raise(task, Alarm::Cloned, CLONE_PROBLEM, text);
    report(&task, Some(text));
    task.work.clone().spawn(async move {
        task.stop.run_until_cancelled(tokio::time::sleep(CLONE_SHOWN_FOR)).await;
        report(&task, None);
    });
}
