//! File names are bytes. Records, rules and messages hold them as a text that loses none of them.

use glob::{MatchOptions, Pattern};
use protocol_types::text::{of_raw_bytes, raw_bytes};
use std::{
    ffi::{OsStr, OsString},
    fs, io,
    os::unix::ffi::{OsStrExt, OsStringExt},
    path::{Path, PathBuf},
};

pub fn text_of(path: impl AsRef<OsStr>) -> String {
    of_raw_bytes(path.as_ref().as_bytes())
}

/// Use it wherever such a text goes to the kernel.
pub fn path_of(text: &str) -> PathBuf {
    OsString::from_vec(raw_bytes(text).into_owned()).into()
}

/// Reads a file that has file names in it, or comments in any encoding.
pub fn read_with_names(path: impl AsRef<Path>) -> io::Result<String> {
    fs::read(path).map(|bytes| of_raw_bytes(&bytes))
}

/// Whether a wildcard matches the dot at the beginning of a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hidden {
    Matched,
    Skipped,
}

#[derive(Debug, thiserror::Error)]
#[error("{} can't be searched: {error}", folder.display())]
pub struct Unreadable {
    pub folder: PathBuf,
    error: io::Error,
}

/// The paths that match a pattern of a shell, in their order. `**` stands for any folders.
///
/// The function `glob` leaves out a name that is no UTF-8, or panics.
pub fn expand(pattern: &str, hidden: Hidden) -> Vec<Result<PathBuf, Unreadable>> {
    let require_literal_leading_dot = hidden == Hidden::Skipped;
    let options = MatchOptions { require_literal_leading_dot, ..MatchOptions::new() };
    let parts = Vec::from_iter(pattern.split('/').filter(|it| !it.is_empty()));
    let mut found = Vec::new();
    if !pattern.is_empty() {
        walk(if pattern.starts_with('/') { "/" } else { "" }.into(), &parts, options, &mut found);
    }
    found.retain(|it| !pattern.ends_with('/') || it.as_ref().is_ok_and(|it| it.is_dir()));
    found
}

/// Like [`expand`], without the folders that can't be read.
pub fn matching(pattern: &str) -> impl Iterator<Item = PathBuf> + use<> {
    expand(pattern, Hidden::Matched).into_iter().flatten()
}

fn walk(
    path: PathBuf,
    parts: &[&str],
    options: MatchOptions,
    found: &mut Vec<Result<PathBuf, Unreadable>>,
) {
    let [part, rest @ ..] = parts else {
        return found.extend(path.symlink_metadata().is_ok().then_some(Ok(path)));
    };
    let Some(wild) = Pattern::new(part).ok().filter(|_| part.contains(['*', '?', '['])) else {
        return walk(path.join(path_of(part)), rest, options, found);
    };
    let folder = Path::new(".").join(&path);
    let entries = match fs::read_dir(&folder) {
        Ok(entries) => entries.flatten(),
        Err(error) => {
            return found
                .extend(folder.is_dir().then_some(Err(Unreadable { folder: path, error })));
        }
    };
    let mut entries =
        Vec::from_iter(entries.filter(|it| wild.matches_with(&text_of(it.file_name()), options)));
    entries.sort_by_key(fs::DirEntry::file_name);
    if *part == "**" {
        walk(path.clone(), rest, options, found);
        // A link could lead in a circle.
        entries.retain(|it| it.file_type().is_ok_and(|kind| kind.is_dir()));
    }
    for entry in entries {
        walk(
            path.join(entry.file_name()),
            if *part == "**" { parts } else { rest },
            options,
            found,
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_types::text::printable;

    #[test]
    fn each_name_comes_back_from_its_text() {
        let names: [&[u8]; 5] =
            [b"a b,c", "café".as_bytes(), b"caf\xe9", b"\xff\xc3", "\u{10ffe9}".as_bytes()];
        for name in names.map(OsStr::from_bytes) {
            assert_eq!(path_of(&text_of(name)), name);
        }
        assert_eq!(text_of("/srv/café"), "/srv/café");
        assert_eq!(printable(&text_of(OsStr::from_bytes(b"caf\xe9 \x9b"))), "café \u{fffd}");
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "it is the original")]
    fn patterns_match_like_those_of_glob_and_also_a_name_in_latin_1() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["a.conf", ".b.conf", "my site/c.conf", "my site/d/e.conf", "x[1]/f"] {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        }
        let whole = |end: &str| format!("{}/{end}", Pattern::escape(&text_of(folder.path())));
        for end in ["*", "*.conf", "*/?.conf", "**/*.conf", "*/", "x[[]1]/f", "a.conf", "no/*"] {
            for hidden in [Hidden::Matched, Hidden::Skipped] {
                let require_literal_leading_dot = hidden == Hidden::Skipped;
                let options = MatchOptions { require_literal_leading_dot, ..MatchOptions::new() };
                let mut expected =
                    Vec::from_iter(glob::glob_with(&whole(end), options).unwrap().flatten());
                let mut found = Vec::from_iter(expand(&whole(end), hidden).into_iter().flatten());
                expected.sort();
                found.sort();
                assert_eq!(found, expected, "{end} {hidden:?}");
            }
        }
        let latin = folder.path().join(OsStr::from_bytes(b"caf\xe9.site"));
        fs::write(&latin, "").unwrap();
        assert_eq!(
            Vec::from_iter(expand(&whole("*.site"), Hidden::Skipped).into_iter().flatten()),
            [latin]
        );
    }
}
