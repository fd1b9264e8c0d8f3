//! Creates the join token for a step that replaces its host.

use crate::context::Daemon;
use node_net::identity::Token;
use protocol::{
    agent::WorkOrder,
    record::{Record, token::TokenId},
    types::refusal::Refusal,
};
use zeroize::Zeroizing;

/// Returns the token when the log has its public key. The secret never enters the log.
pub(crate) async fn create(daemon: &Daemon, order: &WorkOrder) -> Result<String, Refusal> {
    let (incident, attempt, trust) = (order.incident, order.attempt, daemon.trust.chain());
    let seed: Zeroizing<[u8; 32]> = Zeroizing::new(rand::random());
    let token = Token::create(rand::random(), *seed, trust.mesh_id(), trust.newest().trust.version);
    let addresses: Vec<_> = {
        let agent = daemon.agent();
        let ledger = agent.ledger();
        let target = ledger.incidents().get(&incident).map(|one| one.latest_target());
        agent.context().join_addresses(target)
    };
    let (id, verifying_key) = (TokenId(token.id()), token.verifying_key());
    let record = Record::ReplacementOffered { incident, attempt, token: id, verifying_key };
    let (_, outcome) = crate::control::commit::commit(daemon, record).await.map_err(|failure| {
        Refusal::Misassigned { why: format!("the join token was not stored: {failure}") }
    })?;
    outcome?;
    Ok(token.with_all_addresses(addresses).text().to_string())
}
