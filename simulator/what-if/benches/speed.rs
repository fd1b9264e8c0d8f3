//! The time for a drill and for a rehearsal in a mesh with 50 hosts and 50 checks. No two checks are alike.
//!
//! ```text
//! cargo bench -p what-if --bench speed
//! ```

#![allow(clippy::print_stdout, reason = "a benchmark's output is its table")]

use protocol::{
    document::{Document, bundle::Source},
    ledger::past::{PastIncident, fingerprint},
    types::{
        id::{IncidentId, Labels, Name},
        time::Timestamp,
    },
};
use serde_json::json;
use std::time::{Duration, Instant};
use what_if::{
    catalog::Catalog,
    drill::{Drill, WITHIN},
    mesh::Mesh,
    rehearsal::Rehearsal,
};

const COUNT: u64 = 50;
const INCIDENTS: u64 = 1_000;

fn documents(settle: u64) -> Result<Catalog, String> {
    let notifiers = ["pager", "mail"].map(|name| {
        format!(
            "[[notifier]]\nname = \"{name}\"\nkind = \"ntfy\"\nurl = \"https://ntfy.example/a\"\n"
        )
    });
    let checks = (0..COUNT).map(|n| {
        format!(
            "[[check]]\nname = \"c{n}\"\ncommand = \"true\"\nevery = \"{}s\"\n[[runbook]]\nname = \"c{n}\"\non = {{ check = \"c{n}\" }}\n\
             step = [{{ name = \"reload\", run = \"reload\", settle = \"{settle}s\" }}, {{ name = \"restart\", run = \"restart\" }}]\n",
            10 + n
        )
    });
    Catalog::default().with(&[Source {
        file: "speed.toml".to_owned(),
        text: notifiers.into_iter().chain(checks).collect(),
    }])
}

/// In 30 days, each is repaired by the second step.
fn incidents(catalog: &Catalog, start: Timestamp) -> serde_json::Result<Vec<PastIncident>> {
    let steps = catalog.documents().find_map(|it| {
        if let Document::Runbook(runbook) = it { Some(&runbook.steps) } else { None }
    });
    let ran = steps.into_iter().flatten().zip(1..).map(|(step, attempt)| {
        json!({ "name": step.name, "fingerprint": fingerprint(step), "attempt": attempt, "outcome": protocol::types::outcome::Outcome::Succeeded, "took": Duration::from_secs(2), "helped": attempt == 2 })
    });
    let ran: Vec<_> = ran.collect();
    let incident = |n: u64| {
        let opened = start.plus(Duration::from_secs(n * 30 * 86_400 / INCIDENTS));
        let closed = opened.plus(Duration::from_secs(30));
        serde_json::from_value(json!({
            "id": IncidentId(n + 1), "host": format!("h{}", n * 7 % COUNT), "since": opened, "opened_at": opened, "closed_at": closed,
            "cause": { "check": { "check": format!("c{}", n % COUNT), "verdict": protocol::types::verdict::Verdict::Fail } }, "steps": ran, "actions": [],
            "handling": { "repaired_at": closed, "steps": ["reload", "restart"] },
        }))
    };
    (0..INCIDENTS).map(incident).collect()
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(());
    }
    let host = |n| {
        Name::parse(&format!("h{n}"))
            .map(|name| (name, Labels::from([("zone".to_owned(), format!("z{}", n % 3))])))
    };
    let mesh = Mesh::planned((0..COUNT).map(host).collect::<Result<Vec<_>, _>>()?);
    let (present, start) = (documents(20)?, Timestamp::from_rfc3339("2026-11-01T00:00:00Z")?);
    let now = start.plus(Duration::from_secs(31 * 86_400));

    let began = Instant::now();
    let report = Drill { mesh: &mesh, catalog: &present, now, within: WITHIN }.run(&|_, _| {})?;
    println!("drill      {:6.1} s  {}", began.elapsed().as_secs_f64(), report.summary());

    let (past, began) = (incidents(&present, start)?, Instant::now());
    let report =
        Rehearsal { mesh: &mesh, present: &present, now }.run(&past, &documents(5)?, &|_, _| {})?;
    let changed = report.incidents.iter().filter(|one| one.changes()).count();
    println!(
        "rehearsal  {:6.1} s  {INCIDENTS} incidents: {} agree, {changed} change",
        began.elapsed().as_secs_f64(),
        report.agreeing
    );
    Ok(())
}
