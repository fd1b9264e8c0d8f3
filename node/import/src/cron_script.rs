//! Reads the command of a cron job: its programs, its guards, and whether it discards its errors.

use crate::shell::{Command, Kind, command_words, commands, tokens};

/// The commands that only decide whether the job is to run.
const GUARDS: [&str; 4] = ["test", "[", "[[", "which"];

/// These prepare a job, and are not its work.
const PREPARATIONS: [&str; 12] = [
    "cd", ".", "source", "export", "umask", "set", "sleep", "true", "command", "for", "case",
    "exit",
];
const KEYWORDS: [&str; 12] =
    ["if", "then", "elif", "else", "fi", "while", "until", "do", "done", "{", "}", "!"];

/// These run another program. Each row lists the options that take a value, and counts the other arguments before that program.
const LAUNCHERS: [(&str, &str, usize); 11] = [
    ("sudo", "ugpD", 0),
    ("runuser", "ug", 0),
    ("env", "uC", 0),
    ("nice", "n", 0),
    ("ionice", "cn", 0),
    ("timeout", "sk", 1),
    ("flock", "wE", 1),
    ("nohup", "", 0),
    ("chronic", "", 0),
    ("exec", "", 0),
    ("time", "fo", 0),
];
const INTERPRETERS: [&str; 8] = ["sh", "bash", "dash", "php", "python", "perl", "ruby", "node"];

/// The names of the programs that do the work. No argument is among them, because it may be a password.
pub fn job_programs(script: &[u8]) -> Vec<String> {
    command_words(script).iter().filter_map(|words| program(words)).map(str::to_owned).collect()
}

fn program(words: &[String]) -> Option<&str> {
    let start =
        words.iter().position(|it| !it.contains('=') && !KEYWORDS.contains(&it.as_str()))?;
    let (name, mut rest) = (file_name(&words[start])?, &words[start + 1..]);
    if GUARDS.contains(&name) || PREPARATIONS.contains(&name) {
        return None;
    }
    if let Some((_, with_value, own)) = LAUNCHERS.iter().find(|(it, ..)| *it == name) {
        while let Some(option) = rest.first().and_then(|it| it.strip_prefix('-')) {
            let has_value = option.len() == 1 && with_value.contains(option);
            rest = rest.get(1 + usize::from(has_value)..).unwrap_or_default();
        }
        return rest.get(*own..).and_then(program).or(Some(name));
    }
    let is_interpreter =
        INTERPRETERS.contains(&name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.'));
    let script = rest.iter().find(|it| !["-q", "-f", "-u"].contains(&it.as_str()));
    script.filter(|_| is_interpreter).and_then(|it| file_name(it)).or(Some(name))
}

fn file_name(word: &str) -> Option<&str> {
    let name = word.rsplit('/').next()?;
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || "._-+".contains(c));
    (is_plain && !name.is_empty() && !word.starts_with('-') && !word.contains(' ')).then_some(name)
}

/// Cron ignores exit codes, so `GUARD && job` is no failure if the guard is false.
///
/// Returns the place after the last `&&` of the guards, unless something also runs without them.
pub fn end_of_guards(script: &[u8]) -> Option<usize> {
    let all = commands(script);
    let is_guard = |it: &&Command<'_>| {
        let is_test = match it.words[..] {
            [b"command", b"-v", ..] => true,
            [first, ..] => GUARDS.iter().any(|guard| guard.as_bytes() == first),
            [] => false,
        };
        is_test && matches!(it.separator, b"&&" | b"||")
    };
    let guards = &all[..all.iter().take_while(is_guard).count()];
    let last = guards.iter().rposition(|it| it.separator == b"&&")?;
    let mut depth = 0;
    for one in all[last + 1..].split_last()?.1 {
        for word in &one.words {
            match *word {
                b"if" | b"while" | b"until" | b"for" | b"{" => depth += 1,
                b"fi" | b"done" | b"}" => depth -= 1,
                b"then" | b"else" | b"do" | b"!" => {}
                _ => break,
            }
        }
        match one.separator {
            b"(" => depth += 1,
            b")" => depth -= 1,
            b";" | b"||" | b"&" | b"\n" if depth <= 0 => return None,
            _ => {}
        }
    }
    Some(all[last].end)
}

/// The place of the `2>&1` in a line that ends with `>/dev/null 2>&1`.
pub fn discarded_errors(script: &[u8]) -> Option<std::ops::Range<usize>> {
    let all = tokens(script);
    let [(Kind::Redirection, out), (_, null), (Kind::Redirection, errors), (_, one)] =
        all.last_chunk()?
    else {
        return None;
    };
    let texts = [out, null, errors, one].map(|place| &script[place.clone()]);
    matches!(texts, [b">" | b">>" | b"1>", b"/dev/null", b"2>&", b"1"])
        .then_some(errors.start..one.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn job_is_named_after_its_program_and_never_after_an_argument() {
        for (script, expected) in [
            ("curl -fsS http://a/cron/plum8hq2 >/dev/null 2>&1", "curl"),
            ("PGPASSWORD='plum a/b' /usr/bin/pg_dump shop >/srv/shop.sql", "pg_dump"),
            ("mysqldump -p'plum; a' shop | gzip >a", "mysqldump gzip"),
            ("sshpass -p plum/b scp a b", "sshpass"),
            ("cd /srv && test -x a && sudo -u anna nice -n 5 ./sync plum/b", "sync"),
            ("flock -w 5 /run/a.lock timeout 1h php8.2 -q /srv/cron.php plum", "cron.php"),
            ("flock /run/a.lock -c 'dump /plum'", "flock"),
            ("sh -c plum", "sh"),
            ("if [ -x a ]; then $HOME/bin/report; fi # plum", "report"),
            ("\"$COMMAND\" plum", ""),
        ] {
            assert_eq!(job_programs(script.as_bytes()).join(" "), expected, "{script}");
        }
    }

    #[test]
    fn guards_count_only_if_nothing_runs_without_them() {
        for (script, job) in [
            ("test -d /a && job", Some(" job")),
            ("[ 'a && b' = c ] && command -v d >/dev/null && job | e;", Some(" job | e;")),
            ("[ a ] || [ b ] && if c; then job; fi", Some(" if c; then job; fi")),
            ("[ a ] && { b; job; }", Some(" { b; job; }")),
            ("test -d /a && job || exit 4", None),
            ("test -d /a && job; later", None),
            ("test -d /a || job && later", None),
            ("job && test -s dump", None),
        ] {
            assert_eq!(end_of_guards(script.as_bytes()).map(|at| &script[at..]), job, "{script}");
        }
    }

    #[test]
    fn only_the_end_of_a_line_can_discard_its_errors() {
        assert_eq!(discarded_errors(b"a > /dev/null 2>&1 # b"), Some(14..18));
        for script in ["a 2>&1 >/dev/null", "a '>/dev/null 2>&1'", "a >/dev/null 2>&1 &"] {
            assert_eq!(discarded_errors(script.as_bytes()), None, "{script}");
        }
    }
}
