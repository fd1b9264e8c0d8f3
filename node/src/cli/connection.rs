//! Decides whether a command goes to the agent of this host, or over the network.

use super::format;
use node_api::{Answer, Exit, Failure, Request, remote::RemoteClient};
use node_setup::{
    connection::{self, Connection},
    data_dir,
    operator_key::OperatorKey,
};
use std::{
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

/// For CI, which should leave no files behind.
const VARIABLE: &str = "HEARTEN_CONNECT";

#[derive(Debug)]
pub(super) struct Remote {
    pub(super) connection: Connection,
    file: Option<PathBuf>,
    client: OnceLock<Result<RemoteClient, Failure>>,
}

impl Remote {
    /// A named data directory always means its own agent, so a typing error can't reach another mesh.
    pub(super) fn find(data: &Path) -> Result<Option<Self>, Failure> {
        if data != Path::new(data_dir::DEFAULT) {
            return Ok(None);
        }
        if let Some(text) = std::env::var_os(VARIABLE).filter(|text| !text.is_empty()) {
            let address = text.to_string_lossy().parse();
            let address = address
                .map_err(|error| Failure::new(Exit::Usage, format!("{VARIABLE}: {error}")))?;
            let connection = Connection { via: Vec::new(), key: None, address };
            return Ok(Some(Self { connection, file: None, client: OnceLock::new() }));
        }
        let Some(file) = connection::path()
            .filter(|file| !data_dir::config_path(data).exists() && file.exists())
        else {
            return Ok(None);
        };
        Ok(Connection::load(&file)?.map(|connection| Self {
            connection,
            file: Some(file),
            client: OnceLock::new(),
        }))
    }

    pub(super) fn key_path(&self) -> Option<PathBuf> {
        self.connection.key.clone()
    }

    pub(super) fn call(
        &self,
        request: &Request,
        key: impl FnOnce() -> Result<Arc<OperatorKey>, Failure>,
    ) -> Answer {
        let mut is_new = false;
        let client = self.client.get_or_init(|| {
            is_new = true;
            RemoteClient::new(self.connection.clone(), key()?)
        });
        let client = client.as_ref().map_err(Clone::clone)?;
        if is_new {
            self.remember_hosts(client)?;
        }
        client.call(request)
    }

    /// So the connection outlives the hosts that it began with.
    fn remember_hosts(&self, client: &RemoteClient) -> Result<(), Failure> {
        let welcome = client.welcome()?;
        if !welcome.is_current {
            format::message(&format!(
                "warning: {} has no leader now, so its answers may be out of date",
                welcome.host
            ));
        } else if let Some(file) =
            self.file.as_ref().filter(|_| welcome.address != self.connection.address)
            && let Err(error) =
                (Connection { address: welcome.address, ..self.connection.clone() }).store(file)
        {
            format::message(&format!("warning: the list of hosts was not updated: {error}"));
        }
        Ok(())
    }

    pub(super) fn disconnect(&self) {
        self.client.get().into_iter().flatten().for_each(RemoteClient::disconnect);
    }
}
