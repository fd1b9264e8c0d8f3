//! Collects facts about this host, such as kernel and number of CPUs, for its health report.

use crate::{monitoring::problem_board::Problems, test_hooks::TestHooks};
use node_agent::shared_agent::SharedAgent;
use protocol::{
    agent::{BOOT_ID, Input, failure_detector::witnesses::SERVICE_MANAGER},
    types::health_report::TIME_ZONE,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// How often the facts are collected.
const EVERY: Duration = Duration::from_secs(60);

/// Passes the facts of the host to the agent.
pub(crate) struct FactCollector {
    pub(crate) agent: SharedAgent,
    pub(crate) stop: CancellationToken,
    pub(crate) problems: Problems,
    pub(crate) test_hooks: Arc<TestHooks>,
}

/// Sends the facts about this host to the agent, at the start and then regularly.
pub(crate) async fn collect(task: FactCollector) {
    let mut problems = task.problems.subscribe();
    loop {
        let mut facts =
            task.test_hooks.effects().as_ref().map_or_else(facts, |effects| effects.facts());
        let current = problems.borrow_and_update().clone();
        facts.extend(current.into_iter().map(|(fact, problem)| (fact.to_owned(), problem)));
        task.agent.send(Input::Facts(facts)).await;
        tokio::select! {
            () = task.stop.cancelled() => return,
            Ok(()) = problems.changed() => {}
            () = tokio::time::sleep(EVERY) => {}
        }
    }
}

fn facts() -> BTreeMap<String, String> {
    let system = rustix::system::uname();
    let text = |value: &std::ffi::CStr| value.to_string_lossy().into_owned();
    let mut facts = BTreeMap::from([
        ("kernel".to_owned(), text(system.release())),
        ("host".to_owned(), text(system.nodename())),
    ]);
    let cpus = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    facts.insert("cpus".to_owned(), cpus.to_string());
    // Shows whether the host was rebooted.
    if let Ok(boot_id) = std::fs::read_to_string("/proc/sys/kernel/random/boot_id") {
        facts.insert(BOOT_ID.to_owned(), boot_id.trim().to_owned());
    }
    facts.extend(node_host::system::time_zone().map(|zone| (TIME_ZONE.to_owned(), zone)));
    // systemd sets this variable for its services. It restarts the agent after a failure.
    if std::env::var_os("INVOCATION_ID").is_some() {
        facts.insert(SERVICE_MANAGER.to_owned(), "systemd".to_owned());
    }
    facts
}
