//! `hearten incident follow`: prints the events of an incident and the output of its steps as they come.

use super::{
    format::{self, table},
    session::Session,
};
use node_api::{
    Exit, Failure, Query, Request,
    views::{IncidentRow, IncidentView, StepOutputView},
};
use protocol::types::{id::IncidentId, incident_state::IncidentState};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

pub(super) const ASK_EVERY: Duration = Duration::from_millis(300);

/// The host of this command may reboot or restart in the meantime.
const SILENT_MAX: Duration = Duration::from_secs(300);

/// How much of the output is compared to find the place at which it continues.
const OVERLAP_BYTES: usize = 400;

/// Whether Hearten does nothing more about an incident.
pub(super) fn has_ended(row: &IncidentRow) -> bool {
    [IncidentState::Resolved, IncidentState::HandedOver, IncidentState::Closed]
        .iter()
        .any(|state| row.state == state.as_str())
}

pub(super) fn is_resolved(row: &IncidentRow) -> bool {
    row.state == IncidentState::Resolved.as_str()
}

/// Asks for an incident until a host answers that has a leader.
pub(super) fn look(session: &Session, id: IncidentId) -> Result<IncidentView, Failure> {
    let (began, mut has_said) = (Instant::now(), false);
    loop {
        match session.ask_for::<IncidentView>(Query::Incident { id }) {
            Err(failure)
                if failure.exit_code == Exit::Unavailable && began.elapsed() < SILENT_MAX =>
            {
                if !std::mem::replace(&mut has_said, true) {
                    format::message(&format!("still trying: {failure}"));
                }
                std::thread::sleep(Duration::from_secs(1));
            }
            Ok(view) if view.row.waiting.as_ref().is_some_and(|it| it.code == "no-quorum") => {
                session.reconnect();
                return Ok(view);
            }
            other => return other,
        }
    }
}

pub(super) fn follow(session: &Session, id: IncidentId) -> Result<u8, Failure> {
    let (mut events, mut waiting, mut outputs) = (0, None, BTreeMap::<u32, String>::new());
    let mut view: IncidentView = session.ask_for(Query::Incident { id })?;
    loop {
        let IncidentView { row, timeline, .. } = &view;
        for event in timeline.iter().skip(events) {
            // The output of a step comes before its result.
            for attempt in
                row.attempts.iter().filter(|it| it.finished_at.is_some_and(|end| end <= event.at))
            {
                if event.event != "assigned" || attempt.assigned_at < event.at {
                    print_new(
                        outputs.entry(attempt.number).or_default(),
                        attempt.output.as_deref().unwrap_or_default(),
                    )?;
                }
            }
            format::data(&format!(
                "{}  {}",
                event.at.to_string().get(11..19).unwrap_or_default(),
                table::one_line(&event.text)
            ))?;
        }
        events = events.max(timeline.len());
        if has_ended(row) {
            return Ok(if is_resolved(row) { Exit::Done } else { Exit::Degraded }.code());
        }
        let reason = row.waiting.as_ref().map(|it| it.code.clone());
        if let Some(running) = row.attempts.last().filter(|attempt| attempt.finished_at.is_none()) {
            // If its worker doesn't answer, the output comes with the result.
            let live = session.ask_for::<StepOutputView>(Request::StepOutput { incident: id });
            if let Some(live) = live.ok().filter(|live| live.attempt == running.number) {
                let lines = live.output.rfind('\n').map_or("", |end| &live.output[..=end]);
                print_new(outputs.entry(live.attempt).or_default(), lines)?;
            }
        } else if let Some(text) = row.waiting_for.as_ref().filter(|_| reason != waiting) {
            format::message(table::wrapped(text, "          ", "          ").trim_end());
        }
        waiting = reason;
        std::thread::sleep(ASK_EVERY);
        view = look(session, id)?;
    }
}

fn print_new(printed: &mut String, output: &str) -> Result<(), Failure> {
    let new = continuation(printed, output);
    if new.is_empty() {
        return Ok(());
    }
    output.clone_into(printed);
    format::data(&table::indented(new, "        | "))
}

/// What follows in `output` after `printed`. Long output loses its middle, so it doesn't always begin with that.
fn continuation<'a>(printed: &str, output: &'a str) -> &'a str {
    if printed.starts_with(output) {
        return "";
    }
    let end = &printed[printed.floor_char_boundary(printed.len().saturating_sub(OVERLAP_BYTES))..];
    let same = printed
        .split_inclusive('\n')
        .zip(output.split_inclusive('\n'))
        .take_while(|(old, new)| old == new);
    let same: usize = same.map(|(line, _)| line.len()).sum();
    output
        .strip_prefix(printed)
        .or_else(|| output[same..].rsplit_once(end).map(|(_, rest)| rest))
        .unwrap_or(&output[same..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_printed_once_also_when_the_middle_is_left_out() {
        let lines = |from: u32, to: u32| {
            (from..to).map(|number| format!("line {number}\n")).collect::<String>()
        };
        let cut =
            |from, to| format!("{}[… {from} bytes left out …]\n{}", lines(0, 100), lines(from, to));
        assert_eq!(continuation("", "a\n"), "a\n");
        assert_eq!(continuation("a\na\n", "a\na\na\n"), "a\n");
        assert_eq!(continuation("a\nb\n", "a\n"), "");
        assert_eq!(continuation(&lines(0, 300), &cut(200, 310)), lines(300, 310));
        assert_eq!(continuation(&cut(200, 310), &cut(210, 320)), lines(310, 320));
        assert_eq!(
            continuation(&cut(200, 310), &cut(900, 901)),
            "[… 900 bytes left out …]\nline 900\n"
        );
    }
}
