//! `hearten hold list`, `lift` and `extend`.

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
use protocol::{formats::orders::hold_named, record::operator_command::Action};
use std::{collections::BTreeMap, path::Path, time::Duration};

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

/// The holds of this package, by their numbers. Each has the versions that were held with it.
fn holds_of(rows: &[HoldRow], package: &str) -> Result<BTreeMap<u64, Vec<HoldRow>>, Failure> {
    let mut all = BTreeMap::new();
    for hold in rows.iter().filter(|it| it.package == package) {
        let unknown = || Failure::new(Exit::Failed, format!("{} is no hold", hold.name));
        all.insert(
            hold_named(&hold.name).ok_or_else(unknown)?,
            rows.iter().filter(|it| it.name == hold.name).cloned().collect(),
        );
    }
    let none = || {
        Failure::not_found(format!("no version of \"{package}\" is held: see `hearten hold list`"))
    };
    Some(all).filter(|it| !it.is_empty()).ok_or_else(none)
}

pub(super) fn lift(session: &Session, package: &str, key: KeyOption) -> Result<(), Failure> {
    let holds = holds_of(&session.ask_for::<FullStatus>(Query::Status)?.holds, package)?;
    let operator = session.operator(key)?;
    for (hold, rows) in holds {
        session.order(&operator, Action::LiftHold { hold })?;
        for HoldRow { package, version, .. } in rows {
            format::message(&format!("all hosts may install {package} {version} again"));
        }
    }
    Ok(())
}

pub(super) fn extend(
    session: &Session,
    package: &str,
    lasts: Duration,
    key: KeyOption,
) -> Result<(), Failure> {
    let status = session.ask_for::<FullStatus>(Query::Status)?;
    let (holds, operator) = (holds_of(&status.holds, package)?, session.operator(key)?);
    super::upgrade::require_upgraded(status.mesh.format)?;
    for (hold, rows) in holds {
        let until = rows.iter().map(|it| it.until).fold(operator.mesh.now, Ord::max).plus(lasts);
        let reason = format!("extend the hold of {package}");
        session.order(&operator, Action::ExtendHold { hold, until, reason })?;
        for HoldRow { package, version, .. } in rows {
            format::message(&format!("no host tries {package} {version} before {until}"));
        }
    }
    Ok(())
}
