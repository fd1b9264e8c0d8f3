//! All parts of the agent, for the code that dispatches inputs, outputs and requests to them.
//!
//! Background tasks get only the parts that they need, from `lifecycle::tasks`.

use crate::{
    checks::anomaly_store::SharedModels,
    cluster::{
        clock_sync::ClockSync, gossip_queue::Gossip, health_relay::HealthRelay,
        log_quota::LogQuota, raft_status::RaftView,
    },
    control::invitations::Invitations,
    history::PageCache,
    kafka::problem::Troubles,
    lifecycle::start_counter::Starts,
    monitoring::{problem_board::Problems, recent_elections::RecentElections},
    recovery::{old_copy::Outdated, other_epochs::OtherEpochs},
    storage::unsaved_entries::Unsaved,
    test_hooks::TestHooks,
    upgrade::launcher::Launch,
};
use consensus::Consensus;
use node_actions::{
    attempt_journal::Journal, evidence::archive::Archive, steps::spare::SpareSupervisor,
};
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_net::{Book, Contact, Net, identity::PeerKey};
use node_probes::{
    checks::tools::{HostInfo, Tools},
    plugins::phase_results::Plugins,
    service_watch::ServiceWatch,
};
use node_setup::pinned_trust::PinnedTrust;
use node_system::{
    facts::Facts,
    http_client::HttpClient,
    secrets::{MeshSecrets, Secrets},
};
use parking_lot::{Mutex, MutexGuard};
use protocol::{
    agent::{Agent, Input, RaftStatus},
    types::{
        id::PeerId,
        time::{Now, Timestamp},
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64},
    },
};
use tokio::sync::watch as watch_channel;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

pub(crate) struct Daemon {
    pub(crate) this: std::sync::Weak<Self>,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
    pub(crate) key: PeerKey,
    /// The trust document that this host has pinned.
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) audit: Arc<crate::audit::recorder::Recorder>,
    pub(crate) clock: Clock,
    pub(crate) test_hooks: Arc<TestHooks>,
    pub(crate) agent: SharedAgent,
    pub(crate) invitations: Invitations,

    pub(crate) cluster: ClusterParts,
    pub(crate) log: LogParts,
    pub(crate) host: HostParts,
    pub(crate) checks: CheckParts,
    pub(crate) history: HistoryParts,
    pub(crate) evidence: EvidenceParts,
    pub(crate) monitoring: MonitoringParts,
    pub(crate) recovery: RecoveryParts,
    pub(crate) upgrade: UpgradeParts,
    pub(crate) shutdown: ShutdownParts,
}

/// The connections to other agents.
pub(crate) struct ClusterParts {
    pub(crate) net: Net,
    pub(crate) book: Arc<Book>,
    pub(crate) gossip: Arc<Gossip>,
    pub(crate) health: Arc<HealthRelay>,
    pub(crate) clock_sync: Arc<ClockSync>,
    pub(crate) watched: watch_channel::Sender<BTreeSet<PeerId>>,
    /// When the next query of a member may begin.
    pub(crate) next_query_at: tokio::sync::Mutex<tokio::time::Instant>,
    pub(crate) relays: tokio::sync::Semaphore,
}

/// The replicated log, and how far this host has followed it.
pub(crate) struct LogParts {
    pub(crate) consensus: Consensus,
    pub(crate) raft: RaftView,
    /// Whether this host takes part in the Raft group. First, it has to know that its data is current.
    pub(crate) raft_is_open: Arc<AtomicBool>,
    /// The index up to which the agent has applied the log.
    pub(crate) applied: watch_channel::Sender<u64>,
    pub(crate) unsaved: Arc<Unsaved>,
    /// How much each other host has written to the log, while this host leads.
    pub(crate) quota: LogQuota,
}

/// What checks and steps need to run on this host.
pub(crate) struct HostParts {
    pub(crate) http: HttpClient,
    /// Facts about this host, cached for all checks.
    pub(crate) facts: Facts,
    pub(crate) plugins: Plugins,
    /// The secrets that documents refer to as `secret:NAME`.
    pub(crate) secrets: Secrets,
    /// The part of `secrets` that comes from the mesh.
    pub(crate) mesh_secrets: MeshSecrets,
    pub(crate) journal: Arc<Mutex<Journal>>,
    pub(crate) changes: node_changes::Changes,
    pub(crate) risks: node_changes::risks::RiskSearch,
    pub(crate) spare_supervisor: Arc<SpareSupervisor>,
    /// Steps share it, and `hearten undo` needs it alone.
    pub(crate) turn_to_act: tokio::sync::RwLock<()>,
    /// Each undo holds it from its first look to its result, and takes it before `turn_to_act`.
    /// Otherwise, one would take the restart of another for its own harm.
    pub(crate) turn_to_undo: tokio::sync::Mutex<()>,
    pub(crate) trial: crate::changes::state::TrialState,
}

/// What the checks of this host share between their runs.
pub(crate) struct CheckParts {
    pub(crate) service_watch: ServiceWatch,
    pub(crate) models: SharedModels,
    /// Checks take turns to start their processes.
    pub(crate) starts: tokio::sync::Mutex<()>,
    /// The marker of the latest automatic update, and whether it may begin.
    pub(crate) update: Mutex<Option<(PathBuf, node_api::host_requests::TurnView)>>,
    pub(crate) investigated: crate::changes::state::Investigated,
    pub(crate) discovery: Arc<crate::checks::discovery::State>,
}

/// The past results of checks.
pub(crate) struct HistoryParts {
    pub(crate) recorder: Arc<crate::history::Recorder>,
    pub(crate) pages: PageCache,
    /// One request reads the history at a time, so that other hosts can't use up the threads.
    pub(crate) reads: tokio::sync::Mutex<()>,
}

/// The evidence that this host keeps.
pub(crate) struct EvidenceParts {
    pub(crate) archive: Arc<Archive>,
    /// Evidence never includes these files and directories.
    pub(crate) private_paths: Vec<PathBuf>,
    /// The nonces and the ends of the orders for which this host has shown evidence.
    pub(crate) shown: Mutex<BTreeMap<u64, Timestamp>>,
}

/// What the agent knows about its own health.
pub(crate) struct MonitoringParts {
    /// Measures the agent for its self-checks.
    pub(crate) self_checks: Arc<dyn node_probes::checks::tools::Own>,
    pub(crate) problems: Problems,
    /// Recent elections and replication lag, for the self-checks.
    pub(crate) recent_elections: Arc<Mutex<RecentElections>>,
    /// When the event loop last handled an input, in milliseconds since the agent's start.
    pub(crate) last_loop_at: Arc<AtomicU64>,
    /// Why the HTTP address could not be opened, if it failed.
    pub(crate) http_problem: Mutex<Option<String>>,
    pub(crate) troubles: Arc<Troubles>,
}

/// Tells whether the data of this host is an old copy, or of another epoch.
pub(crate) struct RecoveryParts {
    pub(crate) starts: Starts,
    /// Set when this host knows that its data directory is an old copy.
    pub(crate) outdated: watch_channel::Sender<Option<Outdated>>,
    pub(crate) epochs: Arc<OtherEpochs>,
    /// The last unknown host that has answered. Locked while one is asked.
    pub(crate) stranger: Arc<tokio::sync::Mutex<Option<Contact>>>,
}

/// Which binary runs now, and which one next.
pub(crate) struct UpgradeParts {
    pub(crate) launch: Launch,
    /// Set when the agent has to stop for an upgrade.
    pub(crate) requested: CancellationToken,
    /// How this program restarts then. Locked during a step of an upgrade.
    pub(crate) next_launch: tokio::sync::Mutex<Option<Launch>>,
}

/// Stops the agent and its work.
pub(crate) struct ShutdownParts {
    /// Stops the agent, which then waits for the tasks in `work`.
    pub(crate) stop: CancellationToken,
    pub(crate) work: TaskTracker,
    /// Cancels the running commands.
    pub(crate) cancel_commands: CancellationToken,
    /// Whether an operator of this host asked to leave the mesh for good.
    pub(crate) leaves: Arc<AtomicBool>,
    /// Set when a voter confirms that this host has left, although the log entry did not arrive.
    pub(crate) released: CancellationToken,
}

impl Daemon {
    pub(crate) fn now(&self) -> Now {
        self.clock.now()
    }

    pub(crate) fn http_problem(&self) -> MutexGuard<'_, Option<String>> {
        self.monitoring.http_problem.lock()
    }

    /// Adds a rejected connection or request to the audit log.
    pub(crate) fn reject(&self, kind: &'static str, caller: &str, reason: &str) {
        self.audit.reject(self.clock.wall(), kind, caller, reason);
    }

    /// The current time of the log, as the agent estimates it.
    pub(crate) fn log_now(&self) -> Timestamp {
        self.agent.log_now()
    }

    /// Locks the agent. Hold the lock only briefly, and never across an await.
    pub(crate) fn agent(&self) -> std::sync::MutexGuard<'_, Agent> {
        self.agent.lock()
    }

    pub(crate) const fn net(&self) -> &Net {
        &self.cluster.net
    }

    /// Sends an input to the agent. Waits while the queue is full.
    pub(crate) async fn tell(&self, input: Input) {
        self.agent.send(input).await;
    }

    /// The resources that this host's checks need to run.
    pub(crate) fn tools(&self) -> Tools {
        let agent = self.agent();
        let info = agent.info();
        let host = HostInfo {
            name: info.name.to_string(),
            address: info.address.ip().to_string(),
            labels: agent.context().labels(),
        };
        Tools {
            http: self.host.http.clone(),
            facts: self.host.facts.clone(),
            plugins: self.host.plugins.clone(),
            host,
            own: Some(self.monitoring.self_checks.clone()),
        }
    }

    /// If this host has only a slice, fetches the whole ledger and keeps it for a while.
    pub(crate) async fn need_whole_ledger(&self) -> Result<(), node_api::Failure> {
        self.cluster.health.uplink.demand.fetch(&self.agent).await
    }

    pub(crate) fn raft_status(&self) -> RaftStatus {
        self.log.raft.status()
    }

    /// Counters of dropped, refused and restarted items, by name.
    pub(crate) fn counters(&self) -> BTreeMap<String, u64> {
        use std::sync::atomic::Ordering::Relaxed;
        let own = [
            ("gossip_dropped", self.cluster.gossip.dropped.load(Relaxed)),
            ("gossip_malformed", self.cluster.gossip.malformed.load(Relaxed)),
            ("gossip_restarts", self.cluster.gossip.restarts.load(Relaxed)),
            ("reports_dropped", self.agent().view().dropped),
        ];
        let all = self.net().counters().into_iter().chain(own);
        all.map(|(name, count)| (name.to_owned(), count)).collect()
    }
}
