//! Reads the files of a configuration, and has the parts of a site that all servers share.

pub(super) use crate::words::words;

use crate::{facts::places::why, managers::systemd::activation::Target, safe_open};
use node_disk::file_names::{Hidden, expand, path_of, text_of};
use protocol::text::of_raw_bytes;
use rustix::{
    fs::{Mode, OFlags, ResolveFlags, openat2},
    process::geteuid,
};
use std::{
    ffi::OsString,
    fs::{File, Metadata},
    io::{self, Read},
    net::IpAddr,
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    path::{Path, PathBuf},
};

/// A file that includes itself ends here.
pub(super) const DEPTH_MAX: usize = 8;
const FILES_MAX: usize = 5_000;
const BYTES_MAX: u64 = 4 << 20;
const LINKS_MAX: usize = 40;
const PROBLEMS_MAX: usize = 50;

pub(super) const NO_SINGLE_NAME: &str = "it is no single name";

/// A site as its configuration has it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct WrittenSite {
    pub(super) name: Option<String>,
    pub(super) ports: Vec<Port>,
    pub(super) error_log: Option<PathBuf>,
    pub(super) backends: Vec<Target>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Port {
    /// `None` for all addresses.
    pub(super) ip: Option<IpAddr>,
    pub(super) number: u16,
    pub(super) has_tls: bool,
}

impl Port {
    pub(super) const HTTP: Self = Self { ip: None, number: 80, has_tls: false };

    /// Reads `80`, `*:80`, `127.0.0.1:80` or `[::]:80`. A host name stands for any address.
    pub(super) fn parse(text: &str, has_tls: bool) -> Option<Self> {
        let (host, number) = text.rsplit_once(':').unwrap_or(("", text));
        let ip =
            host.trim_matches(['[', ']']).parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified());
        Some(Self { ip, number: number.parse().ok()?, has_tls })
    }

    pub(super) fn url(self, name: &str) -> String {
        match (self.has_tls, self.number) {
            (false, 80) => format!("http://{name}"),
            (true, 443) => format!("https://{name}"),
            (has_tls, number) => {
                format!("http{}://{name}:{number}", if has_tls { "s" } else { "" })
            }
        }
    }
}

/// `None` for a pattern, a variable, an IP address, and the placeholder `_`.
pub(super) fn host_name(text: &str) -> Option<String> {
    let is_label = |label: &str| {
        !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    let text = text.trim_matches('.');
    let is_name =
        text.len() <= 200 && text.split('.').all(is_label) && text.contains(char::is_alphabetic);
    is_name.then(|| text.to_ascii_lowercase())
}

/// The addresses among the arguments of a directive that passes requests on.
pub(super) fn backends<T: AsRef<str>>(arguments: &[T]) -> impl Iterator<Item = Target> {
    // Any other path is a part of a URL.
    let addresses = arguments.iter().map(AsRef::as_ref).filter(|word| {
        !word.starts_with('/') || word.starts_with("/run/") || word.contains(".sock")
    });
    addresses.filter_map(Target::parse)
}

/// Follows the links that root or the agent's user has made, such as those in `sites-enabled`. Any other
/// link stays in the path, and can't be opened.
fn without_trusted_links(path: &Path) -> PathBuf {
    let target_of = |link: &Path| {
        let is_trusted = |found: Metadata| [0, geteuid().as_raw()].contains(&found.uid());
        link.read_link().ok().filter(|_| link.symlink_metadata().is_ok_and(is_trusted))
    };
    let (mut resolved, mut links) = (PathBuf::new(), 0);
    let mut rest: Vec<OsString> = path.iter().rev().map(OsString::from).collect();
    while let Some(part) = rest.pop() {
        let next = resolved.join(&part);
        if part == ".." && !resolved.is_symlink() {
            resolved.pop();
        } else if let Some(target) = target_of(&next).filter(|_| links < LINKS_MAX) {
            links += 1;
            rest.extend(target.iter().rev().map(OsString::from));
        } else {
            resolved = next;
        }
    }
    resolved
}

/// The folder that a server sees as `/`. It is empty for one of the host.
#[derive(Debug, Clone, Default)]
pub(super) struct Root(pub(super) PathBuf);

impl Root {
    pub(super) fn is_container(&self) -> bool {
        !self.0.as_os_str().is_empty()
    }

    /// Only for a look at names. A link in a container could lead to a file of the host.
    pub(super) fn outside(&self, path: &Path) -> PathBuf {
        let mut whole = self.0.clone().into_os_string();
        whole.push(path);
        whole.into()
    }

    /// No link leads out of a container, so all of them are followed there.
    fn open(&self, path: &Path) -> io::Result<File> {
        if !self.is_container() {
            return safe_open::open(path, &[]);
        }
        let resolve = ResolveFlags::IN_ROOT | ResolveFlags::NO_MAGICLINKS;
        let flags = OFlags::PATH | OFlags::CLOEXEC;
        let place = File::from(openat2(File::open(&self.0)?, path, flags, Mode::empty(), resolve)?);
        if !place.metadata()?.is_file() {
            return Err(io::Error::other("it is no regular file"));
        }
        File::open(format!("/proc/self/fd/{}", place.as_raw_fd()))
    }
}

#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) root: Root,
    pub(super) problems: Vec<String>,
    /// All that it has tried to read.
    pub(super) paths: Vec<PathBuf>,
}

impl Files {
    pub(super) fn complain(&mut self, problem: String) {
        let is_full = self.problems.len() >= PROBLEMS_MAX;
        let problem = if is_full { "further parts are left out".to_owned() } else { problem };
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    pub(super) fn skip(&mut self, what: &str, why: &str) {
        self.complain(format!("{what} is not asked, because {why}"));
    }

    /// The text of each file that a path, a folder or a pattern names.
    pub(super) fn read(&mut self, pattern: &Path, depth: usize) -> Vec<(PathBuf, String)> {
        if depth > DEPTH_MAX || self.paths.len() > FILES_MAX {
            self.complain(format!(
                "{} is left out: there are too many includes",
                pattern.display()
            ));
            return Vec::new();
        }
        // The server has written it into a text.
        let (root, pattern) = (
            self.root.clone(),
            &path_of(&pattern.to_str().map_or_else(|| text_of(pattern), str::to_owned)),
        );
        let pattern =
            if root.outside(pattern).is_dir() { pattern.join("*") } else { pattern.to_owned() };
        let (text, outside) = (text_of(&pattern), root.outside(&pattern));
        // The name of a file can have a wildcard too.
        let paths: Vec<PathBuf> = if text.contains(['*', '?', '[']) && !outside.exists() {
            let all = expand(&text_of(outside), Hidden::Skipped);
            let all = all.into_iter().flatten().filter(|path| !path.is_dir());
            all.filter_map(|path| Some(Path::new("/").join(path.strip_prefix(&root.0).ok()?)))
                .collect()
        } else {
            vec![pattern.clone()]
        };
        if paths.is_empty() && text.contains('$') {
            self.complain(format!("{text} is left out: it has a variable"));
            self.paths.push(pattern.clone());
        }
        let read = |path: PathBuf| {
            let real =
                if root.is_container() { path.clone() } else { without_trusted_links(&path) };
            let mut bytes = Vec::new();
            self.paths.push(real.clone());
            match root.open(&real).and_then(|file| file.take(BYTES_MAX).read_to_end(&mut bytes)) {
                Ok(_) => Some((path, of_raw_bytes(&bytes))),
                Err(error) => {
                    self.complain(why(&path, &error));
                    None
                }
            }
        };
        paths.into_iter().filter_map(read).collect()
    }

    /// The lines of a file, with those of its includes in their place. `include` says what a line includes.
    pub(super) fn lines(
        &mut self,
        pattern: &Path,
        depth: usize,
        include: &mut dyn FnMut(&Path, &[&str]) -> Option<PathBuf>,
    ) -> Vec<String> {
        let mut all = Vec::new();
        for (path, text) in self.read(pattern, depth) {
            for line in text.replace("\\\n", " ").lines() {
                match include(&path, &words(line)) {
                    Some(other) => all.extend(self.lines(&other, depth + 1, include)),
                    None => all.push(line.to_owned()),
                }
            }
        }
        all
    }
}
