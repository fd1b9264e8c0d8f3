//! `hearten hold list` and `hearten hold lift`.

use super::{
    arguments::common::{KeyOption, Shown},
    format::{
        self,
        table::{self, cells},
    },
    session::Session,
};
use node_api::{
    Exit, Failure, Query, client,
    host_requests::HostRequest,
    views::{
        envelope::{SCHEMA, read},
        full_status::FullStatus,
        holds::HoldRow,
    },
};
use protocol::{record::operator_command::Action, types::id::Name};
use std::{collections::BTreeSet, path::Path};

pub(super) fn of_this_host(data: &Path) -> Result<Vec<HoldRow>, Failure> {
    read(&client::call_host(data, &HostRequest::OwnHolds)?)
}

pub(super) fn list(session: &Session, is_here: bool, shown: Shown) -> Result<(), Failure> {
    let rows = if is_here {
        of_this_host(session.data())?
    } else {
        session.ask_for::<FullStatus>(Query::Status)?.holds
    };
    let row = |row: &HoldRow| cells!(row: package, version, service, host, incident, until);
    let answer = serde_json::json!({ "schema": SCHEMA, "holds": rows });
    format::show(shown, &answer, || table::of(rows.iter().map(row), "no package is held"))
}

pub(super) fn lift(session: &Session, package: &str, key: KeyOption) -> Result<(), Failure> {
    let rows = session.ask_for::<FullStatus>(Query::Status)?.holds;
    let names =
        BTreeSet::from_iter(rows.iter().filter(|it| it.package == package).map(|it| &it.name));
    if names.is_empty() {
        return Err(Failure::not_found(format!(
            "no version of \"{package}\" is held: see `hearten hold list`"
        )));
    }
    let operator = session.operator(key)?;
    for hold in names {
        let name = Name::parse(hold).map_err(|why| Failure::new(Exit::Failed, why.to_string()))?;
        session.order(&operator, Action::EndMaintenance { name })?;
        for HoldRow { package, version, .. } in rows.iter().filter(|it| it.name == *hold) {
            format::message(&format!("all hosts may install {package} {version} again"));
        }
    }
    Ok(())
}
