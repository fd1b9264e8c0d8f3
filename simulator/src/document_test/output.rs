//! The output of `hearten-sim test`.

use super::events::clock;
use crate::{
    document_test::verdict::{Fault, Verdict},
    output::line_out,
};
use protocol::types::time::format_span;
use serde_json::{Value, json};
use std::time::Duration;

/// Prints the result of one test in one line. For a failed test, also prints the failed
/// expectations and the history.
pub(crate) fn result(verdict: &Verdict<'_>, with_history: bool) {
    let Verdict { test, seed, lasted, faults, .. } = verdict;
    let (file, line, name) = (&test.file, test.place.line, &test.name);
    if verdict.holds() {
        let actions = verdict.history.actions();
        let actions = if actions == 1 { "1 step".to_owned() } else { format!("{actions} steps") };
        line_out!("ok      {file}:{line}: {name} ({actions}, {})", format_span(*lasted));
    } else {
        line_out!("FAILED  {file}:{line}: {name}");
    }
    for fault in faults {
        line_out!("  {file}:{}: expected: {}", fault.line, fault.expected);
        let width = file.len() + fault.line.to_string().len();
        line_out!("  {:width$}     but: {}", "", fault.found);
    }
    if with_history || !verdict.holds() {
        line_out!("  what happened (minutes:seconds of the test, seed {seed}):");
        for moment in &verdict.history.moments {
            line_out!("  {:>10}  {}", clock(moment.at), moment.text);
        }
        line_out!("  {:>10}  the test ends", clock(*lasted));
    }
}

/// Prints how many tests passed and failed.
pub(crate) fn summary(held: usize, failed: usize) {
    let tests = if held + failed == 1 { "test" } else { "tests" };
    line_out!("{} {tests}: {held} ok, {failed} failed", held + failed);
}

/// Prints all results as one JSON object.
pub(crate) fn json(verdicts: &[Verdict<'_>]) {
    let tests: Vec<Value> = verdicts.iter().map(as_json).collect();
    let held = verdicts.iter().all(Verdict::holds);
    line_out!("{}", json!({ "schema": 1, "held": held, "tests": tests }));
}

fn as_json(verdict: &Verdict<'_>) -> Value {
    let fault = |fault: &Fault| json!({ "line": fault.line, "expected": fault.expected, "found": fault.found });
    let moments = verdict
        .history
        .moments
        .iter()
        .map(|moment| json!({ "at": format_span(moment.at), "text": moment.text }));
    json!({
        "name": verdict.test.name,
        "file": &*verdict.test.file,
        "line": verdict.test.place.line,
        "seed": verdict.seed,
        "held": verdict.holds(),
        "lasted": format_span(verdict.lasted),
        "steps": verdict.history.actions(),
        "faults": verdict.faults.iter().map(fault).collect::<Vec<Value>>(),
        "timeline": moments.collect::<Vec<Value>>(),
    })
}

pub(crate) fn progress(name: &str, done: Duration, of: Duration) {
    eprintln!("{name}: simulated {} of {} in virtual time", format_span(done), format_span(of));
}
