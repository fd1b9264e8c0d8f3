//! `hearten watch --cron` and `hearten unwatch --cron`: edits the crontabs of this host, and takes that back.

use super::{
    arguments::ChangeOptions,
    discover, documents,
    format::{self, table},
    import::cron_options,
    session::{Operator, Session},
    undo::confirm,
};
use node_api::{Exit, Failure, views::unified_diff};
use node_import::{CrontabEdit, WatchedJob, unwatched_crontab, watched_crontab};
use node_probes::survey::is_own_job;
use node_recipes::Existing;
use node_system::crontabs::{self, why_left_alone};
use protocol::{
    document::{bundle::Source, source_text::removal},
    types::document_key::DocumentKind,
};
use rustix::{
    fs::{XattrFlags, fgetxattr, flistxattr, fremovexattr, fsetxattr},
    io::Errno,
};
use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::{MetadataExt, fchown},
    path::{Path, PathBuf},
};

type Edits = Vec<(PathBuf, CrontabEdit)>;

/// The kernel's limit for the list of extended attributes, and for each value.
const ATTRIBUTE_BYTES_MAX: usize = 64 << 10;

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
    for path in if files.is_empty() { crontabs::all().collect() } else { files } {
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

/// Cronie skips a file that has lost its label of SELinux. An ACL is such an attribute too.
fn copy_attributes(from: &File, to: &File) -> io::Result<()> {
    let mut buffer = vec![0; ATTRIBUTE_BYTES_MAX];
    let mut names = |file: &File| -> io::Result<Vec<Vec<u8>>> {
        let length = match flistxattr(file, &mut buffer[..]) {
            Err(Errno::NOTSUP) => 0,
            length => length?,
        };
        // The kernel computes these two from the content.
        let is_own = |it: &&[u8]| !matches!(*it, b"" | b"security.ima" | b"security.evm");
        Ok(buffer[..length].split(|byte| *byte == 0).filter(is_own).map(<[u8]>::to_vec).collect())
    };
    let (wanted, inherited) = (names(from)?, names(to)?);
    for name in inherited.iter().filter(|it| !wanted.contains(it)) {
        fremovexattr(to, &name[..])?;
    }
    for name in wanted {
        let length = fgetxattr(from, &name[..], &mut buffer[..])?;
        fsetxattr(to, &name[..], &buffer[..length], XattrFlags::empty())?;
    }
    Ok(())
}

/// Cron reads the folder again when it has a new entry. It skips a name that begins with a dot.
fn write(path: &Path, edit: &CrontabEdit) -> io::Result<()> {
    let path = path.canonicalize()?;
    let (old, folder) = (path.metadata()?, path.parent().unwrap_or(&path));
    let mut new = tempfile::NamedTempFile::new_in(folder)?;
    new.write_all(&edit.after)?;
    fchown(new.as_file(), Some(old.uid()), Some(old.gid()))?;
    new.as_file().set_permissions(old.permissions())?;
    copy_attributes(&File::open(&path)?, new.as_file())?;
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

/// The documents for these edits. A check that exists keeps its settings, and all documents follow a new name.
fn documents_for(edits: &Edits, existing: &Existing) -> String {
    let watched = Vec::from_iter(edits.iter().flat_map(|(_, it)| &it.watched));
    let renamed = watched.iter().filter_map(|it| Some((it.earlier_name.as_ref()?, &it.name)));
    let renamed = Vec::from_iter(renamed.filter(|(old, new)| old != new));
    let ended = edits.iter().flat_map(|(_, it)| &it.ended).chain(renamed.iter().map(|it| it.0));
    let ended = Vec::from_iter(ended.filter(|name| watched.iter().all(|it| it.name != **name)));
    let checks = || existing.documents.keys().filter(|it| it.kind == DocumentKind::Check);
    let is_known = |job: &WatchedJob| {
        job.earlier_name.as_ref().is_some_and(|name| checks().any(|it| it.name.as_str() == name))
    };
    let followers = existing.documents.values().filter_map(|old| {
        let text = renamed.iter().fold(old.text.clone(), |text, (old, new)| {
            text.replace(&format!("\"{old}\""), &format!("\"{new}\""))
        });
        (text != old.text).then_some(text)
    });
    let removals = checks().filter(|it| ended.iter().any(|name| it.name.as_str() == *name));
    let new = watched.iter().filter(|it| !is_known(it)).map(|it| it.check.clone());
    new.chain(followers).chain(removals.map(removal)).collect()
}

/// The lines follow, unless this is a dry run.
fn apply(
    session: &Session,
    operator: Option<Operator>,
    edits: &Edits,
    file: String,
    change: ChangeOptions,
) -> Result<(), Failure> {
    let (text, is_final) =
        (documents_for(edits, &discover::existing(session)?), operator.is_some());
    if !text.is_empty() {
        documents::apply_sources(
            session,
            operator,
            vec![Source { file, text }],
            Vec::new(),
            change,
        )?;
    }
    if is_final { write_all(edits) } else { Ok(()) }
}

pub(super) fn watch(
    session: &Session,
    files: Vec<PathBuf>,
    yes: bool,
    change: ChangeOptions,
) -> Result<(), Failure> {
    let (operator, options) =
        (documents::author(session, &change)?, cron_options(session, None, None, false)?);
    let edits = plan(session, files, |path| {
        watched_crontab(path, &options, why_left_alone(path), &is_own_job)
    })?;
    if edits.is_empty() {
        format::message("no further job can be watched");
        return Ok(());
    }
    let is_final = operator.is_some();
    if is_final && !yes {
        confirm("Edit these lines?")?;
    }
    apply(session, operator, &edits, format!("watched/cron-{}.toml", options.host), change)?;
    if is_final {
        format::message("To take this back: `hearten unwatch --cron`");
    }
    Ok(())
}

pub(super) fn unwatch(
    session: &Session,
    files: Vec<PathBuf>,
    change: ChangeOptions,
) -> Result<(), Failure> {
    let operator = documents::author(session, &change)?;
    let edits = plan(session, files, unwatched_crontab)?;
    if edits.is_empty() {
        return Err(Failure::not_found("no line has an edit of `hearten watch --cron`"));
    }
    apply(session, operator, &edits, "unwatch".to_owned(), change)
}
