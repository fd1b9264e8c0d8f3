//! Copies signed actions from other hosts: for a host that has missed some, or whose file is damaged.
//!
//! The other host doesn't have to be trusted. Its entries must lead to a hash that this host knows.

use super::{
    archive::{ACTIONS, REJECTIONS, State},
    chain_file::{self, Reader},
    checkpoints,
};
use crate::audit::checkpoints::AuditLog;
use node_api::{
    Answer, Failure,
    peer_messages::{PeerRequest, PeerResponse},
    views::{audit::RepairView, envelope::SCHEMA},
};
use node_disk::durable_file;
use node_system::facts::filesystems;
use protocol::{
    ledger::changes::Changes,
    types::{hash_chain::Head, id::PeerId},
};
use std::{fs::File, io, time::Duration};

/// The new file, until it is complete.
const PARTIAL: &str = "actions.partial";

/// How much of the file one answer contains.
const PAGE_BYTES: u64 = 256 << 10;

/// How many hosts are tried. No Raft group has more voters.
const SOURCES_MAX: usize = 7;

/// Time limit for the copy from one host.
const COPY_WITHIN: Duration = Duration::from_secs(120);

/// Answers another host with a part of the file.
pub(crate) async fn page(log: &AuditLog, offset: u64) -> Result<PeerResponse, Failure> {
    let _serving = log.audit.serving.lock().await;
    let path = log.audit.folder.join(ACTIONS);
    let reading = log.audit.blocking(move || {
        let (mut reader, mut links) = (Reader::open(&path, offset)?, Vec::new());
        while reader.offset - offset < PAGE_BYTES
            && let Some(line) = reader.line()?
        {
            links.extend(line);
        }
        Ok(PeerResponse::AuditActions { links, next: reader.offset })
    });
    reading.await
}

/// Gets the entries that left the ledger before this host saw them. If no host has them, the gap
/// stays, and `hearten audit verify` reports it.
pub(super) async fn fill_gap(log: &AuditLog) -> Result<(), Failure> {
    let _writing = log.audit.writing.lock().await;
    let state = log.audit.with_archive(|archive| Ok(archive.state.clone())).await?;
    let Some(before_gap) = state.gap_after.filter(|_| state.conflict.is_none()) else {
        return Ok(());
    };
    let changes = log.agent.lock().ledger().changes().clone();
    if changes.head().number < state.actions.number {
        return Ok(());
    }
    let continues = match copy(log, &changes, [before_gap, state.actions]).await {
        Ok(continues) => continues,
        Err(error) => {
            tracing::warn!(%error, "the audit log of this host lacks older entries");
            return Ok(());
        }
    };
    let replacing = log.audit.with_archive(move |archive| {
        if continues {
            std::fs::rename(archive.folder.join(PARTIAL), archive.folder.join(ACTIONS))?;
            (archive.state.actions, archive.state.gap_after) = (changes.head(), None);
        } else {
            archive.note_conflict(
                "older entries of the mesh contradict those of this host".to_owned(),
            );
        }
        archive.save()
    });
    replacing.await
}

/// `hearten audit repair`: sets the files aside, and continues with the log that most voters sign.
pub(crate) async fn repair(log: &AuditLog) -> Answer {
    let _writing = log.audit.writing.lock().await;
    let (changes, index) = {
        let agent = log.agent.lock();
        (agent.ledger().changes().clone(), agent.ledger().position().index)
    };
    let head = changes.head();
    if !checkpoints::is_confirmed(log, head, index).await {
        return Err(Failure::unavailable(
            "nothing was changed, because most voters are down or have another log than this host: see `hearten help audit`",
        ));
    }
    copy(log, &changes, [head; 2]).await?;
    let aside = log.audit.folder.join(format!("before-repair-{}", log.clock.now().wall.millis()));
    let replacing = log.audit.with_archive(move |archive| {
        durable_file::create_private_dir(&aside)?;
        let state = serde_json::to_vec(&archive.state)?;
        durable_file::write_durably(&aside.join("state.json"), &state, durable_file::PRIVATE)?;
        for name in REJECTIONS.into_iter().chain([ACTIONS]) {
            if archive.folder.join(name).try_exists()? {
                std::fs::rename(archive.folder.join(name), aside.join(name))?;
            }
        }
        File::open(&aside)?.sync_all()?;
        std::fs::rename(archive.folder.join(PARTIAL), archive.folder.join(ACTIONS))?;
        archive.state = State { actions: head, ..State::default() };
        archive.save().map(|()| aside.display().to_string())
    });
    let aside = replacing.await?;
    // The writer then ends the alarm.
    log.audit.has_actions.notify_one();
    tracing::warn!(aside, "the audit log of this host was replaced");
    Ok(serde_json::json!(RepairView { schema: SCHEMA, actions: head.number, old_files: aside }))
}

/// Writes the whole chain of `changes` to [`PARTIAL`]. Returns whether it contains `known`.
async fn copy(log: &AuditLog, changes: &Changes, known: [Head; 2]) -> Result<bool, Failure> {
    let trust = log.trust.chain();
    let mut sources: Vec<PeerId> = log.book.entries().keys().copied().collect();
    sources.retain(|peer| *peer != log.me);
    sources.sort_by_key(|peer| !trust.may_vote(*peer));
    let mut reasons = Vec::new();
    for source in [log.me].into_iter().chain(sources.into_iter().take(SOURCES_MAX)) {
        let reason =
            match tokio::time::timeout(COPY_WITHIN, copy_from(log, source, changes, known)).await {
                Ok(Ok(contains)) => return Ok(contains),
                Ok(Err(failure)) => failure.message,
                Err(_elapsed) => "it is too slow".to_owned(),
            };
        reasons.push(format!("{}: {reason}", log.agent.lock().ledger().roster().name(source)));
    }
    remove_partial(log).await?;
    Err(Failure::unavailable(format!(
        "no host sent a complete audit log ({}): start the other voters, or copy audit/{ACTIONS} from a backup",
        reasons.join("; ")
    )))
}

async fn remove_partial(log: &AuditLog) -> Result<(), Failure> {
    let path = log.audit.folder.join(PARTIAL);
    log.audit
        .blocking(move || if path.try_exists()? { std::fs::remove_file(path) } else { Ok(()) })
        .await
}

async fn copy_from(
    log: &AuditLog,
    source: PeerId,
    changes: &Changes,
    known: [Head; 2],
) -> Result<bool, Failure> {
    remove_partial(log).await?;
    // Invented entries are only noticed at the end, so they must not fill the disk. The file needs
    // about twice as many bytes as the memory.
    let folder = log.audit.folder.clone();
    let space =
        log.audit.blocking(move || filesystems::space(&folder).map_err(io::Error::other)).await?;
    let mut room = usize::try_from(space.available_bytes / 8).unwrap_or(usize::MAX);
    let in_ledger = changes.after(0).next().map_or(0, |oldest| oldest.number);
    let (mut head, mut offset, mut contains) = (Head::default(), 0, true);
    while head != changes.head() {
        let links: Vec<_> = if head.number + 1 >= in_ledger {
            changes.after(head.number).map(|link| (**link).clone()).collect()
        } else {
            let answer = if source == log.me {
                page(log, offset).await?
            } else {
                let request = PeerRequest::AuditActions { offset };
                checkpoints::ask(log, source, &request).await.map_err(Failure::unavailable)?
            };
            let PeerResponse::AuditActions { links, next } = answer else {
                return Err(Failure::unavailable("it sent an unexpected answer"));
            };
            offset = next;
            links.into_iter().take_while(|link| link.number < in_ledger).collect()
        };
        let broken = |head: Head| {
            Failure::unavailable(format!("entry {} is missing or differs", head.number + 1))
        };
        if links.is_empty() {
            return Err(broken(head));
        }
        for link in &links {
            if !link.follows(head) || !link.is_intact() {
                return Err(broken(head));
            }
            let rest = room.checked_sub(link.entry.size_bytes());
            room = rest.ok_or_else(|| {
                Failure::unavailable("its log is too large for the free disk space")
            })?;
            head = link.head();
            contains &= known.iter().all(|one| one.number != head.number || *one == head);
        }
        let path = log.audit.folder.join(PARTIAL);
        log.audit.blocking(move || chain_file::append(&path, &links)).await?;
    }
    Ok(contains)
}
