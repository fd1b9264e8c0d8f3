//! `hearten runbook record` and `hearten runbook promote`.

use super::{
    arguments::{ChangeOptions, PromoteOptions, common::Shown},
    documents,
    format::{
        self,
        table::{self, cells},
    },
    host_choice, prompt,
    session::Session,
};
use node_api::{Exit, Failure, Query, views::unified_diff};
use protocol::{
    document::{Document, Mode, bundle::Source},
    ledger::track_record::{Count, TrackRecord},
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
    },
};
use toml_edit::{DocumentMut, value};

fn text(record: &TrackRecord) -> String {
    let row = |what: &str, count: Count| {
        cells!(
            what = what,
            times = count.to_string(),
            note = if count.is_enough() { "" } else { "too few to judge" }
        )
    };
    let steps =
        record.steps.iter().map(|step| row(&format!("step \"{}\" helped", step.name), step.helped));
    let denied = (record.denied.of > 0).then(|| row("a person denied it", record.denied));
    let rows = steps
        .chain([
            row("the runbook repaired it", record.repaired),
            row("it ended by itself while it waited", record.ended_by_itself),
        ])
        .chain(denied);
    let mut advice: Vec<String> =
        record.advice.iter().map(|line| table::wrapped(line, "→ ", "  ")).collect();
    if let Some(first) = advice.first_mut().filter(|_| record.recommended_mode.is_some()) {
        *first += &format!("  hearten runbook promote {}\n", record.runbook);
    }
    format!(
        "runbook {} in the last {} days, now in mode {}\n\n{}\n{}",
        record.runbook,
        record.days,
        record.mode,
        table::of(rows, ""),
        advice.concat()
    )
}

pub(super) fn show(session: &Session, runbook: Name, shown: Shown) -> Result<(), Failure> {
    session.show(Query::TrackRecord { runbook }, shown, text).map(drop)
}

pub(super) fn promote(session: &Session, options: PromoteOptions) -> Result<(), Failure> {
    let PromoteOptions { name, yes, force, propose, key } = options;
    let document = DocumentKey { kind: DocumentKind::Runbook, name: name.clone() };
    let old = host_choice::document(session, document.clone())?;
    let present =
        if let Document::Runbook(runbook) = &old.document { Some(runbook.mode) } else { None };
    let mode = match present {
        Some(Mode::Shadow) => Mode::Ask,
        Some(Mode::Ask) => Mode::Auto,
        Some(Mode::Auto) | None => {
            return Err(Failure::new(
                Exit::Conflict,
                format!("{document} is in mode `auto` already"),
            ));
        }
    };
    let record: TrackRecord = session.ask_for(Query::TrackRecord { runbook: name.clone() })?;
    let why = record.advice.first().cloned().unwrap_or_default();
    if record.recommended_mode.is_none() && !force {
        return Err(Failure::new(Exit::NotAllowed, format!("{why}; --force promotes it anyway")));
    }
    let unreadable = || {
        Failure::new(
            Exit::Failed,
            format!("the text of {document} can't be changed: edit its file"),
        )
    };
    let mut new: DocumentMut = old.text.parse().map_err(|_malformed| unreadable())?;
    let field = new
        .get_mut("runbook")
        .and_then(|all| all.get_mut(0)?.get_mut("mode"))
        .ok_or_else(unreadable)?;
    let comment = field.as_value().map(|old| old.decor().clone()).unwrap_or_default();
    *field = value(mode.as_str());
    field.as_value_mut().into_iter().for_each(|new| *new.decor_mut() = comment.clone());
    let new = new.to_string();

    let change = ChangeOptions {
        key,
        propose,
        message: format!("promote {name} to {}", mode.as_str()),
        ..ChangeOptions::default()
    };
    let operator = documents::author(session, &change)?;
    // The whole text is signed, so all of it is shown.
    let diff = unified_diff([&old.text, &new], [document.to_string(), format!("{document} (new)")]);
    format::data(&format!("{}\n{}\n{why}", table::indented(&new, ""), table::indented(&diff, "")))?;
    if !yes
        && !["y", "yes"].contains(&prompt::ask("sign it? [y/N]", false)?.to_lowercase().as_str())
    {
        return Err(Failure::new(Exit::Failed, "nothing was signed: answer yes, or add --yes"));
    }
    documents::apply_sources(
        session,
        operator,
        vec![Source { file: document.to_string(), text: new }],
        Vec::new(),
        change,
    )?;
    format::message(&format!(
        "if you keep it in a file, write mode = \"{}\" there too",
        mode.as_str()
    ));
    Ok(())
}
