//! `hearten changes`: what has changed on this host. It also prints the cause of an incident.

use super::{
    arguments::ChangesOptions,
    format::{
        self, age,
        table::{self, cells},
    },
};
use node_api::{
    Exit, Failure,
    views::{
        cause::{CauseView, SharedUndoView},
        envelope::SCHEMA,
    },
};
use node_changes::{
    Store,
    listing::{ChangeRow, EventRow, Listing, list},
    loads_text,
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
            "{folder} has no record of changes: run this on a host, after `hearten discover --apply`"
        ))
    })?;
    let mut answer = json!(listing);
    answer["schema"] = json!(SCHEMA);
    format::show(options.shown, &answer, || text(&listing, options.diff))
}

/// Without `--diff`, an event shows so many of its files.
const FILES_MAX: usize = 8;

fn text(listing: &Listing, with_lines: bool) -> String {
    let file = |one: &ChangeRow| {
        let head = format!("{} {}", one.kind, one.subject);
        match &one.lines[..] {
            lines @ [_, ..] if with_lines => {
                table::wrapped(&head, "  ", "    ") + &table::indented(&lines.join("\n"), "    ")
            }
            _ if one.summary.is_empty() => table::wrapped(&head, "  ", "    "),
            _ => table::wrapped(&format!("{head}: {}", one.summary), "  ", "    "),
        }
    };
    let row = |one: &EventRow| {
        let (files, rest) = one.changes.split_at(one.changes.len().min(if with_lines {
            usize::MAX
        } else {
            FILES_MAX
        }));
        let mut note = String::from_iter(files.iter().map(file));
        if !rest.is_empty() {
            note += &format!("  and {} more: add --diff\n", rest.len());
        }
        if !one.loads.is_empty() {
            note += &table::wrapped(&loads_text(one.at, &one.loads), "  ", "    ");
        }
        (cells!(one: age = age::ago(one.at, age::now()), change = one.title), note)
    };
    let mut shown = table::with_notes(listing.events.iter().map(row), |rows| {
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
    let width = format::terminal_width();
    let mut shown = table::flowed(&cause.text, "Cause: ", 2, width);
    for difference in &cause.differences {
        shown += "\n";
        if !cause.is_about(difference) {
            shown += &table::flowed(&difference.title, "", 2, width);
        }
        shown += &table::indented(&difference.lines.join("\n"), "  ");
    }
    let shared = cause.shared.as_ref().filter(|it| it.hosts.len() > 1);
    if let Some(SharedUndoView { incident, change, hosts, .. }) = shared {
        let hosts = table::flowed(&hosts.join(", "), "The same change has broken: ", 2, width);
        shown += &format!(
            "\n{hosts}To undo it on all of them: hearten approve {incident} --change {}",
            table::one_line(change)
        );
    }
    if let Some(change) = &cause.change {
        let verb = if cause.is_relief { "approve" } else { "undo" };
        let place = if shared.is_some() { " only here" } else { "" };
        shown += &format!(
            "\nTo {verb} it{place}: hearten approve {id} --change {}\n",
            table::one_line(change)
        );
    }
    shown + "\n"
}
