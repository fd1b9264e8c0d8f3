//! The context of a command: the data directory, the agent and the operator's key.

use super::{
    arguments::ChangeOptions,
    connection::Remote,
    format::{
        self,
        table::{self, Cell},
    },
};
use crate::cli::arguments::common::{KeyOption, Shown};
use node_api::{
    Exit, Failure, Query, Request, client,
    views::{
        MeshView, PeerRow,
        envelope::{Row, read, rows},
    },
};
use node_setup::{
    data_dir,
    operator_key::{self, OperatorKey},
};
use protocol::{
    ledger::Mesh,
    record::trust_document::TrustDocument,
    types::{
        operators::{Role, Scope, Trust},
        refusal::Refusal,
        time::Timestamp,
    },
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Instant,
};

#[derive(Debug, Clone)]
pub(super) struct Session {
    data: PathBuf,
    /// A command opens its key once, so it asks for the passphrase once.
    key: OnceLock<Arc<OperatorKey>>,
    /// The key that the operator has named. It opens the connection to a remote mesh.
    named_key: Option<PathBuf>,
    /// Set on a machine outside the mesh.
    remote: Option<Arc<Remote>>,
}

/// A key, and the mesh for which it signs.
pub(super) struct Operator {
    pub(super) key: Arc<OperatorKey>,
    pub(super) mesh: MeshView,
    pub(super) mesh_id: [u8; 32],
    /// Its signatures are verified, back to the first trust document.
    pub(super) verified: Mesh,
    began: Instant,
}

/// For a command that is about "this host" by default.
pub(super) fn needs_host() -> Failure {
    Failure::new(Exit::Usage, "this machine is not a host of the mesh: name one with --host")
}

/// A file that this user may not see is not absent.
fn is_absent(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false))
}

/// A compromised agent can make up another mesh. But the real one refuses what is signed for it.
pub(super) fn verify(mesh: &MeshView) -> Result<Mesh, Failure> {
    let id = mesh.chain.mesh_id();
    let trust = mesh.chain.clone().verify(&id).map_err(|error| {
        let message =
            format!("nothing was signed, because {error}: run this command on another host");
        Failure::new(Exit::NotAllowed, message)
    })?;
    Ok(Mesh { id, trust, endorsed: mesh.endorsed.clone() })
}

impl Operator {
    pub(super) fn new(key: Arc<OperatorKey>, mesh: MeshView) -> Result<Self, Failure> {
        let verified = verify(&mesh)?;
        Ok(Self { key, mesh, mesh_id: verified.id, verified, began: Instant::now() })
    }

    /// The time of the log, so that the clock of this machine doesn't matter.
    pub(super) fn now(&self) -> Timestamp {
        self.mesh.now.plus(self.began.elapsed())
    }

    pub(super) fn trust(&self) -> &Trust {
        self.verified.operators()
    }

    /// Checks that this operator has a role for all of these hosts.
    pub(super) fn check_role(&self, role: Role, scope: &Scope) -> Result<(), Failure> {
        Ok(self.verified.check_role(&self.key.public, role, scope)?)
    }

    /// The next version of the trust document, for an admin.
    pub(super) fn next_trust(&self) -> Result<TrustDocument, Failure> {
        self.check_role(Role::Admin, &Scope::MESH)?;
        Ok(self.draft_trust())
    }

    /// The next version of the trust document, whatever the role of this key is.
    pub(super) fn draft_trust(&self) -> TrustDocument {
        let mut next = self.verified.trust.next();
        // The agent could also claim that all other voters have left.
        for peer in self.mesh.departed.iter().take(next.voters.len() / 2) {
            next.voters.remove(peer);
            format::message(&format!("host {peer} has left the mesh, so it loses its vote"));
        }
        next
    }
}

impl Session {
    /// Talks to the agent of this host.
    pub(super) fn new(data: PathBuf) -> Self {
        Self { data, key: OnceLock::new(), named_key: None, remote: None }
    }

    /// Talks to a remote mesh if this machine has a connection to one, and otherwise to its own agent.
    pub(super) fn find(data: PathBuf, named_key: Option<PathBuf>) -> Result<Self, Failure> {
        let remote = Remote::find(&data)?.map(Arc::new);
        Ok(Self { named_key, remote, ..Self::new(data) })
    }

    pub(super) const fn is_remote(&self) -> bool {
        self.remote.is_some()
    }

    /// The next request goes to a host that has a leader, if there is one.
    pub(super) fn reconnect(&self) {
        self.remote.iter().for_each(|remote| remote.disconnect());
    }

    /// The key that the operator has named, or the one of the connection, or the usual one.
    pub(super) fn key_path(&self, given: Option<PathBuf>) -> PathBuf {
        operator_key::path(given.or_else(|| self.remote.as_ref()?.key_path()), &self.data)
    }

    /// Whether the operator has named no key, and the usual one is not on this host.
    pub(super) fn lacks_key(&self, option: &KeyOption) -> bool {
        option.key.is_none() && !self.is_remote() && is_absent(&self.key_path(None))
    }

    fn open_key(&self, given: Option<PathBuf>) -> Result<Arc<OperatorKey>, Failure> {
        Ok(self.use_key(OperatorKey::open(&self.key_path(given))?))
    }

    /// Uses a key that this command has created.
    pub(super) fn use_key(&self, key: OperatorKey) -> Arc<OperatorKey> {
        Arc::clone(self.key.get_or_init(|| Arc::new(key)))
    }

    pub(super) fn data(&self) -> &Path {
        &self.data
    }

    pub(super) fn ask(&self, request: impl Into<Request>) -> Result<Value, Failure> {
        match &self.remote {
            Some(remote) => remote.call(&request.into(), || self.open_key(self.named_key.clone())),
            None => client::call(&self.data, &request.into()),
        }
    }

    /// The name of the agent's host.
    pub(super) fn own_name(&self) -> Result<String, Failure> {
        if self.is_remote() {
            return Err(needs_host());
        }
        let own = self.ask_for::<MeshView>(Query::Mesh)?.host;
        let host = self.rows::<PeerRow>(Query::Peers)?.into_iter().find(|host| host.id == own);
        host.map(|host| host.name).ok_or_else(|| Failure::unavailable("this host is still joining"))
    }

    /// Sends a request to the agent and parses the answer.
    pub(super) fn ask_for<T: DeserializeOwned>(
        &self,
        request: impl Into<Request>,
    ) -> Result<T, Failure> {
        read(&self.ask(request)?)
    }

    /// Sends a request and prints the answer, for people as the text that `describe` returns.
    pub(super) fn show<V: DeserializeOwned, T: Into<format::Text>>(
        &self,
        request: impl Into<Request>,
        shown: Shown,
        describe: impl FnOnce(&V) -> T,
    ) -> Result<V, Failure> {
        let answer = self.ask(request)?;
        let view = read(&answer)?;
        // Scripts also get the fields that only a newer agent knows.
        format::show(shown, &answer, || describe(&view))?;
        Ok(view)
    }

    /// Sends a query, and returns the list in its answer.
    pub(super) fn rows<R: Row + DeserializeOwned>(&self, query: Query) -> Result<Vec<R>, Failure> {
        rows(&self.ask(query)?)
    }

    /// Sends a query and prints its answer, for people as the text that `describe` returns.
    pub(super) fn show_rows<R: Row + DeserializeOwned>(
        &self,
        query: Query,
        shown: Shown,
        describe: impl FnOnce(&[R]) -> String,
    ) -> Result<(), Failure> {
        let answer = self.ask(query)?;
        let rows = rows(&answer)?;
        format::show(shown, &answer, || describe(&rows))
    }

    /// Sends a query and prints its answer, for people as a table.
    pub(super) fn list<R: Row + DeserializeOwned>(
        &self,
        query: Query,
        shown: Shown,
        empty: &str,
        cells: impl Fn(&R) -> Vec<Cell>,
    ) -> Result<(), Failure> {
        self.show_rows(query, shown, |rows| table::of(rows.iter().map(cells), empty))
    }

    /// The operator's key for a change of documents, or `None` for a dry run, which needs no
    /// signature.
    pub(super) fn operator_unless_dry(
        &self,
        change: &ChangeOptions,
    ) -> Result<Option<Operator>, Failure> {
        (!change.dry_run).then(|| self.operator(change.key.clone())).transpose()
    }

    /// Loads the operator's key and checks that it belongs to an operator of this mesh.
    ///
    /// The key is loaded first, because the agent doesn't have to be asked if there is none.
    pub(super) fn operator(&self, option: KeyOption) -> Result<Operator, Failure> {
        if self.lacks_key(&option) && is_absent(&data_dir::config_path(&self.data)) {
            // Without a mesh, the answer says how to start one.
            self.ask(Query::Mesh)
                .map_err(|failure| Failure::new(Exit::NotAllowed, failure.message))?;
        }
        let key = self.open_key(option.key)?;
        let operator = Operator::new(key, self.ask_for(Query::Mesh)?)?;
        match operator.verified.operator(&operator.key.public) {
            Ok(_) => Ok(operator),
            Err(Refusal::OrderNotSigned) => Err(Failure::new(
                Exit::NotAllowed,
                format!(
                    "the key {} doesn't belong to an operator of mesh {}: name another one with --key FILE, or ask an admin to run `hearten operator add`",
                    operator.key.path.display(),
                    operator.mesh.mesh
                ),
            )),
            Err(revoked) => Err(revoked.into()),
        }
    }
}
