//! Gives each background task the parts of the agent that it needs.

use crate::{
    audit::checkpoints::AuditLog,
    checks::{discovery::Discovery, host_facts::FactCollector},
    cluster::{
        gossip::GossipTask, log_follower::LogFollower, mesh_secrets::SecretSurvey,
        peer_watch::PeerWatcher, removal::RemovalWatcher, voter_search::VoterSearch,
    },
    context::Daemon,
    event_loop::EventLoop,
    kafka::StreamReader,
    lifecycle::service_manager::SystemdReporter,
    monitoring::own_problems::ProblemWatcher,
    recovery::{epoch_watch::EpochWatcher, old_copy::OldCopyCheck, schedule::BackupTask},
    storage::{
        full_disk::DiskWatcher, replica_cache::ReplicaSaver, state_saver::StateSaver,
        store_upkeep::StoreUpkeep,
    },
};
use std::sync::Arc;

impl Daemon {
    pub(crate) fn state_saver(&self) -> StateSaver {
        StateSaver {
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            data: self.data.clone(),
        }
    }

    pub(crate) fn systemd_reporter(&self) -> SystemdReporter {
        SystemdReporter {
            stop: self.shutdown.stop.clone(),
            last_loop_at: self.monitoring.last_loop_at.clone(),
        }
    }

    pub(crate) fn fact_collector(&self) -> FactCollector {
        FactCollector {
            data: self.data.clone(),
            net: self.cluster.net.clone(),
            secrets: self.host.secrets.clone(),
            applied: self.log.applied.subscribe(),
            agent: self.agent.clone(),
            stop: self.shutdown.stop.clone(),
            problems: self.monitoring.problems.clone(),
            test_hooks: self.test_hooks.clone(),
        }
    }

    pub(crate) fn replica_saver(&self) -> ReplicaSaver {
        ReplicaSaver {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            data: self.data.clone(),
            unsaved: self.log.unsaved.clone(),
            uplink: self.cluster.health.uplink.clone(),
        }
    }

    pub(crate) fn store_upkeep(&self) -> StoreUpkeep {
        StoreUpkeep {
            agent: self.agent.clone(),
            stop: self.shutdown.stop.clone(),
            data: self.data.clone(),
            consensus: self.log.consensus.clone(),
            launch: self.upgrade.launch.clone(),
            applied: self.log.applied.clone(),
        }
    }

    pub(crate) fn backup_task(&self) -> Arc<BackupTask> {
        Arc::new(BackupTask {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            data: self.data.clone(),
            me: self.me,
        })
    }

    pub(crate) fn peer_watcher(&self) -> PeerWatcher {
        PeerWatcher {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            net: self.cluster.net.clone(),
            watched: self.cluster.watched.clone(),
        }
    }

    pub(crate) fn problem_watcher(&self) -> Arc<ProblemWatcher> {
        Arc::new(ProblemWatcher {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            raft: self.log.raft.clone(),
            problems: self.monitoring.problems.clone(),
            work: self.shutdown.work.clone(),
        })
    }

    pub(crate) fn disk_watcher(&self) -> DiskWatcher {
        DiskWatcher {
            facts: self.host.facts.clone(),
            shortages: Arc::clone(&self.host.changes.shortages),
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            data: self.data.clone(),
            raft: self.log.raft.clone(),
            problems: self.monitoring.problems.clone(),
            consensus: self.log.consensus.clone(),
        }
    }

    pub(crate) fn gossip_task(&self) -> Arc<GossipTask> {
        Arc::new(GossipTask {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            me: self.me,
            work: self.shutdown.work.clone(),
            net: self.cluster.net.clone(),
            trust: self.trust.clone(),
            book: self.cluster.book.clone(),
            gossip: self.cluster.gossip.clone(),
        })
    }

    pub(crate) fn stream_reader(&self) -> Arc<StreamReader> {
        Arc::new(StreamReader {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            me: self.me,
            raft: self.log.raft.clone(),
            problems: self.monitoring.problems.clone(),
            consensus: self.log.consensus.clone(),
            secrets: self.host.secrets.clone(),
            troubles: self.monitoring.troubles.clone(),
            applied: self.log.applied.clone(),
        })
    }

    pub(crate) fn voter_search(&self) -> Arc<VoterSearch> {
        Arc::new(VoterSearch {
            agent: self.agent.clone(),
            data: self.data.clone(),
            me: self.me,
            net: self.cluster.net.clone(),
            trust: self.trust.clone(),
            book: self.cluster.book.clone(),
        })
    }

    pub(crate) fn log_follower(&self) -> Arc<LogFollower> {
        Arc::new(LogFollower {
            agent: self.agent.clone(),
            stop: self.shutdown.stop.clone(),
            data: self.data.clone(),
            me: self.me,
            raft: self.log.raft.clone(),
            consensus: self.log.consensus.clone(),
            net: self.cluster.net.clone(),
            trust: self.trust.clone(),
            recent_elections: self.monitoring.recent_elections.clone(),
            health: self.cluster.health.clone(),
            applied: self.log.applied.clone(),
            voter_search: self.voter_search(),
        })
    }

    pub(crate) fn audit_log(&self) -> Arc<AuditLog> {
        Arc::new(AuditLog {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            me: self.me,
            net: self.cluster.net.clone(),
            trust: self.trust.clone(),
            book: self.cluster.book.clone(),
            applied: self.log.applied.clone(),
            key: self.key.clone(),
            audit: self.audit.clone(),
        })
    }

    pub(crate) fn epoch_watcher(&self) -> Arc<EpochWatcher> {
        Arc::new(EpochWatcher {
            agent: self.agent.clone(),
            data: self.data.clone(),
            me: self.me,
            consensus: self.log.consensus.clone(),
            net: self.cluster.net.clone(),
            trust: self.trust.clone(),
            book: self.cluster.book.clone(),
            epochs: self.recovery.epochs.clone(),
        })
    }

    pub(crate) fn old_copy_check(&self) -> Arc<OldCopyCheck> {
        Arc::new(OldCopyCheck {
            agent: self.agent.clone(),
            stop: self.shutdown.stop.clone(),
            data: self.data.clone(),
            me: self.me,
            work: self.shutdown.work.clone(),
            consensus: self.log.consensus.clone(),
            net: self.cluster.net.clone(),
            test_hooks: self.test_hooks.clone(),
            trust: self.trust.clone(),
            book: self.cluster.book.clone(),
            key: self.key.clone(),
            epochs: self.recovery.epochs.clone(),
            epoch_watcher: self.epoch_watcher(),
            clock_sync: self.cluster.clock_sync.clone(),
            raft_is_open: self.log.raft_is_open.clone(),
            starts: self.recovery.starts.clone(),
            outdated: self.recovery.outdated.clone(),
            stranger: self.recovery.stranger.clone(),
        })
    }

    pub(crate) fn removal_watcher(&self) -> Arc<RemovalWatcher> {
        Arc::new(RemovalWatcher {
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            data: self.data.clone(),
            me: self.me,
            raft: self.log.raft.clone(),
            net: self.cluster.net.clone(),
            leaves: self.shutdown.leaves.clone(),
        })
    }

    pub(crate) fn discovery(&self) -> Discovery {
        Discovery {
            agent: self.agent.clone(),
            me: self.me,
            net: self.cluster.net.clone(),
            tools: self.tools(),
            secrets: self.host.secrets.clone(),
            state: self.checks.discovery.clone(),
        }
    }

    pub(crate) fn secret_survey(&self) -> SecretSurvey {
        SecretSurvey {
            me: self.me,
            net: self.cluster.net.clone(),
            secrets: self.host.secrets.clone(),
        }
    }

    pub(crate) fn event_loop(&self) -> Arc<EventLoop> {
        Arc::new(EventLoop {
            uplink: Arc::clone(&self.cluster.health.uplink),
            key: self.key.clone(),
            mesh_secrets: self.host.mesh_secrets.clone(),
            agent: self.agent.clone(),
            clock: self.clock.clone(),
            stop: self.shutdown.stop.clone(),
            data: self.data.clone(),
            me: self.me,
            work: self.shutdown.work.clone(),
            last_loop_at: self.monitoring.last_loop_at.clone(),
            test_hooks: self.test_hooks.clone(),
            unsaved: self.log.unsaved.clone(),
            trust: self.trust.clone(),
            book: self.cluster.book.clone(),
            applied: self.log.applied.clone(),
            audit: self.audit.clone(),
            voter_search: self.voter_search(),
        })
    }
}
