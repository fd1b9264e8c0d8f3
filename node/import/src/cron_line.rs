//! The line of a cron job, and the hook before its command.
//!
//! The hook is `eval "$(hearten job run NAME --cron 2>/dev/null)"; `. The command stays behind it, byte for byte, so
//! cron still handles its options and each `%`. Without a working `hearten`, the hook does nothing, and the job runs.

const HOOK_START: &str = "eval \"$(";
const HOOK_END: &str = " --cron 2>/dev/null)\"; ";

pub(crate) fn hook(program: &str, name: &str) -> String {
    format!("{HOOK_START}{program} job run {name}{HOOK_END}")
}

/// The command after the hook. `None` if it doesn't begin with one.
pub fn without_hook(command: &[u8]) -> Option<&[u8]> {
    Some(split_once(command.strip_prefix(HOOK_START.as_bytes())?, HOOK_END)?.1)
}

/// Whether the crontab also has this line without its hook. A tool that misses its own line adds it again.
pub(crate) fn has_twin(line: &[u8], crontab: &[u8]) -> bool {
    let bare = split_once(line, HOOK_START)
        .filter(|_| !line.trim_ascii().starts_with(b"#"))
        .and_then(|(head, rest)| Some([head, split_once(rest, HOOK_END)?.1].concat()));
    // With other variables, it is another job.
    let lines = Vec::from_iter(lines_of(crontab));
    let is_variable = |it: &&[u8]| {
        !it.trim_ascii().starts_with(b"#") && variable(&String::from_utf8_lossy(it)).is_some()
    };
    let mut parts = lines.split(is_variable);
    bare.is_some_and(|bare| parts.any(|it| it.contains(&line) && it.contains(&&bare[..])))
}

/// Whether cron also runs this job from a line without the hook. `None` if the crontab doesn't have the job.
pub fn runs_twice(job: &str, crontab: &[u8]) -> Option<bool> {
    let mut own = lines_of(crontab).filter(|it| {
        !it.trim_ascii().starts_with(b"#") && job_name_in(it).is_some_and(|name| name == job)
    });
    let first = own.next()?;
    // The hook can't tell which of several lines has called it.
    Some(own.next().is_none() && has_twin(first, crontab))
}

fn lines_of(crontab: &[u8]) -> impl Iterator<Item = &[u8]> {
    crontab.split(|byte| *byte == b'\n')
}

pub(crate) fn split_once<'a>(text: &'a [u8], sign: &str) -> Option<(&'a [u8], &'a [u8])> {
    let at = text.windows(sign.len()).position(|it| it == sign.as_bytes())?;
    Some((&text[..at], &text[at + sign.len()..]))
}

/// The name under which a line reports its job, with the hook or with `hearten job run NAME --`.
pub(crate) fn job_name_in(line: &[u8]) -> Option<String> {
    let (before, rest) = split_once(line, " job run ")?;
    let is_ours = split_once(before, "hearten").is_some() || split_once(rest, HOOK_END).is_some();
    is_ours.then(|| String::from_utf8_lossy(first_word(rest).0).into_owned())
}

fn first_word(text: &[u8]) -> (&[u8], &[u8]) {
    let (word, rest) =
        text.split_at(text.iter().position(u8::is_ascii_whitespace).unwrap_or(text.len()));
    (word, rest.trim_ascii_start())
}

pub(crate) fn variable(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once('=')?;
    let name = name.trim().trim_matches(['"', '\'']);
    (!name.is_empty() && !name.contains(char::is_whitespace))
        .then(|| (name, value.trim().trim_matches(['"', '\''])))
}

pub(crate) struct JobLine<'a> {
    pub(crate) schedule: String,
    pub(crate) user: Option<String>,
    /// All that cron reads itself.
    pub(crate) head: &'a [u8],
    pub(crate) command: &'a [u8],
}

impl<'a> JobLine<'a> {
    pub(crate) fn of(line: &'a [u8], names_user: bool) -> Self {
        // With a `-`, cronie doesn't log the job.
        let start = line.trim_ascii_start();
        let mut rest = start.strip_prefix(b"-").unwrap_or(start);
        let count = if rest.starts_with(b"@") { 1 } else { 5 };
        let mut next = || {
            let (word, after) = first_word(rest);
            rest = after;
            String::from_utf8_lossy(word).into_owned()
        };
        let schedule = Vec::from_iter((0..count).map(|_| next())).join(" ");
        let user = names_user.then(next);
        // With `-n`, it mails only after a failure.
        while let ([b'-', _], after) = first_word(rest) {
            rest = after;
        }
        Self { schedule, user, head: &line[..line.len() - rest.len()], command: rest }
    }

    /// Cron sends everything after a `%` to standard input, even within quotation marks.
    pub(crate) fn script(&self) -> &'a [u8] {
        let mut is_escaped = false;
        let end = self.command.iter().position(|byte| {
            let is_end = *byte == b'%' && !is_escaped;
            is_escaped = *byte == b'\\' && !is_escaped;
            is_end
        });
        &self.command[..end.unwrap_or(self.command.len())]
    }
}
