//! `hearten changes`: what has changed on this host. It also prints the cause of an incident.

use super::{
    arguments::later_commands::ChangesOptions,
    format::{
        self, age,
        table::{self, cells},
    },
};
use node_api::{
    Exit, Failure,
    views::{cause::CauseView, envelope::SCHEMA},
};
use node_host::changes::{
    Store,
    listing::{ChangeRow, Listing, list},
};
use protocol::types::id::IncidentId;
use serde_json::json;
use std::{io, path::Path};

pub(super) fn run(data: &Path, options: &ChangesOptions) -> Result<(), Failure> {
    let folder = data.display();
    let listing = list(&Store::of(data), options.since.at(age::now())).map_err(|error| {
        match error.downcast_ref::<io::Error>().map(io::Error::kind) {
            Some(io::ErrorKind::PermissionDenied) => {
                Failure::new(Exit::NotAllowed, format!("you may not read the changes in {folder}: run this as root"))
            }
            _ => Failure::new(Exit::Failed, format!("the changes in {folder} can't be read: {error}; the agent begins anew at the next change")),
        }
    })?;
    let listing = listing.ok_or_else(|| {
        Failure::not_found(format!(
            "{folder} has no record of changes: run this on a host, a minute after `hearten discover --apply`"
        ))
    })?;
    let mut answer = json!(listing);
    answer["schema"] = json!(SCHEMA);
    format::show(options.shown, &answer, || text(&listing, options.diff))
}

fn text(listing: &Listing, with_lines: bool) -> String {
    let row = |one: &ChangeRow| {
        let service = |name: &String| {
            let name_only = name.trim_end_matches(".service");
            if one.not_loaded_by.contains(name) {
                format!("{name_only} (not loaded)")
            } else {
                name_only.to_owned()
            }
        };
        let services = Vec::from_iter(one.services.iter().take(2).map(service)).join(", ");
        let cells = cells!(one: age = age::ago(one.at, age::now()), kind, what = one.subject, service = services);
        let note = match &one.lines[..] {
            lines @ [_, ..] if with_lines => table::indented(&lines.join("\n"), "  "),
            _ if one.summary.is_empty() => String::new(),
            _ => table::wrapped(&one.summary, "  ", "  "),
        };
        (cells, note)
    };
    let mut shown = table::with_notes(listing.changes.iter().map(row), |rows| {
        table::of(rows, "nothing has changed")
    });
    if !listing.not_kept.is_empty() {
        let names = protocol::trigger::description::shortened(listing.not_kept.iter().cloned());
        shown += &format!(
            "\n{}",
            table::wrapped(&format!("Too large for a way back: {names}"), "", "  ")
        );
    }
    shown
}

/// The top of `hearten incident explain`.
pub(super) fn cause(id: IncidentId, cause: &CauseView) -> String {
    let mut shown = table::wrapped(&cause.text, "Cause: ", "  ");
    for difference in &cause.differences {
        shown += "\n";
        if !cause.is_about(difference) {
            shown += &table::wrapped(&difference.title, "", "  ");
        }
        shown += &table::indented(&difference.lines.join("\n"), "  ");
    }
    if let Some(change) = &cause.change {
        shown +=
            &format!("\nTo undo it: hearten approve {id} --change {}\n", table::one_line(change));
    }
    shown + "\n"
}
