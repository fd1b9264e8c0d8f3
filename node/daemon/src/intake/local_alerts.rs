//! Alerts that programs on this host raise and clear with `hearten alert`.

use crate::context::Daemon;
use node_api::peer_messages::Lookup;
use node_api::{
    Exit, Failure,
    requests::LocalAlert,
    views::{alerts::ReportedAlertView, envelope::SCHEMA},
};
use protocol::{
    record::Record,
    types::alert::{Alert, AlertEvent},
};
use serde_json::{Value, json};

/// Records the alert, and answers when the log contains it.
pub(crate) async fn report(daemon: &Daemon, alert: LocalAlert) -> Result<Value, Failure> {
    let LocalAlert { name, host, mut labels, summary, lasts, is_over } = alert;
    let now = daemon.log_now();
    let usage = |why: String| Failure::new(Exit::Usage, why);
    if name.trim().is_empty() {
        return Err(usage("an alert needs a name".to_owned()));
    }
    let required = host.clone().filter(|_| !is_over);
    labels.insert("alertname".to_owned(), name);
    let own_name = || daemon.agent().info().name.to_string();
    labels.insert("host".to_owned(), host.unwrap_or_else(own_name));
    let until = lasts.map(|lasts| now.plus(lasts));
    let alert =
        Alert::new(labels, &summary, now, until).map_err(|error| usage(error.to_string()))?;
    let id = alert.id();
    let event = if is_over {
        AlertEvent::Ended { alert: id, starts_at: None, at: now }
    } else {
        AlertEvent::Fires(alert)
    };
    let event: Option<AlertEvent> =
        crate::control::lookups::ask(daemon, Lookup::Alert { event, host: required }).await?;
    let changed = event.is_some();
    if let Some(event) = event {
        let record = Record::AlertEventsReceived { words: vec![event] };
        let (position, outcome) = crate::control::commit::commit(daemon, record).await?;
        outcome?;
        crate::control::commit::wait_applied(daemon, position).await;
    }
    Ok(json!(ReportedAlertView { schema: SCHEMA, id: id.to_string(), active: !is_over, changed }))
}
