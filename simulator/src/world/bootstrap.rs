//! Creates the initial state of a scenario's mesh: the first host founds it, the others join with
//! one token, and the operator applies the first documents. All of this is in the log, with real
//! signatures.

use super::host::{Disk, EPOCH, Host, Shard};
use crate::{rng::Random, scenario::Scenario};
use ed25519_dalek::SigningKey;
use protocol::{
    ledger::documents::DocumentStore,
    record::{
        Entry, Founding, Record,
        operator_command::{Action, Order, SignedOrder},
        token::{TokenGrant, TokenId},
        trust_document::TrustDocument,
    },
    types::{
        id::{Name, PeerId, RaftId},
        operators::Trust,
        peer_info::{PeerInfo, Run},
    },
};
use std::{net::SocketAddr, time::Duration};

/// One year, which is longer than any scenario.
const YEAR: Duration = Duration::from_secs(365 * 86_400);

/// Returns the operator's key, which is the same in all scenarios.
pub(crate) fn operator() -> SigningKey {
    SigningKey::from_bytes(&[7; 32])
}

pub(crate) fn trust() -> Trust {
    Trust::of_admin(&operator())
}

pub(crate) fn order(mesh: [u8; 32], nonce: u64, action: Action) -> SignedOrder {
    // Clocks can be years ahead in a scenario. Orders must not expire because of that.
    Order { mesh, nonce, expires: EPOCH.plus(100 * YEAR), action }.sign(&operator())
}

/// Creates the hosts of a scenario, before they start.
pub(crate) fn hosts(scenario: &Scenario, random: &mut Random) -> Vec<Host> {
    let mut hosts = Vec::new();
    for (place, peer) in scenario.peers.iter().enumerate() {
        let key = SigningKey::from_bytes(&random.bytes());
        let [_, _, high, low] = u32::try_from(place + 1).unwrap_or(u32::MAX).to_be_bytes();
        let info = PeerInfo {
            id: PeerId::from_random(random.next()),
            name: peer.name.clone(),
            labels: peer.labels.clone(),
            address: SocketAddr::from(([10, 0, high, low], 4327)),
            public_key: key.verifying_key().to_bytes(),
            raft_id: RaftId(random.next()),
            generation: u64::from(scenario.runs_already),
            run: Run::default(),
            // A constant, so that a release does not change the digests.
            version: "0.1.0".to_owned(),
            cell: if scenario.model.has_uplinks { 0 } else { peer.cell },
        };
        let mut host = Host {
            info,
            place,
            shard: 0,
            place_in_shard: 0,
            key,
            epoch: scenario.model.epoch,
            powered: true,
            paused: false,
            clock_ahead_millis: 0,
            drift_ppm: 0,
            executor_fails: false,
            boot: 0,
            powered_on: 1,
            stopped: !peer.starts,
            disk: Disk::default(),
            copy: Disk::default(),
            process: None,
        };
        // With a signed founder, the mesh has the newest format before the first documents.
        host.sign_start(u64::from(scenario.runs_already));
        hosts.push(host);
    }
    for (number, shard) in Shard::all(&scenario.peers).into_iter().enumerate() {
        for (place_in_shard, host) in hosts[shard.places].iter_mut().enumerate() {
            (host.shard, host.place_in_shard) = (number, place_in_shard);
        }
    }
    hosts
}

/// Returns the first log entries, all in term 1.
pub(crate) fn first_entries(scenario: &Scenario, hosts: &[Host]) -> Vec<Entry> {
    let founder = &hosts[0].info;
    let mesh = Name::parse("model").unwrap_or_else(|_| unreachable!("it is a name"));
    let mut trust = TrustDocument::first(mesh, [42; 16], &operator(), founder).document;
    // Voters must be in the shard of the leader.
    let voters = hosts
        .iter()
        .map(|host| &host.info)
        .filter(|info| info.gossip_shard() == founder.gossip_shard());
    let voters = voters.take(scenario.model.voters.map_or(usize::MAX, |(_, may_vote)| may_vote));
    trust.voters = voters.map(|info| (info.id, info.public_key)).collect();
    let trust = trust.sign(&operator());
    let mesh = trust.document.mesh_id();
    let founding = Founding { trust, peer: founder.clone() };
    let token = TokenId(1);
    let grant = TokenGrant {
        id: token,
        verifying_key: [9; 32],
        expires: scenario.model.epoch.plus(YEAR),
        uses: u32::try_from(hosts.len()).unwrap_or(u32::MAX),
        name: None,
        votes_under: None,
    };
    let mut records = vec![
        (founder.id, Record::Founded(founding)),
        (founder.id, Record::Ordered { order: order(mesh, 0, Action::CreateToken(grant)) }),
    ];
    for host in &hosts[1..] {
        records
            .push((founder.id, Record::PeerJoined { token, peer: host.info.clone(), vote: None }));
    }
    if scenario.runs_already {
        // Register the start of each agent, so that its start during the scenario needs no new log
        // entry.
        for host in hosts {
            let peer = host.id();
            records.push((peer, Record::PeerStarted { peer: host.info.clone() }));
            records.push((peer, Record::HostRebooted { peer, boot_id: host.boot_id() }));
        }
    }
    let sources = scenario.documents.clone();
    let bundle = DocumentStore::default().next_bundle(mesh, sources).sign(&operator());
    records.push((founder.id, Record::DocumentsApplied { bundle }));
    let entry = |(by, record)| Entry { at: scenario.model.epoch, by, term: 1, record };
    records.into_iter().map(entry).collect()
}
