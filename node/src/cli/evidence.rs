//! `hearten incident evidence` and `hearten incident search`.
//!
//! The search runs in this command, with one signed request for each incident. So it has the same
//! permissions as reading, and it searches only data that matches the hash in the log.

use super::{
    arguments::{EvidenceOptions, SearchOptions, common::KeyOption},
    format::{
        self, age,
        table::{self, cells},
    },
    session::{Operator, Session},
    signing::ORDER_HOLDS,
};
use node_actions::evidence::{
    attachment::{Attachment, PART_BYTES},
    store::Bundle,
};
use node_api::{
    Exit, Failure, Query, Request,
    views::{EvidenceTextView, IncidentRow, envelope::SCHEMA},
};
use node_disk::durable_file::{PRIVATE, write_durably};
use protocol::{
    record::evidence_request::{EvidenceRequest, SignedEvidenceRequest},
    types::id::IncidentId,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;
use std::collections::BTreeSet;

/// How much of a long line is shown on each side of the start of a match.
const CONTEXT_BYTES: usize = 150;

struct EvidenceClient<'a> {
    session: &'a Session,
    operator: Operator,
}

impl<'a> EvidenceClient<'a> {
    fn new(session: &'a Session, key: KeyOption) -> Result<Self, Failure> {
        Ok(Self { session, operator: session.operator(key)? })
    }

    fn ask<T: DeserializeOwned>(
        &self,
        incident: IncidentId,
        part: Option<[u8; 32]>,
    ) -> Result<T, Failure> {
        let Operator { key, mesh, mesh_id, .. } = &self.operator;
        let expires = self.operator.now().plus(ORDER_HOLDS);
        let request = EvidenceRequest { mesh: *mesh_id, incident, reader: mesh.host, expires };
        let signature = key.sign(&request.signed_bytes())?;
        let request = SignedEvidenceRequest { request, signature };
        self.session.ask_for(Request::Evidence { request, part })
    }

    fn download(&self, incident: IncidentId, file: &Attachment) -> Result<Vec<u8>, Failure> {
        let mut content = Vec::new();
        for hash in &file.parts {
            let encoded: String = self.ask(incident, Some(hash.0))?;
            let bytes = data_encoding::BASE64.decode(encoded.as_bytes()).map_err(|error| {
                Failure::new(Exit::Failed, format!("the agent's answer cannot be read: {error}"))
            })?;
            content.extend(Bundle::claimed(hash.0, bytes)?.unpack(PART_BYTES)?);
        }
        Ok(content)
    }
}

pub(super) fn show(session: &Session, options: EvidenceOptions) -> Result<(), Failure> {
    let EvidenceOptions { id, output, file, json, key } = options;
    let client = EvidenceClient::new(session, key)?;
    let view: EvidenceTextView = client.ask(id, None)?;
    let text = if json { format!("{:#}\n", json!(view)) } else { view.text };
    let files: Vec<String> = view.files.iter().map(describe).collect();
    let Some(path) = output else {
        format::verbatim(&text)?;
        if !json && !files.is_empty() {
            format::message(&format!(
                "get complete files with --file PATH --output FILE: {}",
                files.join(", ")
            ));
        }
        return Ok(());
    };
    let (content, what) = match file {
        None => (text.into_bytes(), format!("read from {}, SHA-256 {}", view.read_from, view.hash)),
        Some(wanted) => {
            let Some(file) = view.files.iter().find(|file| file.path == wanted) else {
                let known = if files.is_empty() { "no files".to_owned() } else { files.join(", ") };
                return Err(Failure::not_found(format!(
                    "{id} has no copy of {wanted}: it has {known}"
                )));
            };
            (client.download(id, file)?, describe(file))
        }
    };
    write_durably(&path, &content, PRIVATE).map_err(|error| {
        Failure::new(Exit::Failed, format!("writing {}: {error}", path.display()))
    })?;
    format::message(&format!("taken by {}, {what}; written to {}", view.taken_by, path.display()));
    Ok(())
}

fn describe(file: &Attachment) -> String {
    let redacted = if file.redacted { ", secrets overwritten" } else { "" };
    format!("{} ({} bytes{redacted})", table::one_line(&file.path), file.bytes)
}

/// Returns exit code 7 if some evidence could not be read, so that matches may be missing.
pub(super) fn search(session: &Session, options: SearchOptions) -> Result<u8, Failure> {
    let client = EvidenceClient::new(session, options.key.clone())?;
    let since = Some(options.since.at(age::now()));
    let incidents: Vec<IncidentRow> =
        session.rows(Query::Incidents { open: false, peer: options.host.clone(), since })?;
    let (mut findings, mut searched, mut unread) = (Matches::default(), 0_usize, Vec::new());
    for incident in incidents.iter().filter(|one| one.has_evidence) {
        let id = incident.id;
        let mut skip = |file: Option<&str>, failure: Failure| {
            unread.push(Unread {
                incident: id,
                host: incident.host.clone(),
                file: file.map(str::to_owned),
                reason: failure.message,
            });
        };
        let view: EvidenceTextView = match client.ask(id, None) {
            Ok(view) => view,
            Err(failure) => {
                skip(None, failure);
                continue;
            }
        };
        searched += 1;
        findings.add(&options, incident, None, view.text.as_bytes());
        for file in view.files.iter().filter(|_| options.files) {
            match client.download(id, file) {
                Ok(content) => findings.add(&options, incident, Some(&file.path), &content),
                Err(failure) => skip(Some(&file.path), failure),
            }
        }
    }
    let Matches { rows, total, hosts } = findings;
    let answer = json!({
        "schema": SCHEMA, "matches": rows, "total": total, "hosts": hosts,
        "searched": searched, "unread": unread,
    });
    format::show(options.shown, &answer, || {
        let mut text = table::of(
            rows.iter().map(|row| cells!(row: incident, host, file, line, text)),
            "no matches",
        );
        text += &format!(
            "\nincidents searched: {searched}, matching lines: {total}, hosts with matches: {}\n",
            hosts.len()
        );
        if !unread.is_empty() {
            text += "\nnot searched:\n";
            text +=
                &table::of(unread.iter().map(|row| cells!(row: incident, host, file, reason)), "");
        }
        text
    })?;
    Ok(if unread.is_empty() { 0 } else { Exit::Degraded.code() })
}

#[derive(Serialize)]
struct Unread {
    incident: IncidentId,
    host: String,
    file: Option<String>,
    reason: String,
}

#[derive(Serialize)]
struct Match {
    incident: IncidentId,
    host: String,
    file: Option<String>,
    line: usize,
    text: String,
}

#[derive(Default)]
struct Matches {
    rows: Vec<Match>,
    /// Includes the lines beyond the limit.
    total: usize,
    hosts: BTreeSet<String>,
}

impl Matches {
    fn add(
        &mut self,
        options: &SearchOptions,
        incident: &IncidentRow,
        file: Option<&str>,
        content: &[u8],
    ) {
        let before = self.total;
        for (number, line) in (1_usize..).zip(content.split(|byte| *byte == b'\n')) {
            let Some(start) = options.pattern.find(line).map(|it| it.start()) else { continue };
            self.total += 1;
            if self.total - before <= options.limit {
                let shown = &line
                    [start.saturating_sub(CONTEXT_BYTES)..line.len().min(start + CONTEXT_BYTES)];
                self.rows.push(Match {
                    incident: incident.id,
                    host: incident.host.clone(),
                    file: file.map(str::to_owned),
                    line: number,
                    text: String::from_utf8_lossy(shown).into_owned(),
                });
            }
        }
        if self.total > before {
            self.hosts.insert(incident.host.clone());
        }
    }
}
