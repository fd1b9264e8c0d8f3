//! The addresses and keys of the other hosts, as this host last knew them. With them, it can
//! reconnect after months, and even if it has lost everything else.

use crate::SetupError;
use node_disk::durable_file::{self, seal, unseal};
use node_net::{Contacts, Routes};
use serde::{Serialize, de::DeserializeOwned};
use std::path::Path;

const HOSTS: &str = "hosts";

/// Where hosts answer that don't at their address in the log. Older releases ignore this file.
const ROUTES: &str = "routes";

/// Reads the known hosts. Returns none if the file is missing or damaged, because the ledger may
/// have them too.
pub fn load(data: &Path) -> Contacts {
    read(&data.join(HOSTS))
}

pub fn store(data: &Path, hosts: &Contacts) -> Result<(), SetupError> {
    write(&data.join(HOSTS), hosts)
}

pub fn load_routes(data: &Path) -> Routes {
    read(&data.join(ROUTES))
}

pub fn store_routes(data: &Path, routes: &Routes) -> Result<(), SetupError> {
    write(&data.join(ROUTES), routes)
}

fn read<T: DeserializeOwned + Default>(path: &Path) -> T {
    let hosts = match durable_file::read_if_present(path) {
        Ok(None) => return T::default(),
        Ok(Some(bytes)) => unseal(&bytes).ok_or("it is damaged".to_owned()),
        Err(error) => Err(error.to_string()),
    };
    hosts.unwrap_or_else(|problem| {
        tracing::warn!(path = %path.display(), problem, "cannot read the known hosts");
        T::default()
    })
}

fn write(path: &Path, value: &impl Serialize) -> Result<(), SetupError> {
    durable_file::write_durably(path, &seal(value), durable_file::PRIVATE)
        .map_err(SetupError::file(path))
}
