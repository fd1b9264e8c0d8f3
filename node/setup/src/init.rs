//! `hearten init`: founds a mesh. Creates the operator's key, the key of the first host and the first
//! trust document.
//!
//! It needs no other host. The founding record waits in the data directory until the agent's first
//! start, which writes it as the first record of the log.

use crate::{
    SetupError, address,
    config::{Config, Http},
    data_dir::{self, DataDir},
    departure_marker,
    operator_key::OperatorKey,
    peer_info, pinned_trust,
};
use node_disk::durable_file;
use node_net::identity::PeerKey;
use protocol::{
    codec,
    record::{
        Founding,
        trust_document::{SignedTrust, TrustChain, TrustDocument},
    },
    types::{
        id::{Labels, Name, PeerId},
        operators::Trust,
    },
};
use std::{
    collections::BTreeSet,
    net::SocketAddr,
    path::{Path, PathBuf},
};

/// The options of a host, the same for `hearten init` and `hearten join`.
#[derive(Debug, Clone)]
pub struct HostOptions {
    pub name: Name,
    pub listen: SocketAddr,
    /// The address at which other hosts reach this one, if the operator sets it.
    pub advertise: Option<SocketAddr>,
    pub http: Http,
    pub labels: Labels,
}

impl HostOptions {
    pub(super) fn config(&self, peer: Option<SocketAddr>) -> Result<Config, SetupError> {
        let advertise = address::advertise(self.advertise, self.listen, peer)?;
        Ok(Config {
            name: self.name.clone(),
            listen: address::narrowed(self.listen, advertise),
            advertise,
            http: self.http,
            labels: self.labels.clone(),
            observe_only: false,
            intake: Vec::new(),
            evidence_budget_mib: None,
            denied_runbooks: BTreeSet::new(),
            secrets: None,
            intake_tokens: None,
            http_users: Vec::new(),
            http_certificate: None,
            http_key: None,
            http_requests_per_second: None,
            backup: None,
        })
    }
}

#[derive(Debug, Clone)]
pub struct Founded {
    pub mesh: Name,
    pub peer: PeerId,
    pub name: Name,
    pub advertise: SocketAddr,
    pub operator_key: PathBuf,
}

/// Like [`init_by`], for a mesh that is thrown away: its only key is in the data directory.
pub fn init(data: &Path, mesh: &Name, options: &HostOptions) -> Result<Founded, SetupError> {
    init_by(data, mesh, options, || {
        let key = OperatorKey::create(&data_dir::operator_key_path(data), None)?;
        Ok((Trust::of_admin(&crate::operator_key::load(&key.path)?), key))
    })
}

/// Founds a mesh on this host. `founder` returns the first operator. It is called after all checks,
/// because it may create a key.
///
/// # Errors
/// [`SetupError::AlreadyAPeer`] if the directory already belongs to a host, or why something could
/// not be created.
pub fn init_by(
    data: &Path,
    mesh: &Name,
    options: &HostOptions,
    founder: impl FnOnce() -> Result<(Trust, OperatorKey), SetupError>,
) -> Result<Founded, SetupError> {
    let config = options.config(None)?;
    let directory = DataDir::create(data)?;
    if directory.is_a_peer() {
        departure_marker::is_none(data)?;
        return Err(SetupError::AlreadyAPeer { path: data.to_owned() });
    }
    let (operators, operator) = founder()?;
    // An interrupted founding starts again with new keys, because no other host knows the old ones.
    let key = PeerKey::generate();
    key.store(&data_dir::host_key_path(data))?;
    let info = peer_info::first_info(&config, key.public_key());
    let document = Box::new(TrustDocument::new(mesh.clone(), rand::random(), operators, &info));
    let trust =
        SignedTrust { signatures: vec![operator.sign(&document.signed_bytes())?], document };
    let Ok(chain) = TrustChain::bootstrap(trust.clone()) else {
        unreachable!("the only operator has signed it")
    };
    pinned_trust::store(data, &chain)?;
    store_founding(data, &Founding { trust, peer: info })?;
    crate::key_place::remember(data, &operator.path)?;
    config.store(data)?;
    Ok(Founded {
        mesh: mesh.clone(),
        peer: key.peer(),
        name: config.name,
        advertise: config.advertise,
        operator_key: operator.path,
    })
}

fn store_founding(data: &Path, founding: &Founding) -> Result<(), SetupError> {
    let path = data_dir::founding_path(data);
    durable_file::write_durably(&path, &codec::encode(founding), durable_file::PRIVATE)
        .map_err(SetupError::file(&path))
}

/// Reads the founding record that waits to be committed. Returns `None` on a host that joined, and
/// after [`founded`] was called. The agent adds the id of its Raft store and its real port.
///
/// # Errors
/// [`SetupError::Damaged`] if the record cannot be read.
pub fn waiting_founding(data: &Path) -> Result<Option<Founding>, SetupError> {
    let path = data_dir::founding_path(data);
    match durable_file::read_if_present(&path).map_err(SetupError::file(&path))? {
        Some(bytes) => codec::decode(&bytes)
            .map(Some)
            .map_err(|error| SetupError::Damaged { path, reason: error.to_string() }),
        None => Ok(None),
    }
}

/// Deletes the founding record, which is now in the log.
pub fn founded(data: &Path) -> Result<(), SetupError> {
    let path = data_dir::founding_path(data);
    match std::fs::remove_file(&path) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(source) => Err(SetupError::File { path, source }),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    fn options() -> HostOptions {
        HostOptions {
            name: Name::parse("db-1").unwrap(),
            listen: "127.0.0.1:0".parse().unwrap(),
            advertise: None,
            http: Http::Off,
            labels: Labels::from([("zone".to_owned(), "a".to_owned())]),
        }
    }

    /// A data directory in which a mesh was founded.
    pub(crate) fn new_mesh() -> (tempfile::TempDir, Founded) {
        let folder = tempfile::tempdir().unwrap();
        let founded = init(folder.path(), &Name::parse("prod").unwrap(), &options()).unwrap();
        (folder, founded)
    }

    #[test]
    fn init_runs_only_once_and_keeps_secrets_private() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        let mesh = Name::parse("prod").unwrap();
        let made = init(&data, &mesh, &options()).unwrap();
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&data), 0o700);
        for secret in ["operator.key", "founding", "trust", "host.key"] {
            assert_eq!(mode(&data.join(secret)), 0o600, "{secret}");
        }
        let pem = std::fs::read_to_string(data.join("operator.key")).unwrap();
        assert!(pem.starts_with("-----BEGIN OPENSSH PRIVATE KEY-----"));

        let founding = waiting_founding(&data).unwrap().unwrap();
        assert_eq!(founding.peer.id, made.peer);
        assert_eq!(founding.peer.labels["zone"], "a");
        let trust = &founding.trust.document;
        assert_eq!(**trust, *pinned_trust::load(&data).unwrap().newest());
        assert!(trust.voters.contains_key(&made.peer));
        let signer = crate::operator_key::load(&made.operator_key).unwrap();
        assert_eq!(trust.trust, Trust::of_admin(&signer));
        let key = PeerKey::load(&data_dir::host_key_path(&data)).unwrap().unwrap();
        assert_eq!(key.peer(), made.peer);
        assert_eq!(Config::load(&data).unwrap().name.as_str(), "db-1");

        let again = init(&data, &mesh, &options()).unwrap_err();
        assert!(matches!(again, SetupError::AlreadyAPeer { .. }), "{again}");
        assert_eq!(std::fs::read_to_string(data.join("operator.key")).unwrap(), pem);
        founded(&data).unwrap();
        founded(&data).unwrap();
        assert!(waiting_founding(&data).unwrap().is_none());
    }
}
