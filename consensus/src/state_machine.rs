//! The replicated state machine: the ledger, the last applied log position and the membership.
//!
//! It exists only in memory. After a restart, the peer loads the last snapshot and applies the log
//! entries after it. Readers share the ledger through an [`Arc`]. Applying an entry copies the
//! ledger only if a reader still holds it.

use crate::{
    raft_types::{
        Answer, Group, LogEntry, LogId, SnapshotMeta, State, StorageError, StorageIoError,
        StoredMembership, position,
    },
    store::{
        error::{Fault, FullDisk},
        log::blocking,
        snapshot::{Snapshots, Stored},
    },
};
use openraft::{
    AnyError, EntryPayload, OptionalSend, RaftSnapshotBuilder, Snapshot, storage::RaftStateMachine,
};
use protocol_ledger::Ledger;
use protocol_types::codec;
use std::{io::Cursor, sync::Arc};
use tokio::sync::watch;

/// Applies log entries, and creates and installs snapshots.
#[derive(Debug)]
pub(crate) struct Machine {
    state: watch::Sender<State>,
    snapshots: Arc<Snapshots>,
}

impl Machine {
    /// Starts from the stored snapshot, or with an empty ledger.
    pub(crate) fn new(snapshots: Arc<Snapshots>, stored: Option<&Stored>) -> Result<Self, Fault> {
        let state = match stored {
            Some(stored) => restore(&stored.meta, &stored.data)?,
            None => State::default(),
        };
        Ok(Self { state: watch::Sender::new(state), snapshots })
    }

    pub(crate) fn full_disk(&self) -> FullDisk {
        self.snapshots.full_disk.clone()
    }

    pub(crate) fn follow(&self) -> watch::Receiver<State> {
        self.state.subscribe()
    }
}

fn restore(meta: &SnapshotMeta, data: &[u8]) -> Result<State, Fault> {
    let ledger: Ledger = codec::decode(data)
        .map_err(|error| Fault::damage(format!("reading the ledger from the snapshot: {error}")))?;
    Ok(State {
        ledger: Arc::new(ledger),
        applied: meta.last_log_id,
        membership: meta.last_membership.clone(),
    })
}

fn apply(state: &mut State, entry: LogEntry) -> Answer {
    let at = position(&entry.log_id);
    let ledger = Arc::make_mut(&mut state.ledger);
    let answer = match entry.payload {
        EntryPayload::Blank => {
            ledger.skip(at);
            Answer(None)
        }
        EntryPayload::Normal(entry) => Answer(Some(ledger.apply(at, &entry))),
        EntryPayload::Membership(membership) => {
            ledger.skip(at);
            state.membership = StoredMembership::new(Some(entry.log_id), membership);
            Answer(None)
        }
    };
    state.applied = Some(entry.log_id);
    answer
}

/// Applies the entries that follow the ledger's position, up to the first gap.
pub(crate) fn continued(ledger: Ledger, entries: impl IntoIterator<Item = LogEntry>) -> Ledger {
    let mut state = State { ledger: Arc::new(ledger), ..State::default() };
    for entry in entries {
        let (reached, next) = (state.ledger.position(), position(&entry.log_id));
        if next.index == reached.index + 1 && next.term >= reached.term {
            apply(&mut state, entry);
        }
    }
    Arc::unwrap_or_clone(state.ledger)
}

impl RaftStateMachine<Group> for Machine {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        let state = self.state.borrow();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Answer>, StorageError>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        crate::wait_for_readers(|| Arc::clone(&self.state.borrow().ledger)).await;
        let mut answers = Vec::with_capacity(entries.len());
        self.state.send_modify(|state| {
            answers.extend(entries.into_iter().map(|entry| apply(state, entry)));
        });
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder { state: self.state.borrow().clone(), snapshots: Arc::clone(&self.snapshots) }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let snapshots = Arc::clone(&self.snapshots);
        let kept = meta.clone();
        let state = blocking("installing a snapshot", move || {
            let data = snapshot.into_inner();
            let state = restore(&kept, &data)?;
            snapshots.keep(&kept, &data)?;
            Ok(state)
        })
        .await
        .map_err(|fault| {
            StorageIoError::write_snapshot(Some(meta.signature()), AnyError::new(&fault))
        })?;
        self.state.send_replace(state);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Group>>, StorageError> {
        let snapshots = Arc::clone(&self.snapshots);
        let stored = blocking("reading the snapshot", move || snapshots.load())
            .await
            .map_err(|fault| StorageIoError::read_snapshot(None, AnyError::new(&fault)))?;
        Ok(stored.map(|stored| Snapshot {
            meta: stored.meta,
            snapshot: Box::new(Cursor::new(stored.data)),
        }))
    }
}

/// Writes a snapshot of the state at the time of the request. Meanwhile, the state machine
/// continues.
#[derive(Debug)]
pub(crate) struct Builder {
    state: State,
    snapshots: Arc<Snapshots>,
}

impl RaftSnapshotBuilder<Group> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Group>, StorageError> {
        // openraft uses a builder once. The next entry waits while it holds the ledger.
        let state = std::mem::take(&mut self.state);
        let id = state.applied.map_or_else(|| "0-0".to_owned(), |id| format!("{id}"));
        let meta = SnapshotMeta {
            last_log_id: state.applied,
            last_membership: state.membership,
            // Two snapshots of the same log position can differ in bytes. The random part keeps
            // their chunks apart.
            snapshot_id: format!("{id}-{:016x}", rand::random::<u64>()),
        };
        let snapshots = Arc::clone(&self.snapshots);
        let ledger = state.ledger;
        let kept = meta.clone();
        let data = blocking("building a snapshot", move || {
            let data = codec::encode(ledger.as_ref());
            drop(ledger);
            snapshots.keep(&kept, &data)?;
            Ok(data)
        })
        .await
        .map_err(|fault| {
            StorageIoError::write_snapshot(Some(meta.signature()), AnyError::new(&fault))
        })?;
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(data)) })
    }
}
