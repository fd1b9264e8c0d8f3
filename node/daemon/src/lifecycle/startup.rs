//! Starts the agent from the data directory, and shuts it down in order.

use crate::{
    TestHooks,
    checks::{anomaly_store, host_facts},
    cluster::{address_search, evidence_replication, gossip, log_follower, removal},
    context::Daemon,
    control::control_service,
    event_loop,
    intake::event_programs,
    kafka,
    lifecycle::assembly::assemble,
    recovery::{epoch_watch, old_copy, schedule},
    steps::supervised_steps,
    storage::{full_disk, mesh_memory, replica_cache},
    upgrade::{self, launcher::Launch},
};
use anyhow::Context;
use consensus::ProposeError;
use node_http::{self as http, backend::Backend};
use node_net::Contact;
use node_setup::{
    config::{Config, Http},
    data_dir::DataDir,
    departure_marker, init,
    own_address::OwnAddress,
};
use protocol::{
    agent::{Agent, Input},
    ledger::outcome::Outcome,
    record::{Entry, Record},
    types::peer_info::PeerInfo,
};
use std::{
    path::Path,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    task::{JoinHandle, JoinSet},
};

/// How long a stop waits for running commands to end, and for the log to record the stop.
const STOP_WITHIN: Duration = Duration::from_secs(8);

/// Runs the agent until it is stopped.
pub fn run(data: &Path) -> anyhow::Result<()> {
    // Steps and webhooks that rely on this variable would get other values without notice.
    anyhow::ensure!(
        std::env::var_os("HEARTEN_COMPAT").is_none_or(|value| value != "1"),
        "HEARTEN_COMPAT=1 is no longer supported: adapt your steps and webhooks as `hearten help changelog` says, and remove the variable"
    );
    node_system::process::priority::raise_priority();
    // One thread handles all network I/O. A second one would wake up with every other packet, which
    // costs an idle host more than it saves. Long computations and blocking calls run in their own
    // threads.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    match runtime.block_on(run_once(data))? {
        Next::Exit => {
            // A lookup in DNS can hang.
            runtime.shutdown_timeout(STOP_WITHIN);
            return Ok(());
        }
        Next::Restart => {}
        Next::Supervise(launch) => return Err(launch.restart()),
        Next::Rejoin(newest, stranger) => {
            // Any remaining task can keep the store locked, such as one that waits for a slow client.
            runtime.shutdown_timeout(STOP_WITHIN);
            old_copy::rejoin(data, &newest, stranger)?;
        }
    }
    Err(Launch::own()?.restart())
}

/// What the process does after the agent has stopped.
enum Next {
    Exit,
    Restart,
    /// A new binary runs on trial.
    Supervise(Launch),
    /// The data directory is an old copy. Contains the newest start of this host, and a host that
    /// knows the mesh.
    Rejoin(Box<PeerInfo>, Option<Contact>),
}

async fn run_once(data: &Path) -> anyhow::Result<Next> {
    if upgrade::launcher::launch(data).await?.is_break() {
        return Ok(Next::Exit);
    }
    full_disk::wait_for_space(data).await?;
    let mut running = Running::begin(data, TestHooks::default()).await?;
    let daemon = Arc::clone(&running.daemon);
    let mut terminate = signal(SignalKind::terminate()).context("listening for SIGTERM")?;
    let mut interrupt = signal(SignalKind::interrupt()).context("listening for SIGINT")?;
    let mut hangup = signal(SignalKind::hangup()).context("listening for SIGHUP")?;
    if daemon.recovery.outdated.borrow().is_none() {
        running.answer_others()?;
    }
    daemon
        .shutdown
        .work
        .spawn(crate::lifecycle::service_manager::report(daemon.systemd_reporter()));
    let own_address = OwnAddress::load(data, &running.config)?;
    let (mut ended, mut next) = (Ok(()), Next::Exit);
    tokio::select! {
        _ = terminate.recv() => tracing::info!("SIGTERM: stopping"),
        _ = interrupt.recv() => tracing::info!("SIGINT: stopping"),
        () = async { while hangup.recv().await.is_some() { reload(&daemon).await; } } => {}
        () = full_disk::watch(daemon.disk_watcher()) => next = Next::Restart,
        () = address_changes(&daemon, own_address) => next = Next::Restart,
        () = crate::control::renaming::await_order(&daemon) => next = Next::Restart,
        launch = upgrade::service::stops(&daemon) => next = launch.map_or(Next::Exit, Next::Supervise),
        by_itself = running.ended() => ended = by_itself,
    }
    let outdated = daemon.recovery.outdated.borrow().clone();
    let new_epoch = daemon.recovery.epochs.restart.is_cancelled();
    if new_epoch {
        next = Next::Restart;
    }
    let restarts = outdated.is_some() || new_epoch;
    if restarts {
        // It must not lead while the other tasks end.
        daemon.log.raft_is_open.store(false, Ordering::Relaxed);
    }
    // An old copy must not say goodbye: the newest start of this host may still run.
    running.stop(ended.is_ok() && !restarts).await;
    ended?;
    let stranger = *daemon.recovery.stranger.lock().await;
    Ok(outdated.map_or(next, |outdated| Next::Rejoin(Box::new(outdated.newest), stranger)))
}

/// Returns when this host has another address than the one that it has announced.
async fn address_changes(daemon: &Daemon, own: OwnAddress) {
    let announced = daemon.agent().info().address.ip();
    while own.current(Some(announced), || {
        address_search::voter_addresses(&daemon.cluster.book, &daemon.trust.chain())
    }) == announced
    {
        daemon.clock.tick(protocol::agent::TICK).await;
    }
    tracing::warn!(%announced, "the address of this host has changed: restarting");
}

pub struct Running {
    daemon: Arc<Daemon>,
    config: Config,
    parts: JoinSet<()>,
    replica: JoinHandle<()>,
    memory: JoinHandle<()>,
    check_models: JoinHandle<()>,
    history: JoinHandle<()>,
    _lock: DataDir,
}

impl Running {
    /// Starts the agent as a member of its mesh. It does not answer operators and other programs
    /// yet.
    pub async fn begin(data: &Path, test_hooks: TestHooks) -> anyhow::Result<Self> {
        let lock = DataDir::open(data)?;
        node_setup::false_clone::review_old_marker(data, || old_copy::address_in_log(data))?;
        departure_marker::is_none(data)?;
        let config = Config::load(data)?;
        let (daemon, inputs) = assemble(&config, data, test_hooks).await?;
        supervised_steps::resume(&daemon);
        crate::steps::local_starts::resume(&daemon);
        crate::steps::local_pause::resume(&daemon);
        crate::guards::updates::resume(&daemon);
        let mut parts = JoinSet::new();
        let shared = Arc::clone(&daemon);
        let carry_out = move |output| crate::effects::carry_out(&shared, output);
        parts.spawn(event_loop::drive(daemon.event_loop(), inputs, carry_out));
        old_copy::ask_others(&daemon.old_copy_check()).await;
        // Not one of the parts, because the agent ends with the first part that ends.
        daemon.shutdown.work.spawn(old_copy::ask_on(daemon.old_copy_check()));
        parts.spawn(log_follower::report_raft_status(daemon.log_follower()));
        parts.spawn(log_follower::bring(daemon.log_follower()));
        parts.spawn(epoch_watch::run(daemon.epoch_watcher()));
        if let Some(backups) = config.backup.clone() {
            parts.spawn(schedule::run(daemon.backup_task(), backups));
        }
        parts.spawn(gossip::run(daemon.gossip_task()));
        parts.spawn(Arc::clone(&daemon.cluster.health).run());
        parts.spawn(Arc::clone(&daemon.cluster.health.slices).run(daemon.log.applied.subscribe()));
        parts.spawn(Arc::clone(&daemon.cluster.health.uplink).run());
        if daemon.test_hooks.socket.is_none() {
            parts.spawn(address_search::run(daemon.voter_search()));
        }
        parts.spawn(crate::cluster::peer_watch::run(daemon.peer_watcher()));
        parts.spawn(crate::cluster::clock_sync::run(Arc::clone(&daemon.cluster.clock_sync)));
        parts.spawn(crate::storage::store_upkeep::run(daemon.store_upkeep()));
        daemon
            .shutdown
            .work
            .spawn(crate::monitoring::own_problems::watch_resources(daemon.problem_watcher()));
        daemon
            .shutdown
            .work
            .spawn(crate::monitoring::own_problems::watch_ledger(daemon.problem_watcher()));
        parts.spawn(host_facts::collect(daemon.fact_collector()));
        parts.spawn(evidence_replication::tidy(
            Arc::clone(&daemon.evidence.archive),
            Arc::clone(&daemon.trust),
            daemon.me,
            daemon.shutdown.stop.clone(),
        ));
        let replica = tokio::spawn(replica_cache::keep_replica(daemon.replica_saver()));
        let memory = tokio::spawn(mesh_memory::keep(
            daemon.state_saver(),
            daemon.agent.clone(),
            daemon.log.raft.clone(),
        ));
        let check_models = tokio::spawn(anomaly_store::keep(
            daemon.state_saver(),
            daemon.agent.clone(),
            daemon.checks.models.clone(),
        ));
        let history = tokio::spawn(crate::history::keep(
            daemon.state_saver(),
            daemon.agent.clone(),
            Arc::clone(&daemon.history.recorder),
        ));
        bootstrap(&daemon).await?;
        Ok(Self { daemon, config, parts, replica, memory, check_models, history, _lock: lock })
    }

    /// Opens the control socket and the HTTP address, and starts to read events from streams and
    /// programs.
    fn answer_others(&mut self) -> anyhow::Result<()> {
        let daemon = &self.daemon;
        let backend: Arc<dyn Backend> = Arc::<Daemon>::clone(daemon);
        if let Http::At(address) = self.config.http {
            let tokens = self.config.intake_tokens.clone();
            let posted = self.config.intake.iter().filter(|mapping| mapping.run.is_empty());
            let mappings = posted.cloned().collect();
            let files = (&self.config.http_certificate, &self.config.http_key);
            let tls = match files {
                (Some(certificate), Some(key)) => {
                    Some(http::Files { certificate: certificate.clone(), key: key.clone() })
                }
                (Some(_) | None, None) | (None, Some(_)) => None,
            };
            let users = self.config.http_users.clone();
            let per_second = self.config.http_requests_per_second;
            let address = http::Address { at: address, tls, tokens, users, per_second, mappings };
            self.parts.spawn(http::serve(
                Arc::clone(&backend),
                address,
                node_http::integrations::routes::routes()
                    .merge(node_http::web::routes::routes(&backend, Arc::<Daemon>::clone(daemon))),
                node_http::web::routes::error_page,
            ));
        }
        let listener =
            control_service::listen(&daemon.data).context("opening the control socket")?;
        // Until the socket was open, commands could only save their pause.
        crate::steps::local_pause::resume(daemon);
        self.parts.spawn(crate::intake::job_reports::serve(Arc::clone(daemon)));
        self.parts.spawn(crate::steps::local_pause::follow_package_manager(Arc::clone(daemon)));
        self.parts.spawn(crate::changes::keep_recording(Arc::clone(daemon)));
        self.parts.spawn(crate::changes::trial::follow(Arc::clone(daemon)));
        self.parts.spawn(crate::notifications::answers::fetch_taps(Arc::clone(daemon)));
        self.parts.spawn(crate::guards::holds::follow_holds(Arc::clone(daemon)));
        self.parts.spawn(crate::guards::updates::prove_later(Arc::clone(daemon)));
        self.parts.spawn(crate::guards::lockout::watch(Arc::clone(daemon)));
        self.parts.spawn(crate::cluster::path_survey::run(Arc::clone(daemon)));
        self.parts.spawn(crate::control::phone_address::keep(Arc::clone(daemon)));
        self.parts.spawn(control_service::serve(Arc::clone(daemon), listener));
        if let Some(url) = node_http::web::traces::endpoint()? {
            self.parts.spawn(node_http::web::traces::export(
                Arc::clone(&backend),
                daemon.host.http.clone(),
                url,
            ));
        }
        daemon.shutdown.work.spawn(crate::audit::writer::run(daemon.audit_log()));
        self.parts.spawn(kafka::run(daemon.stream_reader()));
        for mapping in self.config.intake.iter().filter(|mapping| !mapping.run.is_empty()) {
            self.parts.spawn(event_programs::keep(Arc::clone(&backend), mapping.clone()));
        }
        Ok(())
    }

    /// Waits until the agent ends by itself, because it has left the mesh or cannot continue.
    pub async fn ended(&mut self) -> anyhow::Result<()> {
        let (old_copy, removal) = (self.daemon.old_copy_check(), self.daemon.removal_watcher());
        tokio::select! {
            found = old_copy::found(&old_copy) => found?,
            () = self.daemon.recovery.epochs.restart.cancelled() => {}
            at = removal::left(&removal) => removal::part(&removal, Some(at))?,
            () = self.daemon.shutdown.released.cancelled() => removal::part(&removal, None)?,
            at = removal::put_out(&removal) => removal::part(&removal, at)?,
            () = self.daemon.shutdown.stop.cancelled() => {
                anyhow::bail!(
                    "the Raft store in {} has failed (see the log above): repair the disk, then start the agent again",
                    self.daemon.data.display()
                )
            }
            Some(ended) = self.parts.join_next() => ended.context("a part of the agent failed")?,
        }
        if self.daemon.shutdown.leaves.load(Ordering::Relaxed) {
            tokio::time::sleep(control_service::ANSWER_FIRST).await;
        }
        Ok(())
    }

    /// Stops the agent. If `in_peace`, it first reports to the mesh that it stops on purpose.
    pub async fn stop(mut self, in_peace: bool) {
        let daemon = &self.daemon;
        let has_store = daemon.log.consensus.status().borrow().fatal.is_none();
        let can_report = has_store || daemon.raft_status().leader.is_some();
        if in_peace && can_report && !daemon.shutdown.released.is_cancelled() {
            say_goodbye(daemon).await;
        }
        daemon.shutdown.cancel_commands.cancel();
        daemon.shutdown.stop.cancel();
        daemon.shutdown.work.close();
        if tokio::time::timeout(STOP_WITHIN, daemon.shutdown.work.wait()).await.is_err() {
            tracing::warn!("some work did not end in time");
        }
        if departure_marker::is_none(&daemon.data).is_err() {
            supervised_steps::cancel_all(daemon);
        }
        daemon.log.consensus.shutdown().await;
        daemon.net().close().await;
        if self.replica.await.is_err() {
            tracing::warn!("could not save the ledger while stopping");
        }
        if self.memory.await.is_err() {
            tracing::warn!("could not save which hosts are voters while stopping");
        }
        if self.check_models.await.is_err() {
            tracing::warn!("could not save the anomaly detection models while stopping");
        }
        if self.history.await.is_err() {
            tracing::warn!("could not save the history of the checks while stopping");
        }
        self.parts.shutdown().await;
    }

    /// Commits a record if this host is the leader.
    pub async fn propose(&self, record: Record) -> Result<Outcome, ProposeError> {
        let term = self.daemon.raft_status().term;
        let entry = Entry { at: self.daemon.log_now(), by: self.daemon.me, term, record };
        self.daemon.log.consensus.propose(entry).await.map(|(_, outcome)| outcome)
    }

    pub fn look<T>(&self, at: impl FnOnce(&Agent) -> T) -> T {
        at(&self.daemon.agent())
    }
}

/// Reloads the settings that can change while the agent runs: the labels and the local
/// restrictions. If the file has an error, the old settings stay.
async fn reload(daemon: &Daemon) {
    match Config::load(&daemon.data) {
        Ok(config) => {
            tracing::info!("SIGHUP: labels and local policy are read again");
            let policy = config.policy();
            daemon.tell(Input::Configured { labels: config.labels, policy }).await;
        }
        Err(error) => tracing::error!(%error, "SIGHUP: the configuration stays as it was"),
    }
}

/// Founds the mesh if `hearten init` has prepared it and the log does not have the founding record
/// yet.
async fn bootstrap(daemon: &Arc<Daemon>) -> anyhow::Result<()> {
    let Some(mut founding) = init::waiting_founding(&daemon.data)? else { return Ok(()) };
    match daemon.log.consensus.bootstrap().await {
        Ok(()) | Err(consensus::FoundError::Member) => {}
        Err(error) => return Err(error.into()),
    }
    founding.peer = daemon.agent().info().clone();
    let mut raft_status = daemon.log.consensus.status();
    loop {
        let term = raft_status
            .wait_for(|raft_status| raft_status.is_leader || raft_status.fatal.is_some())
            .await
            .context("waiting to lead the new group")?
            .term;
        let record = Record::Founded(founding.clone());
        let entry = Entry { at: daemon.log_now(), by: daemon.me, term, record };
        match daemon.log.consensus.propose(entry).await {
            // A refusal means that an earlier start has already founded the mesh.
            Ok(_) => break,
            Err(ProposeError::Fatal(reason)) => anyhow::bail!(reason),
            Err(error) => {
                tracing::warn!(%error, "the founding is not committed yet");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
    let mut tick = tokio::time::interval(Duration::from_millis(5));
    while daemon.agent().ledger().mesh().is_none() {
        tick.tick().await;
    }
    init::founded(&daemon.data)?;
    tracing::info!(mesh = %founding.trust.document.mesh, "the mesh is founded");
    Ok(())
}

/// Cancels running commands, reports their outcome, and records in the log that this host stops on
/// purpose. Supervised steps continue.
async fn say_goodbye(daemon: &Arc<Daemon>) {
    daemon.shutdown.cancel_commands.cancel();
    daemon.tell(Input::Stopping { for_good: false }).await;
    let text = async {
        let mut tick = tokio::time::interval(Duration::from_millis(20));
        loop {
            tick.tick().await;
            let agent = daemon.agent();
            let raft_status =
                agent.ledger().roster().current_or_former(daemon.me).map(|member| member.status());
            if raft_status != Some(protocol::types::member::MemberStatus::Running)
                && agent.has_reported()
            {
                return;
            }
        }
    };
    if tokio::time::timeout(STOP_WITHIN, text).await.is_err() {
        tracing::warn!("could not report this stop to the mesh: it will look like a failure");
    }
}
