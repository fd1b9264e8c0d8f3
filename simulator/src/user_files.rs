//! Reads the files that users write, for `hearten test` and all other commands.

use protocol::old_variables::OldVariableUse;
use protocol::{
    document::bundle::{BUNDLE_BYTES_MAX, Source},
    text,
};
use protocol_compat::files::{FileKind, upgrade, upgrade_except_variables};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

/// How many skipped files a note names.
const NAMED_MAX: usize = 20;

/// Like [`fs::read_to_string`], for a text in any form that [`text::decode`] accepts.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    read_text_from(File::open(path)?)
}

pub fn read_text_from(mut source: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.read_to_end(&mut bytes)?;
    Ok(text::decode(&bytes)?)
}

#[derive(Debug)]
pub struct Unreadable {
    pub path: PathBuf,
    pub why: String,
    /// Whether the user has named a path that doesn't exist.
    pub is_missing: bool,
}

impl Unreadable {
    fn new(path: &Path, why: impl ToString) -> Self {
        Self { path: path.to_owned(), why: why.to_string(), is_missing: false }
    }
}

impl std::fmt::Display for Unreadable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.path.display(), self.why)
    }
}

/// The documents in some files and directories.
#[derive(Debug, Default)]
pub struct DocumentFiles {
    /// With today's words.
    pub sources: Vec<Source>,
    /// The old variables, as the files have them.
    pub old_variables: Vec<OldVariableUse>,
    skipped: Vec<PathBuf>,
    /// Links can lead to a file twice, or to a directory above them.
    seen: BTreeSet<PathBuf>,
    bytes: usize,
    /// One for each file that has words of the first release.
    warnings: Vec<String>,
}

impl DocumentFiles {
    /// Reads files, and the `*.toml` files in and below directories, sorted by name.
    ///
    /// # Errors
    /// If anything can't be read that may contain documents. Otherwise, `--prune` would remove them.
    pub fn read(paths: &[PathBuf]) -> Result<Self, Unreadable> {
        let mut files = Self::default();
        for path in paths {
            let found = fs::metadata(path).map_err(|error| {
                let is_missing = error.kind() == io::ErrorKind::NotFound;
                let why =
                    if is_missing { "there is no such file".to_owned() } else { error.to_string() };
                Unreadable { is_missing, ..Unreadable::new(path, why) }
            })?;
            if !found.is_dir() {
                files.add_file(path)?;
            } else if !files.add_directory(path)? {
                let why =
                    "there is no *.toml in this directory: name another directory, or name files";
                return Err(Unreadable::new(path, why));
            }
        }
        Ok(files)
    }

    /// Names the files that were not read or have old words, if there are any.
    pub fn note(&self) -> Option<String> {
        let named = self.skipped.iter().take(NAMED_MAX).map(|path| path.display().to_string());
        let more = self.skipped.len().saturating_sub(NAMED_MAX);
        let named: Vec<String> = named.chain((more > 0).then(|| format!("{more} more"))).collect();
        let skipped = (!named.is_empty())
            .then(|| format!("skipped, because they are no documents: {}", named.join(", ")));
        let lines: Vec<String> = skipped.into_iter().chain(self.warnings.clone()).collect();
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    fn is_new(&mut self, path: &Path) -> bool {
        // A pipe has no real path.
        self.seen.insert(fs::canonicalize(path).unwrap_or_else(|_| path.to_owned()))
    }

    /// Returns whether the directory has documents, or was read before.
    fn add_directory(&mut self, directory: &Path) -> Result<bool, Unreadable> {
        if !self.is_new(directory) {
            return Ok(true);
        }
        let entries =
            fs::read_dir(directory).and_then(|all| all.map(|one| Ok(one?.path())).collect());
        let paths: BTreeSet<PathBuf> =
            entries.map_err(|error| Unreadable::new(directory, error))?;
        let mut has_documents = false;
        for path in paths {
            let name = path.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
            let is_toml = name.ends_with(".toml");
            // Emacs and macOS put such files next to the real ones.
            let is_companion = name.starts_with(".#") || name.starts_with("._");
            if name.starts_with('.') && (is_companion || !is_toml) {
                // `document export` keeps its own record there.
                self.skipped.extend((!name.starts_with(".hearten-")).then_some(path));
                continue;
            }
            let found = fs::metadata(&path).map_err(|error| {
                let link = if path.is_symlink() {
                    "this link is broken: repair or remove it: "
                } else {
                    ""
                };
                Unreadable::new(&path, format!("{link}{error}"))
            })?;
            if found.is_dir() {
                has_documents |= self.add_directory(&path)?;
            } else if !is_toml {
                self.skipped.push(path);
            } else if found.is_file() {
                self.add_file(&path)?;
                has_documents = true;
            } else {
                return Err(Unreadable::new(&path, "this is not a regular file"));
            }
        }
        Ok(has_documents)
    }

    fn add_file(&mut self, path: &Path) -> Result<(), Unreadable> {
        if !self.is_new(path) {
            return Ok(());
        }
        // A text can be twice as long in UTF-16, and twice again with CRLF.
        let limit = 4 * BUNDLE_BYTES_MAX + 2;
        let mut bytes = Vec::new();
        let file = File::open(path).map(|file| file.take(u64::try_from(limit).unwrap_or(u64::MAX)));
        file.and_then(|mut file| file.read_to_end(&mut bytes))
            .map_err(|error| Unreadable::new(path, error))?;
        let too_large = || {
            let why = format!(
                "with this file, the documents exceed {BUNDLE_BYTES_MAX} bytes: check that it is the right file, or apply the documents in several parts"
            );
            Err(Unreadable::new(path, why))
        };
        if bytes.len() == limit {
            return too_large();
        }
        let text = text::decode(&bytes).map_err(|error| Unreadable::new(path, error))?;
        self.bytes += text.len();
        if self.bytes > BUNDLE_BYTES_MAX {
            return too_large();
        }
        let file = path.display().to_string();
        if protocol_compat::variables::is_any_in(&text) {
            let as_written = Source { file: file.clone(), text: upgrade_except_variables(&text) };
            self.old_variables.extend(OldVariableUse::in_source(&as_written));
        }
        let (text, words) = upgrade(FileKind::Documents, &text);
        self.warnings.extend(words.advice().map(|advice| {
            format!("warning: {file}: {advice}; `hearten document upgrade` rewrites the file")
        }));
        self.sources.push(Source { file, text });
        Ok(())
    }
}
