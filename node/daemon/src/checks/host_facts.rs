//! Collects facts about this host, such as kernel and number of CPUs, for its health report.

use crate::{
    cluster::mesh_secrets::lacking, monitoring::problem_board::Problems, test_hooks::TestHooks,
};
use node_agent::shared_agent::SharedAgent;
use node_api::views::secrets::of_notifier;
use node_setup::phone_address::{FINGERPRINT, PhoneFiles};
use node_system::{facts::machine::Machine, secrets::Secrets};
use protocol::{
    agent::{
        BOOT_ID, Input,
        failure_detector::witnesses::SERVICE_MANAGER,
        paths::facts::of_addresses,
        protection::{couriers, first_host::OPERATOR_KEY},
    },
    document::Notifier,
    types::{health_report::TIME_ZONE, id::Name},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How often the facts are collected.
const EVERY: Duration = Duration::from_secs(60);

/// The warning about a missing secret has to end soon after someone has added it to the file.
const WHILE_LACKING: Duration = Duration::from_secs(2);

/// Passes the facts of the host to the agent.
pub(crate) struct FactCollector {
    pub(crate) agent: SharedAgent,
    pub(crate) stop: CancellationToken,
    pub(crate) problems: Problems,
    pub(crate) test_hooks: Arc<TestHooks>,
    pub(crate) secrets: Secrets,
    pub(crate) data: std::path::PathBuf,
    pub(crate) net: node_net::Net,
    pub(crate) applied: watch::Receiver<u64>,
}

/// Sends the facts about this host to the agent, at the start and then regularly.
pub(crate) async fn collect(mut task: FactCollector) {
    let mut problems = task.problems.subscribe();
    let controller = Machine::read_controller().await;
    loop {
        let mut facts = task
            .test_hooks
            .effects()
            .as_ref()
            .map_or_else(|| facts(&task, controller.clone()), |it| it.facts());
        let current = problems.borrow_and_update().clone();
        facts.extend(current.into_iter().map(|(fact, problem)| (fact.to_owned(), problem)));
        let revision = task.agent.lock().ledger().documents().revision();
        let lacking = lacking_secrets(&task.agent, &task.secrets);
        let pause = if lacking.is_some() { WHILE_LACKING } else { EVERY };
        facts.extend(lacking);
        task.agent.send(Input::Facts(facts)).await;
        let next_revision = async {
            while task.agent.lock().ledger().documents().revision() == revision {
                task.applied.changed().await.ok()?;
            }
            Some(())
        };
        tokio::select! {
            () = task.stop.cancelled() => return,
            Ok(()) = problems.changed() => {}
            Some(()) = next_revision => {}
            () = tokio::time::sleep(pause) => {}
        }
    }
}

/// The fact about the notifiers that this host can't use. A host with a slice delivers for no one.
fn lacking_secrets(agent: &SharedAgent, secrets: &Secrets) -> Option<(String, String)> {
    if agent.has_slice() {
        return None;
    }
    let needs = |notifier: &Notifier| {
        let names = of_notifier(notifier).into_iter().filter_map(|name| Name::parse(&name).ok());
        Some((notifier.name.clone(), names.collect::<Vec<_>>()))
            .filter(|(_, names)| !names.is_empty())
    };
    let needed: Vec<_> = agent.lock().ledger().documents().notifiers().filter_map(needs).collect();
    couriers::fact(
        needed
            .into_iter()
            .filter_map(|(notifier, names)| Some((notifier, lacking(secrets, names).pop()?))),
    )
}

fn facts(task: &FactCollector, controller: Option<String>) -> BTreeMap<String, String> {
    let system = rustix::system::uname();
    let text = |value: &std::ffi::CStr| value.to_string_lossy().into_owned();
    let mut facts = BTreeMap::from([
        ("kernel".to_owned(), text(system.release())),
        ("host".to_owned(), text(system.nodename())),
        (protocol::types::report::ARCHITECTURE.to_owned(), std::env::consts::ARCH.to_owned()),
    ]);
    let cpus = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    facts.insert("cpus".to_owned(), cpus.to_string());
    // Shows whether the host was rebooted.
    if let Ok(boot_id) = std::fs::read_to_string("/proc/sys/kernel/random/boot_id") {
        facts.insert(BOOT_ID.to_owned(), boot_id.trim().to_owned());
    }
    facts.extend(node_system::facts::time_zone().map(|zone| (TIME_ZONE.to_owned(), zone)));
    let listed = task.agent.lock().info().address;
    let own = task.net.local_addr().into_iter().flat_map(node_net::own_addresses);
    facts.extend(of_addresses(own.filter(|it| *it != listed && !it.ip().is_loopback())));
    let key = node_setup::key_place::written_at(&task.data);
    facts.extend(key.map(|at| (OPERATOR_KEY.to_owned(), format!("file {}", at.millis()))));
    // Most hosts have no such certificate. A broken one is reported when its address is opened.
    facts.extend(PhoneFiles::of(&task.data).fingerprint().map(|it| (FINGERPRINT.to_owned(), it)));
    facts.extend(Machine::with_controller(controller).into_facts());
    // systemd sets this variable for its services. It restarts the agent after a failure.
    if std::env::var_os("INVOCATION_ID").is_some() {
        facts.insert(SERVICE_MANAGER.to_owned(), "systemd".to_owned());
    }
    facts
}
