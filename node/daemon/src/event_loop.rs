//! The event loop: passes one input at a time to the agent and starts the resulting outputs.

use crate::{
    audit::recorder::Recorder,
    cluster::{
        mesh_secrets::Unsealer,
        voter_search::{self, VoterSearch},
    },
    storage::unsaved_entries::Unsaved,
    test_hooks::TestHooks,
};
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_disk::blocking::run_blocking;
use node_net::{Book, Contacts, identity::PeerKey};
use node_setup::{known_hosts, pinned_trust::PinnedTrust};
use node_system::secrets::MeshSecrets;
use protocol::{
    agent::{Input, Observation, Output, TICK},
    record::Record,
    types::{id::PeerId, verdict::Verdict},
};
use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::sync::{mpsc, watch};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// The agent performs its duties at least once for so many inputs.
const BATCH_MAX: usize = 256;

/// After duties that take longer, they rest for a multiple of that time. Raft and the uplinks share the thread.
const LONG_DUTIES: Duration = Duration::from_millis(2);
const REST_FACTOR: u32 = 20;
const REST_FACTOR_OF_LEADER: u32 = 3;

/// Drives the agent, and announces what it has applied.
pub(crate) struct EventLoop {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) data: PathBuf,
    pub(crate) me: PeerId,
    pub(crate) key: PeerKey,
    pub(crate) mesh_secrets: MeshSecrets,
    pub(crate) work: TaskTracker,
    pub(crate) last_loop_at: Arc<AtomicU64>,
    pub(crate) test_hooks: Arc<TestHooks>,
    pub(crate) unsaved: Arc<Unsaved>,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) book: Arc<Book>,
    pub(crate) uplink: Arc<node_uplinks::uplink::Uplink>,
    pub(crate) applied: watch::Sender<u64>,
    pub(crate) audit: Arc<Recorder>,
    pub(crate) voter_search: Arc<VoterSearch>,
}

/// Runs until the agent stops.
pub(super) async fn drive(
    task: Arc<EventLoop>,
    mut inputs: mpsc::Receiver<Input>,
    carry_out: impl Fn(Output),
) {
    let ended = CancellationToken::new();
    let (data, book) = (&task.data, &task.book);
    let store_hosts = |data: &Path, hosts: &Arc<Contacts>| known_hosts::store(data, hosts);
    task.work.spawn(save_book(data.clone(), book.watch(), store_hosts, ended.clone()));
    task.work.spawn(save_book(
        data.clone(),
        book.watch_routes(),
        known_hosts::store_routes,
        ended.clone(),
    ));
    let _ends_with_this_loop = ended.drop_guard();
    let mut unsealer = Unsealer::new(task.key.clone(), task.mesh_secrets.clone());
    unsealer.update(task.agent.lock().context().own_secrets());
    let (mut batched, mut is_book_stale, mut rests_until) = (0, false, Duration::ZERO);
    loop {
        let now = task.clock.now();
        let rest = rests_until.saturating_sub(now.mono);
        let sleep = if batched > 0 {
            rest
        } else {
            task.agent.lock().sleep(now).min(task.clock.until_next(TICK)).max(rest)
        };
        let input = tokio::select! {
        () = task.stop.cancelled() => return,
        input = inputs.recv() => match input {
            Some(input) => input,
            None => return,
        },
        () = tokio::time::sleep(sleep) => Input::Tick, };
        if let Input::Committed { position, entry } = &input {
            entry.iter().for_each(|entry| task.uplink.call_worker(position.index, &entry.record));
            consensus::wait_for_readers(|| Arc::clone(task.agent.lock().context().shared_ledger()))
                .await;
        }
        let now = task.clock.now();
        batched = if comes_in_floods(&input) && now.mono < rests_until {
            BATCH_MAX - 1
        } else if comes_in_floods(&input) && !inputs.is_empty() {
            (batched + 1) % BATCH_MAX
        } else {
            0
        };
        is_book_stale |= may_change_contacts(&task.book, &input);
        let (outputs, changed) = {
            let mut agent = task.agent.lock();
            agent.set_round_trip(task.uplink.net.extra_round_trip());
            let before = agent.ledger().position();
            let step_observer = task.test_hooks.step_observer().as_ref();
            let seen = step_observer.map(|step_observer| (step_observer, input.clone()));
            let is_restored = matches!(input, Input::Restored(_));
            let is_tick = matches!(input, Input::Tick);
            let committed = if let Input::Committed { position, entry } = &input {
                Some((*position, entry.clone()))
            } else {
                None
            };
            let outputs = if batched > 0 {
                agent.handle_one_of_many(now, input)
            } else {
                agent.handle(now, input)
            };
            if let Some((step_observer, input)) = seen {
                step_observer.stepped(&agent, &input, &outputs);
            }
            let position = agent.ledger().position();
            if position != before || is_restored {
                task.unsaved.note(committed.filter(|(applied, _)| *applied == position));
            }
            // A new trust document changes what is signed, and arrives without an entry.
            if position != before || is_restored || is_tick {
                unsealer.update(agent.context().own_secrets());
            }
            if position != before || is_restored {
                task.applied.send_replace(position.index);
                task.audit.observe(agent.ledger().changes());
            }
            let changed = (position != before || is_restored).then(|| {
                let trust = agent.ledger().mesh().map(|mesh| &mesh.trust);
                let pinned = task.trust.chain();
                trust.filter(|trust| **trust != *pinned).cloned()
            });
            (outputs, changed)
        };
        let millis = u64::try_from(now.mono.as_millis()).unwrap_or(u64::MAX);
        task.last_loop_at.store(millis, Ordering::Relaxed);
        let took = task.clock.now().mono.saturating_sub(now.mono);
        if let Some(trust) = changed.flatten() {
            voter_search::pin(&task.voter_search, trust).await;
            is_book_stale = true;
        }
        if batched == 0 && std::mem::take(&mut is_book_stale) {
            update_book(&task);
        }
        outputs.into_iter().for_each(&carry_out);
        if batched == 0 && took > LONG_DUTIES && task.book.is_large() {
            let factor = if task.agent.lock().raft_status().leads {
                REST_FACTOR_OF_LEADER
            } else {
                REST_FACTOR
            };
            rests_until = task.clock.now().mono + (took * factor).min(TICK / 2);
        }
        if took > LONG_DUTIES {
            tokio::task::yield_now().await;
        }
    }
}

/// The duties follow from the state, so they need not run between such inputs.
const fn comes_in_floods(input: &Input) -> bool {
    matches!(
        input,
        Input::Committed { .. }
            | Input::CheckRan { verdict: Verdict::Pass, .. }
            | Input::CheckObserved { observation: Observation::Items(_), .. }
            | Input::Proposed { .. }
            | Input::ReportReceived(_)
            | Input::Liveness { .. }
            | Input::Suspected { .. }
            | Input::Probed { .. }
            | Input::WitnessAnswered { .. }
    )
}

fn may_change_contacts(book: &Book, input: &Input) -> bool {
    let Input::Committed { entry: Some(entry), .. } = input else {
        return matches!(input, Input::Restored(_));
    };
    let record = &entry.record;
    // These two are frequent, and a new book takes long in a large mesh.
    if let Record::PeerStarted { peer } = record
        && book.is_large()
    {
        return book.contact(peer.id) != Some(peer.into());
    }
    if let Record::Ordered { order } = record {
        return matches!(
            order.order.action,
            protocol::record::operator_command::Action::RemovePeer { .. }
        );
    }
    record.author() == protocol::record::Author::Operators
        || matches!(
            record,
            Record::Founded(_)
                | Record::PeerJoined { .. }
                | Record::PeerReplaced { .. }
                | Record::PeerStarted { .. }
                | Record::PeerLeft { .. }
        )
}

fn update_book(task: &EventLoop) {
    let (trust, known, agent) = (task.trust.chain(), task.book.entries(), task.agent.lock());
    // A new host got its book when it joined. That is newer than the start of the log.
    if agent.ledger().roster().current_or_former(task.me).is_none() {
        return;
    }
    let book = voter_search::contacts(agent.ledger(), &trust, &known);
    if !book.is_empty() {
        task.book.set_partial(agent.ledger().is_slice());
        task.book.set(book);
    }
}

/// Saves a part of the address book after each change. Changes that happen during a write share the next one.
async fn save_book<T: Clone + Send + Sync + 'static>(
    data: PathBuf,
    mut book: watch::Receiver<T>,
    store: fn(&Path, &T) -> Result<(), node_setup::SetupError>,
    ended: CancellationToken,
) {
    loop {
        tokio::select! {
            biased;
            Ok(()) = book.changed() => {}
            () = ended.cancelled() => return,
        }
        let (data, hosts) = (data.clone(), book.borrow_and_update().clone());
        if let Ok(Err(error)) = run_blocking(move || store(&data, &hosts)).await {
            tracing::warn!(%error, "could not save the addresses and keys of the other hosts");
        }
    }
}
