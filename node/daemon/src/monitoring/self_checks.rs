//! Measures the agent itself: its disk and clock, the voters, the elections and the replication lag. The protocol crate judges the results ([`MeshProbe::judge`]).

use crate::context::Daemon;
use async_trait::async_trait;
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_disk::{blocking::run_blocking, durable_file};
use node_net::StreamKind;
use node_probes::checks::tools::Own;
use protocol::{
    codec,
    document::{AlertProbe, Measured, MeshProbe, self_check::clock_off},
    types::{id::PeerId, rendezvous_hash, verdict::Verdict},
};
use protocol_watch::SocketState;
use std::{
    path::Path,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

/// How many other hosts are asked for their time. With three, one may be wrong.
const CLOCKS: usize = 3;

/// Time limit for another host to report its time.
const TIME_WITHIN: Duration = Duration::from_secs(2);

/// Measures the agent for its self-checks while it exists.
pub(crate) struct SelfChecks(pub(crate) Weak<Daemon>);

impl std::fmt::Debug for SelfChecks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OwnDaemon")
    }
}

#[async_trait]
impl Own for SelfChecks {
    fn alerts(&self, probe: &AlertProbe) -> (Verdict, String) {
        match self.0.upgrade() {
            Some(daemon) => daemon.agent().context().judge_alerts(probe, daemon.now()),
            None => (Verdict::Unknown, "the agent is stopping".to_owned()),
        }
    }

    async fn reach_from_neighbor(
        &self,
        port: u16,
        preferred: Option<&str>,
    ) -> Option<(String, bool)> {
        crate::checks::neighbors::reach(&*self.0.upgrade()?, port, preferred).await
    }

    async fn socket_on_other_host(
        &self,
        host: &str,
        port: u16,
        is_http: bool,
    ) -> Option<SocketState> {
        crate::checks::remote_sockets::ask(&*self.0.upgrade()?, host, port, is_http).await
    }

    async fn measure(&self, probe: MeshProbe) -> Measured {
        let Some(daemon) = self.0.upgrade() else {
            return Measured::Nothing("the agent is stopping".to_owned());
        };
        match probe {
            MeshProbe::Disk(_) => disk(&daemon).await,
            MeshProbe::Clock(_) => clock(&daemon).await,
            MeshProbe::Voters(_) => voters(&daemon),
            MeshProbe::Leader(_) => leaders(&daemon),
            MeshProbe::Follower(_) => follower(&daemon).await,
        }
    }
}

async fn disk(daemon: &Daemon) -> Measured {
    let space = daemon.host.facts.space(&daemon.data).await;
    let used_percent = match space.as_ref() {
        Ok(space) => space.used_percent,
        Err(reason) => return Measured::Nothing(reason.to_string()),
    };
    let data = daemon.data.clone();
    let written = run_blocking(move || write_something(&data)).await;
    let written = match written {
        Ok(written) => written,
        Err(error) => return Measured::Nothing(error.to_string()),
    };
    Measured::Disk { used_percent, written }
}

/// Writes a small file as durably as the Raft store does. It is larger than a disk block, because a
/// full file system may still have room in a block that is in use.
fn write_something(data: &Path) -> Result<(), String> {
    let path = data.join("written");
    durable_file::write_durably(&path, &[b'.'; 8_192], durable_file::PRIVATE)
        .map_err(|error| error.to_string())
}

async fn clock(daemon: &Daemon) -> Measured {
    let mut tasks = tokio::task::JoinSet::new();
    for peer in clocks_to_ask(daemon) {
        let net = daemon.net().clone();
        let clock = daemon.clock.clone();
        tasks.spawn(async move {
            let (before, began) = (clock.wall(), Instant::now());
            let ask = codec::encode(&PeerRequest::Time);
            let answer = net.request(peer, StreamKind::Forward, &ask, TIME_WITHIN).await.ok()?;
            let took = began.elapsed();
            let Ok(PeerResponse::Time(theirs, _)) = codec::decode::<PeerResponse>(&answer) else {
                return None;
            };
            let ours = before.plus(took / 2);
            let millis = |at: u64| i64::try_from(at).unwrap_or(i64::MAX);
            Some((millis(theirs.millis()).saturating_sub(millis(ours.millis())), took))
        });
    }
    let mut samples: Vec<(i64, Duration)> = tasks.join_all().await.into_iter().flatten().collect();
    // The only host has the time of the mesh.
    if daemon.agent().ledger().roster().members().count() == 1 {
        samples.push((0, Duration::ZERO));
    }
    clock_off(&samples)
        .unwrap_or_else(|| Measured::Nothing("no other host reported its time".to_owned()))
}

/// The leader first, then live hosts in an order that differs for each host.
fn clocks_to_ask(daemon: &Daemon) -> Vec<PeerId> {
    if daemon.agent.has_slice() {
        return Vec::from_iter(daemon.cluster.health.uplink.voter());
    }
    let leader = daemon.raft_status().leader;
    let agent = daemon.agent();
    let mut others: Vec<(bool, u64, PeerId)> = agent
        .ledger()
        .roster()
        .running()
        .map(|(peer, _)| peer)
        .filter(|peer| {
            if agent.context().is_out_of_view(*peer) {
                agent.raft_status().voters.contains_key(peer)
            } else {
                *peer != daemon.me && agent.view().is_alive(*peer) == Some(true)
            }
        })
        .map(|peer| {
            let weight = u64::MAX - rendezvous_hash::weight(daemon.me.bits(), peer);
            (Some(peer) != leader, weight, peer)
        })
        .collect();
    others.sort_unstable();
    others.into_iter().take(CLOCKS).map(|(_, _, peer)| peer).collect()
}

fn voters(daemon: &Daemon) -> Measured {
    let raft_status = daemon.raft_status();
    if !raft_status.leads {
        return Measured::NotMine;
    }
    let agent = daemon.agent();
    let unheard = |peer: &&PeerId| {
        let silent = agent.ledger().incident_store().is_silent(**peer);
        **peer != daemon.me && (silent || agent.view().is_alive(**peer) == Some(false))
    };
    let names = raft_status.voters.keys().filter(unheard);
    let unheard = names.map(|peer| agent.ledger().roster().name(*peer)).collect();
    Measured::Voters { unheard, of: raft_status.voters.len() }
}

fn leaders(daemon: &Daemon) -> Measured {
    if !daemon.raft_status().leads {
        return Measured::NotMine;
    }
    let recent_elections = daemon.monitoring.recent_elections.lock();
    Measured::Leader { changes: recent_elections.changes(Instant::now()) }
}

async fn follower(daemon: &Arc<Daemon>) -> Measured {
    let Some(leader) = daemon.raft_status().leader else {
        return Measured::Nothing("no leader is known here".to_owned());
    };
    if leader == daemon.me {
        return Measured::Follower { entries: 0, behind: Duration::ZERO };
    }
    // The leader has no time for each member of a large mesh.
    let leader =
        daemon.cluster.health.uplink.voter().filter(|_| daemon.agent.has_slice()).unwrap_or(leader);
    let ask = codec::encode(&PeerRequest::Time);
    let answer = daemon.net().request(leader, StreamKind::Forward, &ask, TIME_WITHIN).await;
    let applied = match answer.map(|bytes| codec::decode::<PeerResponse>(&bytes)) {
        Ok(Ok(PeerResponse::Time(_, applied))) => applied,
        Ok(_) => return Measured::Nothing("the leader sent an unexpected answer".to_owned()),
        Err(error) => return Measured::Nothing(format!("the leader did not answer: {error}")),
    };
    if daemon.agent.has_slice() {
        // A slice advances only with a heartbeat. If that takes too long, the result shows it.
        daemon.cluster.health.uplink.hurry();
        let mut own = daemon.log.applied.subscribe();
        drop(tokio::time::timeout(TIME_WITHIN, own.wait_for(|index| *index >= applied)).await);
    }
    let own = daemon.agent().ledger().position().index;
    let mut recent_elections = daemon.monitoring.recent_elections.lock();
    let (entries, behind) = recent_elections.behind(own, applied, Instant::now());
    Measured::Follower { entries, behind }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitoring::recent_elections::RecentElections;

    #[test]
    fn leader_changes_are_counted_for_ten_minutes() {
        let (one, other) = (PeerId::from_random(1), PeerId::from_random(2));
        let start = Instant::now();
        let at = |seconds: u64| start + Duration::from_secs(seconds);
        let mut recent_elections = RecentElections::default();
        recent_elections.note_leader(Some(one), at(0));
        recent_elections.note_leader(None, at(1));
        recent_elections.note_leader(Some(one), at(2));
        assert_eq!(recent_elections.changes(at(3)), 0, "the same one was elected again");
        recent_elections.note_leader(Some(other), at(10));
        recent_elections.note_leader(Some(one), at(20));
        assert_eq!(recent_elections.changes(at(21)), 2);
        assert_eq!(recent_elections.changes(at(615)), 1);
        assert_eq!(recent_elections.changes(at(621)), 0);
    }

    #[test]
    fn follower_delay_grows_only_while_the_same_entry_is_missing() {
        let start = Instant::now();
        let at = |seconds: u64| start + Duration::from_secs(seconds);
        let second = Duration::from_secs;
        let mut recent_elections = RecentElections::default();
        assert_eq!(recent_elections.behind(10, 10, at(0)), (0, second(0)));
        assert_eq!(recent_elections.behind(10, 12, at(1)), (2, second(0)));
        assert_eq!(
            recent_elections.behind(11, 15, at(6)),
            (4, second(5)),
            "it has advanced, but still lacks entry 12"
        );
        assert_eq!(
            recent_elections.behind(12, 16, at(7)),
            (4, second(0)),
            "a busy log is no delay"
        );
        assert_eq!(recent_elections.behind(16, 16, at(9)), (0, second(0)));
    }

    #[test]
    fn write_test_fails_in_a_missing_directory() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(write_something(folder.path()), Ok(()));
        assert!(write_something(&folder.path().join("missing")).is_err());
    }
}
