//! Creates the mesh: the first host founds it, and the others know its key. Then the founder's agent
//! commits that they have joined.

use anyhow::{Context, Result};
use ed25519_dalek::SigningKey;
use node_daemon::Running;
use node_net::{Contact, Contacts, identity::PeerKey};
use node_setup::{
    config::{Config, Http},
    data_dir::{self, DataDir},
    init::{self, HostOptions},
    known_hosts, operator_key, peer_info, pinned_trust,
};
use protocol::{
    document::bundle::Source,
    ledger::documents::DocumentStore,
    record::{
        Record,
        operator_command::{Action, Order},
        token::{TokenGrant, TokenId},
    },
    types::{
        id::{Labels, Name, PeerId},
        peer_info::PeerInfo,
        time::Timestamp,
    },
};
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use crate::interpose::EPOCH;

/// The port of all agents.
pub const PORT: u16 = 4327;

/// The token with which all hosts join.
const TOKEN: TokenId = TokenId(1);

#[derive(Debug, Clone)]
pub struct Place {
    pub peer: PeerId,
    pub name: Name,
    pub data: PathBuf,
    pub address: SocketAddr,
    info: PeerInfo,
}

#[derive(Debug)]
pub struct Foundation {
    /// The hosts. The founder is first.
    pub places: Vec<Place>,
    operator: SigningKey,
    mesh: [u8; 32],
}

fn config(name: &Name, address: SocketAddr) -> Config {
    let listen = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), address.port());
    Config {
        name: name.clone(),
        listen,
        advertise: address,
        http_certificate: None,
        http_key: None,
        http_requests_per_second: None,
        backup: None,
        http: Http::Off,
        labels: Labels::default(),
        observe_only: false,
        evidence_budget_mib: None,
        denied_runbooks: std::collections::BTreeSet::new(),
        secrets: None,
        intake_tokens: None,
        http_users: Vec::new(),
        intake: Vec::new(),
    }
}

/// Creates the data directories of the hosts in `dir`.
pub fn prepare(dir: &Path, hosts: &[(Name, IpAddr)]) -> Result<Foundation> {
    let (first, others) = hosts.split_first().context("a mesh has at least one host")?;
    let data = |name: &Name| dir.join(name.as_str());
    let address = |ip: &IpAddr| SocketAddr::new(*ip, PORT);
    let options = HostOptions {
        name: first.0.clone(),
        listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), PORT),
        advertise: Some(address(&first.1)),
        http: Http::Off,
        labels: Labels::default(),
    };
    let founder = data(&first.0);
    let founded = init::init(&founder, &Name::parse("stack")?, &options)?;
    let trust = pinned_trust::load(&founder)?;
    let founding = init::waiting_founding(&founder)?.context("the founding record")?;
    let known = Contacts::from([(founded.peer, Contact::from(&founding.peer))]);
    let mut places = vec![Place {
        peer: founded.peer,
        name: first.0.clone(),
        data: founder.clone(),
        address: address(&first.1),
        info: founding.peer,
    }];
    for (name, ip) in others {
        let (data, address) = (data(name), address(ip));
        drop(DataDir::create(&data)?);
        let key = PeerKey::load_or_create(&data_dir::host_key_path(&data))?;
        pinned_trust::store(&data, &trust)?;
        known_hosts::store(&data, &known)?;
        let config = config(name, address);
        config.store(&data)?;
        let info = peer_info::first_info(&config, key.public_key());
        places.push(Place { peer: key.peer(), name: name.clone(), data, address, info });
    }
    let operator = operator_key::load(&operator_key::path(None, &founder))?;
    Ok(Foundation { places, operator, mesh: trust.mesh_id() })
}

/// Commits the joined hosts and the documents through the founder's agent.
pub async fn commit(running: &Running, by: &Foundation, documents: Vec<Source>) -> Result<()> {
    let until = Timestamp::from_millis(EPOCH * 1_000).plus(Duration::from_secs(365 * 86_400));
    let grant = TokenGrant {
        id: TOKEN,
        verifying_key: [9; 32],
        expires: until,
        uses: u32::try_from(by.places.len())?,
        name: None,
        votes_under: None,
    };
    let action = Action::CreateToken(grant);
    let order = Order { mesh: by.mesh, nonce: 1, expires: until, action }.sign(&by.operator);
    let mut records = vec![Record::Ordered { order }];
    for place in &by.places[1..] {
        records.push(Record::PeerJoined { token: TOKEN, peer: place.info.clone(), vote: None });
    }
    let first = running.look(|agent| agent.ledger().mesh().map(|mesh| mesh.trust.next()));
    let mut trust = first.context("the mesh is founded")?;
    trust.voters = by.places.iter().map(|place| (place.peer, place.info.public_key)).collect();
    records.push(Record::TrustChanged { trust: trust.sign(&by.operator) });
    let bundle = DocumentStore::default().next_bundle(by.mesh, documents).sign(&by.operator);
    records.push(Record::DocumentsApplied { bundle });
    for record in records {
        let kind = format!("{record:.40?}");
        let outcome = running.propose(record).await.with_context(|| kind.clone())?;
        outcome.with_context(|| kind)?;
    }
    Ok(())
}
