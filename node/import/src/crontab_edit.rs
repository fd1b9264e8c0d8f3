//! Edits a crontab so that its jobs report, and takes that back.
//!
//! Each earlier line stays above its new one, as a comment with a checksum. So the file itself has the way back.

use crate::{
    NoteKind,
    cron::{CronOptions, job_name_in, translate},
};
use std::{fs, io, path::Path};

#[derive(Debug, Clone, Default)]
pub struct CrontabEdit {
    pub before: Vec<u8>,
    pub after: Vec<u8>,
    /// The checks for the edited lines, in TOML.
    pub documents: String,
    /// The jobs whose lines are restored.
    pub jobs: Vec<String>,
    /// About the jobs that it leaves as they are.
    pub notes: Vec<String>,
}

const MARK: &str = "# hearten ";

fn comment_for(new_line: &[u8]) -> String {
    format!("{MARK}{:08x} was: ", crc32fast::hash(new_line))
}

pub fn watched_crontab(
    path: &Path,
    options: &CronOptions,
    is_wanted: &dyn Fn(&str) -> bool,
) -> io::Result<CrontabEdit> {
    let before = fs::read(path)?;
    if before.contains(&b'\r') {
        let notes = vec![format!("{}: skipped: it has Windows line ends", path.display())];
        return Ok(CrontabEdit { after: before.clone(), before, notes, ..CrontabEdit::default() });
    }
    let (import, new_lines) =
        translate(path, options, &|line| is_wanted(line) && job_name_in(line).is_none())?;
    let lines =
        (1..).zip(before.split(|byte| *byte == b'\n')).map(|(number, line)| {
            match new_lines.get(&number) {
                Some(new) => {
                    [comment_for(new.as_bytes()).as_bytes(), line, b"\n", new.as_bytes()].concat()
                }
                None => line.to_vec(),
            }
        });
    let notes = import
        .notes
        .iter()
        .filter(|it| it.kind != NoteKind::Skipped || !it.text.ends_with("in the crontab"));
    let (after, notes) =
        (Vec::from_iter(lines).join(&b'\n'), notes.map(ToString::to_string).collect());
    Ok(CrontabEdit { before, after, documents: import.documents, jobs: Vec::new(), notes })
}

/// A line that someone has edited since stays.
pub fn unwatched_crontab(path: &Path) -> io::Result<CrontabEdit> {
    let before = fs::read(path)?;
    let (mut lines, mut kept) =
        ((1..).zip(before.split(|byte| *byte == b'\n')).peekable(), Vec::new());
    let (mut jobs, mut notes) = (Vec::new(), Vec::new());
    while let Some((number, line)) = lines.next() {
        let next = lines.peek().map_or(&[][..], |(_, it)| it);
        let job = job_name_in(&String::from_utf8_lossy(next)).map(str::to_owned);
        if let Some(earlier) = line.strip_prefix(comment_for(next).as_bytes()) {
            jobs.extend(job);
            kept.push(earlier);
            lines.next();
            continue;
        } else if let Some(job) = job.filter(|_| line.starts_with(MARK.as_bytes())) {
            notes.push(format!(
                "{}:{}: someone has edited this line, so it stays; restore it by hand, and run `hearten unwatch {job}`",
                path.display(),
                number + 1
            ));
        }
        kept.push(line);
    }
    Ok(CrontabEdit { after: kept.join(&b'\n'), before, documents: String::new(), jobs, notes })
}

#[cfg(test)]
mod tests {
    use super::*;

    const CRONTAB: &[u8] = b"MAILTO=a\n# caf\xe9\n 0 1 * * *\t/srv/dump >/dev/null 2>&1\n@reboot /srv/a\n@daily /srv/sync caf\xe9\n";

    fn edited(text: &[u8], edit: impl Fn(&Path) -> io::Result<CrontabEdit>) -> CrontabEdit {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), text).unwrap();
        edit(file.path()).unwrap()
    }

    fn watch(path: &Path) -> io::Result<CrontabEdit> {
        let (host, user, program) =
            ("a".to_owned(), Some("root".to_owned()), "/usr/bin/hearten".to_owned());
        let options = CronOptions {
            host,
            user,
            is_of_the_system: false,
            known_users: Vec::new(),
            time_zone: None,
            program,
        };
        watched_crontab(path, &options, &|_| true)
    }

    #[test]
    fn edit_goes_back_to_the_same_bytes_and_is_not_made_twice() {
        let watched = edited(CRONTAB, watch);
        let text = String::from_utf8_lossy(&watched.after);
        assert!(text.contains("-c '/srv/dump' >/dev/null 2>&1\n@reboot /srv/a\n"), "{text}");
        assert_eq!(edited(&watched.after, watch).after, watched.after);
        let restored = edited(&watched.after, unwatched_crontab);
        assert_eq!(restored.after, CRONTAB);
        assert_eq!(restored.jobs, ["a-user-root-dump", "a-user-root-sync"]);
    }

    #[test]
    fn later_edit_of_a_person_stays_and_a_new_job_gets_its_own_name() {
        let watched = String::from_utf8(edited(b"0 1 * * * /srv/dump\n", watch).after).unwrap();
        let moved = watched.replace("\n0 1 ", "\n0 2 ");
        let restored = edited(moved.as_bytes(), unwatched_crontab);
        assert_eq!((restored.after, restored.notes.len()), (moved.into_bytes(), 1));
        let more = edited(format!("0 5 * * * /opt/dump\n{watched}").as_bytes(), watch);
        assert!(more.documents.contains("\"a-user-root-dump-2\""), "{}", more.documents);
    }
}
