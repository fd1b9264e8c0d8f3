//! Puts converted data into a data directory whose agent has never run.

use super::switch::{self, Switch};
use crate::{checks::anomaly_store, storage::saved_state};
use node_net::Contacts;
use node_setup::SetupError;
use protocol::{
    anomaly::CheckModels, ledger::Ledger, record::trust_document::TrustChain, types::id::PeerId,
};
use std::path::Path;

/// Makes this host the only voter of a Raft group that starts with this ledger.
pub fn install(data: &Path, me: PeerId, trust: TrustChain, ledger: Ledger) -> anyhow::Result<()> {
    Switch { trust, ledger: Some(ledger), contacts: Contacts::new() }.prepare(data)?;
    switch::finish(data, me)
}

pub fn install_models(data: &Path, models: &CheckModels) -> Result<(), SetupError> {
    saved_state::save(data, anomaly_store::FILE, models).map_err(SetupError::file(data))
}
