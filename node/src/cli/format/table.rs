//! Text tables for people, without borders.

use serde_json::Value;

/// A table with headings, or `empty` if there are no rows.
pub(in crate::cli) fn rows(headings: &[&str], rows: Vec<Vec<String>>, empty: &str) -> String {
    if rows.is_empty() {
        return format!("{empty}\n");
    }
    let headings: Vec<String> = headings.iter().map(|&heading| heading.to_owned()).collect();
    let lines: Vec<Vec<String>> = std::iter::once(headings).chain(rows).collect();
    let width = |column: usize| {
        let cells = lines.iter().filter_map(|line| line.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..lines[0].len()).map(width).collect();
    let line = |line: &Vec<String>| {
        let cells = line.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}  "));
        cells.collect::<String>().trim_end().to_owned() + "\n"
    };
    lines.iter().map(line).collect()
}

/// A table of these columns of a list, or `empty` if there are no rows. A column has the name of a
/// key, which is also its heading. `schedule+time_zone` shows two values in one column.
pub(in crate::cli) fn of(list: &Value, columns: &str, empty: &str) -> String {
    let columns: Vec<&str> = columns.split(' ').collect();
    let heading = |column: &&str| {
        column.split('+').next().unwrap_or_default().replace('_', " ").to_uppercase()
    };
    let headings: Vec<String> = columns.iter().map(heading).collect();
    let headings: Vec<&str> = headings.iter().map(String::as_str).collect();
    let cell = |row: &Value, column: &str| {
        let values = column.split('+').map(|key| text(&row[key]));
        let values: Vec<String> = values.filter(|value| value != "-").collect();
        if values.is_empty() { "-".to_owned() } else { values.join(" ") }
    };
    let row = |row: &Value| columns.iter().map(|column| cell(row, column)).collect();
    rows(&headings, self::list(list).map(row).collect(), empty)
}

/// One line for each of these keys that has a value.
pub(in crate::cli) fn lines(object: &Value, keys: &str) -> String {
    let line = |key: &str| {
        let value = text(&object[key]);
        (value != "-").then(|| format!("{:<14} {value}\n", one_line(&key.replace('_', " "))))
    };
    keys.split(' ').filter_map(line).collect()
}

pub(in crate::cli) fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// A value as a table cell, or `-` if it is empty. Labels look like `role=web zone=a`.
pub(in crate::cli) fn text(value: &Value) -> String {
    let text = match value {
        Value::String(string) => one_line(string),
        Value::Null => String::new(),
        Value::Bool(truth) => (if *truth { "yes" } else { "no" }).to_owned(),
        Value::Number(number) => number.to_string(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        Value::Object(fields) => {
            let fields =
                fields.iter().map(|(key, value)| format!("{}={}", one_line(key), text(value)));
            fields.collect::<Vec<_>>().join(" ")
        }
    };
    if text.is_empty() { "-".to_owned() } else { text }
}

/// Replaces control characters, so that text from hosts and checks cannot move a terminal's cursor.
pub(in crate::cli) fn one_line(string: &str) -> String {
    string.trim().chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// The width of a small terminal.
const COLUMNS: usize = 80;

/// Breaks a line between words, so that it fits into a small terminal. `first` and `margin` begin the
/// first and the following lines.
pub(crate) fn wrapped(text: &str, first: &str, margin: &str) -> String {
    let options = textwrap::Options::new(COLUMNS).initial_indent(first).subsequent_indent(margin);
    textwrap::fill(&one_line(text), options.word_splitter(textwrap::WordSplitter::NoHyphenation))
        + "\n"
}

/// Like [`of`], but without the last columns if the table is too wide for a small terminal.
pub(in crate::cli) fn narrow(list: &Value, columns: &str, empty: &str) -> String {
    let table = of(list, columns, empty);
    match columns.rsplit_once(' ') {
        Some((fewer, _)) if table.lines().any(|line| line.chars().count() > COLUMNS) => {
            narrow(list, fewer, empty)
        }
        Some(_) | None => table,
    }
}

/// Indents each line and replaces its control characters.
pub(in crate::cli) fn indented(string: &str, margin: &str) -> String {
    let safe = |line: &str| -> String {
        line.chars().map(|c| if c.is_control() && c != '\t' { '\u{fffd}' } else { c }).collect()
    };
    string.lines().map(|line| format!("{margin}{}\n", safe(line))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn table_has_aligned_columns_or_a_message_if_empty() {
        let jobs = json!([
            { "name": "backup", "schedule": "0 2 * * *", "time_zone": "Europe/Paris", "at": "ä" },
            { "name": "db", "schedule": "5m", "time_zone": null, "checks": ["a", "b"] },
        ]);
        assert_eq!(
            of(&jobs, "name schedule+time_zone at checks", "none"),
            "NAME    SCHEDULE                AT  CHECKS\n\
             backup  0 2 * * * Europe/Paris  ä   -\n\
             db      5m                      -   a, b\n"
        );
        assert_eq!(of(&json!([]), "name", "no hosts"), "no hosts\n");
        assert_eq!(
            lines(&jobs[1], "name time_zone schedule"),
            "name           db\nschedule       5m\n"
        );
    }

    #[test]
    fn control_characters_from_hosts_are_replaced() {
        assert_eq!(text(&json!("a\u{1b}[2Jb\n")), "a [2Jb");
        assert_eq!(indented("a\n\u{1b}b\n", "  "), "  a\n  \u{fffd}b\n");
        assert_eq!(text(&json!("")), "-");
        assert_eq!(text(&json!({ "role": "web", "zone\u{1b}": "a" })), "role=web zone =a");
    }
}
