//! Tests for runbooks and other documents: runs the `[[test]]` tables that operators write. The
//! tests use the real agents and ledger in virtual time, so they need no mesh.
//!
//! All given files form one set of documents, as in one revision of `hearten apply`.
//! [`to_scenario`] turns a test into a scenario, [`events`] collects what happened, and
//! [`assertions`] compares it with the expectations.

mod assertions;
pub(crate) mod events;
pub(crate) mod output;
mod selection;
pub(crate) mod suite;
pub(crate) mod to_scenario;
pub(crate) mod verdict;

use crate::{user_files::DocumentFiles, world::state::World};
use events::History;
use protocol::document::{
    bundle::{Bundle, Source},
    problem::Problems,
    test::{Test, reference::read_tests},
    validate::{impossible_steps, read_bundle},
};
use std::{collections::BTreeMap, path::PathBuf, time::Duration};
use suite::Suite;
use verdict::{Fault, Verdict};

/// The virtual time between two progress reports.
const SLICE: Duration = Duration::from_secs(60);

impl Suite {
    /// Reads files, and all `*.toml` files in and below directories, sorted by name.
    ///
    /// # Errors
    /// Returns the problems, one per line.
    pub(crate) fn read(paths: &[PathBuf]) -> Result<Self, String> {
        let files = DocumentFiles::read(paths).map_err(|error| error.to_string())?;
        files.note().inspect(|note| crate::output::note(note));
        match Problems::of(impossible_steps(&files.sources, &BTreeMap::new())) {
            Some(problems) => Err(problems.to_string()),
            None => Self::of(files.sources),
        }
    }

    /// Reads documents from memory.
    ///
    /// # Errors
    /// Returns the problems, one per line.
    pub(crate) fn of(sources: Vec<Source>) -> Result<Self, String> {
        let bundle = Bundle::new([0; 32], 1, sources);
        let documents = read_bundle(&bundle, &BTreeMap::new()).map_err(|e| e.to_string())?;
        let sources = bundle.sources;
        let tests = read_tests(&sources, &documents).map_err(|e| e.to_string())?;
        if tests.is_empty() {
            let files: Vec<&str> = sources.iter().map(|source| source.file.as_str()).collect();
            return Err(format!("{}: there is no [[test]] in it", files.join(", ")));
        }
        Ok(Self {
            selection: selection::Selection::of(&sources, &documents),
            sources,
            documents,
            tests,
        })
    }

    /// Runs one test. Calls `progress` from time to time with the elapsed and the total virtual
    /// time.
    pub(crate) fn play<'s>(
        &'s self,
        test: &'s Test,
        seed: u64,
        mut progress: impl FnMut(Duration, Duration),
    ) -> Verdict<'s> {
        let lasts = to_scenario::lasts(test, &self.documents);
        let scenario = to_scenario::scenario(test, self, lasts);
        let mut world = World::new(&scenario, seed, false);
        let end = to_scenario::WARM_UP + lasts;
        while world.time < end && world.violation.is_none() {
            world.run_until(end.min(world.time + SLICE));
            progress(world.time.saturating_sub(to_scenario::WARM_UP), lasts);
        }
        let history = History::of(test, &world);
        let mut faults = assertions::judge(test, &history);
        if let Some(broken) = &world.violation {
            faults.push(Fault {
                line: test.place.line,
                expected: format!(
                    "invariant \"{}\" holds; a violation is a bug in Hearten",
                    broken.invariant
                ),
                found: broken.what.clone(),
            });
        }
        Verdict { test, seed, lasted: lasts, faults, history }
    }
}

#[cfg(test)]
mod tests;
