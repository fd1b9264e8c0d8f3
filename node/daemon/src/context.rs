//! All parts of the agent, for the code that dispatches inputs, outputs and requests to them.
//!
//! Background tasks get only the parts that they need, from `tasks`.

use crate::{test_hooks::TestHooks, upgrade::launcher::Launch};
use consensus::Consensus;
use node_agent::clock::Clock;
use node_host::{
    attempt_journal::Journal,
    checks::tools::{HostInfo, Tools},
    http_client::HttpClient,
    plugins::phase_results::Plugins,
    secrets::Secrets,
    system::Facts,
};
use node_net::{Net, identity::PeerKey};
use node_setup::pinned_trust::PinnedTrust;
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
        Arc, Mutex, MutexGuard, PoisonError,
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
    pub(crate) book: Arc<node_net::Book>,
    pub(crate) consensus: Consensus,
    pub(crate) clock: Clock,
    pub(crate) clock_sync: Arc<crate::cluster::clock_sync::ClockSync>,
    pub(crate) http: HttpClient,
    /// Facts about this host, cached for all checks.
    pub(crate) facts: Facts,
    pub(crate) service_watch: node_host::service_watch::ServiceWatch,
    pub(crate) plugins: Plugins,
    pub(crate) check_models: crate::checks::anomaly_store::SharedModels,
    pub(crate) history: Arc<crate::history::Recorder>,
    pub(crate) history_pages: crate::history::PageCache,
    /// One request reads the history at a time, so that other hosts can't use up the threads.
    pub(crate) history_reads: tokio::sync::Mutex<()>,
    /// The nonces and the ends of the orders for which this host has shown evidence.
    pub(crate) shown_evidence: Mutex<BTreeMap<u64, Timestamp>>,
    /// The secrets that documents refer to as `secret:NAME`.
    pub(crate) secrets: Secrets,
    /// The part of `secrets` that comes from the mesh.
    pub(crate) mesh_secrets: node_host::secrets::MeshSecrets,
    pub(crate) evidence: Arc<node_host::evidence::archive::Archive>,
    /// Evidence never includes these files and directories.
    pub(crate) private_paths: Vec<PathBuf>,
    pub(crate) gossip: Arc<crate::cluster::gossip_queue::Gossip>,
    pub(crate) health: Arc<crate::cluster::health_relay::HealthRelay>,
    /// When the next query of a member may begin.
    pub(crate) next_query_at: tokio::sync::Mutex<tokio::time::Instant>,
    pub(crate) relays: tokio::sync::Semaphore,
    pub(crate) test_hooks: Arc<TestHooks>,
    /// Recent elections and replication lag, for the self-checks.
    pub(crate) recent_elections: Arc<Mutex<crate::monitoring::recent_elections::RecentElections>>,
    /// Measures the agent for its self-checks.
    pub(crate) own: Arc<crate::monitoring::self_checks::SelfChecks>,
    pub(crate) agent: node_agent::shared_agent::SharedAgent,
    pub(crate) journal: Arc<Mutex<Journal>>,
    pub(crate) net: Net,
    /// How much each other host has written to the log, while this host leads.
    pub(crate) log_quota: crate::cluster::log_quota::LogQuota,
    pub(crate) raft: crate::cluster::raft_status::RaftView,
    pub(crate) watched: watch_channel::Sender<BTreeSet<PeerId>>,
    /// Whether this host takes part in the Raft group. First, it has to know that its data is current.
    pub(crate) raft_is_open: Arc<AtomicBool>,
    pub(crate) starts: crate::lifecycle::start_counter::Starts,
    /// Set when this host knows that its data directory is an old copy.
    pub(crate) outdated: watch_channel::Sender<Option<crate::recovery::old_copy::Outdated>>,
    pub(crate) epochs: Arc<crate::recovery::other_epochs::OtherEpochs>,
    /// The last unknown host that has answered. Locked while one is asked.
    pub(crate) stranger: Arc<tokio::sync::Mutex<Option<node_net::Contact>>>,
    /// The index up to which the agent has applied the log.
    pub(crate) applied: watch_channel::Sender<u64>,
    /// When the event loop last handled an input, in milliseconds since the agent's start.
    pub(crate) last_loop_at: Arc<AtomicU64>,
    /// Why the HTTP address could not be opened, if it failed.
    pub(crate) http_problem: Mutex<Option<String>>,
    pub(crate) problems: crate::monitoring::problem_board::Problems,
    pub(crate) invitations: crate::control::invitations::Invitations,
    pub(crate) discovery: Arc<crate::checks::discovery::State>,
    pub(crate) troubles: Arc<crate::kafka::problem::Troubles>,
    pub(super) unsaved: Arc<crate::storage::unsaved_entries::Unsaved>,
    pub(crate) launch: Launch,
    /// Set when the agent has to stop for an upgrade.
    pub(crate) upgrades: CancellationToken,
    /// How this program restarts then. Locked during a step of an upgrade.
    pub(crate) next_launch: tokio::sync::Mutex<Option<Launch>>,
    /// Stops the agent, which then waits for the tasks in `work`.
    pub(crate) stop: CancellationToken,
    /// Whether an operator of this host asked to leave the mesh for good.
    pub(crate) leaves: Arc<AtomicBool>,
    /// Set when a voter confirms that this host has left, although the log entry did not arrive.
    pub(crate) released: CancellationToken,
    /// Cancels the running commands.
    pub(crate) cancel_commands: CancellationToken,
    /// Checks take turns to start their processes.
    pub(crate) check_starts: tokio::sync::Mutex<()>,
    pub(crate) work: TaskTracker,
}

impl Daemon {
    pub(crate) fn now(&self) -> Now {
        self.clock.now()
    }

    pub(crate) fn http_problem(&self) -> MutexGuard<'_, Option<String>> {
        self.http_problem.lock().unwrap_or_else(PoisonError::into_inner)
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
    pub(crate) fn agent(&self) -> MutexGuard<'_, Agent> {
        self.agent.lock()
    }

    pub(crate) const fn net(&self) -> &Net {
        &self.net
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
            http: self.http.clone(),
            facts: self.facts.clone(),
            plugins: self.plugins.clone(),
            host,
            own: Some(self.own.clone()),
        }
    }

    /// If this host has only a slice, fetches the whole ledger and keeps it for a while.
    pub(crate) async fn need_whole_ledger(&self) -> Result<(), node_api::Failure> {
        self.health.uplink.demand.fetch(&self.agent).await
    }

    pub(crate) fn raft_status(&self) -> RaftStatus {
        self.raft.status()
    }

    /// Counters of dropped, refused and restarted items, by name.
    pub(crate) fn counters(&self) -> BTreeMap<String, u64> {
        use std::sync::atomic::Ordering::Relaxed;
        let own = [
            ("gossip_dropped", self.gossip.dropped.load(Relaxed)),
            ("gossip_malformed", self.gossip.malformed.load(Relaxed)),
            ("gossip_restarts", self.gossip.restarts.load(Relaxed)),
            ("reports_dropped", self.agent().view().dropped),
        ];
        let all = self.net().counters().into_iter().chain(own);
        all.map(|(name, count)| (name.to_owned(), count)).collect()
    }
}
