//! The folder `phone` of the data directory: where this host serves invited browsers, and with which certificate.

use crate::SetupError;
use node_disk::durable_file::{PRIVATE, read_if_present, write_durably};
use std::{
    fs::DirBuilder,
    io,
    net::SocketAddr,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

/// The default TCP port.
pub const PORT: u16 = 4329;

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
