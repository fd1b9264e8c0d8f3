//! Runs one scenario with one seed.

use crate::{coverage::CoverageGoal, expectations, scenario::Scenario, world::state::World};
use std::{collections::BTreeSet, time::Duration};

/// The result of one scenario with one seed.
#[derive(Debug, Clone)]
pub(crate) struct Run {
    pub(crate) seed: u64,
    pub(crate) virtual_time: Duration,
    /// How many inputs the agents received in total.
    pub(crate) steps: u64,
    pub(crate) faults: u32,
    pub(crate) digest: String,
    pub(crate) failure: Option<Failure>,
    /// The rare situations that occurred.
    pub(crate) coverage: BTreeSet<CoverageGoal>,
    /// What happened, as sentences.
    pub(crate) summary_lines: Vec<String>,
    /// All inputs and outputs of the agents, if they are wanted.
    pub(crate) trace: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The violated invariant, or `expectation`.
    pub(crate) rule: String,
    pub(crate) what: String,
}

pub(crate) fn run(scenario: &Scenario, seed: u64, keep_trace: bool) -> Run {
    let mut world = World::new(scenario, seed, keep_trace);
    world.run();
    let failure = match &world.violation {
        Some(broken) => {
            let rule = format!("invariant \"{}\"", broken.invariant);
            Some(Failure { rule, what: broken.what.clone() })
        }
        None => expectations::check(&world)
            .err()
            .map(|what| Failure { rule: "expectation".to_owned(), what }),
    };
    Run {
        seed,
        virtual_time: world.time,
        steps: world.steps,
        faults: world.faults,
        digest: world.trace.digest(),
        failure,
        summary_lines: world.summary_lines,
        coverage: world.coverage,
        trace: world.trace.into_lines(),
    }
}

/// Plays the text of a scenario, and returns what has happened as sentences. For the demo.
pub fn narrate(text: &str) -> Result<Vec<String>, String> {
    let scenario = crate::scenario::parse::parse("demo".to_owned(), "demo".to_owned(), text);
    let Run { failure, summary_lines, .. } = run(&scenario.map_err(|it| it.to_string())?, 0, false);
    failure.map_or(Ok(summary_lines), |it| Err(format!("{}: {}", it.rule, it.what)))
}
