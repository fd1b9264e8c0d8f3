//! `hearten operator list`, `add`, `remove` and `require`: who may sign, and how many have to.

use super::{
    arguments::{
        NewOperator, ThresholdOptions,
        common::{KeyOption, Shown},
    },
    format::{
        self,
        table::{self, cells},
    },
    session::Session,
};
use data_encoding::HEXLOWER;
use node_api::{
    Exit, Failure, Query,
    views::{FullMeshView, envelope::SCHEMA},
};
use protocol::types::{
    id::Name,
    operators::{Operator, Role, Scope, Thresholds},
};
use serde::Serialize;
use serde_json::json;

#[derive(Serialize)]
struct OperatorRow {
    name: Name,
    kind: &'static str,
    role: &'static str,
    #[serde(rename = "where")]
    scope: Scope,
    key: String,
    key_id: String,
    remote: bool,
}

pub(super) fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    let FullMeshView { mesh, remote_operators, .. } = session.ask_for(Query::Mesh)?;
    let (trust, browsers) = (&mesh.chain.newest().trust, &mesh.chain.newest().browsers);
    let row = |name: &Name, kind, Operator { key, role, scope }: &Operator| {
        let (key, role) = (HEXLOWER.encode(key), role.as_str());
        let key_id = key[..16].to_owned();
        OperatorRow {
            name: name.clone(),
            kind,
            role,
            scope: scope.clone(),
            key,
            key_id,
            remote: remote_operators.contains(name),
        }
    };
    let browsers = browsers.iter().map(|(name, key)| {
        row(name, "browser", &Operator { key: *key, role: Role::Approver, scope: Scope::MESH })
    });
    let rows = trust.operators.iter().map(|(name, one)| row(name, "file", one)).chain(browsers);
    let rows: Vec<OperatorRow> = rows.collect();
    let answer = json!({
        "schema": SCHEMA,
        "operators": rows,
        "signatures": trust.thresholds,
        "has_recovery_key": trust.recovery_key.is_some(),
    });
    if trust.recovery_key.is_none() {
        format::message(
            "warning: there is no recovery key: run `hearten operator rotate --recovery-key`",
        );
    }
    format::show(shown, &answer, || {
        let operators = table::of(
            rows.iter().map(|row| cells!(row: name, role, where = row.scope, kind, key_id, remote)),
            "",
        );
        format!("{operators}\nsignatures needed: {}\n", trust.thresholds)
    })
}

pub(super) fn add(session: &Session, new: NewOperator) -> Result<(), Failure> {
    let NewOperator { name, public_key, role, scope: labels, replace, key } = new;
    let scope = Scope(labels.iter().cloned().collect());
    if scope.0.len() < labels.len() {
        let message = "a scope has one value for each label: give these hosts a common label, such as team=shop";
        return Err(Failure::new(Exit::Usage, message));
    }
    let admin = session.operator(key)?;
    let mut next = admin.next_trust()?;
    // The history finds names by keys.
    if let Some(owner) =
        admin.verified.trust.owner(&public_key).filter(|owner| *owner != name.as_str())
    {
        return Err(Failure::new(
            Exit::Conflict,
            format!("this is or was the key of {owner}: use a new key"),
        ));
    }
    let done = format!("{name} has the role {} for {scope}", role.as_str());
    let operator = Operator { key: public_key, role, scope };
    match next.trust.operators.insert(name.clone(), operator.clone()) {
        Some(old) if old == operator => {}
        Some(_) if !replace => {
            let message = format!(
                "{name} is an operator already: use --replace to change the key, the role or the scope"
            );
            return Err(Failure::new(Exit::Conflict, message));
        }
        Some(_) | None => session.change_trust(&admin, next)?,
    }
    format::message(&done);
    Ok(())
}

pub(super) fn remove(session: &Session, name: &Name, key: KeyOption) -> Result<(), Failure> {
    let admin = session.operator(key)?;
    let mut next = admin.next_trust()?;
    let removed = next.trust.operators.remove(name);
    if removed.is_none() && next.browsers.remove(name).is_none() {
        return Err(Failure::not_found(format!(
            "there is no operator or browser \"{name}\": see `hearten operator list`"
        )));
    }
    next.browsers
        .retain(|browser, _| admin.verified.first_browser_of(browser.as_str()) != Some(name));
    let has_browsers = !next.browsers.is_empty();
    session.change_trust(&admin, next)?;
    format::message(&format!("{name} can no longer take actions"));
    if removed.is_some() && has_browsers {
        format::message("also remove the browsers of this person: see `hearten operator list`");
    }
    if removed.is_some_and(|operator| operator.role == Role::Admin) {
        format::message(
            "if this person knows the recovery key, run `hearten operator rotate --recovery-key`",
        );
    }
    Ok(())
}

pub(super) fn require(session: &Session, options: ThresholdOptions) -> Result<(), Failure> {
    let admin = session.operator(options.key)?;
    let mut next = admin.next_trust()?;
    let old = next.trust.thresholds;
    let new = Thresholds {
        actions: options.actions.unwrap_or(old.actions),
        documents: options.documents.unwrap_or(old.documents),
        trust: options.trust.unwrap_or(old.trust),
    };
    if new != old {
        next.trust.thresholds = new;
        session.change_trust(&admin, next)?;
    }
    format::message(&format!("signatures needed: {new}"));
    if new.trust < new.documents.max(new.actions) {
        format::message("warning: fewer admins than that can undo this: also raise --trust");
    }
    if new.documents < new.trust.max(new.actions) {
        format::message(
            "warning: fewer authors than that can run any command: also raise --documents",
        );
    }
    Ok(())
}
