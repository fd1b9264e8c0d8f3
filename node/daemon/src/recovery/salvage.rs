//! Lets the only voter continue after its store was damaged. No other host could send it the log.
//!
//! This needs no new epoch: no other host can lead, so there cannot be a second history.

use super::switch::{self, Switch};
use crate::{lifecycle::start_counter, storage::mesh_memory};
use consensus::{Consensus, OpenError, Opening, Options, Salvaged, Wire};
use node_agent::clock::Clock;
use node_net::Contacts;
use node_setup::data_dir;
use protocol::{
    ledger::{Ledger, apply::recovery::Recovery},
    record::trust_document::TrustChain,
    types::id::PeerId,
};
use std::{path::Path, sync::Arc};

/// Opens the Raft store, and salvages it if necessary. Also returns a message if records may be lost.
pub(crate) async fn open_store(
    data: &Path,
    me: PeerId,
    (trust, replica): (&TrustChain, &Ledger),
    options: Options,
    wire: Arc<dyn Wire>,
) -> anyhow::Result<(Consensus, Opening, Option<String>)> {
    let store = data_dir::store_path(data);
    let careful = Options { keeps_damaged_store: votes_alone(data, me, trust), ..options.clone() };
    let mut opened = Consensus::open(&store, me, careful, Arc::clone(&wire)).await;
    let mut loss = None;
    if let Err(OpenError::Damaged { why, .. }) = &opened {
        tracing::error!(%why, "the store of the only voter is damaged; salvaging it");
        loss = salvage(data, me, trust, replica)?;
        opened = Consensus::open(&store, me, options, wire).await;
    }
    let (consensus, opening) = opened?;
    Ok((consensus, opening, loss))
}

/// If two hosts may vote, only one of them does, except for a moment after a third one was demoted.
fn votes_alone(data: &Path, me: PeerId, trust: &TrustChain) -> bool {
    match trust.voters().len() {
        1 => trust.may_vote(me),
        2 => trust.may_vote(me) && mesh_memory::load(data).voters.keys().eq([&me]),
        _ => false,
    }
}

fn salvage(
    data: &Path,
    me: PeerId,
    trust: &TrustChain,
    replica: &Ledger,
) -> anyhow::Result<Option<String>> {
    let Salvaged { mut ledger, is_complete } =
        consensus::salvage(&data_dir::store_path(data), replica.clone())?;
    // A host that still waits for `hearten recover` has a store that was never in a group.
    if ledger.mesh().is_none() || start_counter::is_restored(data, &ledger, me) {
        tracing::error!("nothing can be salvaged: see `hearten help backup`");
        return Ok(None);
    }
    let (reached, last_at) = (ledger.position(), ledger.last_at());
    tracing::warn!(index = reached.index, %last_at, is_complete, "salvaged the store");
    let mut loss = None;
    if !is_complete {
        // Another host may have seen a lost revision. It runs no older one until a new epoch starts.
        let first = if ledger.roster().members().count() > 1 {
            "run `hearten recover --yes --force` on this host, "
        } else {
            ""
        };
        loss = Some(format!(
            "changes after {last_at} may be lost: {first}check the disk, the documents and the open incidents, then run `hearten unfreeze`"
        ));
        ledger.recover(Recovery {
            trust: trust.clone(),
            reached,
            endorsed: Vec::new(),
            at: Clock::start().wall(),
            host: me,
            reason: format!("the damaged store was salvaged up to {last_at}"),
        });
    }
    Switch { trust: trust.clone(), ledger: Some(ledger), contacts: Contacts::new() }
        .prepare(data)?;
    switch::finish(data, me)?;
    Ok(loss)
}
