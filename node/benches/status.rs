//! The time for `hearten status` and the web pages of a large mesh: 10,000 documents, 10,000 or 100,000
//! closed incidents, 1,000 hosts with 20 checks each, and 50 open incidents. The goal is 100 ms.
//!
//! ```text
//! cargo bench -p node --bench status
//! ```
//!
//! The mesh and the figures are those of `protocol/benches/ledger`. `cargo test` builds it and runs
//! nothing.

#![allow(clippy::print_stdout, reason = "a benchmark's output is its table")]
#![allow(dead_code, reason = "the other benchmark uses the rest")]

#[path = "../../protocol/benches/ledger/figures.rs"]
mod figures;
#[path = "../../protocol/benches/ledger/large.rs"]
mod large;

use figures::Figures;
use flate2::{Compression, read::GzEncoder};
use large::Large;
use node_api::views::StatusView;
use node_http::web::from_hosts::FromHosts;
use protocol::{
    agent::{Agent, AgentConfig, Input, LocalPolicy},
    types::time::Now,
};
use protocol::{
    document::bundle::Source,
    history::{CheckHistory, Excerpt, METRICS_MAX, Period},
    record::Record,
    types::{
        id::Name,
        perfdata::{Datum, Range},
        time::Timestamp,
        verdict::Verdict,
    },
};
use protocol::{document::source_text::removal, types::document_key::DocumentKey};
use std::{
    collections::BTreeSet,
    io::Read,
    time::{Duration, Instant},
};

/// The largest history of a check: 30 days of as many metrics as a host keeps, and a failure every three hours.
fn full_history(name: &str, now: Timestamp) -> CheckHistory {
    let mut history = CheckHistory::new(Name::parse(name).expect("a name"));
    for minute in (1..30 * 24 * 60).rev() {
        let at = Timestamp::from_millis(now.millis() - minute * 60_000);
        let verdict = if minute % 180 == 0 { Verdict::Fail } else { Verdict::Pass };
        history.add_verdict(verdict, at, at.plus(Duration::from_secs(60)));
        for metric in 0..METRICS_MAX {
            let (label, unit, value) =
                (format!("metric-{metric}"), "ms".to_owned(), Some(rand::random_range(0.0..100.0)));
            let datum = Datum {
                label,
                value,
                unit,
                warn: Range::parse("80"),
                crit: Range::parse("90"),
                min: None,
                max: None,
            };
            history.add_value(&datum, value.map(|value| (value / 2.0, value + 9.0)), at);
        }
    }
    history
}

fn main() -> std::io::Result<()> {
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(());
    }
    let mut figures = Figures::new("status")?;
    measure(&mut figures, 10_000, "-10000")?;
    measure(&mut figures, 100_000, "")
}

/// The names of the figures end with `suffix`.
fn measure(figures: &mut Figures, incidents: u32, suffix: &str) -> std::io::Result<()> {
    let mut large = Large::founded();
    let bundle = large.bundle();
    large.apply_documents(bundle);
    let text = "[[check]]\nname = \"everywhere\"\ncommand = [\"/usr/lib/check\"]\n".to_owned();
    // The mesh has as many documents as it may.
    let text = removal(&DocumentKey::from_text("check/r249-c19").expect("a key")) + &text;
    let sources = vec![Source { file: "everywhere.toml".to_owned(), text }];
    let bundle = large.ledger.documents().next_bundle(large.mesh_id(), sources);
    large.write(0, Record::DocumentsApplied { bundle: bundle.sign(&large::operator()) });
    for _ in 0..incidents {
        for (position, entry) in large.life() {
            large.ledger.apply(position, &entry).expect("it is taken");
        }
    }
    for peer in 0..large::OPEN {
        large.open(peer);
    }
    let mut agent = Agent::new(AgentConfig {
        card: large.info(0),
        trust: large.trust(),
        policy: LocalPolicy::default(),
        ledger: large.ledger.clone(),
        started: BTreeSet::new(),
    });
    let now = Now { wall: large.now(), mono: Duration::from_secs(60) };
    for peer in 1..large::PEERS {
        agent.handle(now, Input::Liveness { peer: large.info(peer).id, alive: true });
        agent.handle(now, Input::ReportReceived(large.report(peer)));
    }
    let mut spans = Vec::new();
    for _ in 0..100 {
        let began = Instant::now();
        let status = StatusView::of(&agent, large.now());
        let bytes = serde_json::to_vec(&status).expect("a view is JSON");
        spans.push(began.elapsed());
        assert!(bytes.len() > 100_000 && status.incidents.open == 50, "it is the large mesh");
    }
    let history = full_history("everywhere", large.now());
    let of_check = |period| vec![history.excerpt(period, large.now(), &[], false)];
    let of_host = (0..large::CHECKS).map(|check| Excerpt {
        name: Name::parse(&format!("r1-c{check}")).expect("a name"),
        ..history.excerpt(Period::Day, large.now(), &[], false)
    });
    let plain = ["/", "/hosts", "/runbooks", "/jobs", "/incidents", "/checks"]
        .map(|path| (&path[1..], path, Vec::new()));
    for (name, path, answer) in plain.into_iter().chain([
        ("by-runbook", "/incidents?by=runbook", Vec::new()),
        ("check", "/checks/everywhere", of_check(Period::Day)),
        ("check-month", "/checks/everywhere?period=month", of_check(Period::Month)),
        ("host", "/hosts/host-1", of_host.collect()),
    ]) {
        let from_hosts = FromHosts::with_history(&agent, path, &std::sync::Arc::new(Ok(answer)));
        let render = || {
            let began = Instant::now();
            let page =
                node_http::web::pages::html_with(&agent, now, path, &from_hosts).expect("a page");
            let packed =
                GzEncoder::new(&page[..], Compression::fast()).read_to_end(&mut Vec::new());
            (began.elapsed(), packed.expect("it is in memory"))
        };
        let (spans, sizes): (Vec<_>, Vec<_>) = (0..20).map(|_| render()).unzip();
        figures.keep(
            &format!("page-{name}{suffix}"),
            &spans,
            &format!("{} bytes with gzip", sizes[0]),
        )?;
    }
    figures.keep(&format!("status{suffix}"), &spans, "of a large mesh, as JSON")
}
