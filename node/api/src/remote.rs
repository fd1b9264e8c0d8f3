//! Sends requests from a machine outside the mesh. If one host is down, another one answers.

use crate::{Answer, Exit, Failure, Request, server::REQUEST_BYTES_MAX, views::effect};
use futures::{StreamExt, stream::FuturesUnordered};
use node_net::remote_client::{RemoteError, RemoteLine};
use node_setup::{
    connection::{Connection, MeshAddress},
    operator_key::OperatorKey,
};
use parking_lot::Mutex;
use protocol::{
    ledger::outcome::Effect,
    types::{id::Name, operators::Operator, refusal::Refusal},
};
use serde::{Deserialize, Serialize};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{runtime::Runtime, time::timeout};

/// The head start of each address before the next one is tried too.
const STAGGER: Duration = Duration::from_millis(150);

/// How many hosts a request is sent to, if they disappear one after the other.
const HOSTS_TRIED_MAX: u32 = 3;

const ADDRESSES_NAMED_MAX: usize = 5;

/// The first answer of a host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Welcome {
    pub mesh: Name,
    pub host: Name,
    /// Whether a leader has just confirmed that this host is up to date.
    pub is_current: bool,
    pub name: Name,
    pub operator: Operator,
    /// With the hosts that the mesh has now.
    pub address: MeshAddress,
}

type Greeted = (Arc<RemoteLine>, Welcome);

#[derive(Debug)]
pub struct RemoteClient {
    runtime: Runtime,
    connection: Connection,
    key: Arc<OperatorKey>,
    current: Mutex<Option<Greeted>>,
}

// Callers may rely on this, and a lock of `parking_lot` does not imply it.
impl std::panic::RefUnwindSafe for RemoteClient {}

impl RemoteClient {
    pub fn new(connection: Connection, key: Arc<OperatorKey>) -> Result<Self, Failure> {
        // A host doesn't wait while someone types a passphrase.
        key.prepare()?;
        // Its thread keeps the connection alive between two requests.
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
        Ok(Self { runtime, connection, key, current: Mutex::default() })
    }

    /// Connects if that is necessary. The host that answers is first in the address.
    pub fn welcome(&self) -> Result<Welcome, Failure> {
        self.line().map(|(_, welcome)| welcome)
    }

    pub fn call(&self, request: &Request) -> Answer {
        let bytes = serde_json::to_vec(request)
            .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
        if bytes.len() > REQUEST_BYTES_MAX {
            return Err(Failure::new(
                Exit::Failed,
                format!("the request is larger than {REQUEST_BYTES_MAX} bytes: split it"),
            ));
        }
        let mut lost: Option<String> = None;
        for _ in 0..HOSTS_TRIED_MAX {
            let (line, Welcome { host, .. }) = self.line().map_err(|failure| match &lost {
                Some(lost) => {
                    Failure { message: format!("{lost}; {}", failure.message), ..failure }
                }
                None => failure,
            })?;
            let patience = request.patience();
            match self.runtime.block_on(async { timeout(patience, line.call(&bytes)).await }) {
                Ok(Ok(answer)) => return read(&answer, lost.is_some()),
                Ok(Err(RemoteError::Refused(why))) => {
                    return Err(Failure::new(Exit::Failed, format!("{host}: {why}")));
                }
                Ok(Err(error)) => {
                    lost = Some(format!(
                        "{host} went away before it answered ({error}), so a change may have been made"
                    ))
                }
                Err(_elapsed) => {
                    return Err(Failure::unavailable(format!(
                        "{host} did not answer within {} s",
                        patience.as_secs()
                    )));
                }
            }
            self.runtime.block_on(line.close());
        }
        Err(Failure::unavailable(lost.unwrap_or_default()))
    }

    /// The next request chooses a host again.
    pub fn disconnect(&self) {
        if let Some((line, _)) = self.current.lock().as_ref() {
            self.runtime.block_on(line.close());
        }
    }

    fn line(&self) -> Result<Greeted, Failure> {
        let mut current = self.current.lock();
        if let Some(open) = current.as_ref().filter(|(line, _)| line.is_open()) {
            return Ok(open.clone());
        }
        let mut address =
            current.as_ref().map_or(&self.connection.address, |(_, known)| &known.address).clone();
        // The host that was lost comes last.
        if current.is_some() && !address.hosts.is_empty() {
            address.hosts.rotate_left(1);
        }
        Ok(current.insert(self.runtime.block_on(self.connect(&address))?).clone())
    }

    /// Prefers a host with a leader. Without one, a host can still answer questions.
    async fn connect(&self, mesh: &MeshAddress) -> Result<Greeted, Failure> {
        let (mut addresses, mut faults) = (Vec::new(), Vec::new());
        for via in &self.connection.via {
            match node_setup::address::resolve(via) {
                Ok(found) => addresses.extend(found),
                Err(error) => faults.push(error.to_string()),
            }
        }
        let via = addresses.clone();
        addresses.extend(
            mesh.hosts.iter().map(|host| host.address).filter(|address| !via.contains(address)),
        );
        let attempt = async |(place, address): (u32, SocketAddr)| {
            tokio::time::sleep(STAGGER * place).await;
            (address, self.greet(address, mesh).await)
        };
        let mut attempts: FuturesUnordered<_> = (0..).zip(addresses).map(attempt).collect();
        let (mut spare, mut refusal) = (None, None);
        while let Some((address, greeted)) = attempts.next().await {
            match greeted? {
                Ok(greeted) if greeted.1.is_current => return Ok(greeted),
                Ok(greeted) => drop(spare.get_or_insert(greeted)),
                // One host may be cut off, and not know this operator yet.
                Err(RemoteError::Refused(why)) => {
                    if refusal.replace(why).is_some() {
                        break;
                    }
                }
                Err(error) => faults.push(format!("{address}: {error}")),
            }
        }
        if let Some(why) = refusal {
            return Err(Failure::new(Exit::NotAllowed, why));
        }
        faults.truncate(ADDRESSES_NAMED_MAX);
        spare.ok_or_else(|| {
            Failure::unavailable(format!(
                "no host of the mesh can be reached over UDP ({}): check your network or VPN, or name another address with `hearten connect --via HOST:4327`",
                faults.join("; ")
            ))
        })
    }

    /// The outer error is one of the key, which no other host can help with.
    async fn greet(
        &self,
        address: SocketAddr,
        mesh: &MeshAddress,
    ) -> Result<Result<Greeted, RemoteError>, Failure> {
        let keys: Vec<[u8; 32]> = mesh.hosts.iter().map(|host| host.public_key).collect();
        let line = match RemoteLine::open(address, mesh.mesh, &keys).await {
            Ok(line) => line,
            Err(error) => return Ok(Err(error)),
        };
        let welcome = line.greet(&self.key.sign(&line.to_sign())?).await.and_then(|bytes| {
            // A host that is starting has no welcome yet.
            let welcome = serde_json::from_slice::<Welcome>(&bytes)
                .ok()
                .filter(|it| it.address.mesh == mesh.mesh);
            welcome.ok_or_else(|| RemoteError::Unreachable("its agent is not ready".to_owned()))
        });
        if welcome.is_err() {
            line.close().await;
        }
        Ok(welcome.map(|mut welcome| {
            welcome.address.hosts.sort_by_key(|host| host.public_key != line.host_key());
            (Arc::new(line), welcome)
        }))
    }
}

impl Drop for RemoteClient {
    fn drop(&mut self) {
        self.disconnect();
    }
}

fn read(answer: &[u8], is_repeated: bool) -> Answer {
    let unreadable =
        |error| Failure::new(Exit::Failed, format!("the agent's answer cannot be read: {error}"));
    match serde_json::from_slice::<Answer>(answer).map_err(unreadable)? {
        // The host that went away has passed the order on.
        Err(failure) if is_repeated && failure == Refusal::OrderSpent.into() => {
            effect(&Ok(Effect::Done))
        }
        answer => answer,
    }
}
