//! The command line of `hearten-sim`: `run` scenarios with many seeds, `replay` one run, and `test`
//! documents by their `[[test]]` tables.
//!
//! Exit codes: 0 if everything passed, 7 if something failed, 2 if the command line or a file is
//! wrong. They are the same as those of `hearten`, which has `run` and `test` as well.

use crate::{
    baseline::Baseline,
    coverage::Coverage,
    document_test::{self, suite::Suite, verdict::Verdict},
    generate,
    notification_times::notified_after,
    output::{self, ScenarioResult},
    run::{Run, run},
    scenario::{
        Scenario,
        parse::{read, toml_files},
    },
    shrink::{
        reduction::{Reduction, parse_numbers},
        shrink,
    },
};
use clap::{Args, Parser, Subcommand};
use protocol::types::time::parse_span;
use std::{
    collections::BTreeSet,
    num::NonZero,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

const PASSED: u8 = 0;
const WRONG_USAGE: u8 = 2;
const FAILED: u8 = 7;

/// How often a long run prints its progress.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// Simulates a mesh in virtual time: real agents and ledgers on a network with faults.
#[derive(Debug, Parser)]
#[command(name = "hearten-sim", version, max_term_width = 100)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs every scenario with every seed and reports failures.
    Run(RunArguments),
    /// Runs one scenario with one seed and prints everything that happens.
    Replay(ReplayArguments),
    /// Runs generated scenarios: the seed draws documents, faults, and what the repairs do.
    Generate(GenerateArguments),
    /// Measures how long it takes until a person is notified of a problem.
    Times(TimesArguments),
    /// Injects known bugs, one at a time, and reports how many runs it takes to find each.
    #[cfg(feature = "mistakes")]
    Mistakes(MistakesArguments),
    /// Runs the `[[test]]` tables of documents, to try out runbooks without a mesh.
    Test(TestArguments),
}

#[derive(Debug, Args)]
pub struct RunArguments {
    /// Scenario files, or directories with scenario files.
    #[arg(required = true, value_name = "FILE|DIR")]
    paths: Vec<PathBuf>,
    /// The seed to run.
    #[arg(long, value_name = "N", default_value_t = 1, conflicts_with = "seeds")]
    seed: u64,
    /// The seeds to run, from A up to B-1.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    seeds: Option<Seeds>,
    /// Ends all faults after this time, instead of the time in the scenario.
    #[arg(long, value_name = "SPAN", value_parser = parse_span)]
    lasts: Option<Duration>,
    /// Counts in how many runs each rare situation occurred, and fails if one never occurred.
    #[arg(long)]
    coverage: bool,
    /// The maximum time to search for a smaller run that still fails.
    #[arg(long, value_name = "SPAN", default_value = "20s", value_parser = parse_span)]
    shrink: Duration,
    /// Compares the digest of every run with this file, and fails if one differs.
    #[arg(long, value_name = "FILE", conflicts_with = "write_digests")]
    digests: Option<PathBuf>,
    /// Writes the digest of every run to this file.
    #[arg(long, value_name = "FILE")]
    write_digests: Option<PathBuf>,
    /// Prints JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct ReplayArguments {
    /// The scenario file.
    #[arg(value_name = "FILE")]
    path: PathBuf,
    /// The seed.
    #[arg(long, value_name = "N")]
    seed: u64,
    /// Keeps only the first N hosts.
    #[arg(long, value_name = "N")]
    hosts: Option<usize>,
    /// Ends all faults after this time.
    #[arg(long, value_name = "SPAN", value_parser = parse_span)]
    lasts: Option<Duration>,
    /// Skips these random faults, counted from 1.
    #[arg(long, value_name = "1,3,4", value_parser = parse_numbers)]
    without: Option<BTreeSet<u32>>,
    /// Prints a summary in sentences instead of every input and output of every agent.
    #[arg(long)]
    brief: bool,
}

#[derive(Debug, Args)]
struct TimesArguments {
    /// Scenario files, or directories with scenario files. The first event is the problem.
    #[arg(required = true, value_name = "FILE|DIR")]
    paths: Vec<PathBuf>,
    /// The seeds to run, from A up to B-1.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "0..100")]
    seeds: Seeds,
}

#[derive(Debug, Args)]
struct GenerateArguments {
    /// The seeds to run, from A up to B-1.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "0..100")]
    seeds: Seeds,
    /// The maximum time to search for the smallest scenario that still fails.
    #[arg(long, value_name = "SPAN", default_value = "1m", value_parser = parse_span)]
    shrink: Duration,
}

#[derive(Debug, Args)]
pub struct TestArguments {
    /// Document files, or directories with document files. Together, they form one set of
    /// documents.
    #[arg(required = true, value_name = "FILE|DIR")]
    paths: Vec<PathBuf>,
    /// Runs only the tests whose names contain this text.
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
    /// The seed for random choices that a test leaves open, such as which neighbor acts.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Prints what happened also for tests that pass.
    #[arg(long, short)]
    verbose: bool,
    /// Prints JSON.
    #[arg(long)]
    json: bool,
}

#[cfg(feature = "mistakes")]
#[derive(Debug, Args)]
struct MistakesArguments {
    /// Scenario files, or directories with scenario files.
    #[arg(required = true, value_name = "FILE|DIR")]
    paths: Vec<PathBuf>,
    /// The seeds to try, from A up to B-1.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "0..100")]
    seeds: Seeds,
    /// Tries only the bugs whose names contain this text.
    #[arg(long, value_name = "TEXT", default_value = "")]
    only: String,
}

/// A range of seeds. The second number is not part of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Seeds(u64, u64);

fn parse_seeds(text: &str) -> Result<Seeds, String> {
    let seeds = text
        .split_once("..")
        .and_then(|(from, to)| Some((from.parse::<u64>().ok()?, to.parse::<u64>().ok()?)));
    match seeds {
        Some((from, to)) if from < to => Ok(Seeds(from, to)),
        Some(_) => Err("the first seed must be smaller than the second".to_owned()),
        None => Err("write two numbers, for example 0..1000".to_owned()),
    }
}

/// Runs the command and returns its exit code.
pub fn execute(arguments: Arguments) -> ExitCode {
    ExitCode::from(match arguments.command {
        Command::Run(arguments) => run_scenarios(&arguments),
        Command::Replay(arguments) => replay(&arguments),
        Command::Generate(arguments) => generate(&arguments),
        Command::Times(arguments) => times(&arguments),
        Command::Test(arguments) => test_documents(&arguments),
        #[cfg(feature = "mistakes")]
        Command::Mistakes(arguments) => find_mistakes(&arguments),
    })
}

#[cfg(feature = "mistakes")]
fn find_mistakes(arguments: &MistakesArguments) -> u8 {
    let scenarios = match all_scenarios_in(&arguments.paths) {
        Ok(scenarios) => scenarios,
        Err(message) => return wrong(&message),
    };
    let Seeds(from, to) = arguments.seeds;
    let mut all_found = true;
    let wanted = protocol::fault_injection::InjectedBug::WORDS.into_iter();
    for (_, mistake) in wanted.filter(|(word, _)| word.contains(&arguments.only)) {
        let found = crate::fault_injection::find(mistake, &scenarios, from..to);
        output::mistake(mistake, found.as_ref());
        all_found &= found.is_some();
    }
    if all_found { PASSED } else { FAILED }
}

fn all_scenarios_in(paths: &[PathBuf]) -> Result<Vec<Scenario>, String> {
    let mut scenarios = Vec::new();
    for path in paths {
        scenarios.extend(scenarios_in(path)?);
    }
    Ok(scenarios)
}

/// Runs scenarios and returns the exit code.
pub fn run_scenarios(arguments: &RunArguments) -> u8 {
    let mut scenarios = match all_scenarios_in(&arguments.paths) {
        Ok(scenarios) => scenarios,
        Err(message) => return wrong(&message),
    };
    for scenario in &mut scenarios {
        scenario.lasts = arguments.lasts.unwrap_or(scenario.lasts);
    }
    let stored = match arguments.digests.as_deref().map(Baseline::read).transpose() {
        Ok(stored) => stored,
        Err(message) => return wrong(&message),
    };
    let one = Seeds(arguments.seed, arguments.seed.saturating_add(1));
    let seeds = arguments.seeds.unwrap_or(one);
    let mut results = Vec::new();
    for scenario in &scenarios {
        let runs = run_seeds(&scenario.name, seeds, |seed| run(scenario, seed, false));
        let failed = runs.iter().find(|run| run.failure.is_some());
        let mut shrunk = failed.map(|run| shrink(scenario, run.clone(), arguments.shrink));
        if let Some(shrunk) = &mut shrunk {
            // The replay command needs the option too, because the scenario file has another value.
            shrunk.reduction.lasts = shrunk.reduction.lasts.or(arguments.lasts);
        }
        let result = ScenarioResult { scenario, runs, shrunk };
        if !arguments.json {
            output::scenario(&result);
        }
        results.push(result);
    }
    let coverage =
        Coverage::of(results.iter().flat_map(|result| &result.runs).map(|run| &run.coverage));
    if arguments.json {
        output::json(&results, &coverage);
    } else if arguments.coverage {
        output::coverage(&coverage);
    }
    let mut digests = Baseline::default();
    for result in &results {
        digests.add(result.scenario, &result.runs);
    }
    if let Some(file) = &arguments.write_digests
        && let Err(message) = digests.write(file)
    {
        return wrong(&message);
    }
    let differences = stored.map_or_else(Vec::new, |stored| digests.differences(&stored));
    output::differences(&differences);
    let held = results.iter().all(ScenarioResult::holds);
    let covered = !arguments.coverage || coverage.is_full();
    if held && covered && differences.is_empty() { PASSED } else { FAILED }
}

/// Runs generated scenarios. Of the first one that fails, writes the smallest form to a file.
fn generate(arguments: &GenerateArguments) -> u8 {
    let runs = run_seeds("generated", arguments.seeds, generate::run_generated);
    output::runs("generated", &runs);
    let failed = runs.iter().find_map(|run| Some((run.seed, run.failure.as_ref()?)));
    let Some((seed, failure)) = failed else { return PASSED };
    let text = generate::smallest(seed, &failure.rule, Instant::now() + arguments.shrink);
    let file = std::env::temp_dir().join(format!("generated-{seed}.toml"));
    if let Err(error) = std::fs::write(&file, &text) {
        return wrong(&format!("{}: {error}", file.display()));
    }
    output::smallest_text(&text, &file, seed);
    FAILED
}

/// Prints a table with the median and the longest time until the first notification.
fn times(arguments: &TimesArguments) -> u8 {
    let scenarios = match all_scenarios_in(&arguments.paths) {
        Ok(scenarios) => scenarios,
        Err(message) => return wrong(&message),
    };
    output::times_header();
    let mut all_notified = true;
    for scenario in &scenarios {
        let times =
            in_parallel(&scenario.name, arguments.seeds, |seed| notified_after(scenario, seed));
        // A run without a notification comes last.
        let mut times: Vec<Duration> =
            times.into_iter().map(|time| time.unwrap_or(Duration::MAX)).collect();
        times.sort_unstable();
        all_notified &= !times.contains(&Duration::MAX);
        output::times(scenario, &times);
    }
    if all_notified { PASSED } else { FAILED }
}

/// Runs all seeds, and keeps what is printed.
fn run_seeds(name: &str, seeds: Seeds, one: impl Fn(u64) -> Run + Sync) -> Vec<Run> {
    in_parallel(name, seeds, |seed| {
        let mut run = one(seed);
        if run.failure.is_none() {
            run.summary_lines = Vec::new();
        }
        run
    })
}

/// Runs all seeds, on as many threads as there are processors. Returns the results in the order of
/// the seeds.
fn in_parallel<T: Send>(
    name: &str,
    Seeds(from, to): Seeds,
    one: impl Fn(u64) -> T + Sync,
) -> Vec<T> {
    let next = AtomicU64::new(from);
    let said = Mutex::new(Instant::now());
    let one_after_the_other = || {
        let mut results = Vec::new();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= to {
                return results;
            }
            results.push((seed, one(seed)));
            let mut said = said.lock().unwrap_or_else(PoisonError::into_inner);
            if said.elapsed() >= PROGRESS_EVERY {
                *said = Instant::now();
                output::progress(name, seed + 1 - from, to - from);
            }
        }
    };
    let workers = std::thread::available_parallelism().map_or(1, NonZero::get);
    let mut results: Vec<(u64, T)> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..workers).map(|_| scope.spawn(one_after_the_other)).collect();
        let done = threads.into_iter().map(|thread| match thread.join() {
            Ok(results) => results,
            Err(panic) => std::panic::resume_unwind(panic),
        });
        done.flatten().collect()
    });
    results.sort_by_key(|(seed, _)| *seed);
    results.into_iter().map(|(_, result)| result).collect()
}

fn replay(arguments: &ReplayArguments) -> u8 {
    let scenario = match read(&arguments.path) {
        Ok(scenario) => scenario,
        Err(error) => return wrong(&error),
    };
    if arguments.hosts.is_some_and(|peers| !(1..=scenario.peers.len()).contains(&peers)) {
        return wrong(&format!("--hosts must be 1 to {}", scenario.peers.len()));
    }
    let reduction = Reduction {
        peers: arguments.hosts,
        lasts: arguments.lasts,
        without: arguments.without.clone().unwrap_or_default(),
    };
    let scenario = reduction.of(&scenario);
    let run = run(&scenario, arguments.seed, !arguments.brief);
    output::history(&run, arguments.brief);
    output::replayed(&scenario, &run, &reduction);
    if run.failure.is_none() { PASSED } else { FAILED }
}

/// Runs the tests of documents and returns the exit code.
pub fn test_documents(arguments: &TestArguments) -> u8 {
    test_suite(Suite::read(&arguments.paths), arguments)
}

/// Like [`test_documents`], for documents in memory.
pub fn test_sources(sources: Vec<protocol::document::bundle::Source>) -> u8 {
    let arguments =
        TestArguments { paths: Vec::new(), only: None, seed: 1, verbose: false, json: false };
    test_suite(Suite::of(sources), &arguments)
}

fn test_suite(suite: Result<Suite, String>, arguments: &TestArguments) -> u8 {
    let suite = match suite {
        Ok(suite) => suite,
        Err(message) => return wrong(&message),
    };
    let only = arguments.only.as_deref().unwrap_or_default();
    let tests: Vec<_> = suite.tests.iter().filter(|test| test.name.contains(only)).collect();
    if tests.is_empty() {
        return wrong(&format!("no test name contains {only:?}"));
    }
    let mut verdicts: Vec<Verdict<'_>> = Vec::new();
    for test in tests {
        let mut said = Instant::now();
        let verdict = suite.play(test, arguments.seed, |done, of| {
            if said.elapsed() >= PROGRESS_EVERY {
                said = Instant::now();
                document_test::output::progress(&test.name, done, of);
            }
        });
        if !arguments.json {
            document_test::output::result(&verdict, arguments.verbose);
        }
        verdicts.push(verdict);
    }
    let held = verdicts.iter().filter(|verdict| verdict.holds()).count();
    let failed = verdicts.len() - held;
    if arguments.json {
        document_test::output::json(&verdicts);
    } else {
        document_test::output::summary(held, failed);
    }
    if failed == 0 { PASSED } else { FAILED }
}

fn wrong(message: &str) -> u8 {
    output::error(message);
    WRONG_USAGE
}

/// Reads one scenario file, or all scenario files of a directory, sorted by name.
fn scenarios_in(path: &Path) -> Result<Vec<Scenario>, String> {
    if !path.is_dir() {
        return Ok(vec![read(path)?]);
    }
    toml_files(path)?.iter().map(|file| read(file)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_ranges_are_parsed_and_invalid_ones_are_rejected() {
        assert_eq!(parse_seeds("0..1000"), Ok(Seeds(0, 1000)));
        for bad in ["5", "5..5", "9..5", "a..b", "1..=2"] {
            assert!(parse_seeds(bad).is_err(), "{bad}");
        }
    }
}
