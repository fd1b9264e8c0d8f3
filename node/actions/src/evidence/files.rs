//! Shows files in the text of the evidence: the beginning and the end of each, unless it is binary.
//!
//! Only regular files are read. A pipe could block forever, and a device never ends.

use node_system::{process::bounded_output::Output, safe_open};
use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

/// Returns the contents of the files, each at most `file_max_bytes` long, and the number of files
/// that could not be read.
pub(super) fn contents(
    paths: &[String],
    private: &[PathBuf],
    file_max_bytes: usize,
) -> (String, u32) {
    let mut text = String::new();
    let mut failed = 0;
    for path in paths {
        let (state, content) = match read(path, private, file_max_bytes) {
            Ok((bytes, content)) => (format!("{bytes} bytes"), content),
            Err(error) => {
                failed += 1;
                (error.to_string(), String::new())
            }
        };
        text.push_str(&format!("---- {path}: {state}\n"));
        text.push_str(&content);
        if !text.ends_with('\n') {
            text.push('\n');
        }
    }
    (text, failed)
}

/// Returns the size of a file and its kept content.
fn read(path: &str, private: &[PathBuf], max_bytes: usize) -> io::Result<(u64, String)> {
    let mut file = safe_open::open(Path::new(path), private)?;
    let metadata = file.metadata()?;
    let half = u64::try_from(max_bytes / 2).unwrap_or(u64::MAX);
    let mut output = Output::new(max_bytes);
    let mut read_bytes = copy(&mut file, half, &mut output)?;
    // Skip the middle. A file that grows meanwhile is read only up to its original size.
    let left_out = metadata.len().saturating_sub(half.saturating_mul(2));
    if left_out > 0 {
        output.skip(left_out);
        file.seek(SeekFrom::Start(half.saturating_add(left_out)))?;
        read_bytes = read_bytes.saturating_add(left_out);
    }
    // Kernel files, such as those in `/proc`, report size 0 and are short.
    read_bytes = read_bytes.saturating_add(copy(&mut file, half, &mut output)?);
    let text = output.into_text();
    // A log can contain zeros after a crash or a rotation, but it is valid text otherwise.
    let is_binary = text.contains('\0') && text.contains(char::REPLACEMENT_CHARACTER);
    Ok((read_bytes.max(metadata.len()), if is_binary { "[binary data]".to_owned() } else { text }))
}

fn copy(file: &mut File, most: u64, output: &mut Output) -> io::Result<u64> {
    let mut bytes = Vec::new();
    let count = file.take(most).read_to_end(&mut bytes)?;
    output.push(&bytes);
    Ok(u64::try_from(count).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_file_keeps_only_its_beginning_and_end() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name).to_string_lossy().into_owned();
        std::fs::write(at("small"), "one\ntwo").unwrap();
        std::fs::write(at("big"), format!("first\n{}last\n", "middle\n".repeat(10_000))).unwrap();
        let (text, failed) = contents(&[at("small"), at("big"), at("none")], &[], 1_000);
        assert_eq!(failed, 1);
        assert!(text.contains("/small: 7 bytes\none\ntwo\n---- "), "{text}");
        assert!(text.contains("/big: 70011 bytes\nfirst\nmiddle\n"), "{text}");
        assert!(text.contains("bytes left out …]") && text.contains("middle\nlast\n"), "{text}");
        assert!(text.contains("/none: No such file"), "{text}");
        assert!(text.len() < 1_600, "{}", text.len());
    }

    #[test]
    fn special_file_or_directory_is_refused_without_waiting() {
        let folder = tempfile::tempdir().unwrap();
        let pipe = folder.path().join("pipe");
        let made = std::process::Command::new("mkfifo").arg(&pipe).status().unwrap();
        assert!(made.success());
        let paths =
            ["/dev/zero".to_owned(), pipe.to_string_lossy().into_owned(), "/etc".to_owned()];
        let (text, failed) = contents(&paths, &[], 1_000);
        assert_eq!(failed, 3, "{text}");
        assert!(text.contains("/dev/zero: it is no regular file"), "{text}");
        assert!(text.contains("/etc: it is a directory"), "{text}");
    }

    #[test]
    fn proc_file_without_a_size_is_read() {
        let (text, failed) =
            contents(&[format!("/proc/{}/status", std::process::id())], &[], 64 << 10);
        assert_eq!(failed, 0);
        assert!(text.contains("\nPid:\t"), "{text}");
    }
}
