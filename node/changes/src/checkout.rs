//! Computes what the way back of a Git checkout would touch, and moves it. All calls here block.

use crate::{
    attributes,
    file_kinds::{has_other_secret, is_key_file},
    git::Git,
    identity,
    store::hash_of,
};
use node_disk::file_names::{path_of, text_of};
use node_system::access::Writer;
use protocol_changes::{Kind, Operation, Plan, State, Undo};
use std::{
    collections::BTreeSet,
    io,
    os::unix::fs::MetadataExt,
    time::{Duration, SystemTime},
};

/// A pull writes its files within this time before it moves the branch.
const PULL_TAKES: Duration = Duration::from_secs(300);
const SETGID: u32 = 0o2000;
const ARGUMENTS_MAX: usize = 500;
const FILTERED_MAX: usize = 100;

/// A file may have come with one of so many moves.
const MOVES_MAX: usize = 5;

fn refuse<T>(why: &str) -> io::Result<T> {
    Err(io::Error::other(why))
}

fn parts(state: Option<&State>) -> io::Result<(&str, Option<&str>)> {
    let content = state.map(|it| it.content.as_str()).filter(|it| !it.is_empty());
    let content = content.ok_or_else(|| io::Error::other("its commit is not known"))?;
    Ok(content.split_once(' ').map_or((content, None), |(commit, branch)| (commit, Some(branch))))
}

/// Also returns the mode of the files that would change.
pub(super) fn plan(undo: &Undo) -> io::Result<(Plan, u32)> {
    let git = Git::of(&path_of(&undo.path));
    let ((old, branch), (new, present)) =
        (parts(undo.good.as_ref())?, parts(undo.replaced.as_ref())?);
    if git.owner == Writer::Unclear {
        return refuse("several users can change it");
    } else if !git
        .ask(&["status", "--porcelain", "--untracked-files=no", "--ignore-submodules=all"])?
        .is_empty()
    {
        return refuse("it has local changes");
    } else if branch != present
        && branch.is_some_and(|it| git.commit_of(it).as_deref() != Some(old))
    {
        return refuse("its earlier branch has moved");
    }
    let diff = |options: &[&str]| {
        git.ask(&[&["diff-tree", "-r", "--no-renames"], options, &[new, old]].concat())
    };
    let (listed, written_here) =
        (diff(&["-z", "--name-status"])?, committed_here(&git, [old, new])?);
    let moved_at = identity::last_change(&path_of(&undo.path)).unwrap_or_else(SystemTime::now);
    let mut plan = Plan::in_folder(&git.top);
    for [status, name] in Vec::from_iter(listed.split('\0')).as_chunks().0 {
        let operation = match *status {
            "A" => Operation::Add,
            "D" => Operation::Remove,
            _ => Operation::Change,
        };
        let written_at =
            git.top.join(path_of(name)).symlink_metadata().and_then(|it| it.modified());
        let is_older = written_at.is_ok_and(|at| at + PULL_TAKES < moved_at);
        plan.passwords.extend(is_key_file(name).then(|| (*name).to_owned()));
        plan.add(operation, name, is_older || written_here.contains(*name));
    }
    for part in diff(&["--patch", "--unified=60"])?.split("\ndiff --git ") {
        let (head, lines) = part.split_once("\n@@").unwrap_or_default();
        let name =
            head.lines().next().and_then(|line| line.rsplit(" b/").next()).unwrap_or_default();
        let side = |sign| {
            Vec::from_iter(lines.lines().skip(1).filter_map(|it| it.strip_prefix([sign, ' '])))
                .join("\n")
        };
        if has_other_secret(name, [&side('+'), &side('-')]) {
            plan.passwords.insert(name.to_owned());
        }
    }
    try_filters(&git, &plan, old)?;
    plan.kept_in = branch_for(&git, undo)?.map(|name| format!("the branch {name}"));
    mode_of_files(&git, &plan).map(|mode| (plan, mode))
}

/// The paths of the commits that were made in this checkout. They record what someone had written here.
fn committed_here(git: &Git, [old, new]: [&str; 2]) -> io::Result<BTreeSet<String>> {
    let (positions, between) =
        (git.positions()?, git.ask(&["rev-list", &format!("{old}..{new}"), "--"])?);
    if positions.first().is_none_or(|(commit, _)| commit != new) {
        return refuse("its reflog doesn't show where the commit has come from");
    }
    // A rebase gives a commit another hash.
    let since = positions.iter().take_while(|(commit, _)| commit != old).count();
    let own = positions.iter().enumerate().filter(|(place, (commit, is_brought))| {
        !is_brought && (*place < since || between.contains(commit))
    });
    let mut paths = BTreeSet::new();
    for commits in Vec::from_iter(own.map(|(_, (commit, _))| commit.as_str())).chunks(ARGUMENTS_MAX)
    {
        let listed = git.ask(
            &[&["show", "--name-only", "--no-renames", "--format=", "-z"], commits].concat(),
        )?;
        paths.extend(listed.split('\0').map(str::to_owned));
    }
    Ok(paths)
}

/// A filter such as that of LFS must bring the real content. Otherwise, a file would become its pointer.
fn try_filters(git: &Git, plan: &Plan, old: &str) -> io::Result<()> {
    if plan.effects.iter().any(|it| it.path.ends_with(".gitattributes")) {
        return refuse("its .gitattributes has changed");
    }
    let (written, mut count) =
        (plan.effects.iter().filter(|it| it.operation != Operation::Remove), 0);
    for paths in Vec::from_iter(written.map(|it| it.path.as_str())).chunks(ARGUMENTS_MAX) {
        let listed = git.ask(&[&["check-attr", "-z", "filter", "--"], paths].concat())?;
        for [path, _, filter] in Vec::from_iter(listed.split('\0')).as_chunks().0 {
            if ["unspecified", "unset"].contains(filter) {
                continue;
            }
            count += 1;
            let size = |form| git.count(&["cat-file", form, &format!("{old}:{path}")]);
            let stored = size("blob")?;
            if count > FILTERED_MAX || !size("--filters").is_ok_and(|it| it != stored) {
                return refuse(&format!("the filter {filter} may not bring back {path}"));
            }
        }
    }
    Ok(())
}

/// Git writes each file anew, so all must be as a new one would be.
fn mode_of_files(git: &Git, plan: &Plan) -> io::Result<u32> {
    let ((uid, gid), mut modes) =
        (git.owner.ids().ok_or(io::ErrorKind::PermissionDenied)?, BTreeSet::new());
    for effect in &plan.effects {
        let path = git.top.join(path_of(&effect.path));
        if Writer::above(&path).and(git.owner) != git.owner {
            return refuse("another user can change a folder in it");
        }
        let Ok(file) = path.symlink_metadata() else { continue };
        let folder = path.parent().unwrap_or(&git.top).metadata()?;
        let gid = if folder.mode() & SETGID == 0 { gid } else { folder.gid() };
        if effect.operation == Operation::Add || file.is_dir() {
            return refuse("an untracked file or a submodule is in the way");
        } else if (file.uid(), file.gid(), file.nlink(), folder.uid()) != (uid, gid, 1, uid)
            || attributes::has_own(&path)?
        {
            return refuse("a file would get another owner, or lose its ACL or attributes");
        }
        modes.extend(file.is_file().then(|| file.mode() & 0o666));
    }
    match modes.pop_first() {
        Some(_) if !modes.is_empty() => refuse("a file would get another mode"),
        Some(mode) => Ok(mode),
        None => Ok(git.own.join("HEAD").metadata()?.mode() & 0o666),
    }
}

/// A name for the present commit, unless it stays on a local branch anyway. A remote one can be rewritten.
fn branch_for(git: &Git, undo: &Undo) -> io::Result<Option<String>> {
    let ((old, moved), (new, _)) = (parts(undo.good.as_ref())?, parts(undo.replaced.as_ref())?);
    let branches = git.ask(&[
        "for-each-ref",
        "--format=%(refname:lstrip=2)",
        "--contains",
        new,
        "refs/heads",
    ])?;
    let stays = branches.lines().any(|it| Some(it) != moved)
        || (moved.is_some()
            && git.ask(&["rev-list", "-1", &format!("{old}..{new}"), "--"])?.is_empty());
    Ok((!stays).then(|| format!("hearten-undone-{new:.7}")))
}

pub(super) fn move_back(undo: &Undo) -> io::Result<()> {
    let (git, (_, mode)) = (Git::of(&path_of(&undo.path)), plan(undo)?);
    let ((commit, branch), (present, _)) =
        (parts(undo.good.as_ref())?, parts(undo.replaced.as_ref())?);
    if let Some(name) = branch_for(&git, undo)? {
        git.change(mode, &["branch", &name, present])?;
    }
    // A job may have committed in the meantime.
    if git.head().as_ref() != undo.replaced.as_ref().map(|it| &it.content) {
        return refuse("it has changed again");
    }
    let target = branch.map_or(vec!["--detach"], |branch| vec!["-B", branch]);
    let words = [&["checkout", "--quiet", "--no-overwrite-ignore"], &target[..], &[commit, "--"]];
    git.change(mode, &words.concat()).map_err(|error| {
        io::Error::other(format!("Git may have stopped halfway, so look at `git status`: {error}"))
    })
}

/// One file of a commit must not go back alone. That would mix two versions, and the next pull would abort.
pub(super) fn refuse_part_of_commit(undo: &Undo) -> io::Result<()> {
    let path = &*path_of(&undo.path);
    let top = path.ancestors().skip(1).find(|it| it.join(".git").exists());
    let Some(top) = top.filter(|_| !undo.keeps_content()) else { return Ok(()) };
    let (git, name) = (Git::of(&top.join(".git")), text_of(path.strip_prefix(top).unwrap_or(path)));
    let has = |commit: &str, state: &Option<State>| {
        let text = git.ask(&["cat-file", "--filters", &format!("{commit}:{name}")]).ok();
        match state {
            Some(state) if state.kind == Kind::Link => text.as_ref() == Some(&state.content),
            Some(state) => {
                text.is_some_and(|it| hash_of(&protocol::text::raw_bytes(&it)) == state.content)
            }
            None => text.is_none(),
        }
    };
    // Without a working Git, no one pulls here.
    let positions = git.positions().unwrap_or_default();
    let mut moves = positions.windows(2).take(MOVES_MAX).take_while(|pair| pair[0].1);
    if has("HEAD", &undo.replaced) && moves.any(|pair| has(&pair[1].0, &undo.good)) {
        return refuse("it has come with a commit, which Git must take back");
    }
    Ok(())
}
