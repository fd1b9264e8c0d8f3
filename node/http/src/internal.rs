//! What only Hearten's own agent gives the HTTP server. The released [`Backend`](crate::backend::Backend) stays as it is.

pub use crate::web::{phones::internal::serve_phones, routes::internal::web_routes};

use async_trait::async_trait;
use node_api::{
    Failure,
    internal::{LogEnd, ServiceAnswers},
};
use protocol::{history::Period, internal::SignedLogRequest, types::id::PeerId};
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
