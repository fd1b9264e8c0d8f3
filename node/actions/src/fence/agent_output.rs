//! Extracts the useful lines from a fence agent's output.

/// How many lines are kept.
const LINES_MAX: usize = 3;

/// Returns the last useful lines. Leaves out Python warnings, repeated lines and log timestamps.
pub(super) fn last_words(output: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    let mut quoting = false;
    for line in output.lines() {
        // After a Python warning, an indented line quotes the source code.
        if quoting && line.starts_with(' ') {
            continue;
        }
        quoting = line.contains("Warning: ");
        let line = without_moment(line.trim());
        let executing = line.starts_with("INFO: Executing:");
        let reported = ["ERROR: ", "DEBUG: ", "WARNING: ", "INFO: "];
        let text =
            reported.iter().find_map(|level| line.strip_prefix(level)).unwrap_or(line).trim();
        if !quoting && !executing && !text.is_empty() && !lines.iter().any(|known| known == text) {
            lines.push(text.to_owned());
        }
    }
    lines.split_off(lines.len().saturating_sub(LINES_MAX))
}

/// Whether a line says that the power is off, such as `Status: OFF` or `Chassis Power is off`.
pub(super) fn says_off(output: &str) -> bool {
    output.lines().any(|line| {
        let line = line.trim().to_ascii_lowercase();
        // An error can end with the word too: `Failed: the controller is off`.
        let words = line.strip_suffix("off").map(str::trim_end);
        words.is_some_and(|words| {
            ["", "status:", "power:", "power is", "chassis power is"].contains(&words)
        })
    })
}

/// Whether this line reports a wrong user name or password.
pub(super) fn seems_login(line: &str) -> bool {
    let line = line.to_lowercase();
    [
        "password",
        "unauthorized",
        "not authorized",
        "authentication",
        "permission denied",
        "access denied",
        "login",
        "rakp",
        "hmac",
        "privilege",
        "unable to establish ipmi",
    ]
    .iter()
    .any(|word| line.contains(word))
}

/// Removes the date and time from `2026-11-21 09:50:55,848 ERROR: …`.
fn without_moment(line: &str) -> &str {
    let is_moment = |word: &str| {
        word.len() >= 8
            && word.starts_with(|first: char| first.is_ascii_digit())
            && word.bytes().all(|byte| byte.is_ascii_digit() || b"-:,.".contains(&byte))
    };
    match line.splitn(3, ' ').collect::<Vec<_>>()[..] {
        [date, time, rest] if is_moment(date) && is_moment(time) => rest,
        _ => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn useful_lines_are_extracted_from_fence_agent_output() {
        let output = "/usr/sbin/fence_ipmilan:5: DeprecationWarning: 'pipes' is deprecated\n  \
            from pipes import quote\n\
            2026-11-21 09:50:55,947 INFO: Executing: /usr/bin/ipmitool -I lanplus -P [set]\n\n\
            2026-11-21 09:50:56,032 DEBUG: 1  Error: Unable to establish IPMI v2 / RMCP+ session\n\n\
            2026-11-21 09:50:56,032 ERROR: Failed: Unable to obtain correct plug status\n\n";
        let words = last_words(output);
        assert_eq!(
            words,
            [
                "1  Error: Unable to establish IPMI v2 / RMCP+ session",
                "Failed: Unable to obtain correct plug status"
            ]
        );
        assert!(seems_login(&words[0]) && !seems_login(&words[1]));
        assert_eq!(last_words("Status: ON\n"), ["Status: ON"]);
        assert_eq!(last_words("a\nb\nc\nd\nd\n"), ["b", "c", "d"]);
        assert!(last_words("\n \n").is_empty());
    }
}
