//! The released functions about a stored `Notifier`.

use crate::{http_client::HttpClient, notifiers, secrets::Secrets};
use protocol::{
    agent::{DeliveryError, Notification},
    document::Notifier,
};
use tokio_util::sync::CancellationToken;

/// Sends a notification and returns the receiver's answer.
pub async fn send(
    http: &HttpClient,
    secrets: &Secrets,
    notifier: &Notifier,
    message: &Notification,
    cancel: &CancellationToken,
) -> Result<String, DeliveryError> {
    notifiers::send_spec(http, secrets, &notifier.to_spec(), message, cancel).await
}
