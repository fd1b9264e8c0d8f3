//! The context of a command: the data directory, the agent and the operator's key.

use super::{
    arguments::ChangeOptions,
    format::{self, table},
};
use crate::{
    cli::arguments::common::{KeyOption, Shown},
    control::{
        Exit, Failure, Query, Request, client,
        views::{MeshView, SCHEMA},
    },
    setup::operator_key,
};
use ed25519_dalek::SigningKey;
use protocol::record::{
    operator_command::{Action, Order},
    trust_document::TrustDocument,
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// How long a signed order is valid. This is enough for an election, but too short to keep an order
/// and use it later.
const ORDER_HOLDS: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Session {
    data: PathBuf,
}

/// An operator who may sign for this mesh.
pub(super) struct Operator {
    pub(super) key: SigningKey,
    pub(super) mesh: MeshView,
    pub(super) mesh_id: [u8; 32],
}

impl Operator {
    /// The next version of the trust document. It continues a version that this operator has signed,
    /// because a compromised agent could add its own key to the document that it sends.
    pub(super) fn next_trust(&self) -> Result<TrustDocument, Failure> {
        let chain = self.mesh.chain.clone().verify(&self.mesh_id).ok();
        let chain = chain.filter(|chain| chain.is_signed_by(self.key.verifying_key().to_bytes()));
        let Some(mut next) = chain.map(|chain| chain.next()) else {
            let message = "nothing was signed, because this host has a trust document that you have not signed: run this command on another host";
            return Err(Failure::new(Exit::NotAllowed, message));
        };
        // The agent could also claim that all other voters have left.
        for peer in self.mesh.departed.iter().take(next.voters.len() / 2) {
            next.voters.remove(peer);
            format::message(&format!("host {peer} has left the mesh, so it loses its vote"));
        }
        Ok(next)
    }
}

impl Session {
    pub(super) const fn new(data: PathBuf) -> Self {
        Self { data }
    }

    pub(super) fn data(&self) -> &Path {
        &self.data
    }

    pub(super) fn ask(&self, request: impl Into<Request>) -> Result<Value, Failure> {
        client::call(&self.data, &request.into())
    }

    /// Sends a request to the agent and parses the answer.
    pub(super) fn ask_for<T: DeserializeOwned>(
        &self,
        request: impl Into<Request>,
    ) -> Result<T, Failure> {
        read(&self.ask(request)?)
    }

    /// Sends a request and prints the answer, for people as the text that `describe` returns.
    pub(super) fn show(
        &self,
        request: impl Into<Request>,
        shown: Shown,
        describe: impl FnOnce(&Value) -> String,
    ) -> Result<(), Failure> {
        format::show(shown, &self.ask(request)?, describe)
    }

    /// Sends a query and prints the list in its answer. See [`table::of`].
    pub(super) fn list(
        &self,
        query: Query,
        shown: Shown,
        columns: &str,
        empty: &str,
    ) -> Result<(), Failure> {
        self.show(query, shown, |answer| {
            let list = answer.as_object().into_iter().flatten().find(|(_, value)| value.is_array());
            table::of(list.map_or(&Value::Null, |(_, list)| list), columns, empty)
        })
    }

    /// The operator's key for a change of documents, or `None` for a dry run, which needs no
    /// signature.
    pub(super) fn operator_unless_dry(
        &self,
        change: ChangeOptions,
    ) -> Result<Option<Operator>, Failure> {
        (!change.dry_run).then(|| self.operator(change.key)).transpose()
    }

    /// Loads the operator's key and checks that it belongs to an operator of this mesh.
    ///
    /// The key is loaded first, because the agent doesn't have to be asked if there is none.
    pub(super) fn operator(&self, option: KeyOption) -> Result<Operator, Failure> {
        let path = operator_key::path(option.key, &self.data);
        let key = operator_key::load(&path)?;
        let mesh: MeshView = self.ask_for(Query::Mesh)?;
        let public = data_encoding::HEXLOWER.encode(key.verifying_key().as_bytes());
        if !mesh.trust.operators.contains(&public) {
            let message = format!(
                "the key {} doesn't belong to an operator of mesh {}: name another one with --key FILE",
                path.display(),
                mesh.mesh
            );
            return Err(Failure::new(Exit::NotAllowed, message));
        }
        let mesh_id = data_encoding::HEXLOWER.decode(mesh.id.as_bytes()).ok();
        let mesh_id = mesh_id.and_then(|bytes| bytes.try_into().ok()).ok_or_else(|| {
            Failure::new(Exit::Failed, format!("{} is not the ID of a mesh", mesh.id))
        })?;
        Ok(Operator { key, mesh, mesh_id })
    }

    pub(super) fn order(&self, operator: &Operator, action: Action) -> Result<Value, Failure> {
        let order = Order {
            mesh: operator.mesh_id,
            nonce: rand::random(),
            // The log's time, so that this host's clock doesn't matter.
            expires: operator.mesh.now.plus(ORDER_HOLDS),
            action,
        };
        self.ask(Request::Order { order: order.sign(&operator.key) })
    }

    /// Gives an order and prints a message when it is done.
    pub(super) fn order_and_say(
        &self,
        key: KeyOption,
        action: Action,
        said: &str,
    ) -> Result<(), Failure> {
        self.order(&self.operator(key)?, action)?;
        format::message(said);
        Ok(())
    }
}

pub(super) fn read<T: DeserializeOwned>(answer: &Value) -> Result<T, Failure> {
    serde_json::from_value(answer.clone()).map_err(|error| {
        let schema = &answer["schema"];
        let message = format!(
            "cannot read the agent's answer (schema {schema}, this command reads schema {SCHEMA}): use the same version as the agent ({error})"
        );
        Failure::new(Exit::Failed, message)
    })
}
