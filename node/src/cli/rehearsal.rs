//! `hearten apply --rehearse` and `hearten incident test`: past incidents, played again.

use super::{
    format::{
        self,
        table::{self, cells},
    },
    live_mesh::{self, failed},
    session::Session,
};
use node_api::{
    Failure, Query,
    views::{SCHEMA, past::PastView},
};
use protocol::{
    document::bundle::Source,
    text::counted,
    types::{
        id::{IncidentId, Name},
        refusal::Refusal,
        time::{Timestamp, format_span},
    },
};
use serde::Serialize;
use std::time::Duration;
use what_if::rehearsal::{Comparison, Ending, Rehearsal, RehearsalReport, Totals};

/// `--json` has all.
const CHANGES_SHOWN_MAX: usize = 20;

#[derive(Debug, Serialize)]
pub(super) struct Rehearsed {
    schema: u32,
    time: String,
    #[serde(flatten)]
    report: RehearsalReport,
}

pub(super) fn rehearse(
    session: &Session,
    sources: &[Source],
    time: Duration,
) -> Result<Rehearsed, Failure> {
    let (mesh, present, view) = live_mesh::read(session)?;
    let since = Timestamp::from_millis(
        view.now.millis().saturating_sub(time.as_secs().saturating_mul(1_000)),
    );
    let past: PastView = session.ask_for(Query::Past { since, id: None })?;
    let (rehearsal, new) = (
        Rehearsal { mesh: &mesh, present: &present, now: view.now },
        present.with(sources).map_err(failed)?,
    );
    let mut report = rehearsal
        .run(&past.incidents, &new, &live_mesh::progress("problems are replayed"))
        .map_err(failed)?;
    report.skipped.extend((past.left_out > 0).then_some(("beyond the newest ones", past.left_out)));
    Ok(Rehearsed { schema: SCHEMA, time: format_span(time), report })
}

pub(super) fn print_test(session: &Session, id: IncidentId) -> Result<(), Failure> {
    let (mesh, present, view) = live_mesh::read(session)?;
    let past: PastView =
        session.ask_for(Query::Past { since: Timestamp::default(), id: Some(id) })?;
    let incident = past.incidents.first().ok_or(Refusal::UnknownIncident { incident: id })?;
    let test = Rehearsal { mesh: &mesh, present: &present, now: view.now }.test_of(incident);
    format::data(&test.map_err(|why| failed(format!("{id}: {why}")))?)
}

fn seconds(millis: u64) -> String {
    format_span(Duration::from_secs(millis.div_ceil(1_000)))
}

fn ending(ending: &Ending) -> String {
    let facts = [
        ending.unknown.as_ref().map(|why| format!("unknown: {why}")),
        ending.held.as_ref().map(|rule| format!("held back ({rule})")),
        ending.notified_after_ms.map(|after| format!("notified after {}", seconds(after))),
        ending.repaired_after_ms.map(|after| {
            format!(
                "repaired after {} by \"{}\"",
                seconds(after),
                ending.steps.last().map_or("", String::as_str)
            )
        }),
    ];
    let facts: Vec<String> = facts.into_iter().flatten().collect();
    if facts.is_empty() { "neither repaired nor notified".to_owned() } else { facts.join(", ") }
}

impl Rehearsed {
    pub(super) fn has_incidents(&self) -> bool {
        !self.report.incidents.is_empty()
    }

    pub(super) fn text(&self) -> String {
        let RehearsalReport { happened, present, new, agreeing, incidents, new_checks, skipped } =
            &self.report;
        let mut text = format!(
            "{} of the last {} replayed\n",
            counted(incidents.len(), "incident"),
            self.time
        );
        let row = |result: &str, value: fn(&Totals) -> String| {
            cells!(
                result = result,
                happened = value(happened),
                present = value(present),
                new = value(new)
            )
        };
        if self.has_incidents() {
            let rows = [
                row("repaired", |it| it.repaired.to_string()),
                row("notified", |it| it.notified.to_string()),
                row("held back", |it| it.held_back.to_string()),
                row("unknown", |it| it.unknown.to_string()),
                row("median time to repair", |it| {
                    it.median_repair_ms.map_or("-".to_owned(), seconds)
                }),
                row("median time to notify", |it| {
                    it.median_notification_ms.map_or("-".to_owned(), seconds)
                }),
            ];
            let changes: Vec<&Comparison> =
                incidents.iter().rev().filter(|one| one.changes()).collect();
            text += &format!(
                "\n{}\nwith the new documents, {} of them would end differently\n",
                table::of(rows, ""),
                changes.len()
            );
            for Comparison { id, host, about, present, new, .. } in
                changes.iter().take(CHANGES_SHOWN_MAX)
            {
                let (before, after) = (
                    table::wrapped(&ending(present), "    present: ", "             "),
                    table::wrapped(&ending(new), "    new:     ", "             "),
                );
                text += &format!(
                    "  {id} {host}{}\n{before}{after}",
                    if about == "-" { String::new() } else { format!(" {about}") }
                );
            }
            if changes.len() > CHANGES_SHOWN_MAX {
                text += &format!(
                    "  … and {} more: --json has all\n",
                    changes.len() - CHANGES_SHOWN_MAX
                );
            }
            text += &format!(
                "with the present ones, {agreeing} of {} end as they really did\n",
                incidents.len()
            );
        }
        if !new_checks.is_empty() {
            let names: Vec<&str> = new_checks.iter().map(Name::as_str).collect();
            text += &table::wrapped(
                &format!("unknown: what the new checks would have found ({})", names.join(", ")),
                "",
                "  ",
            );
        }
        text + &skipped
            .iter()
            .map(|(why, count)| format!("not replayed: {} {why}\n", counted(*count, "incident")))
            .collect::<String>()
    }
}
