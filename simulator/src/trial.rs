//! Plays a `[[test]]` as fast as possible, and lets the caller watch the ledger.
//!
//! The agents and the ledger are the same as in `hearten test`. No invariant is checked, and no expectation.

use crate::{
    document_test::{
        events::{History, clock},
        suite::Suite,
        to_scenario::{self, WARM_UP},
    },
    invariants::Observed,
    scenario::StepEffect,
    world::state::World,
};
use protocol::{
    document::{
        bundle::{Bundle, Source},
        test::{Played, Test},
        validate::read_bundle,
    },
    ledger::Ledger,
    types::{id::Name, time::Timestamp},
};
use std::{collections::BTreeMap, time::Duration};

/// The virtual time between two looks of the caller.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// The result of a step during a part of a trial. The first one that applies counts.
#[derive(Debug, Clone)]
pub struct TimedEffect {
    pub from: Duration,
    /// It applies to one execution only.
    pub is_once: bool,
    pub played: Played,
}

/// A valid set of documents.
#[derive(Debug)]
pub struct Player(Suite);

/// A test that is being played.
#[derive(Debug)]
pub struct Trial<'a> {
    test: &'a Test,
    world: World<'a>,
}

/// Runs the tests in these files as `hearten test` does, and returns the expectations that are not met.
///
/// # Errors
/// The problems of the files, one per line.
pub fn failures(sources: Vec<Source>) -> Result<Vec<String>, String> {
    let suite = Suite::of(sources)?;
    let faults = suite.tests.iter().flat_map(|test| suite.play(test, 1, |_, _| {}).faults);
    Ok(faults.map(|fault| format!("expected: {}, but: {}", fault.expected, fault.found)).collect())
}

impl Player {
    /// # Errors
    /// The problems of the documents, one per line.
    pub fn new(sources: Vec<Source>) -> Result<Self, String> {
        let bundle = Bundle::new([0; 32], 1, sources);
        let documents =
            read_bundle(&bundle, &BTreeMap::new()).map_err(|problems| problems.to_string())?;
        Ok(Self(Suite { sources: bundle.sources, documents, selection: None, tests: Vec::new() }))
    }

    /// Plays a test until it ends or `is_over`, and then reads the result.
    pub fn play<T>(
        &self,
        test: &Test,
        effects: &[TimedEffect],
        mut is_over: impl FnMut(&Trial<'_>) -> bool,
        read: impl FnOnce(&Trial<'_>) -> T,
    ) -> T {
        let lasts = to_scenario::lasts(test, &self.0.documents);
        let mut scenario = to_scenario::scenario(test, &self.0, lasts);
        scenario.model.is_fast = true;
        for TimedEffect { from, is_once, played } in effects {
            let place =
                scenario.peers.iter().position(|peer| Some(&peer.name) == played.peer.as_ref());
            scenario.steps.push(StepEffect {
                from: WARM_UP + *from,
                is_once: *is_once,
                ..to_scenario::effect(played, place)
            });
        }
        let mut trial = Trial { test, world: World::new(&scenario, 1, false) };
        trial.world.run_until(WARM_UP);
        while trial.time() < lasts && !is_over(&trial) {
            trial.world.run_until((trial.world.time + LOOK_EVERY).min(WARM_UP + lasts));
        }
        read(&trial)
    }
}

impl Trial<'_> {
    /// The time since the beginning of the test.
    pub fn time(&self) -> Duration {
        self.world.time.saturating_sub(WARM_UP)
    }

    /// The date of a time in the test.
    pub fn date(&self, time: Duration) -> Timestamp {
        self.world.scenario.model.epoch.plus(WARM_UP + time)
    }

    pub const fn ledger(&self) -> &Ledger {
        &self.world.raft.truth
    }

    /// Whether a majority of the voters runs.
    pub fn has_quorum(&self) -> bool {
        self.world.is_able(&self.world.raft.voters)
    }

    /// Whether the agent of this host runs.
    pub fn runs(&self, host: &Name) -> bool {
        self.world.hosts.values().any(|it| it.info.name == *host && it.process.is_some())
    }

    /// Whether the service of this check is broken on any host.
    pub fn is_broken(&self, check: &Name) -> bool {
        self.world.broken.keys().any(|(_, broken)| broken == check)
    }

    /// What has happened: each time as `0:41.3`, and a sentence.
    pub fn timeline(&self) -> Vec<(String, String)> {
        let moments = History::of(self.test, &self.world).moments.into_iter();
        moments
            .filter(|moment| moment.at <= self.time())
            .map(|moment| (clock(moment.at), moment.text))
            .collect()
    }
}
