//! Reads the commit of a checkout, and asks Git about it.
//!
//! The settings of a checkout can name programs. So Git only runs as the user who can write them, and without hooks.
//! It gets that user's own settings, which may have the filters that wrote the files.

use node_disk::file_names::text_of;
use node_system::access::{self, Writer};
use protocol::text::of_raw_bytes;
use std::{
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

const REFERENCES_BYTES_MAX: u64 = 8 << 20;
const TITLE_CHARACTERS_MAX: usize = 80;
/// A scan waits for the title.
const TITLE_SECONDS: u32 = 3;
const COMMAND_SECONDS: u32 = 60;

/// Nothing is downloaded.
const OPTIONS: &str = "--no-optional-locks --literal-pathspecs -c core.hooksPath=/dev/null -c core.fsmonitor=false \
                       -c log.showSignature=false -c submodule.recurse=false -c protocol.allow=never \
                       -c lfs.url=file:///dev/null -c core.quotePath=false";

pub(super) struct Git {
    pub(super) top: PathBuf,
    /// The folder with `HEAD`, and the one with the settings and the branches. They differ for a worktree.
    pub(super) own: PathBuf,
    common: PathBuf,
    pub(super) owner: Writer,
}

fn writer_of(file: &Path) -> Writer {
    let uid = file.symlink_metadata().map_or(0, |file| file.uid());
    // The usual mask lets a user's own group write.
    if uid != 0 && Writer::above(file) == Writer::User(uid) {
        Writer::User(uid)
    } else {
        Writer::of(file)
    }
}

fn text(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    access::open(path).ok()?.take(REFERENCES_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    Some(of_raw_bytes(bytes.trim_ascii_end()))
}

/// All its calls block.
impl Git {
    /// `git` is the entry `.git` of the checkout.
    pub(super) fn of(git: &Path) -> Self {
        let (top, mut owner) = (git.parent().unwrap_or(git).to_owned(), Writer::Agent);
        let mut follow = |file: &Path, start: &str| {
            owner = owner.and(writer_of(Some(file).filter(|it| it.is_file())?));
            let target = owner.run(|| Ok(text(file))).ok()??;
            file.with_file_name(target.strip_prefix(start)?).canonicalize().ok()
        };
        let own = follow(git, "gitdir: ").unwrap_or_else(|| git.to_owned());
        let common = follow(&own.join("commondir"), "").unwrap_or_else(|| own.clone());
        Self { owner: owner.and(writer_of(&common.join("config"))), top, own, common }
    }

    pub(super) fn is_worktree(&self) -> bool {
        self.own != self.common
    }

    fn branch(&self) -> Option<String> {
        let name = text(&self.own.join("HEAD"))?.strip_prefix("ref: refs/heads/")?.to_owned();
        let is_plain =
            name.len() < 256 && !name.contains("..") && !name.contains(char::is_whitespace);
        (is_plain && !name.starts_with(['-', '/'])).then_some(name)
    }

    /// The files that change with the commit.
    pub(super) fn head_files(&self) -> Vec<PathBuf> {
        let of_branch = self.branch().map(|name| self.common.join("refs/heads").join(name));
        of_branch.into_iter().chain([self.own.join("HEAD")]).collect()
    }

    pub(super) fn commit_of(&self, branch: &str) -> Option<String> {
        text(&self.common.join("refs/heads").join(branch)).or_else(|| {
            let (all, end) =
                (text(&self.common.join("packed-refs"))?, format!(" refs/heads/{branch}"));
            all.lines().find_map(|line| line.strip_suffix(&end)).map(str::to_owned)
        })
    }

    /// The commit, and then the branch if it is on one.
    pub(super) fn head(&self) -> Option<String> {
        let read = || {
            let branch = self.branch();
            let commit = branch
                .as_ref()
                .map_or_else(|| text(&self.own.join("HEAD")), |it| self.commit_of(it))?;
            let is_hash =
                [40, 64].contains(&commit.len()) && commit.chars().all(|c| c.is_ascii_hexdigit());
            is_hash
                .then(|| branch.iter().fold(commit, |commit, branch| format!("{commit} {branch}")))
        };
        self.owner.run(|| Ok(read())).ok()?
    }

    fn with_command<T>(&self, arguments: &[&str], run: impl FnOnce(&[&str]) -> T) -> T {
        let home = self
            .owner
            .ids()
            .and_then(|(uid, _)| node_net::accounts::User::with_id(uid))
            .map(|it| it.home);
        let (home, top) = (format!("HOME={}", home.as_deref().unwrap_or("/")), text_of(&self.top));
        let start =
            ["env", &home, "git", "-C", &top, "--git-dir=.git", "--work-tree=."].into_iter();
        run(&Vec::from_iter(start.chain(OPTIONS.split(' ')).chain(arguments.iter().copied())))
    }

    pub(super) fn ask(&self, arguments: &[&str]) -> io::Result<String> {
        self.with_command(arguments, |words| self.owner.output(COMMAND_SECONDS, words)).map_err(
            |error| {
                tracing::debug!(%error, "Git has given no answer");
                io::Error::other(format!("`git {}` has failed", arguments[0]))
            },
        )
    }

    /// The length of what it prints.
    pub(super) fn count(&self, arguments: &[&str]) -> io::Result<u64> {
        let mut bytes = 0;
        self.with_command(arguments, |words| {
            self.owner.pipe(COMMAND_SECONDS, words, |mut output| {
                io::copy(&mut output, &mut io::sink()).map(|it| bytes = it)
            })
        })?;
        Ok(bytes)
    }

    /// New files get this mode, and the right to run them if they are programs.
    pub(super) fn change(&self, mode: u32, arguments: &[&str]) -> io::Result<()> {
        let mask = format!("umask {:o} && exec \"$@\"", !(mode | (mode & 0o444) >> 2) & 0o777);
        self.with_command(arguments, |words| {
            self.owner.run_to_its_end(COMMAND_SECONDS, &[&["sh", "-c", &mask, "-"], words].concat())
        })
    }

    /// The first line of the message of its commit. Empty without Git.
    pub(super) fn title(&self) -> String {
        let found = self
            .with_command(&["log", "-1", "--format=%s"], |it| self.owner.output(TITLE_SECONDS, it));
        let found = found.inspect_err(|error| tracing::debug!(%error, "a commit has no title"));
        found.unwrap_or_default().trim_end().chars().take(TITLE_CHARACTERS_MAX).collect()
    }

    /// The commits on which the checkout has been, newest first. Each says whether Git has brought its files.
    pub(super) fn positions(&self) -> io::Result<Vec<(String, bool)>> {
        let log = self.ask(&[
            "log",
            "--walk-reflogs",
            "--max-count=5000",
            "--format=%H %gs",
            "HEAD",
            "--",
        ])?;
        let positions = log.lines().filter_map(|line| {
            let (commit, action) = line.split_once(' ')?;
            Some((commit.to_owned(), !(action.is_empty() || action.starts_with("commit"))))
        });
        Ok(positions.collect())
    }
}
