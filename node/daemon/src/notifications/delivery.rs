//! Sends a notification from this host.

use crate::context::Daemon;
use node_actions::notifiers as notify;
use protocol::{
    agent::{DeliveryError, Notification},
    document::Notifier,
};
use std::time::Duration;

const CONNECT_WITHIN: Duration = Duration::from_secs(3);

/// Sends a notification, and masks secrets in the answer.
pub(crate) async fn notify(
    daemon: &Daemon,
    notifier: &Notifier,
    message: &Notification,
) -> Result<String, DeliveryError> {
    let (http, secrets) = (&daemon.host.http, &daemon.host.secrets);
    let notifier = daemon.agent().context().with_signed_client(notifier);
    let sent =
        notify::send(http, secrets, &notifier, message, &daemon.shutdown.cancel_commands).await;
    // Answers of servers and programs go into the log, so secrets must be masked.
    let mask = secrets.mask();
    sent.map(|text| mask.redact(&text).into())
        .map_err(|error| DeliveryError { why: mask.redact(&error.why).into(), ..error })
}

/// Tries a connection to the server of a notifier, and sends nothing.
pub(crate) async fn connect(
    daemon: &Daemon,
    notifier: &Notifier,
    message: &Notification,
    server: &str,
) -> Result<(), String> {
    let notifier = daemon.agent().context().with_signed_client(notifier);
    let connecting =
        notify::try_connection(&daemon.host.secrets, (&notifier, message), server, CONNECT_WITHIN);
    // The resolver has no timeout.
    let late = |_elapsed| Err(format!("{server}: no answer"));
    tokio::time::timeout(CONNECT_WITHIN + CONNECT_WITHIN / 10, connecting)
        .await
        .unwrap_or_else(late)
}
