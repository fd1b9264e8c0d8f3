//! Finds the lines that explain a failure, in the output of a step or in the journal of a service.

use crate::redaction::without_passwords;

/// A phone shows little more.
const LINES_MAX: usize = 3;
const LINE_CHARACTERS_MAX: usize = 200;

/// systemd says this about every failure.
const GENERIC: [&str; 12] = [
    "see \"systemctl status ",
    " failed because the control process exited",
    ": control process exited, code=exited",
    ": failed with result '",
    "failed to start ",
    "reload failed for ",
    ": scheduled restart job",
    ": start request repeated too quickly",
    ": deactivated successfully",
    ": consumed ",
    ": killing process ",
    ": main process exited, code=exited",
];

const PROGRESS: [&str; 6] =
    ["starting ", "started ", "stopping ", "stopped ", "reloading ", "reloaded "];

const TROUBLE: [&str; 21] = [
    "error",
    "fail",
    "emerg",
    "fatal",
    "panic",
    "denied",
    "cannot",
    "can't",
    "could not",
    "unable",
    "invalid",
    "unknown",
    "wrong ",
    "no such",
    "not found",
    "refused",
    "no space",
    "killed",
    "exception",
    "out of memory",
    "dumped",
];

/// The lines that say most about a failure, as one line. `None` if the text has only generic ones.
pub fn lines(text: &str) -> Option<String> {
    let mut useful: Vec<(&str, String)> = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let lower = line.to_lowercase();
        if !is_generic(line) {
            useful.retain(|(known, _)| *known != line);
            useful.push((line, lower));
            // Long output ends with the reason.
            if useful.len() > 200 {
                useful.remove(0);
            }
        }
    }
    if useful.iter().any(|(_, lower)| is_trouble(lower)) {
        useful.retain(|(_, lower)| is_trouble(lower));
    }
    let last = useful.split_off(useful.len().saturating_sub(LINES_MAX));
    let last: Vec<String> =
        last.into_iter().map(|(line, _)| shortened(&without_passwords(line))).collect();
    (!last.is_empty()).then(|| last.join(" / "))
}

/// Whether systemd says this about every start or failure.
pub fn is_generic(line: &str) -> bool {
    let lower = line.to_lowercase();
    let is_progress = PROGRESS.iter().any(|start| lower.starts_with(start)) && !is_trouble(&lower);
    // A message of the service can begin like one of systemd, but names no unit.
    is_progress || (lower.contains(".service") && GENERIC.iter().any(|part| lower.contains(part)))
}

pub fn is_error(line: &str) -> bool {
    let lower = line.to_lowercase();
    is_trouble(&lower)
        || [
            "not exist",
            "in use",
            "too many",
            "too open",
            "timed out",
            "[crit]",
            "[alert]",
            "bad ",
            "unrecognized",
            "unexpected",
            "alert:",
        ]
        .iter()
        .any(|it| lower.contains(it))
}

fn is_trouble(lower: &str) -> bool {
    TROUBLE.iter().any(|word| lower.contains(word))
}

fn shortened(line: &str) -> String {
    let line = line.trim_end_matches('.');
    let short: String = line.chars().take(LINE_CHARACTERS_MAX).collect();
    if short.len() < line.len() { format!("{short}…") } else { short }
}

/// The unit whose journal `systemctl` refers to in this output.
pub fn unit_referred_to(output: &str) -> Option<&str> {
    let (_, rest) = output.rsplit_once("See \"systemctl status ")?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.@:\\".contains(c);
    rest.split_once('"').map(|(unit, _)| unit).filter(|unit| unit.chars().all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYSTEMCTL: &str =
        "Job for nginx.service failed because the control process exited with error code.
See \"systemctl status nginx.service\" and \"journalctl -xeu nginx.service\" for details.\n";

    #[test]
    fn advice_to_see_the_journal_is_no_cause_but_names_the_unit() {
        assert_eq!(lines(SYSTEMCTL), None);
        assert_eq!(unit_referred_to(SYSTEMCTL), Some("nginx.service"));
        assert_eq!(unit_referred_to("See \"systemctl status *\""), None);
    }

    #[test]
    fn journal_is_reduced_to_what_the_service_said_once() {
        let start = "Starting nginx.service - A high performance web server...
nginx: [emerg] unknown directive \"lisen\" in /etc/nginx/nginx.conf:7
nginx.service: Control process exited, code=exited, status=1/FAILURE
nginx.service: Failed with result 'exit-code'.
Failed to start nginx.service - A high performance web server.\n";
        let cause = "nginx: [emerg] unknown directive \"lisen\" in /etc/nginx/nginx.conf:7";
        assert_eq!(lines(&start.repeat(3)).as_deref(), Some(cause));
        let killed = "listening\nshop.service: Main process exited, code=killed, status=9/KILL";
        assert_eq!(lines(killed).as_deref(), killed.lines().last());
        assert_eq!(
            lines("Failed to start the pool: port 80").as_deref(),
            Some("Failed to start the pool: port 80")
        );
    }

    #[test]
    fn long_output_gives_its_errors_or_else_its_end() {
        let steps: String = (1..=5_000).map(|number| format!("step {number}\n")).collect();
        assert_eq!(lines(&steps).as_deref(), Some("step 4998 / step 4999 / step 5000"));
        let failed = format!("{steps}E: No space left on device.\ncleaning up\n");
        assert_eq!(lines(&failed).as_deref(), Some("E: No space left on device"));
        assert_eq!(lines(&"é".repeat(500)).map(|line| line.chars().count()), Some(201));
    }

    #[test]
    fn passwords_are_hidden_without_any_pattern() {
        for (line, quoted) in [
            ("error: DB_PASSWORD='a b' is wrong", "error: DB_PASSWORD=[redacted] is wrong"),
            (
                "cannot open redis://:p@ss@db-1:6379/0",
                "cannot open redis://:[redacted]@db-1:6379/0",
            ),
            ("denied: Bearer abcdefghij", "denied: Bearer [redacted]"),
            ("unknown token: at http://db-1:80/a@b", "unknown token: at http://db-1:80/a@b"),
        ] {
            assert_eq!(lines(line).as_deref(), Some(quoted));
        }
    }
}
