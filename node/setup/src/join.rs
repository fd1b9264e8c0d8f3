//! `hearten join`: adds this host to a mesh, with a new key and a join token.
//!
//! The key is on disk before the request is sent. So if an answer is lost, the host repeats the
//! request with the same identity. The configuration is written last: without it, the setup is not
//! complete.

use crate::{
    SetupError, address,
    config::Config,
    data_dir::{self, DataDir},
    departure_marker,
    init::HostOptions,
    join_messages::{self, JoinAnswer},
    known_hosts, peer_info, pinned_trust,
};
use node_net::{
    Contact, Contacts, JoinBinding, Route, ask_anywhere,
    identity::{PeerKey, Token, peer_id},
};
use protocol::{
    record::trust_document::TrustChain,
    types::id::{Name, PeerId},
};
use std::{net::SocketAddr, path::Path, time::Duration};

/// How many times a mesh without a leader is asked. An election takes a few seconds.
const ASKED_MAX: u32 = 10;

const ASK_AGAIN: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub struct Member {
    pub mesh: Name,
    pub peer: PeerId,
    pub name: Name,
    pub advertise: SocketAddr,
    pub peers: usize,
}

/// Asks the hosts at `addresses` (`HOST:PORT`) to admit this host, and stores its configuration.
///
/// # Errors
/// [`SetupError`]. The host is then not a member, and can try again.
pub async fn join(
    data: &Path,
    options: &HostOptions,
    addresses: &[String],
    token: &Token,
) -> Result<Member, SetupError> {
    let mut reachable = Vec::new();
    for text in addresses {
        reachable.extend(address::resolve(text)?);
    }
    let config = options.config(reachable.first().copied())?;
    let directory = DataDir::create(data)?;
    if directory.is_a_peer() {
        departure_marker::is_none(data)?;
        return Err(SetupError::AlreadyAPeer { path: data.to_owned() });
    }
    let key = PeerKey::load_or_create(&data_dir::host_key_path(data))?;
    // This host advertises its address in the network over which the mesh answers.
    let config_for = |address| options.config(Some(address)).unwrap_or_else(|_none| config.clone());
    let build = |binding: &JoinBinding, address| {
        let mut info = peer_info::first_info(&config_for(address), key.public_key());
        // The mesh only takes a format that all hosts have signed, also those that have not started yet.
        info.run.signature = key.sign(&info.signed_start()).to_vec();
        join_messages::sign(token, binding, info).encode()
    };
    let read = |binding: &JoinBinding, answer: &[u8]| JoinAnswer::read(answer, token, binding);
    let mut asked = 0;
    loop {
        asked += 1;
        let (host, answer) = ask_anywhere(&reachable, token, &key, build, read).await?;
        let config = config_for(host.address);
        if let JoinAnswer::Accepted { hosts, .. } | JoinAnswer::Replaced { hosts, .. } = &answer {
            keep_route(data, hosts, host)?;
        }
        match answer {
            JoinAnswer::Accepted { trust, hosts, .. } => {
                return settle(data, &config, key.peer(), &trust, hosts);
            }
            JoinAnswer::Replaced { trust, hosts, labels, .. } => {
                return settle(data, &Config { labels, ..config }, key.peer(), &trust, hosts);
            }
            JoinAnswer::Refused(refusal) => return Err(SetupError::Refused(refusal)),
            JoinAnswer::Unavailable(why) if asked >= ASKED_MAX => {
                return Err(SetupError::Unavailable(why));
            }
            JoinAnswer::Unavailable(_) => tokio::time::sleep(ASK_AGAIN).await,
        }
    }
}

/// The host that has answered may not know the address at which it did.
fn keep_route(data: &Path, hosts: &Contacts, answered: Contact) -> Result<(), SetupError> {
    let (peer, at) = (peer_id(&answered.public_key), answered.address);
    match hosts.get(&peer).map(|host| host.address).filter(|listed| *listed != at) {
        Some(listed) => known_hosts::store_routes(data, &[(peer, Route { listed, at })].into()),
        None => Ok(()),
    }
}

/// Writes the trust document, the other hosts and the configuration to the data directory.
fn settle(
    data: &Path,
    config: &Config,
    peer: PeerId,
    trust: &TrustChain,
    mut hosts: Contacts,
) -> Result<Member, SetupError> {
    hosts.remove(&peer);
    pinned_trust::store(data, trust)?;
    known_hosts::store(data, &hosts)?;
    config.store(data)?;
    Ok(Member {
        mesh: trust.newest().mesh.clone(),
        peer,
        name: config.name.clone(),
        advertise: config.advertise,
        peers: hosts.len(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Http;

    #[test]
    fn joined_host_knows_the_operators_and_the_other_hosts() {
        let (founder, founded) = super::super::init::tests::new_mesh();
        let trust = pinned_trust::load(founder.path()).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        let config = Config::load(founder.path()).unwrap();
        let contact = Contact { address: "10.0.0.1:4327".parse().unwrap(), public_key: [1; 32] };
        let peer = PeerId::from_random(2);
        let hosts = Contacts::from([(founded.peer, contact), (peer, contact)]);
        let member = settle(data, &config, peer, &trust, hosts).unwrap();
        assert_eq!((member.peer, member.peers), (peer, 1));
        assert_eq!(pinned_trust::load(data).unwrap(), trust);
        assert_eq!(known_hosts::load(data), Contacts::from([(founded.peer, contact)]));
        assert_eq!(Config::load(data).unwrap(), config);
    }

    #[tokio::test]
    async fn joined_host_cannot_join_again() {
        let folder = tempfile::tempdir().unwrap();
        drop(DataDir::create(folder.path()).unwrap());
        std::fs::write(data_dir::config_path(folder.path()), "").unwrap();
        let options = HostOptions {
            name: Name::parse("web-1").unwrap(),
            listen: "127.0.0.1:0".parse().unwrap(),
            advertise: None,
            http: Http::Off,
            labels: std::collections::BTreeMap::new(),
        };
        let token = Token::create(7, [5; 32], [9; 32], 1);
        let addresses = ["127.0.0.1:9".to_owned()];
        let again = join(folder.path(), &options, &addresses, &token).await.unwrap_err();
        assert!(matches!(again, SetupError::AlreadyAPeer { .. }), "{again}");
    }
}
