//! The background task of the audit log: writes new entries, collects checkpoints and fills gaps.

use super::{checkpoints, repair};
use crate::audit::checkpoints::AuditLog;
use node_api::Failure;
use protocol::agent::alarms::state::Alarm;
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

/// The pause after a write, so that a burst of actions needs few disk flushes.
const PAUSE: Duration = Duration::from_millis(500);

/// How often a stream of rejections is written, and voters compare their logs.
const EVERY: Duration = Duration::from_secs(30);

/// Other hosts compare in every tenth round, because there can be thousands of them.
const MEMBER_ROUNDS: u64 = 10;

pub(crate) async fn run(log: Arc<AuditLog>) {
    let actions = async {
        loop {
            report(&log, write_actions(&log).await);
            update_alarm(&log);
            sleep(PAUSE).await;
            // A failed write is repeated after the timeout.
            timeout(EVERY, log.audit.has_actions.notified()).await.unwrap_or_default();
        }
    };
    // The first one after a quiet time may be the last thing that happens before a crash.
    let rejections = async {
        loop {
            log.audit.has_rejections.notified().await;
            if let Err(error) = write_rejections(&log).await {
                report(&log, Err(error));
                log.audit.has_rejections.notify_one();
            }
            sleep(EVERY).await;
        }
    };
    let rounds = async {
        for round in 0..=u64::MAX {
            sleep(EVERY).await;
            let is_full = round.is_multiple_of(MEMBER_ROUNDS);
            if let Err(error) = run_round(&log, is_full).await {
                report(&log, Err(error));
            }
        }
    };
    log.stop.run_until_cancelled(async { tokio::join!(actions, rejections, rounds) }).await;
    report(&log, write_actions(&log).await.and(write_rejections(&log).await));
}

async fn run_round(log: &AuditLog, is_full: bool) -> Result<(), Failure> {
    if log.agent.has_slice() {
        return Ok(());
    }
    if is_full || log.trust.chain().may_vote(log.me) {
        checkpoints::collect(log).await?;
    }
    if is_full {
        repair::fill_gap(log).await?;
    }
    Ok(())
}

/// Notifies people of a conflict. Only voters do, because thousands of hosts can have the same one.
fn update_alarm(log: &AuditLog) {
    let conflict = log.audit.pending().conflict.clone();
    let message = conflict
        .filter(|_| log.trust.chain().may_vote(log.me))
        .map(|conflict| format!("{conflict}: run `hearten audit verify`"));
    log.agent.lock().set_alarm(Alarm::AuditConflict, message);
}

fn report(log: &AuditLog, written: Result<(), Failure>) {
    let error = written.err().map(|failure| failure.message);
    let before = std::mem::replace(&mut log.audit.pending().write_error, error.clone());
    if let Some(error) = error.filter(|_| before.is_none()) {
        tracing::warn!(error, "could not write the audit log; will try again");
    }
}

pub(super) async fn write_actions(log: &AuditLog) -> Result<(), Failure> {
    let _writing = log.audit.writing.lock().await;
    let (queued, changes, index) = {
        let agent = log.agent.lock();
        let ledger = agent.ledger();
        // A slice has no actions. The gap is filled when a command needs them.
        if ledger.is_slice() {
            return Ok(());
        }
        let index = if agent.is_start_in_ledger() { u64::MAX } else { ledger.position().index };
        (log.audit.take_actions(), ledger.changes().clone(), index)
    };
    log.audit.with_archive(move |archive| archive.append_actions(&queued, &changes, index)).await
}

pub(super) async fn write_rejections(log: &AuditLog) -> Result<(), Failure> {
    let (recorder, index) = (Arc::clone(&log.audit), *log.applied.borrow());
    let writing = log.audit.with_archive(move |archive| {
        let rejections = std::mem::take(&mut recorder.pending().rejections);
        if let Err(error) = archive.append_rejections(rejections.oldest_first(), index) {
            // This only loses the rejections that arrived during the attempt.
            recorder.pending().rejections = rejections;
            return Err(error);
        }
        archive.save()
    });
    writing.await
}
