//! What the page of a service needs from other hosts.

use async_trait::async_trait;
use node_api::{
    Failure,
    views::service::{LogEnd, ServiceAnswers},
};
use protocol::{history::Period, record::log_request::SignedLogRequest, types::id::PeerId};
use std::time::Duration;

/// Asks hosts about their services.
#[async_trait]
pub trait ServiceHosts: Send + Sync {
    /// `None` without an answer in this time.
    async fn service(
        &self,
        question: (PeerId, String, Period),
        within: Duration,
    ) -> Option<ServiceAnswers>;

    async fn read_log(&self, signed: SignedLogRequest) -> Result<Vec<LogEnd>, Failure>;
}
