//! Says whether a failing service still serves someone, although no log of its own shows that.
//!
//! The log of a proxy mixes its sites and its own files. But the kernel shows how many requests the service has answered.
//! Each of them must be one of our probes, or an error in that log. The log is read every ten seconds, so both are
//! counted between two of those samples.

use crate::{progress::Look, requests::Tally};
use serde::{Deserialize, Serialize};

/// Rare orders need a while to show.
const SAMPLES_MIN: usize = 3;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Traffic {
    /// All requests that it gets fail.
    #[default]
    Fails,
    /// More samples are needed.
    Undecided,
    /// It answers requests that no one has seen fail.
    Unexplained,
}

impl Traffic {
    pub fn of(looks: &[Look]) -> Self {
        let Some(last) = looks.len().checked_sub(1).filter(|it| *it > 2) else {
            return Self::Undecided;
        };
        let growth = |from: usize, to: usize, sum: fn(&Tally) -> u32| {
            sum(&looks[to.min(last)].tally).saturating_sub(sum(&looks[from].tally))
        };
        // A probe is counted a moment after its answer, and a line a moment before its sample.
        let foreign = |from: usize, to: usize| {
            let answers = answers_within(&looks[from..to]);
            answers.saturating_sub(growth(from.saturating_sub(1), to, |it| it.probes))
        };
        let is_quiet = foreign(0, last) == 0 && looks.iter().all(|it| !it.tally.has_new_success);
        if is_quiet || looks[last].tally.has_own_log {
            return Self::Fails;
        } else if looks[last].tally.samples == 0 {
            return Self::Unexplained;
        }
        let samples =
            Vec::from_iter((1..=last).filter(|it| growth(it - 1, *it, |it| it.samples) > 0));
        let (&[from, .., to], true) = (&samples[..], samples.len() >= SAMPLES_MIN) else {
            return Self::Undecided;
        };
        // The kernel keeps no trace of a connection to a Unix socket.
        let is_hidden =
            looks.iter().any(|it| it.has_unix_clients) && growth(from, to, |it| it.served) > 0;
        match is_hidden || foreign(from, to) > growth(from, to, |it| it.errors) {
            true => Self::Unexplained,
            false => Self::Fails,
        }
    }
}

/// The answers after the first look. A connection that stays open counts once for each look with new data.
fn answers_within(looks: &[Look]) -> u32 {
    let new = |place: usize| {
        let (earlier, look) = (&looks[..place], &looks[place]);
        let is_new = |it: &&_| {
            !looks[0].clients.contains(*it)
                && earlier
                    .iter()
                    .all(|one| !one.finished.contains(*it) && !one.answered.contains(*it))
        };
        look.answered.len() + look.finished.iter().filter(is_new).count()
    };
    (1..looks.len()).map(new).sum::<usize>().try_into().unwrap_or(u32::MAX)
}
