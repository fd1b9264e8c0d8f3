//! Collects the results of checks in memory, and saves them regularly.

use super::files::{CHECKS_MAX, Files, Histories};
use crate::storage::state_saver::StateSaver;
use node_agent::shared_agent::SharedAgent;
use node_disk::blocking::run_blocking;
use node_probes::checks::CheckRun;
use parking_lot::Mutex;
use protocol::{
    document::Check,
    history::CheckHistory,
    types::{id::Name, time::Timestamp, verdict::Verdict},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    sync::Arc,
    time::Duration,
};

/// A power failure loses at most this much.
const SAVE_EVERY: Duration = Duration::from_secs(600);

/// Only one of so many saves rewrites the files of the checks.
const SAVES_PER_REWRITE: u32 = 18;

/// The verdict of the latest run.
#[derive(Debug, Clone, Copy)]
struct Latest {
    verdict: Verdict,
    /// The time before this is in the history already.
    counted: Timestamp,
    /// Without another run, nothing is known after this time.
    stale_at: Timestamp,
}

#[derive(Debug, Default)]
struct Recent {
    /// The minutes that are not on the disk, and those before them that are only in the journal.
    histories: Histories,
    journaled: Histories,
    latest: BTreeMap<Name, Latest>,
}

#[derive(Debug)]
pub(crate) struct Recorder {
    recent: Mutex<Recent>,
    /// Locked first. A reader would miss the minutes that are on their way to the disk.
    files: Mutex<Files>,
}

fn merge(older: &mut Histories, newer: Histories) {
    for (name, history) in newer {
        older.entry(name).and_modify(|it| it.merge(&history)).or_insert(history);
    }
}

impl Recent {
    fn history(&mut self, name: &Name) -> &mut CheckHistory {
        self.histories.entry(name.clone()).or_insert_with(|| CheckHistory::new(name.clone()))
    }

    fn count(&mut self, name: &Name, now: Timestamp) {
        let Some(latest) = self.latest.get_mut(name) else { return };
        let (verdict, from, until) = (latest.verdict, latest.counted, now.min(latest.stale_at));
        if from < until {
            latest.counted = until;
            self.history(name).add_verdict(verdict, from, until);
        }
    }

    fn count_all(&mut self, now: Timestamp) {
        for name in Vec::from_iter(self.latest.keys().cloned()) {
            self.count(&name, now);
        }
        self.latest.retain(|_, latest| now < latest.stale_at);
    }
}

impl Recorder {
    pub(crate) fn new(data: &Path) -> Arc<Self> {
        let (files, mut recent) = (Files::of(data), Recent::default());
        if let Err(error) = files.replay(|minutes| merge(&mut recent.journaled, minutes)) {
            tracing::warn!(%error, "the latest hours of the history of the checks can't be read");
        }
        Arc::new(Self { recent: Mutex::new(recent), files: Mutex::new(files) })
    }

    /// The time until the next run counts as `verdict`. `usual` are the learned ranges of the metrics.
    pub(crate) fn record(
        &self,
        check: &Check,
        (run, verdict): (&CheckRun, Verdict),
        usual: &BTreeMap<String, (f64, f64)>,
        at: Timestamp,
    ) {
        let mut recent = self.recent.lock();
        if recent.latest.len().max(recent.histories.len()) >= CHECKS_MAX
            && !recent.latest.contains_key(&check.name)
        {
            return;
        }
        recent.count(&check.name, at);
        let stale_at = at.plus(
            check.every.saturating_mul(2).saturating_add(check.timeout).min(check.stale_after),
        );
        recent.latest.insert(check.name.clone(), Latest { verdict, counted: at, stale_at });
        for datum in &run.data {
            recent.history(&check.name).add_value(datum, usual.get(&datum.label).copied(), at);
        }
    }

    /// Reads the disk, so it blocks. `check` may be one item. `None` stands for all checks.
    pub(super) fn visit(
        &self,
        check: Option<&Name>,
        now: Timestamp,
        visit: impl FnMut(CheckHistory),
    ) -> io::Result<()> {
        let (files, mut recent) = (self.files.lock(), self.recent.lock());
        recent.count_all(now);
        let mut wanted = Histories::new();
        for all in [&recent.journaled, &recent.histories] {
            let own = all
                .iter()
                .filter(|(name, _)| check.is_none_or(|it| *name == it || name.base() == *it));
            merge(
                &mut wanted,
                own.map(|(name, history)| (name.clone(), history.clone())).collect(),
            );
        }
        drop(recent);
        files.visit(check, wanted, visit)
    }

    /// `current` are the checks of this host. Some may not have run yet.
    fn save(&self, now: Timestamp, mut current: BTreeSet<Name>, rewrites: bool) -> io::Result<()> {
        let (files, mut recent) = (self.files.lock(), self.recent.lock());
        recent.count_all(now);
        current.extend(recent.latest.keys().cloned());
        let mut unsaved = std::mem::take(&mut recent.histories);
        drop(recent);
        if let Err(error) = if unsaved.is_empty() { Ok(()) } else { files.append(&unsaved) } {
            let mut recent = self.recent.lock();
            merge(&mut unsaved, std::mem::take(&mut recent.histories));
            recent.histories = unsaved;
            return Err(error);
        }
        let mut journaled = std::mem::take(&mut self.recent.lock().journaled);
        merge(&mut journaled, unsaved);
        let is_due = rewrites && !journaled.is_empty();
        let saved = if is_due { files.add(&mut journaled, &current) } else { Ok(()) };
        self.recent.lock().journaled = journaled;
        saved
    }
}

/// Saves regularly, and once more when the agent stops.
pub(crate) async fn keep(saver: StateSaver, agent: SharedAgent, recorder: Arc<Recorder>) {
    // An agent that keeps crashing must not let the journal grow.
    let first = if recorder.recent.lock().journaled.is_empty() { 1_u32 } else { 0 };
    for number in first.. {
        let is_stopping =
            saver.stop.run_until_cancelled(saver.clock.tick(SAVE_EVERY)).await.is_none();
        let rewrites = is_stopping || number.is_multiple_of(SAVES_PER_REWRITE);
        let (recorder, now) = (Arc::clone(&recorder), agent.log_now());
        let current = agent.lock().own_checks().take(CHECKS_MAX).cloned().collect();
        if let Err(error) = run_blocking(move || recorder.save(now, current, rewrites))
            .await
            .map_err(io::Error::other)
            .flatten()
        {
            tracing::warn!(%error, "could not save the history of the checks; will try again");
        }
        if is_stopping {
            return;
        }
    }
}
