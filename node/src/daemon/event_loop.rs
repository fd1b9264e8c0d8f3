//! The event loop: passes one input at a time to the agent and starts the resulting outputs.

use super::effects;
use crate::{cluster::voter_search, daemon::context::Daemon, setup::known_hosts};
use consensus::run_blocking;
use protocol::agent::{Input, TICK};
use std::sync::{Arc, atomic::Ordering};
use tokio::sync::mpsc;

/// Runs until the agent stops.
pub(super) async fn drive(daemon: Arc<Daemon>, mut inputs: mpsc::Receiver<Input>) {
    loop {
        let sleep = {
            let now = daemon.now();
            daemon.agent().sleep(now).min(daemon.clock.until_next(TICK))
        };
        let input = tokio::select! {
            () = daemon.stop.cancelled() => return,
            input = inputs.recv() => match input {
                Some(input) => input,
                None => return,
            },
            () = tokio::time::sleep(sleep) => Input::Tick,
        };
        let now = daemon.now();
        let (outputs, changed) = {
            let mut agent = daemon.agent();
            let before = agent.ledger().position();
            let onlooker = daemon.ground.onlooker.as_ref();
            let seen = onlooker.map(|onlooker| (onlooker, input.clone()));
            let outputs = agent.handle(now, input);
            if let Some((onlooker, input)) = seen {
                onlooker.stepped(&agent, &input, &outputs);
            }
            let position = agent.ledger().position();
            if position != before {
                daemon.applied.send_replace(position.index);
                daemon.audit.observe(agent.ledger().changes());
            }
            let changed = (position != before).then(|| {
                let trust = agent.ledger().mesh().map(|mesh| &mesh.trust);
                let pinned = daemon.trust.chain();
                trust.filter(|trust| **trust != *pinned).cloned()
            });
            (outputs, changed)
        };
        let millis = u64::try_from(now.mono.as_millis()).unwrap_or(u64::MAX);
        daemon.last_loop_at.store(millis, Ordering::Relaxed);
        if let Some(trust) = changed {
            if let Some(trust) = trust {
                voter_search::pin(&daemon, trust).await;
            }
            let (trust, known) = (daemon.trust.chain(), daemon.book.entries());
            let book = voter_search::contacts(daemon.agent().ledger(), &trust, &known);
            if *known != book && !book.is_empty() {
                daemon.book.set(book);
                keep_hosts(&daemon);
            }
        }
        for output in outputs {
            effects::carry_out(&daemon, output);
        }
    }
}

fn keep_hosts(daemon: &Arc<Daemon>) {
    let daemon = Arc::clone(daemon);
    let work = daemon.work.clone();
    work.spawn(run_blocking(move || {
        if let Err(error) = known_hosts::store(&daemon.data, &daemon.book.entries()) {
            tracing::warn!(%error, "could not save the addresses and keys of the other hosts");
        }
    }));
}
