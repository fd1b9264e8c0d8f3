//! Reads a file, and the files that it includes.

use crate::output::{NoteKind, Output, Place};
use node_disk::file_names::{Hidden, expand, text_of};
use std::{
    cell::Cell,
    collections::BTreeMap,
    fs,
    io::{self, Read},
    path::{Path, PathBuf},
    rc::Rc,
};

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Includes with wildcards could otherwise multiply without end.
const FILES_MAX: usize = 10_000;
const TOTAL_BYTES_MAX: usize = 16 << 20;

pub(crate) struct File {
    pub(crate) path: PathBuf,
    pub(crate) text: String,
    name: Rc<str>,
    /// The real paths of this file and of those that include it.
    chain: Vec<PathBuf>,
    /// The first file's folder.
    top: PathBuf,
    /// The number and the size of all included files.
    total: Rc<Cell<(usize, usize)>>,
    /// The lines that are not UTF-8, by their numbers. `text` has them as Windows-1252.
    pub(crate) foreign_lines: BTreeMap<usize, Vec<u8>>,
}

impl File {
    pub(crate) fn read(path: &Path) -> io::Result<Self> {
        let mut bytes = Vec::new();
        fs::File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
        let text = protocol::text::decode_output(&bytes).replace("\r\n", "\n").replace('\r', "\n");
        if u64::try_from(bytes.len()).is_ok_and(|length| length > FILE_BYTES_MAX)
            || text.contains('\0')
        {
            return Err(io::Error::other("it is not a text of at most 4 MiB"));
        }
        let lines = (1..)
            .zip(bytes.split(|byte| *byte == b'\n'))
            .filter(|_| !protocol::text::has_utf16_mark(&bytes));
        let foreign = lines.filter(|(_, line)| {
            str::from_utf8(line).is_err() && !line.trim_ascii().starts_with(b"#")
        });
        Ok(Self {
            foreign_lines: foreign
                .map(|(number, line)| (number, line.trim_ascii().to_vec()))
                .collect(),
            path: path.to_owned(),
            text: text.trim_start_matches('\u{feff}').to_owned(),
            name: path.display().to_string().into(),
            // A pipe has no real path.
            chain: vec![fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())],
            top: path.parent().unwrap_or(path).to_owned(),
            total: Rc::default(),
        })
    }

    pub(crate) fn at(&self, line: usize) -> Place {
        Place { file: Rc::clone(&self.name), line }
    }

    /// The lines that are neither empty nor comments, without the spaces around them.
    pub(crate) fn lines(&self) -> impl Iterator<Item = (Place, &str)> {
        let lines = (1..).zip(self.text.lines().map(str::trim));
        lines
            .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
            .map(|(number, line)| (self.at(number), line))
    }

    pub(crate) fn note_foreign_lines(&self, out: &mut Output) {
        for number in self.foreign_lines.keys() {
            let text = "this line is not UTF-8, so a path or a pattern in it changes";
            out.note(&self.at(*number), NoteKind::Approximated, text);
        }
    }

    /// Reads the files that match a pattern.
    pub(crate) fn include(&self, pattern: &str, at: &Place, out: &mut Output) -> Vec<Self> {
        let paths = self.find(pattern, at, out);
        if paths.is_empty() {
            out.note(at, NoteKind::Skipped, format!("no file matches {pattern}"));
        }
        let mut files = Vec::new();
        for path in paths {
            let (count, bytes) = self.total.get();
            if count >= FILES_MAX || bytes > TOTAL_BYTES_MAX {
                let text = format!(
                    "more than {FILES_MAX} files or 16 MiB are included: import them in parts"
                );
                out.note(at, NoteKind::Mistake, text);
                break;
            }
            let read = Self::read(&path);
            self.total.set((count + 1, bytes + read.as_ref().map_or(0, |file| file.text.len())));
            match read {
                Ok(file) if self.chain.contains(&file.chain[0]) => {
                    out.note(at, NoteKind::Mistake, format!("{} includes itself", path.display()));
                }
                Ok(mut file) => {
                    file.chain.extend_from_slice(&self.chain);
                    files.push(Self {
                        top: self.top.clone(),
                        total: Rc::clone(&self.total),
                        ..file
                    });
                }
                Err(error) => {
                    out.note(at, NoteKind::Mistake, format!("{}: {error}", path.display()))
                }
            }
        }
        files
    }

    /// People also import a copy of a folder. So `/etc/monit/conf.d/*` is first tried as `conf.d/*`
    /// next to the first file.
    fn find(&self, pattern: &str, at: &Place, out: &mut Output) -> Vec<PathBuf> {
        let below = |folder: &Path, pattern: &str| -> Vec<PathBuf> {
            let folder = PathBuf::from(glob::Pattern::escape(&text_of(folder)));
            let found =
                expand(&folder.join(pattern).to_string_lossy(), Hidden::Matched).into_iter();
            // Reading reports a path that can't be searched.
            let found = found.map(|path| path.unwrap_or_else(|error| error.folder));
            found.filter(|path| path.is_file() && !path.to_string_lossy().ends_with('~')).collect()
        };
        let written = below(self.path.parent().unwrap_or(&self.path), pattern);
        // A tail that begins with a wildcard would match unrelated files.
        let tails = pattern.match_indices('/').map(|(start, _)| &pattern[start + 1..]);
        let tails =
            tails.filter(|tail| pattern.starts_with('/') && !tail.starts_with(['*', '?', '[']));
        let Some(near) = tails.map(|tail| below(&self.top, tail)).find(|found| !found.is_empty())
        else {
            return written;
        };
        let real = |paths: &[PathBuf]| {
            paths.iter().map(|path| fs::canonicalize(path).ok()).collect::<Vec<_>>()
        };
        if real(&near) != real(&written) {
            let text =
                format!("{pattern} is read next to the imported file: {}", near[0].display());
            out.note(at, NoteKind::Approximated, text);
        }
        near
    }
}
