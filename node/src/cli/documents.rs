//! `hearten apply` and `hearten document`: reads TOML files, shows what would change, signs the
//! documents with the operator's key and sends them to the agent.

use super::{
    arguments::{ApplyOptions, ChangeOptions},
    dry_run::{self, touch},
    format::{
        self,
        table::{self, Cell, cells},
    },
    revisions,
    session::{Operator, Session},
    valid_documents,
};
use crate::cli::arguments::common::Shown;
use node_api::{
    Exit, Failure, Query,
    views::{
        AppliedView, MeshView, PreviewView, TouchView,
        documents::{DocumentRow, DocumentView, RevisionRow},
        envelope::{self, SCHEMA},
        protection::ProtectionChange,
    },
};
use node_import::without_crontab_lines;
use protocol::{
    document::{
        bundle::{Bundle, Canary, SignedBundle, Source},
        parse::parse,
        problem::Problem,
        signatures::Terms,
        source_text::removal,
        validate::{impossible_steps, parse_bundle, read_bundle},
    },
    formats::documents::check_size,
    old_variables::OldVariableUse,
    record::proposal::Proposal,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
        operators::Role,
        refusal::Refusal,
    },
};
use serde_json::json;
use simulator::user_files::DocumentFiles;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

const SERVICES_NAMED_MAX: usize = 20;
const ADDED_NAMED_MAX: usize = 10;

pub(super) fn apply(session: &Session, mut options: ApplyOptions) -> Result<(), Failure> {
    let (mut sources, old_variables) = read_with_old_variables(&options.files)?;
    refuse(&impossible_steps(&sources, &BTreeMap::new()), 0, "nothing was applied")?;
    let ApplyOptions { check, rehearse, allow_empty, .. } = options;
    options.change.dry_run |= check || rehearse.is_some() && !options.change.propose;
    let operator = session.operator_unless_dry(&options.change)?;
    if options.prune {
        let gone = removals(&sources, &session.rows(Query::Documents)?);
        let is_empty = |source: &Source| parse(source).is_ok_and(|found| found.is_empty());
        if gone.is_some() && !allow_empty && sources.iter().all(is_empty) {
            let paths: Vec<_> = options.files.iter().map(|path| path.to_string_lossy()).collect();
            let message = format!(
                "there is no document in {}, so --prune would remove everything: check the files, or add --allow-empty",
                paths.join(", ")
            );
            if !options.change.dry_run {
                return Err(Failure::new(Exit::Failed, message));
            }
            format::message(&format!("warning: {message}"));
        }
        sources.extend(gone);
    }
    if !old_variables.is_empty() {
        let preview = session.ask_for(Query::Preview { sources: sources.clone() })?;
        refuse(&in_changed_documents(old_variables, &preview), 0, "nothing was applied")?;
    }
    if let Some(time) = rehearse {
        let (_, preview) = preview(session, &sources)?;
        let rehearsed = super::rehearsal::rehearse(session, &sources, time)?;
        let text = preview.changes.iter().map(touch).collect::<String>() + "\n" + &rehearsed.text();
        if operator.is_none() {
            return format::show(options.change.shown, &rehearsed, || text);
        }
        format::message(&rehearsed.text());
    }
    if !check {
        return apply_sources(session, operator, sources, options.canary, options.change);
    }
    let (answer, preview) = preview(session, &sources)?;
    dry_run::show(session, answer, &preview, &sources, options.change.shown)?;
    let drift = match (preview.changes.len(), session.ask_for::<MeshView>(Query::Mesh)?.canary) {
        (0, None) => return Ok(()),
        (0, Some(canary)) => format!("the files are only {canary}"),
        (count, _) => format!(
            "the mesh differs from the files in {}",
            protocol::text::counted(count, "document")
        ),
    };
    Err(Failure::new(Exit::Drift, drift))
}

/// A document that the mesh already has may keep an old variable, so that its file can be applied again.
fn in_changed_documents(uses: Vec<OldVariableUse>, preview: &PreviewView) -> Vec<Problem> {
    let changed: BTreeSet<&str> = preview.changes.iter().map(|one| &*one.document).collect();
    let refused = uses.into_iter().filter(|one| changed.contains(&*one.key.to_string()));
    refused.map(OldVariableUse::into_problem).collect()
}

fn preview(
    session: &Session,
    sources: &[Source],
) -> Result<(serde_json::Value, PreviewView), Failure> {
    let answer = session.ask(Query::Preview { sources: sources.to_vec() })?;
    let preview: PreviewView = envelope::read(&answer)?;
    refuse(&preview.problems, preview.more_problems, "nothing was applied")?;
    for warning in &preview.warnings {
        format::message(&format!("warning: {warning}"));
    }
    let services: Vec<ProtectionChange> =
        answer.get("services").map(envelope::read).transpose()?.unwrap_or_default();
    for change in services.iter().take(SERVICES_NAMED_MAX) {
        format::message(&table::one_line(&change.to_string()));
    }
    if let more @ 1.. = services.len().saturating_sub(SERVICES_NAMED_MAX) {
        format::message(&format!("… and {more} more: --dry-run --json lists all"));
    }
    Ok((answer, preview))
}

/// The operator for documents that a command writes itself, or `None` for a dry run.
pub(super) fn author(
    session: &Session,
    change: &ChangeOptions,
) -> Result<Option<Operator>, Failure> {
    let operator = session.operator_unless_dry(change)?;
    if operator.as_ref().is_some_and(|operator| operator.mesh.canary.is_some()) {
        let message = "a canary is running, and this change would bring it to all hosts: apply it everywhere or roll it back first";
        return Err(Failure::new(Exit::Conflict, message));
    }
    Ok(operator)
}

/// Shows what the documents change, and applies them if there is an operator.
pub(super) fn apply_sources(
    session: &Session,
    operator: Option<Operator>,
    sources: Vec<Source>,
    canary_hosts: Vec<Name>,
    change: ChangeOptions,
) -> Result<(), Failure> {
    let shown = change.shown;
    let (answer, preview) = preview(session, &sources)?;
    let Some(operator) = operator else {
        return dry_run::show(session, answer, &preview, &sources, shown);
    };
    let changes = listed(&preview.changes, &sources);
    let base = preview.revision;
    let running = &operator.mesh.canary;
    let stable = running.as_ref().map_or(base, |canary| canary.stable);
    let canary = Some(Canary { hosts: canary_hosts.into_iter().collect(), stable });
    let canary = canary.filter(|canary| !canary.hosts.is_empty());
    if changes.is_empty() && (running.is_none() || canary == *running) {
        format::message(&format!("nothing changes: the mesh is at revision {base} already"));
        return revision(shown, AppliedView { schema: SCHEMA, revision: base, changed: false });
    }
    let bundle = Bundle { canary, ..Bundle::new(operator.mesh_id, base + 1, sources) };
    format::message((changes + &reach(&bundle, running.as_ref())).trim_end());
    sign_and_send(session, &operator, &preview, bundle, change)
}

/// One line for each change. The many new documents of recipes share one, because `discover` has shown a table.
fn listed(changes: &[TouchView], sources: &[Source]) -> String {
    let is_discovered = sources.iter().all(|source| source.file.starts_with("discovered/"));
    let (added, others): (Vec<_>, Vec<_>) = changes.iter().partition(|one| one.change == "added");
    if !is_discovered || added.len() <= ADDED_NAMED_MAX {
        return changes.iter().map(touch).collect();
    }
    let others: String = others.into_iter().map(touch).collect();
    format!("+ {} documents: see `hearten document list`\n{others}", added.len())
}

/// Says which hosts get a revision, if it starts or ends a canary.
pub(super) fn reach(bundle: &Bundle, running: Option<&Canary>) -> String {
    match (&bundle.canary, running) {
        (Some(canary), _) => format!("canary: {canary}\n"),
        (None, Some(_)) => "this revision is for all hosts, so it ends the canary\n".to_owned(),
        (None, None) => String::new(),
    }
}

/// A file that removes the documents of the mesh that these files don't mention. `None` if there
/// are no such documents, or if a file is not valid, which the preview reports.
fn removals(sources: &[Source], current: &[DocumentRow]) -> Option<Source> {
    let parsed: Result<Vec<_>, _> = sources.iter().map(parse).collect();
    let kept: BTreeSet<DocumentKey> =
        parsed.ok()?.iter().flatten().map(|one| one.document.key()).collect();
    let gone = current.iter().filter_map(|DocumentRow { kind, name, .. }| {
        let key = DocumentKey::from_text(&format!("{kind}/{name}")).ok()?;
        // Secrets come from a command, and not from files.
        (key.kind != DocumentKind::Secret && !kept.contains(&key)).then(|| removal(&key))
    });
    let text: String = gone.collect();
    (!text.is_empty()).then(|| Source { file: "--prune".to_owned(), text })
}

/// Signs documents as the revision after the one that the operator has seen in the preview, and sends
/// them.
pub(super) fn sign_and_send(
    session: &Session,
    operator: &Operator,
    preview: &PreviewView,
    mut bundle: Bundle,
    options: ChangeOptions,
) -> Result<(), Failure> {
    let scope = operator.verified.operator(&operator.key.public)?.1.scope.clone();
    operator.check_role(Role::Author, &scope)?;
    let authors = operator.trust().operators.values().filter(|one| one.may(Role::Author, &scope));
    if options.propose && authors.count() < 2 {
        let message = format!(
            "no other author of {scope} could review this: use `hearten operator add` first"
        );
        return Err(Failure::new(Exit::Conflict, message));
    }
    bundle.terms = Terms { scope, needs_review: options.propose };
    bundle.message = options.message;
    valid_documents::add_index(operator, preview, &mut bundle)?;
    bundle.valid = valid_documents::after(operator, preview, &bundle)?;
    let signatures = vec![operator.key.sign(&bundle.signed_bytes())?];
    let change = Proposal::Documents(SignedBundle { bundle, signatures });
    let id = change.id();
    match session.submit(operator, change) {
        Ok(answer) => revision(options.shown, envelope::read(&answer)?),
        Err(pending) if pending.exit_code == Exit::Pending && options.propose => {
            format::message(&pending.message);
            let answer = json!({ "schema": SCHEMA, "proposal": id });
            format::show(options.shown, &answer, || format!("proposal {id}\n"))
        }
        Err(failure) => {
            if failure.exit_code == Exit::Conflict {
                tell_what_came_first(session, preview.revision);
            }
            Err(failure)
        }
    }
}

/// The error when another operator changed the documents since `base`. Also shows these changes.
pub(super) fn overtaken(session: &Session, base: u64, current: u64) -> Failure {
    tell_what_came_first(session, base);
    Refusal::RevisionConflict { base, current }.into()
}

/// Shows what another operator changed since `base`.
fn tell_what_came_first(session: &Session, base: u64) {
    if let Ok((current, difference)) = revisions::since(session, base) {
        format::message(&format!(
            "the documents changed after you saw revision {base}; the mesh is now at revision {current}. The differences:\n\n{difference}"
        ));
    }
}

/// Prints the resulting revision.
pub(super) fn revision(shown: Shown, applied: AppliedView) -> Result<(), Failure> {
    let AppliedView { schema, revision, changed } = applied;
    let answer = json!({ "schema": schema, "revision": revision, "changed": changed });
    format::show(shown, &answer, || format!("revision {revision}\n"))
}

/// Prints all problems, one per line, and fails if there are any.
pub(super) fn refuse(problems: &[Problem], more: usize, therefore: &str) -> Result<(), Failure> {
    let count = problems.len() + more;
    if count == 0 {
        return Ok(());
    }
    for problem in problems {
        format::message(&problem.to_string());
    }
    if more > 0 {
        format::message(&format!("… and {more} more"));
    }
    let problems = if count == 1 { "1 problem".to_owned() } else { format!("{count} problems") };
    Err(Failure::new(Exit::Failed, format!("the documents have {problems}: {therefore}")))
}

pub(super) fn validate(session: &Session, files: &[PathBuf]) -> Result<(), Failure> {
    let (sources, old_variables) = read_with_old_variables(files)?;
    let files = sources.len();
    let impossible = impossible_steps(&sources, &BTreeMap::new());
    let query = Query::Preview { sources: sources.clone() };
    let (problems, more) = match session.ask_for::<PreviewView>(query) {
        Ok(preview) => {
            let old = in_changed_documents(old_variables, &preview);
            ([preview.problems, old].concat(), preview.more_problems)
        }
        Err(failure)
            if failure.exit_code == Exit::Unavailable
                || session.is_remote() && failure.exit_code == Exit::NotAllowed =>
        {
            let why = if session.is_remote() {
                format!("{failure}\nso")
            } else {
                "no agent is running here:".to_owned()
            };
            format::message(&format!(
                "{why} the files are only checked against each other, not against the mesh"
            ));
            let bundle = Bundle::new([0; 32], 1, sources);
            let sized = parse_bundle(&bundle).and_then(|parsed| check_size(&bundle, &parsed));
            match sized.and_then(|()| read_bundle(&bundle, &BTreeMap::new())) {
                Ok(_) => (Vec::new(), 0),
                Err(problems) => (problems.list().to_vec(), problems.more()),
            }
        }
        Err(failure) => return Err(failure),
    };
    refuse(&[problems, impossible].concat(), more, "fix them and validate again")?;
    format::data(&format!("valid: {files} {}\n", if files == 1 { "file" } else { "files" }))
}

pub(super) fn document(document: &DocumentView) -> String {
    match &document.text {
        Some(text) => {
            let (file, revision) = (table::text(&document.file), document.row.revision);
            format!("# {file}, revision {revision}\n{}", table::indented(text, ""))
        }
        None => format!("{:#}\n", document.document),
    }
}

pub(super) fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    let empty = "no documents: add some with `hearten apply FILE`";
    session.list(
        Query::Documents,
        shown,
        empty,
        |row: &DocumentRow| cells!(row: kind, name, revision),
    )
}

pub(super) fn history_row(row: &RevisionRow) -> Vec<Cell> {
    let changes = row.changes.iter().map(|one| format!("{} {}", one.change, one.document));
    let changes: Vec<String> = changes.collect();
    cells!(row: revision, at, by, signed_by = row.operators, changes = changes, message)
}

pub(super) fn read(paths: &[PathBuf]) -> Result<Vec<Source>, Failure> {
    Ok(read_with_old_variables(paths)?.0)
}

fn read_with_old_variables(
    paths: &[PathBuf],
) -> Result<(Vec<Source>, Vec<OldVariableUse>), Failure> {
    let files = read_files(paths)?;
    files.note().inspect(|note| format::message(note));
    let sent = |Source { file, text }| Source { file, text: without_crontab_lines(&text) };
    Ok((files.sources.into_iter().map(sent).collect(), files.old_variables))
}

pub(super) fn read_files(paths: &[PathBuf]) -> Result<DocumentFiles, Failure> {
    DocumentFiles::read(paths).map_err(|error| {
        Failure::new(
            if error.is_missing { Exit::NotFound } else { Exit::Failed },
            error.to_string(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_and_directories_are_read_in_order() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::fs::write(at("b.toml"), "b").unwrap();
        std::fs::write(at("a.toml"), "a").unwrap();
        std::fs::write(at("notes.txt"), "n").unwrap();
        let sources = read(&[folder.path().to_owned(), at("notes.txt")]).unwrap();
        let texts: Vec<&str> = sources.iter().map(|source| source.text.as_str()).collect();
        assert_eq!(texts, ["a", "b", "n"]);
        assert!(sources[0].file.ends_with("a.toml"));
    }

    #[test]
    fn oversized_non_utf8_and_missing_files_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::fs::write(at("huge.toml"), "#".repeat(10 << 20)).unwrap();
        std::fs::write(at("binary.toml"), b"a = 1\n\xff\xfe").unwrap();
        std::fs::create_dir(at("empty")).unwrap();
        let fault = |name: &str| read(&[at(name)]).unwrap_err();
        assert!(fault("huge.toml").message.contains("exceed 4194304 bytes"));
        assert!(fault("binary.toml").message.contains("line 2 is not UTF-8"));
        assert!(fault("empty").message.contains("no *.toml"));
        let missing = fault("missing.toml");
        assert_eq!(missing.exit_code, Exit::NotFound);
        assert!(!missing.message.contains('\n'));
    }

    #[test]
    fn shipped_documents_and_their_tests_are_valid() {
        let folder = tempfile::tempdir().unwrap();
        let session = Session::new(folder.path().to_owned());
        let shipped = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("documents");
        assert_eq!(validate(&session, &[shipped]), Ok(()));
        let path = folder.path().join("a.toml");
        std::fs::write(&path, "[[test]]\nname = \"it expects nothing\"\nhosts = { a = {} }\n")
            .unwrap();
        assert!(validate(&session, &[path]).is_err(), "validation also checks the form of a test");
    }

    #[test]
    fn documents_are_validated_without_a_running_agent() {
        let folder = tempfile::tempdir().unwrap();
        let session = Session::new(folder.path().to_owned());
        let path = folder.path().join("a.toml");
        std::fs::write(&path, "[limits]\nat_once = 2\n").unwrap();
        assert_eq!(validate(&session, std::slice::from_ref(&path)), Ok(()));
        std::fs::write(&path, "[limits]\nat_onec = 2\n").unwrap();
        let failure = validate(&session, &[path]).unwrap_err();
        assert_eq!(failure.exit_code, Exit::Failed);
        assert!(failure.message.starts_with("the documents have 1 problem"), "{failure}");
    }
}
