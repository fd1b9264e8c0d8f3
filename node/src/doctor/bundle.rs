//! Collects diagnostics for a bug report.
//!
//! Any free text can contain a password, and no filter finds all of them. So the bundle copies only
//! the fields that are listed here. It has no documents, output, reasons, labels or logs.

use node_api::{Query, client, concern::Concern, views::envelope::SCHEMA};
use node_setup::{config::Config, peer_info::VERSION};
use protocol::types::time::Timestamp;
use serde_json::{Value, json};
use std::{os::unix::fs::MetadataExt, path::Path};

/// How many items of a list are included.
const ITEMS_MAX: usize = 1_000;

const SETTINGS: &str = "name listen advertise http http_users intake_tokens http_certificate observe_only denied_runbooks";

pub(crate) fn collect(data: &Path, findings: &[Concern], now: Timestamp) -> Value {
    let system = rustix::system::uname();
    let mut bundle = json!({
        "schema": SCHEMA,
        "at": now,
        "version": VERSION,
        "kernel": system.release().to_string_lossy(),
        "machine": system.machine().to_string_lossy(),
        "findings": only(&json!(findings), "area level summary command"),
        "settings": Config::load(data).ok().map(|config| only(&json!(config), SETTINGS)),
        "files": files(data, 2),
    });
    let incidents = Query::Incidents { open: false, peer: None, since: None };
    for (name, query, part, fields) in [
        ("status", Query::Status, "", "mesh leader term quorum revision incidents"),
        ("hosts", Query::Peers, "/hosts", "name id state role address health since version"),
        ("raft", Query::RaftMembers, "", "term leader applied members"),
        ("network", Query::Counters, "", "counters"),
        ("documents", Query::Documents, "/documents", "kind name revision"),
        ("incidents", incidents, "/incidents", "id host runbook state opened_at closed_at"),
    ] {
        // The findings say why the agent doesn't answer.
        let Ok(answer) = client::call(data, &query.into()) else { break };
        bundle[name] = answer.pointer(part).map(|part| only(part, fields)).into();
    }
    bundle
}

/// These fields of an object, or of each object in a list.
fn only(value: &Value, fields: &str) -> Value {
    match value.as_array() {
        Some(items) => items.iter().take(ITEMS_MAX).map(|item| only(item, fields)).collect(),
        None => fields.split(' ').map(|field| (field, value[field].clone())).collect(),
    }
}

/// The names, modes, owners and sizes of the files in a folder.
fn files(folder: &Path, depth: u8) -> Value {
    let entries = match folder.read_dir() {
        Ok(entries) => entries.flatten().take(ITEMS_MAX),
        Err(error) => return error.to_string().into(),
    };
    let describe = |entry: std::fs::DirEntry| {
        let description = match entry.metadata() {
            Ok(file) if file.is_dir() && depth > 1 => files(&entry.path(), depth - 1),
            Ok(file) => {
                format!("mode {:o}, user {}, {} bytes", file.mode() & 0o777, file.uid(), file.len())
                    .into()
            }
            Err(error) => error.to_string().into(),
        };
        (entry.file_name().to_string_lossy().into_owned(), description)
    };
    entries.map(describe).collect()
}
