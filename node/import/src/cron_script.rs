//! Rewrites the command of a crontab, so that it does the same within a wrapper.

/// A byte that is not UTF-8 stands for itself as this character plus its value. Unicode leaves them to programs.
const MARKS: u32 = 0x0010_ff00;

/// The commands that only decide whether the job is to run.
const GUARDS: [&str; 5] = ["test ", "[ ", "[[ ", "command -v ", "which "];

pub(crate) fn with_marked_bytes(line: &[u8]) -> String {
    let mut text = String::new();
    for chunk in line.utf8_chunks() {
        text += chunk.valid();
        text.extend(
            chunk.invalid().iter().filter_map(|byte| char::from_u32(MARKS + u32::from(*byte))),
        );
    }
    text
}

fn marked_byte(character: char) -> Option<u32> {
    u32::from(character).checked_sub(MARKS)
}

pub(crate) fn has_marked_bytes(text: &str) -> bool {
    text.chars().any(|character| marked_byte(character).is_some())
}

/// Cron sends everything after a `%` to standard input, even within quotation marks.
pub(crate) fn script_length(command: &str) -> usize {
    let input = command.match_indices('%').find(|(at, _)| !command[..*at].ends_with('\\'));
    input.map_or(command.len(), |(at, _)| at)
}

/// Splits off an end that discards all output. Behind the wrapper, it does the same, and a failure has its error.
pub(crate) fn without_discard(script: &str) -> (&str, &str) {
    let ends = [" >/dev/null 2>&1", " > /dev/null 2>&1"];
    let found = ends.iter().find_map(|end| Some((script.trim_end().strip_suffix(end)?, *end)));
    let is_one_command =
        |it: &str| !it.contains([';', '#', '|', '\\']) && !it.replace("&&", "").contains('&');
    found.filter(|(rest, _)| is_one_command(rest)).unwrap_or((script, ""))
}

/// One word for a shell, in UTF-8.
pub(crate) fn quoted(script: &str) -> String {
    let written = script.chars().map(|character| match marked_byte(character) {
        Some(byte) => format!(r#"'"$(printf '\{byte:o}')"'"#),
        None if character == '\'' => r#"'"'"'"#.to_owned(),
        None => character.to_string(),
    });
    format!("'{}'", String::from_iter(written))
}

/// Cron ignores exit codes, so `GUARD && job` is no failure if the guard is false.
pub(crate) fn with_harmless_guards(script: &str) -> String {
    let is_whole = |text: &str| {
        shlex::split(text).is_some()
            && text.matches('(').count() == text.matches(')').count()
            && text.matches("[[").count() == text.matches("]]").count()
            && text.matches('`').count().is_multiple_of(2)
            && !text.contains([';', '#'])
    };
    let mut parts = script
        .match_indices("&&")
        .map(|(at, _)| (script[..at].trim(), script[at + 2..].trim_start()));
    let found = parts.find(|(guard, _)| is_whole(guard)).filter(|(guard, rest)| {
        // Any later command also runs if the guard is false.
        let is_one_block = rest.starts_with("if ") && rest.split("; fi").skip(1).eq([""]);
        GUARDS.iter().any(|start| guard.starts_with(start))
            && (is_one_block
                || !(rest.contains(';') || rest.contains("||") || rest.contains(" & ")))
    });
    found.map_or_else(
        || script.to_owned(),
        |(guard, rest)| format!("{guard} || exit 0; {}", with_harmless_guards(rest)),
    )
}
