//! `hearten operator remote` and `hearten connect`: commands from a machine outside the mesh.

use super::{
    arguments::{ConnectOptions, common::KeyOption},
    connection::Remote,
    format,
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    remote::{RemoteClient, Welcome},
    views::{FullMeshView, SCHEMA},
};
use node_setup::{
    connection::{self, Connection, MeshAddress},
    data_dir,
    operator_key::{self, OperatorKey},
};
use protocol::{
    record::operator_command::Action,
    types::{
        id::Name,
        operators::{Role, Scope},
    },
};
use serde_json::json;
use std::{path::Path, sync::Arc};

pub(super) fn allow(
    session: &Session,
    name: Name,
    is_allowed: bool,
    key: KeyOption,
) -> Result<(), Failure> {
    let admin = session.operator(key)?;
    admin.check_role(Role::Admin, &Scope::MESH)?;
    if !admin.trust().operators.contains_key(&name) {
        return Err(Failure::not_found(format!(
            "there is no operator \"{name}\": see `hearten operator list`"
        )));
    }
    if session.ask_for::<FullMeshView>(Query::Mesh)?.remote_operators.contains(&name) != is_allowed
    {
        session.order(&admin, Action::AllowRemote { operator: name.clone(), is_allowed })?;
    }
    if !is_allowed {
        format::message(&format!("{name} can no longer work from outside the mesh"));
        return Ok(());
    }
    let address: MeshAddress = session.ask_for(Query::MeshAddress)?;
    format::message(&format!(
        "the key of {name} now works from every machine that reaches the UDP port of a host\nrun `hearten connect ADDRESS` there, with this address; it is no secret:"
    ));
    format::data(&address.to_string())
}

pub(super) fn connect(session: &Session, options: ConnectOptions) -> Result<(), Failure> {
    let ConnectOptions { address, via, forget, key, shown } = options;
    let file = connection::path().ok_or_else(|| {
        Failure::new(Exit::Failed, "you have no home directory: set HEARTEN_CONNECT instead")
    })?;
    if forget {
        if file.exists() {
            std::fs::remove_file(&file).map_err(node_setup::SetupError::file(&file))?;
        }
        format::message("this machine is not connected to a mesh");
        return Ok(());
    }
    let is_changed = address.is_some() || !via.is_empty() || key.key.is_some();
    let mut connection = match address {
        Some(address) => Connection { via: Vec::new(), key: None, address },
        None => Remote::find(Path::new(data_dir::DEFAULT))?.map(|remote| remote.connection).ok_or_else(|| {
            Failure::not_found("this machine is not connected: an admin gets the address of the mesh with `hearten operator remote NAME`")
        })?,
    };
    if !via.is_empty() {
        via.iter().try_for_each(|via| node_setup::address::resolve(via).map(drop))?;
        connection.via = via;
    }
    if let Some(key) = key.key {
        connection.key =
            Some(std::path::absolute(&key).map_err(node_setup::SetupError::file(&key))?);
    }
    let key =
        Arc::new(OperatorKey::open(&operator_key::path(connection.key.clone(), session.data()))?);
    // Nothing is saved unless it works.
    let Welcome { mesh, host, name, operator, address, .. } =
        RemoteClient::new(connection.clone(), key)?.welcome()?;
    if is_changed {
        Connection { address, ..connection }.store(&file)?;
    }
    if data_dir::config_path(Path::new(data_dir::DEFAULT)).exists() {
        format::message(
            "warning: this machine has an agent, so commands go there unless HEARTEN_CONNECT is set",
        );
    }
    let (role, scope) = (operator.role.as_str(), operator.scope);
    let answer = json!({ "schema": SCHEMA, "mesh": mesh, "host": host, "operator": name, "role": role, "where": scope });
    format::show(shown, &answer, || {
        format!("connected to mesh {mesh} through {host}, as {name}: {role} of {scope}\n")
    })
}
