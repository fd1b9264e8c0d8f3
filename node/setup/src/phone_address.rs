//! The folder `phone` of the data directory: where this host serves invited browsers, and with which certificate.

use crate::{SetupError, certificate};
use node_disk::durable_file::{PRIVATE, read_if_present, write_durably};
use std::{
    fs::DirBuilder,
    io,
    net::{IpAddr, SocketAddr, TcpListener},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

pub use protocol::document::PHONE_PORT as PORT;

/// The fact with the fingerprint of the certificate.
pub const FINGERPRINT: &str = "phone_certificate";

/// The address for phones of the host with this IP address.
pub fn url_of(ip: IpAddr) -> String {
    format!("https://{}", SocketAddr::new(ip, PORT))
}

#[derive(Debug, Clone)]
pub struct PhoneFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
    address: PathBuf,
    folder: PathBuf,
}

impl PhoneFiles {
    pub fn of(data: &Path) -> Self {
        let folder = data.join("phone");
        let [certificate, key, address] =
            ["certificate.pem", "key.pem", "address"].map(|name| folder.join(name));
        Self { certificate, key, address, folder }
    }

    /// `None` if no phone was invited on this host.
    pub fn address(&self) -> Result<Option<SocketAddr>, SetupError> {
        let parse = |bytes: Vec<u8>| {
            let wrong = |_| io::Error::other("it must have one line with IP:PORT");
            String::from_utf8_lossy(&bytes).trim().parse().map_err(wrong)
        };
        let read = read_if_present(&self.address).and_then(|bytes| bytes.map(parse).transpose());
        read.map_err(SetupError::file(&self.address))
    }

    /// Lets the agent serve phones at this address, if it is free. `host` is the name for a new certificate.
    pub fn prepare(&self, host: &str, at: SocketAddr) -> Result<(), SetupError> {
        if !self.address().is_ok_and(|known| known == Some(at)) {
            let taken = |error| {
                io::Error::other(format!(
                    "cannot listen on {at}: {error}; name another port with --url"
                ))
            };
            TcpListener::bind(at).map_err(taken).map_err(SetupError::file(&self.address))?;
        }
        if !self.certificate.exists() {
            let made = certificate::self_signed(vec![host.to_owned()]).map_err(io::Error::other);
            let (key, certificate) = made.map_err(SetupError::file(&self.certificate))?;
            self.store(&self.key, &key)?;
            self.store(&self.certificate, &certificate)?;
        }
        self.store_address(at)
    }

    pub fn fingerprint(&self) -> Result<String, SetupError> {
        let read = std::fs::read(&self.certificate).and_then(|pem| certificate::fingerprint(&pem));
        read.map_err(SetupError::file(&self.certificate))
    }

    pub fn store_address(&self, address: SocketAddr) -> Result<(), SetupError> {
        self.store(&self.address, &format!("{address}\n"))
    }

    pub fn store(&self, path: &Path, text: &str) -> Result<(), SetupError> {
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&self.folder);
        created
            .and_then(|()| write_durably(path, text.as_bytes(), PRIVATE))
            .map_err(SetupError::file(path))
    }
}
