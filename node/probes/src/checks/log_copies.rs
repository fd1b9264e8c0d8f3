//! Finds the lines that a rotation has moved away before they were read.

use super::log_position::{BYTES_MAX, Bookmark, MARK_BYTES, Sink, lines, text};
use flate2::read::MultiGzDecoder;
use node_system::safe_open;
use std::{
    fs,
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::SystemTime,
};

const COMPRESSED: [&str; 6] = ["gz", "zst", "xz", "bz2", "lz4", "zip"];

/// A folder with more entries is searched only in part.
const ENTRIES_MAX: usize = 20_000;

pub(super) fn is_compressed(path: &Path) -> bool {
    path.extension().is_some_and(|extension| COMPRESSED.iter().any(|one| extension == *one))
}

/// Whether a rotation of `app.log` gives this name, such as `app.log.1`, `app.log-20260102.gz` or `app.1.log`.
pub(super) fn is_rotated_name(copy: &Path, log: &Path) -> bool {
    let copy = if is_compressed(copy) { copy.file_stem() } else { copy.file_name() };
    let (Some(copy), Some(name)) =
        (copy.and_then(|it| it.to_str()), log.file_name().and_then(|it| it.to_str()))
    else {
        return false;
    };
    let is_number = |text: &str| {
        text.starts_with(['.', '-', '_'])
            && text.contains(|c: char| c.is_ascii_digit())
            && text.chars().all(|c| c.is_ascii_digit() || ".-_".contains(c))
    };
    let (stem, extension) = name.split_at(name.rfind('.').unwrap_or(name.len()));
    copy.strip_prefix(name).is_some_and(is_number)
        || copy
            .strip_prefix(stem)
            .and_then(|rest| rest.strip_suffix(extension))
            .is_some_and(is_number)
}

/// The entries next to a log, and one folder below.
pub(super) fn entries_around(log: &Path) -> impl Iterator<Item = fs::DirEntry> + use<> {
    // A folder that can't be read has no copy that could be.
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let beside = Vec::from_iter(log.parent().into_iter().flat_map(entries).take(ENTRIES_MAX));
    let folders = beside.iter().filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let below =
        Vec::from_iter(folders.flat_map(|folder| entries(&folder.path())).take(ENTRIES_MAX));
    beside.into_iter().chain(below)
}

/// The copies around a log that were made since this time. The oldest comes first.
pub(super) fn made_since(log: &Path, since: SystemTime, except: &[(u64, u64)]) -> Vec<PathBuf> {
    let named =
        entries_around(log).map(|entry| entry.path()).filter(|path| is_rotated_name(path, log));
    let mut copies = Vec::from_iter(named.filter_map(|path| {
        let found = path.symlink_metadata().ok()?;
        let modified = found.modified().ok()?;
        let is_new = modified >= since && found.created().unwrap_or(modified) >= since;
        (is_new && !except.contains(&(found.dev(), found.ino()))).then_some((modified, path))
    }));
    copies.sort();
    copies.into_iter().map(|(_, path)| path).collect()
}

/// Passes the lines that none of the bookmarks covers. Returns a bookmark for the end of the copy.
pub(super) fn read<'a>(
    path: &Path,
    mut known: impl Iterator<Item = &'a Bookmark>,
    sink: Sink<'_>,
) -> io::Result<Bookmark> {
    let mut file = safe_open::open(path, &[])?;
    let mut reader: Box<dyn Read> = match path.extension().and_then(|it| it.to_str()) {
        Some("gz") => Box::new(MultiGzDecoder::new(&mut file)),
        Some("zst") => Box::new(zstd::Decoder::new(&mut file)?),
        _ if is_compressed(path) => return Err(io::Error::other("its compression is unknown")),
        _ => Box::new(&mut file),
    };
    let (mut head, mut rest) = (Vec::new(), Vec::new());
    reader.by_ref().take(MARK_BYTES).read_to_end(&mut head)?;
    let offset = known.find(|one| one.begins_like(&head)).map_or(0, |one| one.offset);
    let mut reader = head.as_slice().chain(reader);
    let skipped = io::copy(&mut reader.by_ref().take(offset), &mut io::sink())?;
    let length = reader.take(BYTES_MAX).read_to_end(&mut rest)?;
    for line in lines(&text(&head, &rest)) {
        sink(line);
    }
    let offset = skipped + u64::try_from(length).map_err(io::Error::other)?;
    Ok(Bookmark { offset, head, before_offset: Vec::new() })
}
