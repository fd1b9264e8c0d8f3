//! The command with which pip, npm or Composer brings back earlier dependencies. Only a person runs it.

use crate::change::Change;
use std::collections::BTreeSet;

const NAMED_MAX: usize = 5;

/// A user chooses these words, and root may paste them into a shell.
fn is_plain(word: &str) -> bool {
    !word.starts_with('-')
        && word.chars().all(|c| c.is_ascii_alphanumeric() || "@/._+-".contains(c))
}

/// Such as "run `…` as the owner of /opt/venv". `None` if a version is not known.
pub(crate) fn command_for(change: &Change) -> Option<String> {
    let (above, folder) = change.subject.path()?.rsplit_once('/')?;
    let [earlier, _] = change.texts.as_ref()?;
    // A module of Python has its own line, beside that of its package.
    let with_version = |line: &String| {
        let name = line.split(' ').next()?;
        let mut known = earlier.lines().filter_map(|it| it.split_once(' '));
        known.find(|(other, _)| other.eq_ignore_ascii_case(name))
    };
    let lost = BTreeSet::from_iter(change.removed.iter().filter_map(with_version));
    let mut words = lost.iter().flat_map(|(name, version)| [*name, *version]).chain([above]);
    if lost.is_empty() || lost.len() > NAMED_MAX || !words.all(is_plain) {
        return None;
    }
    let list = |sign: &str| {
        Vec::from_iter(lost.iter().map(|(name, version)| format!("{name}{sign}{version}")))
            .join(" ")
    };
    let (top, command) = match (folder, above.strip_suffix("/lib")) {
        ("site-packages", _) => {
            let top = above.rsplit_once("/lib/python")?.0;
            (top, format!("{top}/bin/pip install --force-reinstall --no-deps {}", list("==")))
        }
        ("node_modules", Some(top)) => {
            (above, format!("npm install --global --prefix {top} {}", list("@")))
        }
        ("node_modules", None) => (above, format!("npm install --prefix {above} {}", list("@"))),
        _ => (above, format!("composer require --working-dir={above} {}", list(":"))),
    };
    Some(format!("run `{command}` as the owner of {top}"))
}
