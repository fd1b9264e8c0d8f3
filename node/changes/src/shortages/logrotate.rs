//! The files that logrotate manages.

use node_disk::file_names::{matching, read_with_names};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

const FILES_MAX: usize = 10_000;

/// The paths before each block. A script in a block can have paths and braces of its own.
fn patterns_in(text: &str) -> Vec<String> {
    const SCRIPTS: [&str; 5] =
        ["prerotate", "postrotate", "firstaction", "lastaction", "preremove"];
    let (mut all, mut is_in_block, mut is_in_script) = (Vec::new(), false, false);
    for line in text.lines().map(str::trim) {
        if is_in_script || SCRIPTS.contains(&line) {
            is_in_script = line != "endscript";
        } else if !is_in_block && line.starts_with(['/', '"', '\'', '{']) {
            let head = line.split('{').next().and_then(shlex::split).unwrap_or_default();
            all.extend(head.into_iter().filter(|it| it.starts_with('/')));
            is_in_block = line.contains('{') && !line.ends_with('}');
        } else if line.ends_with('}') && !line.starts_with('#') {
            is_in_block = false;
        }
    }
    all
}

/// `etc` has `logrotate.conf` and `logrotate.d`. This call blocks.
pub(super) fn managed_files(etc: &Path) -> BTreeSet<PathBuf> {
    let parts = fs::read_dir(etc.join("logrotate.d")).into_iter().flatten().flatten();
    let files = parts.map(|it| it.path()).chain([etc.join("logrotate.conf")]);
    let texts = files.filter_map(|it| read_with_names(it).ok());
    let paths = texts.flat_map(|it| patterns_in(&it)).flat_map(|it| matching(&it));
    // It leaves links alone, but follows those among the folders.
    let real = |path: PathBuf| Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    paths.take(FILES_MAX).filter_map(real).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_paths_before_a_block_are_logs() {
        let text = "weekly\ninclude /etc/logrotate.d\n/var/log/a\r\n\"/var/log/b c\"\n{\n postrotate\n /usr/bin/x ${A}\n }\n /data\n \
            endscript\n olddir /old\n}\n# /var/log/off {\n/var/log/d/*.log /var/log/e {\n daily\n}";
        assert_eq!(
            patterns_in(text),
            ["/var/log/a", "/var/log/b c", "/var/log/d/*.log", "/var/log/e"]
        );
    }
}
