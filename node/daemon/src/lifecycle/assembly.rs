//! Opens the files, the network endpoint and the Raft store of a host, and builds its [`Daemon`].

use crate::{
    TestHooks,
    checks::anomaly_store,
    cluster::{
        address_search, clock_sync::ClockSync, health_relay::HealthRelay, raft_status::RaftView,
        stream_handler::PeerRequestHandler, uplink::Uplink,
    },
    context::{
        CheckParts, ClusterParts, Daemon, EvidenceParts, HistoryParts, HostParts, LogParts,
        MonitoringParts, RecoveryParts, ShutdownParts, UpgradeParts,
    },
    lifecycle::start_counter,
    monitoring::{problem_board::Problems, self_checks},
    recovery::{salvage, switch},
    storage::{mesh_memory, replica_cache},
    upgrade::launcher::Launch,
};
use anyhow::Context;
use async_trait::async_trait;
use consensus::{Opening, Options, Wire, WireError};
use node_actions::attempt_journal::Journal;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_net::{Book, Net, NetConfig, StreamKind, identity::PeerKey};
use node_setup::{
    config::Config,
    data_dir, known_hosts,
    own_address::OwnAddress,
    peer_info,
    pinned_trust::{self, PinnedTrust},
};
use node_system::http_client::HttpClient;
use parking_lot::Mutex;
use protocol::{
    agent::{Agent, AgentConfig, Input, RaftStatus, alarms::state::Alarm},
    ledger::Ledger,
    types::id::PeerId,
};
use std::{
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::{mpsc, watch};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// Maximum number of inputs that wait for the agent. When the queue is full, senders wait.
const INPUTS_MAX: usize = 1_024;

/// Also returns the queue of inputs for the event loop.
pub(crate) async fn assemble(
    config: &Config,
    data: &Path,
    test_hooks: TestHooks,
) -> anyhow::Result<(Arc<Daemon>, mpsc::Receiver<Input>)> {
    let key = PeerKey::load(&data_dir::host_key_path(data))?
        .context("this host is in no mesh: run `hearten up --service` first")?;
    switch::finish(data, key.peer())?;
    let trust = pinned_trust::load(data)?;
    let me = key.peer();
    let answerer = Arc::new(PeerRequestHandler(OnceLock::new()));
    let replica = replica_cache::load(data);
    let slice = replica_cache::load_slice(data);
    let sliced =
        Some(slice.to_ledger()).filter(|it| it.position().index > replica.position().index);
    let cached = sliced.as_ref().unwrap_or(&replica);
    let known_at = cached.roster().member(me).map(|own| own.info().address);
    if test_hooks.socket.is_none() {
        // A copy from right after the join has no ledger yet.
        let address = known_at.unwrap_or(config.advertise);
        crate::recovery::old_copy::yield_to_original(data, address, &key, trust.mesh_id()).await?;
    }
    let contacts = |ledger: &Ledger| {
        let mut known = known_hosts::load(data);
        known.extend(crate::cluster::voter_search::contacts(ledger, &trust, &known));
        known
    };
    let book = Arc::new(Book::new(contacts(cached)));
    known_hosts::load_routes(data).into_iter().for_each(|(peer, it)| book.set_route(peer, it));
    let answering: Arc<dyn node_net::Handler> = Arc::<PeerRequestHandler>::clone(&answerer);
    let net = NetConfig {
        key: key.clone(),
        mesh: trust.mesh_id(),
        listen: config.listen,
        book: Arc::clone(&book),
        handler: answering,
    };
    let net = Net::start_on(net, test_hooks.socket.clone())?.in_epoch(trust.newest().epoch.id);
    let bound = net.local_addr()?;
    let raft_is_open = Arc::new(AtomicBool::new(false));
    let wire = Arc::new(Lines { net: OnceLock::new(), is_open: Arc::clone(&raft_is_open) });
    let calling: Arc<dyn Wire> = Arc::<Lines>::clone(&wire);
    let options = Options { disk: test_hooks.disk.clone(), ..Options::default() };
    let (consensus, opening, loss) =
        salvage::open_store(data, me, (&trust, &replica), options, calling).await?;
    match &opening {
        Opening::Fresh | Opening::Resumed => tracing::info!(?opening, "the Raft store is open"),
        Opening::Quarantined { why, moved_to } => tracing::error!(
            %why, moved_to = %moved_to.display(),
            "the Raft store was damaged and set aside; this host comes back as a learner"
        ),
    }
    let (of_group, replica) = (consensus.ledger(), sliced.unwrap_or(replica));
    let ledger =
        if of_group.position() >= replica.position() { (*of_group).clone() } else { replica };
    drop(of_group);
    book.set_partial(ledger.is_slice());
    book.set(contacts(&ledger));
    if known_hosts::load(data).is_empty() {
        known_hosts::store(data, &book.entries())?;
    }
    let memory = mesh_memory::load(data);
    let in_log = ledger.roster().member(me).map_or(0, |own| own.info().generation);
    start_counter::repair(data, &data.join("started"), in_log)?;
    // Forgets the attempts of closed incidents, which are not needed any more.
    let journal = Journal::open(&data.join("started"), |incident| {
        ledger.incidents().get(&incident).is_none_or(|incident| !incident.state.is_over())
    })?;
    let started = journal.entries().collect();
    let run = rand::random_range(1..=u64::MAX);
    let starts = start_counter::next(data, run, in_log).context("counting this start")?;
    let generation = starts.count;
    let mut info =
        peer_info::info(config, key.public_key(), consensus.raft_id(), generation, Some(bound));
    info.run.id = run;
    if test_hooks.socket.is_none() {
        let own = OwnAddress::load(data, config)?;
        info.address.set_ip(own.current(known_at.map(|it| it.ip()), || {
            address_search::voter_addresses(&book, &trust)
        }));
    }
    let launch = Launch::own()?;
    if let Some(fallback) = launch.fallback_format {
        info.run.format = info.run.format.min(fallback);
    }
    info.run.is_restored = starts.restored_at.is_some();
    info.run.signature = key.sign(&info.signed_start()).to_vec();
    tracing::info!(name = %info.name, id = %me, address = %info.address, listen = %bound, generation, "this host starts");
    let policy = config.policy();
    let operators = trust.newest().trust.clone();
    let mut agent =
        Agent::new(AgentConfig { card: info, trust: operators, policy, ledger, started });
    agent.pin_trust(&trust);
    agent.set_alarm(Alarm::DataLost, loss);
    agent.remember_revision(memory.revision);
    if test_hooks.socket.is_none() {
        agent.resume_surveys(crate::storage::pings::load(data));
    }
    let known = RaftStatus { term: memory.term, voters: memory.voters, ..RaftStatus::default() };
    let (inputs, queue) = mpsc::channel(INPUTS_MAX);
    let http = HttpClient::new()?;
    let (clock, stop, trust) =
        (Clock::start(), CancellationToken::new(), Arc::new(PinnedTrust::new(trust)));
    let agent = SharedAgent::new(agent, clock.clone(), inputs);
    let problems = Problems::new(consensus.clone());
    let raft = RaftView { me, consensus: consensus.clone(), followed: watch::Sender::new(known) };
    let uplink = Uplink::new(agent.clone(), clock.clone(), net.clone(), slice);
    let clock_sync = Arc::new(ClockSync {
        uplink: Arc::clone(&uplink),
        agent: agent.clone(),
        clock: clock.clone(),
        stop: stop.clone(),
        me,
        problems: problems.clone(),
        consensus: consensus.clone(),
        net: net.clone(),
        trust: Arc::clone(&trust),
        last: tokio::sync::Mutex::default(),
    });
    let facts = node_system::facts::Facts::default();
    facts.services().resume(data, &facts.places().proc);
    let (work, stopped, memory) = (TaskTracker::new(), stop.clone(), Arc::clone(facts.services()));
    work.spawn(async move {
        stopped.run_until_cancelled(memory.keep_saved()).await;
        // The agent restarts when a full disk has space again, and the next one needs what has happened meanwhile.
        if let Err(error) = memory.save().await {
            tracing::warn!(%error, "could not save what is known about the services");
        }
    });
    let (service_watch, ends) = node_probes::service_watch::ServiceWatch::new(facts.clone());
    let passing_on =
        crate::checks::check_runner::pass_on_ends(agent.clone(), service_watch.clone(), ends);
    tokio::spawn(stop.clone().run_until_cancelled_owned(passing_on));
    let mesh_secrets = node_system::secrets::MeshSecrets::default();
    let changes = node_changes::Changes::open(data, &facts, config.private_paths(data));
    changes.finish_undo().await;
    let applied = watch::Sender::default();
    if config.backup.is_some() || config.intake.iter().any(|mapping| !mapping.run.is_empty()) {
        uplink.demand.keep_always();
    }
    let daemon = Arc::new_cyclic(|daemon| Daemon {
        this: daemon.clone(),
        data: data.to_owned(),
        me,
        key,
        trust,
        audit: crate::audit::recorder::Recorder::new(data),
        clock,
        test_hooks: Arc::new(test_hooks),
        agent,
        invitations: Default::default(),
        cluster: ClusterParts {
            net: net.clone(),
            book,
            gossip: Arc::default(),
            health: HealthRelay::new(uplink, applied.subscribe()),
            clock_sync,
            watched: watch::Sender::default(),
            next_query_at: tokio::time::Instant::now().into(),
            relays: tokio::sync::Semaphore::new(crate::cluster::leader_client::RELAYS_MAX),
        },
        log: LogParts {
            consensus,
            raft,
            raft_is_open,
            applied,
            unsaved: Arc::default(),
            quota: crate::cluster::log_quota::LogQuota::default(),
        },
        host: HostParts {
            http,
            facts,
            plugins: node_probes::plugins::phase_results::Plugins::default(),
            secrets: node_system::secrets::Secrets::at(config.secrets_path(data))
                .with_mesh(mesh_secrets.clone())
                .with_services(changes.known_passwords.clone()),
            mesh_secrets,
            trial: crate::changes::state::TrialState::of(node_changes::trial::Trials::load(
                &changes,
            )),
            changes,
            risks: Default::default(),
            spare_supervisor: Arc::default(),
            turn_to_act: tokio::sync::RwLock::default(),
            turn_to_undo: tokio::sync::Mutex::default(),
            journal: Arc::new(Mutex::new(journal)),
        },
        checks: CheckParts {
            service_watch,
            models: anomaly_store::load(data),
            starts: tokio::sync::Mutex::default(),
            update: Default::default(),
            investigated: Default::default(),
            discovery: Arc::default(),
        },
        history: HistoryParts {
            recorder: crate::history::Recorder::new(data),
            pages: Default::default(),
            reads: tokio::sync::Mutex::default(),
        },
        evidence: EvidenceParts {
            archive: Arc::new(node_actions::evidence::archive::Archive::new(
                data,
                config.evidence_budget_mib,
            )),
            private_paths: config.private_paths(data),
            shown: Mutex::default(),
        },
        monitoring: MonitoringParts {
            self_checks: Arc::new(self_checks::SelfChecks(daemon.clone())),
            problems,
            recent_elections: Arc::default(),
            last_loop_at: Arc::default(),
            http_problem: Mutex::default(),
            troubles: Arc::default(),
        },
        recovery: RecoveryParts {
            starts,
            outdated: watch::Sender::default(),
            epochs: Arc::new(crate::recovery::other_epochs::OtherEpochs::load(data, net.epoch())),
            stranger: Arc::default(),
        },
        upgrade: UpgradeParts {
            launch,
            requested: CancellationToken::new(),
            next_launch: tokio::sync::Mutex::default(),
        },
        shutdown: ShutdownParts {
            stop,
            work,
            cancel_commands: CancellationToken::new(),
            leaves: Arc::default(),
            released: CancellationToken::new(),
        },
    });
    // Each of these is set once, here, before anything uses it.
    drop(wire.net.set(net));
    drop(answerer.0.set(Arc::downgrade(&daemon)));
    Ok((daemon, queue))
}

/// Sends the calls of Raft over QUIC.
struct Lines {
    net: OnceLock<Net>,
    /// See [`LogParts::raft_is_open`].
    is_open: Arc<AtomicBool>,
}

#[async_trait]
impl Wire for Lines {
    async fn call(
        &self,
        to: PeerId,
        request: Vec<u8>,
        timeout: Duration,
    ) -> Result<Vec<u8>, WireError> {
        let Some(net) = self.net.get().filter(|_| self.is_open.load(Ordering::Relaxed)) else {
            return Err(WireError::Unreachable("the agent is starting".to_owned()));
        };
        use node_net::NetError;
        net.request(to, StreamKind::Raft, &request, timeout).await.map_err(|error| match error {
            NetError::NoAnswer { after, .. } => WireError::TimedOut(after),
            NetError::Failed { .. } => WireError::Refused(error.to_string()),
            NetError::Listen { .. }
            | NetError::Tls { .. }
            | NetError::Unknown { .. }
            | NetError::Unreachable { .. }
            | NetError::Refused { .. }
            | NetError::Removed { .. }
            | NetError::Lost { .. }
            | NetError::TooLarge { .. }
            | NetError::Closed => WireError::Unreachable(error.to_string()),
        })
    }

    async fn has_ended(&self, peer: PeerId, timeout: Duration) -> bool {
        let Some(net) = self.net.get() else { return false };
        net.is_port_closed(peer, timeout).await
    }
}
