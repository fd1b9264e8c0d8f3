//! `hearten incident list`: what happened last night, on one screen.

use super::{
    arguments::IncidentListOptions,
    format::{
        self, age,
        table::{self, Cell},
    },
    incidents::note,
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{
        IncidentRow,
        envelope::{Row, rows},
        incident_row::EventRow,
    },
};
use protocol::types::{clock_times::short_clock_time, time::Timestamp};
use serde_json::json;
use std::{cmp::Reverse, time::Duration};

const USUAL_PERIOD: Duration = Duration::from_hours(24);

/// After a quiet day, the list still has so many incidents.
const INCIDENTS_MIN: usize = 5;

pub(super) fn list(session: &Session, options: IncidentListOptions) -> Result<(), Failure> {
    let IncidentListOptions { open, host: peer, since, shown } = options;
    let now = age::now();
    let since = since.map(|since| since.at(now));
    let mut answer = session.ask(Query::Incidents { open, peer: peer.clone(), since })?;
    let incidents: Vec<IncidentRow> = rows(&answer)?;
    let mut events = match open {
        true => Vec::new(),
        false => match session.rows::<EventRow>(Query::Events { peer }) {
            // An operator with a scope has to name a host.
            Err(failure) if failure.exit_code == Exit::NotAllowed => Vec::new(),
            events => events?,
        },
    };
    events.retain(|it| since.map_or(now.since(it.at) < USUAL_PERIOD, |since| it.at >= since));
    answer[EventRow::LIST] = json!(events);
    let zone = node_system::facts::time_zone().unwrap_or_default();
    format::show(shown, &answer, || text(&incidents, &events, since.is_some(), (now, &zone)))
}

/// Newest first.
fn text(
    incidents: &[IncidentRow],
    events: &[EventRow],
    shows_all: bool,
    (now, zone): (Timestamp, &str),
) -> String {
    let row = |id: &str, state: &str, host: &str, at, lasted: &str, what: &str| {
        let began = short_clock_time(at, now, zone);
        let all = [
            ("id", id),
            ("state", state),
            ("host", host),
            ("began", &began),
            ("lasted", lasted),
            ("what", what),
        ];
        (at, Vec::from(all.map(|(name, text)| Cell::new(name, &text))))
    };
    let is_folded =
        |one: &&IncidentRow| one.part_of.is_some_and(|id| incidents.iter().any(|it| it.id == id));
    let mut all = Vec::from_iter(incidents.iter().filter(|it| !is_folded(it)));
    all.sort_by_key(|it| Reverse(it.opened_at));
    let (mut rows, mut older) = (Vec::new(), 0);
    for (place, one) in all.into_iter().enumerate() {
        let end = one.closed_at.unwrap_or(now);
        if !shows_all && place >= INCIDENTS_MIN && now.since(end) >= USUAL_PERIOD {
            older += 1;
            continue;
        }
        // A failed notification comes first, because the reader may be the first person to know.
        let waiting_for = one.waiting_for.as_deref().map(age::with_local_times);
        let story = [Some(&one.cause), one.cure.as_ref().or(waiting_for.as_ref())];
        let story =
            Vec::from_iter(story.into_iter().flatten().filter(|it| !it.is_empty()).cloned());
        let parts = incidents.iter().filter(|it| it.part_of == Some(one.id));
        let notes = (one.failed_notification.iter().cloned())
            .chain((!story.is_empty()).then(|| story.join("; ")))
            .chain(parts.map(|it| format!("same outage: {}, {}", it.id, it.effect)));
        let lasted = age::ago(one.opened_at, end);
        let cells =
            row(&one.id.to_string(), &one.state, &one.host, one.opened_at, &lasted, &one.effect);
        rows.push((cells, String::from_iter(notes.map(|it| note(&it)))));
    }
    rows.extend(
        events.iter().map(|it| (row("", "", &it.host, it.at, "", &it.what), String::new())),
    );
    rows.sort_by_key(|((at, _), _)| Reverse(*at));
    let rows = rows.into_iter().map(|((_, cells), notes)| (cells, notes));
    let table = table::with_notes(rows, |rows| table::of(rows, "no incidents"));
    if older > 0 { format!("{table}and {older} older: add --since 30d\n") } else { table }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn night_has_its_outages_crashes_and_changes_in_one_order() {
        let time = |text: &str| Timestamp::from_rfc3339(&format!("2027-01-{text}Z")).unwrap();
        let incident = |id: u64, began: &str, ended: &str| -> IncidentRow {
            let row = json!({
                "id": format!("INC-{id}"), "state": "resolved", "host": "web-1", "severity": "critical",
                "effect": "shop was down", "cause": "It was killed by SIGKILL", "cure": "ended by a start",
                "trigger": { "kind": "check", "check": "shop", "verdict": "fail", "summary": "", "since": time(began) },
                "opened_at": time(began), "closed_at": time(ended), "attempts": [], "has_evidence": false,
            });
            serde_json::from_value(row).unwrap()
        };
        let old =
            (1..=6).map(|id| incident(id, &format!("0{id}T12:00:00"), &format!("0{id}T12:00:02")));
        let all = Vec::from_iter(old.chain([incident(7, "09T02:14:00", "09T02:14:40")]));
        let crash = EventRow {
            at: time("09T03:00:00"),
            host: "db-1".to_owned(),
            what: "crash: cart".to_owned(),
        };
        let shown = text(&all, &[crash], false, (time("09T07:00:00"), "Europe/Berlin"));
        let lines =
            Vec::from_iter(shown.lines().map(|it| Vec::from_iter(it.split_whitespace()).join(" ")));
        assert!(lines[1].contains("db-1 04:00") && lines[1].ends_with("crash: cart"), "{shown}");
        assert_eq!(
            lines[2..4],
            [
                "INC-7 resolved web-1 03:14 40s shop was down",
                "It was killed by SIGKILL; ended by a start"
            ]
        );
        assert_eq!(lines[4], "INC-6 resolved web-1 Jan 6 13:00 2s shop was down");
        assert_eq!(lines.last().unwrap(), "and 2 older: add --since 30d");
    }
}
