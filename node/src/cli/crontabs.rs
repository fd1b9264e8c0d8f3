//! `hearten watch --cron` and `hearten unwatch --cron`: edits the crontabs of this host, and takes that back.

use super::{
    arguments::ChangeOptions,
    discover, documents,
    format::{self, table},
    import::cron_options,
    session::Session,
    undo::confirm,
};
use node_api::{Exit, Failure, views::unified_diff};
use node_host::internal::{crontabs, is_own_job};
use node_import::internal::{CrontabEdit, unwatched_crontab, watched_crontab};
use protocol::{
    document::{bundle::Source, source_text::removal},
    types::document_key::DocumentKind,
};
use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{MetadataExt, fchown},
    path::{Path, PathBuf},
};

type Edits = Vec<(PathBuf, CrontabEdit)>;

fn failure(path: &Path, error: &io::Error) -> Failure {
    let exit = if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Failed };
    Failure::new(exit, format!("{}: {error}", path.display()))
}

/// Prints the edits, and returns those that change something.
fn plan(
    session: &Session,
    files: Vec<PathBuf>,
    edit: impl Fn(&Path) -> io::Result<CrontabEdit>,
) -> Result<Edits, Failure> {
    if session.is_remote() {
        return Err(Failure::new(Exit::Usage, "run this on the host of the crontab"));
    }
    let mut all = Vec::new();
    for path in if files.is_empty() { crontabs() } else { files } {
        let path = std::path::absolute(&path).map_err(|error| failure(&path, &error))?;
        let found = edit(&path).map_err(|error| failure(&path, &error))?;
        found.notes.iter().for_each(|it| format::message(&table::one_line(it)));
        if found.before != found.after {
            let [before, after] =
                [&found.before, &found.after].map(|it| String::from_utf8_lossy(it).into_owned());
            let titles = [path.display().to_string(), format!("{} (new)", path.display())];
            format::message(
                table::indented(&unified_diff([&before, &after], titles), "").trim_end(),
            );
            all.push((path, found));
        }
    }
    Ok(all)
}

/// Cron reads the folder again when it has a new entry. It skips a name that begins with a dot.
fn write(path: &Path, edit: &CrontabEdit) -> io::Result<()> {
    let path = path.canonicalize()?;
    let (old, folder) = (path.metadata()?, path.parent().unwrap_or(&path));
    let mut new = tempfile::NamedTempFile::new_in(folder)?;
    new.write_all(&edit.after)?;
    fchown(new.as_file(), Some(old.uid()), Some(old.gid()))?;
    new.as_file().set_permissions(old.permissions())?;
    new.as_file().sync_all()?;
    if fs::read(&path)? != edit.before {
        return Err(io::Error::other("someone has edited it meanwhile: run the command again"));
    }
    new.persist(&path).map(drop).map_err(|it| it.error)
}

fn write_all(edits: &Edits) -> Result<(), Failure> {
    edits
        .iter()
        .try_for_each(|(path, edit)| write(path, edit).map_err(|error| failure(path, &error)))
}

pub(super) fn watch(
    session: &Session,
    files: Vec<PathBuf>,
    yes: bool,
    change: ChangeOptions,
) -> Result<(), Failure> {
    let (operator, options) =
        (documents::author(session, &change)?, cron_options(session, None, None, false)?);
    let edits = plan(session, files, |path| watched_crontab(path, &options, &is_own_job))?;
    if edits.is_empty() {
        format::message("no further job can be watched");
        return Ok(());
    }
    let is_final = operator.is_some();
    if is_final && !yes {
        confirm("Edit these lines?")?;
    }
    let text = String::from_iter(edits.iter().map(|(_, it)| it.documents.as_str()));
    let sources = vec![Source { file: format!("watched/cron-{}.toml", options.host), text }];
    documents::apply_sources(session, operator, sources, Vec::new(), change)?;
    if is_final {
        write_all(&edits)?;
        format::message("To take this back: `hearten unwatch --cron`");
    }
    Ok(())
}

pub(super) fn unwatch(
    session: &Session,
    files: Vec<PathBuf>,
    change: ChangeOptions,
) -> Result<(), Failure> {
    let (operator, existing) = (documents::author(session, &change)?, discover::existing(session)?);
    let edits = plan(session, files, unwatched_crontab)?;
    if edits.is_empty() {
        return Err(Failure::not_found("no line is as `hearten watch --cron` has left it"));
    }
    let is_its = |name: &str| edits.iter().any(|(_, it)| it.jobs.iter().any(|job| job == name));
    let checks = existing
        .documents
        .keys()
        .filter(|it| it.kind == DocumentKind::Check && is_its(it.name.as_str()));
    let (text, is_final) = (String::from_iter(checks.map(removal)), operator.is_some());
    if !text.is_empty() {
        documents::apply_sources(
            session,
            operator,
            vec![Source { file: "unwatch".to_owned(), text }],
            Vec::new(),
            change,
        )?;
    }
    if is_final { write_all(&edits) } else { Ok(()) }
}
