//! `hearten alert`: raises, clears and ends alerts.

use super::{
    arguments::{AlertArguments, ClearOptions, EndAlertOptions, RaiseOptions, common::Shown},
    format::{
        self,
        table::{self, cells},
    },
    session::Session,
};
use node_api::{
    Failure, Query, Request,
    requests::LocalAlert,
    views::{
        alerts::{AlertRow, ReportedAlertView},
        envelope::SCHEMA,
    },
};
use protocol::record::operator_command::Action;
use serde_json::json;
use std::{collections::BTreeMap, time::Duration};

pub(super) fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    session.list(
        Query::Alerts,
        shown,
        "no alert fires",
        |alert: &AlertRow| cells!(alert: id, name, host, since, until, checks, summary),
    )
}

pub(super) fn raise(session: &Session, options: RaiseOptions) -> Result<(), Failure> {
    let RaiseOptions { alert, summary, lasts } = options;
    report(session, alert, Some((summary, lasts)), ["is active", "was active already"])
}

pub(super) fn clear(session: &Session, options: ClearOptions) -> Result<(), Failure> {
    report(session, options.alert, None, ["is over", "was not active"])
}

/// Reports an alert of this host, or its end if `active` is `None`. Prints the first text if that
/// changes anything, and otherwise the second.
fn report(
    session: &Session,
    alert: AlertArguments,
    active: Option<(String, Option<Duration>)>,
    message: [&str; 2],
) -> Result<(), Failure> {
    let AlertArguments { name, host, severity, labels, shown } = alert;
    if host.is_none() && session.is_remote() {
        return Err(super::session::needs_host());
    }
    let mut labels: BTreeMap<String, String> = labels.into_iter().collect();
    if let Some(label) = labels.get("host") {
        let affected = host.clone().map_or_else(|| session.own_name(), Ok)?;
        if *label != affected {
            format::message(&format!(
                "warning: the label host={label} is ignored, so this alert is about {affected}; for {label}, write `--host {label}`"
            ));
        }
    }
    labels.extend(severity.map(|severity| ("severity".to_owned(), severity)));
    let is_over = active.is_none();
    let (summary, lasts) = active.unwrap_or_default();
    let alert = LocalAlert { name: name.clone(), host, labels, summary, lasts, is_over };
    session.show(Request::ReportAlert { alert }, shown, |answer: &ReportedAlertView| {
        format!("{name} {}", message[usize::from(!answer.changed)])
    })?;
    Ok(())
}

pub(super) fn end(session: &Session, options: EndAlertOptions) -> Result<(), Failure> {
    let EndAlertOptions { id: alert, reason, key, shown } = options;
    let operator = session.operator(key)?;
    let before: Vec<AlertRow> = session.rows(Query::Alerts)?;
    session.order(&operator, Action::EndAlert { alert, reason })?;
    let id = alert.to_string();
    let known = before.into_iter().find(|row| row.id == id);
    let (name, checks) = known.map(|row| (row.name, row.checks)).unwrap_or_default();
    let answer = json!({ "schema": SCHEMA, "id": id, "name": name, "checks": checks });
    format::show(shown, &answer, || {
        let named = name.map_or_else(String::new, |name| format!(" ({name})"));
        let failed = match table::text(&checks).as_str() {
            "-" => "no check failed because of it".to_owned(),
            checks => format!("it made {checks} fail"),
        };
        format!(
            "alert {id}{named} has ended; {failed}. If its sender reports it again, it is active again"
        )
    })
}
