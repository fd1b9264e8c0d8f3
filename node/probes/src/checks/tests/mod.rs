//! Tests for all kinds of checks, with real servers and the real kernel.

mod connections;
mod files;
mod host;
mod masked_output;
mod requests;
mod rotations;
mod services;
mod tls;
mod watching;

use super::*;
use crate::{checks::tools::HostInfo, plugins::phase_results::Plugins};
use node_system::{facts::Facts, http_client::HttpClient};
use protocol::document::{bundle::Source, parse::parse};
use std::collections::BTreeMap;

const LONG: Duration = Duration::from_secs(10);
const SHORT: Duration = Duration::from_millis(300);

pub(crate) fn tools() -> Tools {
    Tools {
        http: HttpClient::new().unwrap(),
        facts: Facts::default(),
        plugins: Plugins::default(),
        host: HostInfo::default(),
        own: None,
    }
}

/// Parses a check from these TOML lines.
fn spec(lines: &str) -> Check {
    let text = format!(
        "[[check]]
name = \"it\"
every = \"30s\"
{lines}
"
    );
    let source = Source { file: "it.toml".to_owned(), text };
    let parsed = parse(&source).unwrap_or_else(|problems| panic!("{problems}"));
    parsed[0].document.as_check().unwrap().clone()
}

async fn run_with(tools: &Tools, lines: &str, timeout: Duration) -> CheckRun {
    let check = Check { timeout, ..spec(lines) };
    let variables = BTreeMap::from([("HEARTEN_HOST".to_owned(), "web-1".to_owned())]);
    run_spec(&check, &Environment::from(variables), tools, None).await.0
}

/// Asserts the verdict, and a part of the summary.
#[track_caller]
fn is(run: &CheckRun, verdict: Verdict, part: &str) {
    assert!(
        run.verdict == verdict && run.summary.contains(part),
        "{:?}: {}",
        run.verdict,
        run.summary
    );
}

pub(super) async fn run(lines: &str) -> CheckRun {
    run_with(&tools(), lines, LONG).await
}

pub(super) fn site() -> node_system::sites::Site {
    node_system::sites::Site {
        url: "http://localhost".to_owned(),
        name: None,
        address: ([127, 0, 0, 1], 80).into(),
        unit: String::new(),
        container: None,
        error_log: None,
        stands_for_port: false,
        backends: Vec::new(),
    }
}
