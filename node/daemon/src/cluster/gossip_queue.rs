//! The queue of gossip messages that have arrived, with counters for dropped ones.

use chitchat::Chitchat;
use data_encoding::BASE64;
use parking_lot::Mutex;
use protocol::{formats::report::SignedReport, types::id::PeerId};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use tokio::sync::mpsc;

/// Maximum number of queued messages. Further ones are dropped, as on a lossy network.
pub(crate) const WAITING_MAX: usize = 256;

/// The key under which a peer's report is gossiped.
pub(crate) const REPORT: &str = "report";

pub(crate) type Incoming = mpsc::Sender<(PeerId, Vec<u8>)>;

#[derive(Default)]
pub(crate) struct Gossip {
    pub(crate) incoming: Mutex<Option<Incoming>>,
    pub(crate) chitchat: Mutex<Option<Arc<tokio::sync::Mutex<Chitchat>>>>,
    pub(crate) report: Mutex<Option<String>>,
    pub(crate) pace: Mutex<protocol_gossip::pace::Pace>,
    /// Messages dropped because the queue was full.
    pub(crate) dropped: AtomicU64,
    pub(crate) malformed: AtomicU64,
    /// How often the chitchat task was restarted.
    pub(crate) restarts: AtomicU64,
}

impl Gossip {
    pub(crate) fn receive(&self, from: PeerId, message: Vec<u8>) {
        let incoming = self.incoming.lock().clone();
        if incoming.is_none_or(|incoming| incoming.try_send((from, message)).is_err()) {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts a message or report that could not be read.
    pub(crate) fn malformed(&self, from: PeerId) {
        let total = self.malformed.fetch_add(1, Ordering::Relaxed) + 1;
        // Logs the 1st, 2nd, 4th, 8th, … message, so that a faulty peer cannot flood the log.
        if total.is_power_of_two() {
            tracing::warn!(reason = "gossip_malformed", %from, total, "malformed gossip was dropped");
        }
    }

    pub(crate) async fn publish(&self, report: &SignedReport) {
        let text = BASE64.encode(&report.encode());
        *self.report.lock() = Some(text.clone());
        let chitchat = self.chitchat.lock().clone();
        if let Some(chitchat) = chitchat {
            chitchat.lock().await.self_node_state().set(REPORT, text);
        }
    }
}
