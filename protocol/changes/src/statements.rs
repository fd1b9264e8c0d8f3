//! Tells what a line of a configuration or a script says from its comment.

/// `None` for a comment or an empty line.
pub(crate) fn statement(line: &str) -> Option<&str> {
    let line = line.trim();
    let is_comment = ["#", "//", "; "].iter().any(|start| line.starts_with(start));
    let line = line.split(" #").next().unwrap_or(line).trim_end();
    (line.starts_with("#!") || !(is_comment || line.is_empty())).then_some(line)
}
