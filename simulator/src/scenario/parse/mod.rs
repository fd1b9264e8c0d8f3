//! Parses scenario files: resolves names, and reads the documents in the same way as a mesh.

mod names;

use super::{
    NetworkConditions, Peer, Scenario,
    file::{self, File},
};
use names::Names;
use protocol::{
    document::{
        Document,
        bundle::{Bundle, Source},
        validate::read_bundle,
    },
    ledger::gossip_core::SMALL_MESH_MAX,
    types::{document_key::DocumentKey, id::Name, time::format_span},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

/// The default time after the faults in which the mesh must finish its repairs. In the worst case,
/// each of three tries is lost: 10 s to start, the timeout of the step, and 8 s of grace.
const SETTLE: Duration = Duration::from_secs(120);

const PEERS_MAX: usize = 20_000;
/// With uplinks, so many of the first hosts vote.
const VOTERS: usize = 5;

/// The default duration of a step.
const TAKES: Duration = Duration::from_millis(300);

const NETWORK: NetworkConditions = NetworkConditions {
    loss_percent: 0,
    duplicate_percent: 0,
    delay_min: Duration::from_micros(200),
    delay_max: Duration::from_millis(5),
};

const DISK_MAX: Duration = Duration::from_millis(20);

/// What is wrong, with its file and line.
type ScenarioError = String;

/// Reads a scenario file.
///
/// # Errors
/// Returns the problem and its position.
pub(crate) fn read(path: &Path) -> Result<Scenario, ScenarioError> {
    let shown = path.display().to_string();
    let text = crate::user_files::read_text(path).map_err(|error| format!("{shown}: {error}"))?;
    let name = path.file_stem().map_or_else(String::new, |stem| stem.to_string_lossy().into());
    parse(name, shown, &text)
}

/// Returns all `*.toml` files of a directory, sorted by name.
pub(crate) fn toml_files(path: &Path) -> Result<Vec<PathBuf>, String> {
    let entries = std::fs::read_dir(path).map_err(|e| format!("{}: {e}", path.display()))?;
    let mut files = Vec::new();
    for entry in entries {
        let file = entry.map_err(|e| format!("{}: {e}", path.display()))?.path();
        if file.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("toml")) {
            files.push(file);
        }
    }
    files.sort();
    if files.is_empty() {
        return Err(format!("{}: the directory contains no *.toml file", path.display()));
    }
    Ok(files)
}

/// Parses the text of a scenario file.
///
/// # Errors
/// Returns the problem and its position.
pub(crate) fn parse(name: String, path: String, text: &str) -> Result<Scenario, ScenarioError> {
    let place = Place { path: &path, text };
    let file: File = toml::from_str(text).map_err(|error| {
        let span = error.span().unwrap_or(0..0);
        let line = protocol::text::line_at(text, span.start);
        place
            .error(span, protocol::text::explained(&error.message().replace('\n', " "), text, line))
    })?;
    let peers = peers(&place, &file)?;
    let (documents, known) = written(&place, &file.documents)?;
    let agentless_hosts = agentless_hosts(&place, &file.documents, &peers, &known)?;
    let names = Names {
        place: &place,
        peers: &peers,
        agentless_hosts: &agentless_hosts,
        documents: &known,
    };
    let ends = file.lasts.0.saturating_add(file.settle.map_or(SETTLE, |span| span.0));
    if let Some(late) =
        file.event.iter().find(|event| event.get_ref().at.is_some_and(|at| at.0 > ends))
    {
        let message = format!("the scenario is over after {}", format_span(ends));
        return Err(place.error(late.span(), message));
    }
    let mut steps = Vec::new();
    for step in &file.step {
        steps.push(names.step(step)?);
    }
    let mut events = Vec::new();
    for event in &file.event {
        events.push(names.event(event)?);
    }
    let mut expectations = Vec::new();
    for expect in &file.expect {
        expectations.push(names.expectation(expect)?);
    }
    let conditions = file.network.map_or(NETWORK, conditions);
    Ok(Scenario {
        lasts: file.lasts.0,
        settle: file.settle.map_or(SETTLE, |span| span.0),
        disk_max: file.disk_max.map_or(DISK_MAX, |span| span.0),
        start_time: file.start_time.map_or(Duration::ZERO, |span| span.0),
        documents: vec![documents],
        steps,
        events,
        chaos: file.chaos,
        without: BTreeSet::new(),
        model: super::Model {
            has_uplinks: file.hosts.uplinks,
            voters: file.hosts.uplinks.then_some((VOTERS, VOTERS)),
            ..super::Model::default()
        },
        conditions,
        expectations,
        agentless_hosts,
        peers,
        runs_already: file.hosts.running,
        prose: prose(text),
        name,
        path: path.clone(),
    })
}

/// Returns the comment at the beginning of the file, in one line.
fn prose(text: &str) -> String {
    let lines = text.lines().map_while(|line| line.strip_prefix('#'));
    lines.map(str::trim).collect::<Vec<&str>>().join(" ")
}

struct Place<'a> {
    path: &'a str,
    text: &'a str,
}

impl Place<'_> {
    fn line(&self, span: &Range<usize>) -> usize {
        self.text.bytes().take(span.start).filter(|byte| *byte == b'\n').count() + 1
    }

    fn error(&self, span: Range<usize>, message: String) -> ScenarioError {
        format!("{}:{}: {message}", self.path, self.line(&span))
    }
}

fn peers(place: &Place<'_>, file: &File) -> Result<Vec<Peer>, ScenarioError> {
    let count = *file.hosts.count.get_ref();
    if !(1..=PEERS_MAX).contains(&count) {
        let message = format!("\"count\" must be 1 to {PEERS_MAX}, not {count}");
        return Err(place.error(file.hosts.count.span(), message));
    }
    let cells = file.hosts.cells;
    if !(1..=count).contains(&cells) {
        let message =
            format!("\"cells\" must be 1 to {count}, because each cell needs a host, not {cells}");
        return Err(place.error(file.hosts.count.span(), message));
    }
    if file.hosts.uplinks && (cells > 1 || count <= SMALL_MESH_MAX) {
        let message = format!(
            "\"uplinks\" needs more than {SMALL_MESH_MAX} hosts and no \"cells\": change these, or remove it"
        );
        return Err(place.error(file.hosts.count.span(), message));
    }
    let mut peers = Vec::new();
    for number in 1..=count {
        let name = Name::parse(&format!("p{number}"))
            .map_err(|error| place.error(file.hosts.count.span(), error.to_string()))?;
        let mut labels = file.hosts.labels.clone();
        if !file.hosts.zones.is_empty() {
            let zone = &file.hosts.zones[(number - 1) % file.hosts.zones.len()];
            labels.insert("zone".to_owned(), zone.clone());
        }
        // Consecutive hosts share a cell, so that each cell has hosts of every zone.
        let cell = if file.hosts.uplinks {
            number.saturating_sub(VOTERS)
        } else {
            (number - 1) * cells / count
        };
        let cell = u32::try_from(cell).unwrap_or(u32::MAX);
        peers.push(Peer { name, labels, cell, starts: true });
    }
    for special in &file.host {
        let given = special.get_ref();
        let Some(peer) = peers.iter_mut().find(|peer| peer.name.as_str() == given.name) else {
            return Err(place.error(special.span(), no_such_peer(&given.name, count)));
        };
        peer.labels.extend(given.labels.clone());
        peer.starts = given.starts;
    }
    if file.hosts.running && peers.iter().any(|peer| !peer.starts) {
        let message = "with \"running = true\", every host must have \"starts = true\"".to_owned();
        return Err(place.error(file.hosts.count.span(), message));
    }
    if !peers[0].starts {
        let message = "p1 founds the mesh, so it must have \"starts = true\"".to_owned();
        return Err(place.error(file.hosts.count.span(), message));
    }
    Ok(peers)
}

/// Returns the agentless hosts in the documents. Their names must differ from those of the hosts,
/// because a mesh would reject duplicates.
fn agentless_hosts(
    place: &Place<'_>,
    documents: &toml::Spanned<String>,
    peers: &[Peer],
    known: &Documents,
) -> Result<Vec<Name>, ScenarioError> {
    let mut agentless_hosts = Vec::new();
    for document in known.values() {
        let Document::AgentlessHost(agentless_host) = document else { continue };
        if peers.iter().any(|peer| peer.name == agentless_host.name) {
            let message =
                format!("agentless host \"{}\" has the name of a host", agentless_host.name);
            return Err(place.error(documents.span(), message));
        }
        agentless_hosts.push(agentless_host.name.clone());
    }
    Ok(agentless_hosts)
}

fn no_such_peer(name: &str, count: usize) -> String {
    format!("there is no host \"{name}\": the hosts are p1 to p{count}")
}

/// Parses the documents. Adds empty lines before them, so that errors name the lines of the
/// scenario file.
fn written(
    place: &Place<'_>,
    documents: &toml::Spanned<String>,
) -> Result<(Source, Documents), ScenarioError> {
    let padding = "\n".repeat(place.line(&documents.span()));
    let text = format!("{padding}{}", documents.get_ref());
    let source = Source { file: place.path.to_owned(), text };
    let bundle = Bundle::new([0; 32], 1, vec![source.clone()]);
    let known = read_bundle(&bundle, &BTreeMap::new()).map_err(|problems| problems.to_string())?;
    Ok((source, known))
}

fn conditions(given: file::Network) -> NetworkConditions {
    let usual = [NETWORK.delay_min, NETWORK.delay_max];
    let [min, max] = given.delay.map_or(usual, |[a, b]| [a.0, b.0]);
    let loss_percent = given.loss_percent.unwrap_or(0).min(100);
    let duplicate_percent = given.duplicate_percent.unwrap_or(0).min(100);
    NetworkConditions { loss_percent, duplicate_percent, delay_min: min.min(max), delay_max: max }
}

type Documents = BTreeMap<DocumentKey, Document>;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::{HostAction, ScenarioAction, Who};

    const HEAD: &str = "lasts = \"10s\"\ndocuments = '''\n'''\n";

    fn read(rest: &str) -> Result<Scenario, String> {
        parse("story".into(), "story.toml".into(), &format!("{HEAD}{rest}"))
    }

    #[test]
    fn hosts_are_numbered_and_spread_over_the_zones() {
        let scenario = read("[hosts]\ncount = 3\nzones = [\"a\", \"b\"]\n").unwrap();
        let zones: Vec<&str> = scenario.peers.iter().map(|p| p.labels["zone"].as_str()).collect();
        assert_eq!(zones, ["a", "b", "a"]);
        assert_eq!(scenario.peers[2].name.as_str(), "p3");
    }

    #[test]
    fn scenario_errors_include_the_line_number() {
        let peers = "[hosts]\ncount = 3\n";
        for (rest, line, output) in [
            ("hosts = { count = 3, color = 1 }", 4, "color"),
            (&format!("{peers}[[event]]\nat = \"5\"\ndo = \"heal\""), 7, "not a span"),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"dance\""), 8, "dance"),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"kill\""), 6, "\"host\""),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"kill\"\nhost = \"p9\""), 6, "p9"),
            (&format!("{peers}[[event]]\ndo = \"heal\""), 6, "\"at\""),
            (&format!("{peers}[[expect]]\nincident = \"fine\""), 7, "fine"),
            (&format!("{peers}[[expect]]\nhost = \"p1\""), 6, "needs"),
            (&format!("{peers}[[expect]]\nhost = \"p4\"\ncount = 1"), 6, "p4"),
            (&format!("{peers}[[event]]\nat = \"-5s\"\ndo = \"heal\""), 7, "-5s"),
            (&format!("{peers}[[event]]\nat = \"1h\"\ndo = \"heal\""), 6, "is over after"),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"maintenance\""), 6, "\"for\""),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"apply\""), 6, "\"documents\""),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"alert\""), 6, "\"labels\""),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"job\""), 6, "\"job\""),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"surgeon-dies\""), 6, "\"host\""),
            (
                &format!("{peers}[[event]]\nat = \"5s\"\ndo = \"surgeon-dies\"\nhost = \"p1\""),
                6,
                "no [[agentless]]",
            ),
            (
                &format!("{peers}[[event]]\nat = \"5s\"\ndo = \"job-ends\"\njob = \"x\""),
                6,
                "no check declares",
            ),
            (&format!("{peers}[[event]]\nat = \"5s\"\ndo = \"messages\""), 6, "\"stream\""),
            (
                &format!("{peers}[[event]]\nat = \"5s\"\ndo = \"messages-end\"\nstream = \"x\""),
                6,
                "no stream",
            ),
            ("hosts = { count = 1000000 }", 4, "1 to 20000"),
            ("hosts = { count = 3, cells = 4 }", 4, "cells"),
            ("hosts = { count = 3, cells = 0 }", 4, "cells"),
            ("hosts = { count = 3, uplinks = true }", 4, "more than 128"),
            ("hosts = { count = -3 }", 4, "-3"),
        ] {
            let error = read(rest).unwrap_err();
            assert!(error.starts_with(&format!("story.toml:{line}: ")), "{rest}: {error}");
            assert!(error.contains(output), "{rest}: {error}");
        }
    }

    #[test]
    fn agentless_host_is_rejected_where_an_agent_is_required() {
        let agentless_host = "[[agentless]]\nname = \"old-db\"\nlabels = { role = \"db\" }\nsurgeon_sha256 = \
                     \"9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08\"\n";
        let head = |count: u8, agentless_host: &str| {
            format!(
                "lasts = \"9s\"\nhosts = {{ count = {count} }}\ndocuments = '''\n{agentless_host}'''\n\
                 [[event]]\nat = \"5s\"\nhost = \"old-db\"\n"
            )
        };
        let read = |text: &str| parse("s".into(), "s.toml".into(), text);
        let dies = head(3, agentless_host) + "do = \"surgeon-dies\"\n";
        let scenario = read(&dies).unwrap();
        assert!(matches!(
            scenario.events[0].action,
            ScenarioAction::Host(Who::AgentlessHost(0), HostAction::Kill)
        ));
        let killed = read(&(head(3, agentless_host) + "do = \"kill\"\n")).unwrap_err();
        assert!(killed.contains("\"old-db\" is an agentless host"), "{killed}");
        let called_p1 = dies.replace("old-db", "p1");
        let taken = read(&called_p1).unwrap_err();
        assert!(taken.contains("agentless host \"p1\" has the name of a host"), "{taken}");
    }

    #[test]
    fn error_in_embedded_documents_has_the_scenario_line_number() {
        let text = "lasts = \"1s\"\nhosts = { count = 1 }\ndocuments = '''\n[[check]]\nnaem = \"x\"\n'''\n";
        let error = parse("s".into(), "s.toml".into(), text).unwrap_err();
        assert!(error.contains("s.toml:5:"), "{error}");
    }
}
