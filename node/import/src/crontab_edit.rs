//! Edits a crontab so that its jobs report, and takes that back. It only adds the hook to a line, or removes it.

use crate::{
    NoteKind,
    cron::{CronOptions, Crontab},
    cron_line::{JobLine, has_twin, job_name_in, variable, without_hook},
    cron_managers::Managers,
    cron_quoted::{earlier_line, is_copy_of, unquoted},
    files::File,
    output::Output,
};
use std::{collections::BTreeMap, fs, io, path::Path};

#[derive(Debug, Clone, Default)]
pub struct CrontabEdit {
    pub before: Vec<u8>,
    pub after: Vec<u8>,
    pub watched: Vec<WatchedJob>,
    /// The jobs that no longer report.
    pub ended: Vec<String>,
    /// About the jobs that it leaves as they are.
    pub notes: Vec<String>,
}

#[derive(Debug, Clone)]
pub struct WatchedJob {
    pub name: String,
    /// The name under which it has reported so far.
    pub earlier_name: Option<String>,
    /// In TOML.
    pub check: String,
}

/// A line as it was before `watch --cron` of release 0.5.0.
struct Line {
    number: usize,
    bytes: Vec<u8>,
    earlier_name: Option<String>,
    /// The number of the line that shows that a tool manages this job.
    manager: Option<usize>,
}

fn read_lines(crontab: &[u8], ended: &mut Vec<String>) -> Vec<Line> {
    let mut lines = (1..).zip(crontab.split(|byte| *byte == b'\n')).peekable();
    let (mut all, mut managers) = (Vec::<Line>::new(), Managers::default());
    while let Some((number, line)) = lines.next() {
        let restored =
            earlier_line(line).zip(lines.peek()).and_then(|((sum, earlier), (_, next))| {
                let is_untouched = sum == crc32fast::hash(next);
                let bytes = if is_untouched { earlier.to_vec() } else { unquoted(next)? };
                Some((bytes, job_name_in(next)))
            });
        lines.next_if(|_| restored.is_some());
        let (bytes, earlier_name) = restored.unwrap_or_else(|| (line.to_vec(), None));
        // Ansible has replaced our comment with its job, so the job runs twice.
        let managed = all.last().filter(|it| it.manager.is_some());
        if managed.zip(unquoted(&bytes)).is_some_and(|(it, copy)| is_copy_of(&copy, &it.bytes))
            || has_twin(&bytes, crontab)
        {
            ended.extend(job_name_in(&bytes));
            continue;
        }
        let text = String::from_utf8_lossy(bytes.trim_ascii());
        if text.starts_with('#') {
            managers.read_comment(number, &text);
        }
        let is_job = !text.is_empty() && !text.starts_with('#') && variable(&text).is_none();
        let manager = is_job.then(|| managers.of_next_job()).flatten();
        all.push(Line { number, bytes, earlier_name, manager });
    }
    all
}

/// With a reason in `left_alone`, it only takes back what release 0.5.0 has done to the file.
pub fn watched_crontab(
    path: &Path,
    options: &CronOptions,
    left_alone: Option<&str>,
    is_wanted: &dyn Fn(&str) -> bool,
) -> io::Result<CrontabEdit> {
    let mut edit = CrontabEdit { before: fs::read(path)?, ..CrontabEdit::default() };
    let left_alone =
        left_alone.or(edit.before.contains(&b'\r').then_some("it has Windows line ends"));
    let (file, mut out, mut new_lines) = (File::read(path)?, Output::default(), Vec::new());
    let mut crontab = Crontab::new(&file, options, &mut out);
    let lines = read_lines(&edit.before, &mut edit.ended);
    // A watched copy of such a line would give way to it.
    let managers =
        BTreeMap::from_iter(lines.iter().filter_map(|it| Some((it.bytes.clone(), it.manager?))));
    for Line { number, bytes, earlier_name, .. } in lines {
        // A line of `import cron` keeps its name, because the operator's own file has its check.
        let (bare, imported_name) =
            unquoted(&bytes).map_or_else(|| (bytes.clone(), None), |it| (it, job_name_in(&bytes)));
        let (at, text) = (file.at(number), String::from_utf8_lossy(bare.trim_ascii()));
        let is_job = !text.starts_with('#') && !crontab.read_variable(&at, &text, &mut out);
        let is_new = is_job && is_wanted(&text) && job_name_in(&bare).is_none();
        let managed = managers.get(&bytes).map(|line| {
            format!("another tool manages it, as line {line} shows: give that tool the line from `hearten import cron`")
        });
        let watched = match left_alone.map(str::to_owned).or(managed) {
            _ if !is_new => None,
            Some(why) => {
                out.note(&at, NoteKind::Skipped, why);
                None
            }
            None => {
                let name =
                    earlier_name.clone().filter(|it| crontab.is_named_after_program(it, &bare));
                crontab.watch(&at, &bare, name.or_else(|| imported_name.clone()), &mut out)
            }
        };
        let Some(job) = watched else {
            edit.ended.extend(earlier_name);
            new_lines.push(bytes);
            continue;
        };
        new_lines.push(job.line);
        if imported_name.is_none() {
            edit.watched.push(WatchedJob { name: job.name, earlier_name, check: job.check });
        }
    }
    let notes = out.finish().notes.into_iter().filter(|it| !it.text.ends_with("in the crontab"));
    Ok(CrontabEdit {
        after: new_lines.join(&b'\n'),
        notes: notes.map(|it| it.to_string()).collect(),
        ..edit
    })
}

/// The other edits of a line stay, and so does a hook that another tool has written.
pub fn unwatched_crontab(path: &Path) -> io::Result<CrontabEdit> {
    let mut edit = CrontabEdit { before: fs::read(path)?, ..CrontabEdit::default() };
    let mut new_lines = Vec::new();
    for Line { bytes, earlier_name, manager, .. } in read_lines(&edit.before, &mut edit.ended) {
        edit.ended.extend(earlier_name);
        let is_ours = manager.is_none() && !bytes.trim_ascii().starts_with(b"#");
        let bare = [false, true].into_iter().filter(|_| is_ours).find_map(|names_user| {
            let job = JobLine::of(&bytes, names_user);
            Some([job.head, without_hook(job.command)?].concat())
        });
        edit.ended.extend(bare.as_ref().and_then(|_| job_name_in(&bytes)));
        new_lines.push(bare.unwrap_or(bytes));
    }
    Ok(CrontabEdit { after: new_lines.join(&b'\n'), ..edit })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edited(
        text: impl AsRef<[u8]>,
        edit: impl Fn(&Path) -> io::Result<CrontabEdit>,
    ) -> CrontabEdit {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), text).unwrap();
        edit(file.path()).unwrap()
    }

    fn watch_unless(left_alone: Option<&str>, path: &Path) -> io::Result<CrontabEdit> {
        let options = CronOptions {
            host: "a".to_owned(),
            user: Some("root".to_owned()),
            is_of_the_system: false,
            known_users: Vec::new(),
            time_zone: None,
            program: "/usr/bin/hearten".to_owned(),
        };
        watched_crontab(path, &options, left_alone, &|line| !line.is_empty())
    }

    fn watch(path: &Path) -> io::Result<CrontabEdit> {
        watch_unless(None, path)
    }

    fn hook(name: &str) -> String {
        crate::cron_line::hook("/usr/bin/hearten", &format!("a-user-root-{name}"))
    }

    fn names(edit: &CrontabEdit) -> Vec<&str> {
        edit.watched.iter().map(|it| it.name.trim_start_matches("a-user-root-")).collect()
    }

    fn wrapper_of_0_5(name: &str) -> String {
        format!(
            "$(test -x /usr/bin/hearten && echo /usr/bin/hearten job run a-user-root-{name} --) /bin/sh -c"
        )
    }

    fn lines_of_0_5(name: &str, command: &str) -> String {
        let new = format!("0 1 * * * {} '{command}'", wrapper_of_0_5(name));
        format!(
            "# hearten {:08x} was: 0  1 * * * {command}\n{new}\n",
            crc32fast::hash(new.as_bytes())
        )
    }

    #[test]
    fn edit_only_adds_the_hook_and_goes_back_to_the_same_bytes() {
        let crontab = b"MAILTO=a\n# caf\xe9\n -0 1 * * *\t-n /srv/dump -pplum%in \n@reboot /srv/a\n@daily /srv/sync caf\xe9\n\
            SHELL=/bin/tcsh\n@daily /srv/b\n";
        let watched = edited(crontab, watch);
        let text = String::from_utf8_lossy(&watched.after);
        let expected =
            format!("\n -0 1 * * *\t-n {}/srv/dump -pplum%in \n@reboot /srv/a\n", hook("dump"));
        assert!(text.contains(&expected), "{text}");
        assert_eq!(names(&watched), ["dump", "sync"]);
        assert!(!format!("{:?}", watched.watched).contains("plum"));
        assert_eq!(edited(&watched.after, watch).after, watched.after);
        let restored = edited(&watched.after, unwatched_crontab);
        assert_eq!(restored.after, crontab);
        assert_eq!(restored.ended, ["a-user-root-dump", "a-user-root-sync"]);
    }

    #[test]
    fn later_edit_of_a_person_stays_and_a_new_job_gets_its_own_name() {
        let watched = format!("0 2 * * * {}/srv/dump --all\n", hook("dump"));
        assert_eq!(edited(&watched, unwatched_crontab).after, b"0 2 * * * /srv/dump --all\n");
        assert_eq!(names(&edited(format!("0 5 * * * /opt/dump\n{watched}"), watch)), ["dump-2"]);
    }

    #[test]
    fn jobs_of_other_tools_stay_but_their_neighbors_are_watched() {
        let crontab = "# DO NOT EDIT THIS FILE - edit the master and reinstall.\n\
            # HEADER: This file was autogenerated at 2027-01-01 by puppet.\n\
            #Ansible: a\n@daily /managed\n@daily /one\n\
            #Ansible: disabled\n#@daily /managed\n@daily /two\n\
            # Puppet Name: b\nPATH=/bin\n@daily /managed\n\
            # Begin Whenever generated tasks for: c\n@daily /managed\n\n@daily /managed\n\
            # End Whenever generated tasks for: c\n\
            # Deletes the generated thumbnails.\n@daily /three\n\
            # Lines below here are managed by Salt, do not edit\n# d\n@daily /managed\n";
        let watched = edited(crontab, watch);
        assert_eq!((names(&watched), watched.notes.len()), (vec!["one", "two", "three"], 5));
    }

    #[test]
    fn job_that_a_tool_has_added_again_runs_once() {
        let (bare, job) = ("0 2 * * * /srv/bill\n", "a-user-root-bill");
        let hooked = format!("0 2 * * * {}/srv/bill\n", hook("bill"));
        let runs_twice =
            |more: &str| crate::cron_line::runs_twice(job, format!("{hooked}{more}").as_bytes());
        let look_alikes = [
            "",
            "0 3 * * * /srv/bill",
            "#0 2 * * * /srv/bill",
            "0 2 * * * /srv/bill -a",
            "A=b\n0 2 * * * /srv/bill",
        ];
        assert_eq!(look_alikes.map(runs_twice), [Some(false); 5]);
        assert_eq!(runs_twice(bare), Some(true));
        assert_eq!(crate::cron_line::runs_twice(job, bare.as_bytes()), None);
        let restored = edited(format!("{hooked}{bare}"), unwatched_crontab);
        assert_eq!((restored.after, restored.ended), (bare.into(), vec![job.to_owned()]));
        assert_eq!(names(&edited(format!("{bare}#Ansible: a\n{bare}"), watch)), [""; 0]);
    }

    #[test]
    fn lines_and_names_of_release_0_5_are_corrected() {
        let before = [
            lines_of_0_5("dump", "/srv/dump"),
            lines_of_0_5("plum", "curl http://a/plum"),
            lines_of_0_5("moved", "/srv/moved").replace("\n0 1 ", "\n0 2 "),
            format!(
                "0 3 * * * {} 'echo '\"'\"'a'\"'\"'' >/dev/null 2>&1%in\n",
                wrapper_of_0_5("own")
            ),
            format!("#Ansible: a\n{}", lines_of_0_5("bill", "/srv/bill")),
            format!(
                "#Ansible: b\n@daily /srv/twice\n@daily {} '/srv/twice'\n",
                wrapper_of_0_5("twice")
            ),
        ];
        let expected = [
            format!("0  1 * * * {}/srv/dump\n", hook("dump")),
            format!("0  1 * * * {}curl http://a/plum\n", hook("curl")),
            format!("0 2 * * * {}/srv/moved\n", hook("moved")),
            format!("0 3 * * * {}echo 'a' >/dev/null 2>&1%in\n", hook("own")),
            "#Ansible: a\n0  1 * * * /srv/bill\n#Ansible: b\n@daily /srv/twice\n".to_owned(),
        ];
        let watched = edited(before.concat(), watch);
        assert_eq!(String::from_utf8_lossy(&watched.after), expected.concat());
        assert_eq!(names(&watched), ["dump", "curl", "moved"]);
        assert_eq!(watched.watched[1].earlier_name.as_deref(), Some("a-user-root-plum"));
        assert_eq!(watched.ended, ["a-user-root-twice", "a-user-root-bill"]);
        let skipped = edited(&before[0], |path| watch_unless(Some("cron skips it"), path));
        for restored in [skipped, edited(&before[0], unwatched_crontab)] {
            assert_eq!(restored.after, b"0  1 * * * /srv/dump\n");
            assert_eq!(restored.ended, ["a-user-root-dump"]);
        }
    }
}
