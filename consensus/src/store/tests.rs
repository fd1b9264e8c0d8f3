//! Tests of the whole store: openraft's test suite, crashes, damaged files and outdated files.

use super::*;
use crate::raft_types::{Group, LogEntry, LogId, StorageError, Vote};
use openraft::{
    CommittedLeaderId, EntryPayload, RaftLogReader, RaftSnapshotBuilder,
    storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine},
    testing::{StoreBuilder, Suite},
};
use protocol_records::{Entry, Record};
use protocol_types::{id::IncidentId, time::Timestamp};
use std::{collections::BTreeSet, os::unix::fs::FileExt};
use tempfile::TempDir;

struct Builder;

impl StoreBuilder<Group, Log, Machine, TempDir> for Builder {
    async fn build(&self) -> Result<(TempDir, Log, Machine), StorageError> {
        let dir = tempfile::tempdir().unwrap();
        // openraft's suite writes logs with gaps. Raft itself never does.
        let store = open_with(&dir.path().join("raft"), me(), false, &Options::default()).unwrap();
        Ok((dir, store.log, store.machine))
    }
}

#[test]
#[ignore = "slow"]
fn openraft_storage_test_suite_passes() {
    Suite::test_all(Builder).unwrap();
}

pub(super) fn me() -> PeerId {
    PeerId::from_random(42)
}

pub(super) fn id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term, 1), index)
}

pub(super) fn entry(term: u64, index: u64, bytes: usize) -> LogEntry {
    let record = Record::HandedOver { incident: IncidentId(1), reason: "x".repeat(bytes) };
    let record = Entry { at: Timestamp::default(), by: me(), term, record };
    LogEntry { log_id: id(term, index), payload: EntryPayload::Normal(record) }
}

/// Creates a store with a vote, entries 0..=20, a commit index and a snapshot at 10. Entries 0..=5
/// are purged. The store is dropped without `stop`.
async fn used(dir: &Path) -> RaftId {
    let Store { raft_id, mut log, mut machine, .. } = open(dir, me(), &Options::default()).unwrap();
    log.save_vote(&Vote::new_committed(3, 1)).await.unwrap();
    let entries: Vec<_> = (0..=20).map(|index| entry(3, index, 10_000)).collect();
    log.blocking_append(entries.clone()).await.unwrap();
    log.save_committed(Some(id(3, 15))).await.unwrap();
    machine.apply(entries.into_iter().take(11)).await.unwrap();
    machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    log.purge(id(3, 5)).await.unwrap();
    drop((log, machine));
    raft_id
}

pub(super) fn reopen(dir: &Path) -> Store {
    open(dir, me(), &Options::default()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_state_is_intact_after_reopening() {
    let dir = TempDir::new().unwrap();
    let dir = dir.path().join("raft");
    let raft_id = used(&dir).await;
    let mut store = reopen(&dir);
    assert_eq!(store.opening, Opening::Resumed);
    assert_eq!(store.raft_id, raft_id);
    assert_eq!(store.log.read_vote().await.unwrap(), Some(Vote::new_committed(3, 1)));
    assert_eq!(store.log.read_committed().await.unwrap(), Some(id(3, 15)));
    let state = store.log.get_log_state().await.unwrap();
    assert_eq!(state.last_purged_log_id, Some(id(3, 5)));
    assert_eq!(state.last_log_id, Some(id(3, 20)));
    let found = store.log.try_get_log_entries(0..100).await.unwrap();
    assert_eq!(found, (6..=20).map(|index| entry(3, index, 10_000)).collect::<Vec<_>>());
    let (applied, _) = store.machine.applied_state().await.unwrap();
    assert_eq!(applied, Some(id(3, 10)));
    let snapshot = store.machine.get_current_snapshot().await.unwrap().unwrap();
    assert_eq!(snapshot.meta.last_log_id, Some(id(3, 10)));
    // Overwritten entries stay overwritten after a restart.
    store.log.save_vote(&Vote::new_committed(4, 2)).await.unwrap();
    store.log.truncate(id(3, 18)).await.unwrap();
    store.log.blocking_append([entry(4, 18, 1)]).await.unwrap();
    drop(store);
    let mut store = reopen(&dir);
    assert_eq!(store.opening, Opening::Resumed);
    assert_eq!(store.log.get_log_state().await.unwrap().last_log_id, Some(id(4, 18)));
}

#[tokio::test(flavor = "multi_thread")]
async fn sled_is_not_started_before_the_first_write() {
    let parent = TempDir::new().unwrap();
    let dir = parent.path().join("raft");
    let mut store = reopen(&dir);
    assert_eq!(store.log.read_vote().await.unwrap(), None);
    store.log.stop().await.unwrap();
    let raft_id = store.raft_id;
    drop(store);
    assert!(is_absent(&dir.join("log")).unwrap());
    assert_eq!(used(&dir).await, raft_id);
    assert_eq!(reopen(&dir).opening, Opening::Resumed);
}

#[tokio::test(flavor = "multi_thread")]
async fn large_entries_create_no_sled_blob_files() {
    let dir = TempDir::new().unwrap();
    let dir = dir.path().join("raft");
    let mut store = reopen(&dir);
    store.log.save_vote(&Vote::new(3, 1)).await.unwrap();
    for index in 0..8 {
        store.log.blocking_append([entry(3, index, 1_000_000)]).await.unwrap();
    }
    // The vote is rewritten often. The leaf that it shares with the log must not grow.
    for term in 4..40 {
        store.log.save_vote(&Vote::new(term, 1)).await.unwrap();
    }
    drop(store);
    let mut store = reopen(&dir);
    assert_eq!(store.log.try_get_log_entries(0..9).await.unwrap().len(), 8);
    let blobs = fs::read_dir(dir.join("log/blobs")).unwrap();
    assert_eq!(blobs.count(), 0);
}

/// Damages the files of a store and opens it. Checks that the result is either the complete store
/// or a new, empty one with a new id.
async fn damaged(what: &str, damage: impl FnOnce(&Path)) -> Opening {
    let parent = TempDir::new().unwrap();
    let dir = parent.path().join("raft");
    let raft_id = used(&dir).await;
    let lock = lock(&dir).unwrap();
    damage(&dir);
    drop(lock);
    let mut store = reopen(&dir);
    let state = store.log.get_log_state().await.unwrap();
    match &store.opening {
        Opening::Resumed => {
            assert_eq!(store.raft_id, raft_id, "{what}");
            assert_eq!(store.log.read_vote().await.unwrap(), Some(Vote::new_committed(3, 1)));
            assert_eq!(state.last_log_id, Some(id(3, 20)), "{what}");
            let found = store.log.try_get_log_entries(6..100).await.unwrap();
            let written: Vec<_> = (6..=20).map(|index| entry(3, index, 10_000)).collect();
            assert_eq!(found, written, "{what}: wrong data");
            let snapshot = store.machine.get_current_snapshot().await.unwrap().unwrap();
            assert_eq!(snapshot.meta.last_log_id, Some(id(3, 10)), "{what}");
        }
        Opening::Quarantined { moved_to, .. } => {
            assert_ne!(store.raft_id, raft_id, "{what}: a new store must not reuse the old id");
            assert_eq!(state.last_log_id, None, "{what}");
            assert_eq!(store.log.read_vote().await.unwrap(), None, "{what}");
            assert!(moved_to.is_dir(), "{what}");
        }
        Opening::Fresh => panic!("{what}: an existing store was treated as missing"),
    }
    store.opening.clone()
}

pub(super) fn is_quarantined(opening: &Opening) -> bool {
    matches!(opening, Opening::Quarantined { .. })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_byte_never_gives_wrong_data() {
    let mut quarantined = 0;
    for step in 0..24_u64 {
        let opening = damaged(&format!("flip {step}"), |dir| {
            let file = File::options().read(true).write(true).open(dir.join("log/db")).unwrap();
            let at = file.metadata().unwrap().len().min(400_000) * step / 24;
            let mut byte = [0];
            file.read_exact_at(&mut byte, at).unwrap();
            file.write_all_at(&[byte[0] ^ 0x41], at).unwrap();
        })
        .await;
        quarantined += u32::from(is_quarantined(&opening));
    }
    assert!(quarantined > 0, "no flipped byte was ever noticed");
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_or_missing_files_never_yield_wrong_data() {
    for step in 1..6_u64 {
        damaged(&format!("zeroes {step}"), |dir| {
            let file = File::options().write(true).open(dir.join("log/db")).unwrap();
            file.write_all_at(&[0; 4096], 40_000 * step).unwrap();
        })
        .await;
        damaged(&format!("truncation {step}"), |dir| {
            let file = File::options().write(true).open(dir.join("log/db")).unwrap();
            file.set_len(30_000 * step).unwrap();
        })
        .await;
    }
    // sled recreates its settings file. It contains none of our data.
    damaged("without sled's settings", |dir| fs::remove_file(dir.join("log/conf")).unwrap()).await;
    for name in ["log/db", "witness", "FORMAT", "log", "snapshots"] {
        let opening = damaged(&format!("without {name}"), |dir| {
            let path = dir.join(name);
            if path.is_dir() {
                fs::remove_dir_all(path).unwrap();
            } else {
                fs::remove_file(path).unwrap();
            }
        })
        .await;
        assert!(is_quarantined(&opening), "without {name}: {opening:?}");
    }
    let opening = damaged("an emptied log", |dir| {
        fs::remove_dir_all(dir.join("log")).unwrap();
        fs::create_dir(dir.join("log")).unwrap();
    })
    .await;
    assert!(is_quarantined(&opening));
    let opening = damaged("a flipped snapshot", |dir| {
        let path = fs::read_dir(dir.join("snapshots")).unwrap().next().unwrap().unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(&path, bytes).unwrap();
    })
    .await;
    assert!(is_quarantined(&opening));
}

#[tokio::test(flavor = "multi_thread")]
async fn store_with_a_bad_sector_is_quarantined() {
    for name in ["FORMAT", "wal"] {
        let opening = damaged(&format!("a bad sector in {name}"), |dir| {
            // Reading the start of this file fails like a bad sector.
            fs::remove_file(dir.join(name)).unwrap();
            std::os::unix::fs::symlink("/proc/self/mem", dir.join(name)).unwrap();
        })
        .await;
        assert!(is_quarantined(&opening), "{name}: {opening:?}");
    }
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for name in fs::read_dir(from).unwrap() {
        let path = name.unwrap().path();
        let target = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy(&path, &target);
        } else {
            fs::copy(&path, &target).unwrap();
        }
    }
}

/// Copies sled's files, continues to write, and then restores the old copy.
async fn outdated(further: impl AsyncFnOnce(&mut Log)) -> Opening {
    let parent = TempDir::new().unwrap();
    let dir = parent.path().join("raft");
    let old = parent.path().join("old");
    used(&dir).await;
    drop(lock(&dir).unwrap());
    copy(&dir.join("log"), &old);
    let mut store = reopen(&dir);
    further(&mut store.log).await;
    drop(store);
    // The writer may still be running. It has finished when the lock is free.
    let lock = lock(&dir).unwrap();
    fs::remove_dir_all(dir.join("log")).unwrap();
    copy(&old, &dir.join("log"));
    drop(lock);
    reopen(&dir).opening
}

#[tokio::test(flavor = "multi_thread")]
async fn store_older_than_its_witness_is_quarantined() {
    let opening = outdated(async |log| log.save_vote(&Vote::new(9, 2)).await.unwrap()).await;
    assert!(is_quarantined(&opening), "a vote was lost: {opening:?}");
    let append = async |log: &mut Log| log.blocking_append([entry(3, 21, 1)]).await.unwrap();
    let opening = outdated(append).await;
    assert!(is_quarantined(&opening), "an entry was lost: {opening:?}");
    let opening = outdated(async |_: &mut Log| ()).await;
    assert_eq!(opening, Opening::Resumed, "nothing was lost");
}

#[tokio::test(flavor = "multi_thread")]
async fn store_of_another_host_or_newer_format_is_refused_unchanged() {
    let parent = TempDir::new().unwrap();
    let dir = parent.path().join("raft");
    let raft_id = used(&dir).await;
    let other = PeerId::from_random(43);
    let refused = open(&dir, other, &Options::default());
    assert!(matches!(refused, Err(OpenError::OtherPeer { found, .. }) if found == me()));
    format::write(&dir, 2).unwrap();
    let refused = open(&dir, me(), &Options::default());
    assert!(matches!(refused, Err(OpenError::NewerFormat { found: 2, supported: 1, .. })));
    format::write(&dir, 1).unwrap();
    assert_eq!(reopen(&dir).raft_id, raft_id);
    let names: BTreeSet<_> =
        fs::read_dir(parent.path()).unwrap().map(|name| name.unwrap().file_name()).collect();
    assert_eq!(names, BTreeSet::from(["raft".into(), "raft.lock".into()]));
}

#[tokio::test(flavor = "multi_thread")]
async fn store_cannot_be_opened_twice_at_once() {
    let parent = TempDir::new().unwrap();
    let dir = parent.path().join("raft");
    let held = reopen(&dir);
    assert!(matches!(open(&dir, me(), &Options::default()), Err(OpenError::Busy { .. })));
    drop(held);
    assert_eq!(reopen(&dir).opening, Opening::Resumed);
}

#[test]
fn locked_file_of_sled_is_not_taken_for_damage() {
    let dir = TempDir::new().unwrap();
    let open = || sled_log::SledLog::open(dir.path(), true, tempfile::tempfile().unwrap().into());
    let held = File::create(dir.path().join("db")).unwrap();
    held.lock().unwrap();
    assert!(matches!(open(), Err(Fault::Busy(_))));
    held.unlock().unwrap();
    open().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn half_created_store_is_discarded_after_a_crash() {
    let parent = TempDir::new().unwrap();
    let dir = parent.path().join("raft");
    fs::create_dir_all(beside(&dir, "new").join("log")).unwrap();
    format::write(&beside(&dir, "new"), 1).unwrap();
    assert_eq!(reopen(&dir).opening, Opening::Fresh);
    assert!(!beside(&dir, "new").exists());
}
