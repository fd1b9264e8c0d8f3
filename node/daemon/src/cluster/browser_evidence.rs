//! Reads evidence for a browser that has signed an order.

use super::evidence_reading::{ordered_incident, summary_of, text_of};
use crate::context::Daemon;
use node_api::{Exit, Failure, peer_messages::PeerRequest, views::EvidenceTextView};
use protocol::{record::operator_command::SignedOrder, types::refusal::Refusal};

/// The order is in the audit log first.
pub(crate) async fn read_as_ordered(
    daemon: &Daemon,
    order: SignedOrder,
) -> Result<EvidenceTextView, Failure> {
    let id = ordered_incident(daemon, daemon.me, &order)
        .map_err(|denied| Failure::new(Exit::NotAllowed, denied.to_string()))?;
    let (summary, now) = (summary_of(daemon, id)?, daemon.log_now());
    // The audit log shows the signature to others, who must not use it again.
    {
        let mut shown = daemon.evidence.shown.lock();
        shown.retain(|_, expires| now <= *expires);
        if shown.insert(order.order.nonce, order.order.expires).is_some() {
            return Err(Refusal::OrderSpent.into());
        }
    }
    crate::control::commit::give_order(daemon, order.clone()).await?;
    text_of(daemon, id, &summary, &PeerRequest::OrderedEvidence { hash: summary.hash, order }).await
}
