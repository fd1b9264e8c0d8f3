//! Text tables for people, without borders.

use protocol::types::text_order::in_order;
use serde::Serialize;
use serde_json::{Value, json};
use std::io::IsTerminal;
use unicode_width::UnicodeWidthStr;

/// A value with its name, which is also the heading of its column.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cli) struct Cell {
    name: String,
    text: String,
}

impl Cell {
    pub(in crate::cli) fn new(name: &str, value: &impl Serialize) -> Self {
        Self { name: one_line(&name.replace('_', " ")), text: text(value) }
    }

    /// One cell for each field.
    pub(in crate::cli) fn all(object: &impl Serialize) -> Vec<Self> {
        let object = json!(object);
        object.as_object().into_iter().flatten().map(|(key, value)| Self::new(key, value)).collect()
    }
}

/// `cells!(job: name, age = ago(job.since))` makes a cell of the field `job.name`, and one of a
/// computed value.
macro_rules! cells {
    ($row:ident: $($name:ident $(= $value:expr)?),+ $(,)?) => {
        vec![$($crate::cli::format::table::cells!(@one $row $name $($value)?)),+]
    };
    ($($name:ident = $value:expr),+ $(,)?) => {
        vec![$($crate::cli::format::table::Cell::new(stringify!($name), &$value)),+]
    };
    (@one $row:ident $name:ident) => {
        $crate::cli::format::table::Cell::new(stringify!($name), &$row.$name)
    };
    (@one $row:ident $name:ident $value:expr) => {
        $crate::cli::format::table::Cell::new(stringify!($name), &$value)
    };
}
pub(in crate::cli) use cells;

/// A table with headings, or `empty` if there are no rows.
pub(in crate::cli) fn of(rows: impl IntoIterator<Item = Vec<Cell>>, empty: &str) -> String {
    let rows = Vec::from_iter(rows);
    let Some(first) = rows.first() else { return format!("{empty}\n") };
    let headings: Vec<String> = first.iter().map(|cell| cell.name.to_uppercase()).collect();
    let rows = rows.into_iter().map(|row| row.into_iter().map(|cell| cell.text).collect());
    aligned(&std::iter::once(headings).chain(rows).collect::<Vec<_>>())
}

/// Aligns the columns. The first line has the headings.
pub(super) fn aligned(lines: &[Vec<String>]) -> String {
    let width = |column: usize| {
        let cells = lines.iter().filter_map(|line| line.get(column));
        cells.map(|cell| cell.width()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..lines.first().map_or(0, Vec::len)).map(width).collect();
    let line = |line: &Vec<String>| {
        let cells = line.iter().zip(&widths).map(|(cell, width)| padded(cell, width + 2));
        cells.collect::<String>().trim_end().to_owned() + "\n"
    };
    lines.iter().map(line).collect()
}

/// Appends spaces up to this many columns of a terminal. `format!` would count characters.
pub(in crate::cli) fn padded(text: &str, columns: usize) -> String {
    text.to_owned() + &" ".repeat(columns.saturating_sub(text.width()))
}

/// The beginning that fits into this many columns of a terminal.
pub(in crate::cli) fn clipped(text: &str, columns: usize) -> String {
    let ends = text.char_indices().map(|(at, character)| at + character.len_utf8());
    let fitting = ends.map(|end| &text[..end]).take_while(|start| start.width() <= columns);
    fitting.last().unwrap_or_default().to_owned()
}

/// One line for each cell that has a value.
pub(in crate::cli) fn lines(cells: Vec<Cell>) -> String {
    let filled = cells.into_iter().filter(|cell| cell.text != "-");
    filled.map(|Cell { name, text }| format!("{} {text}\n", padded(&name, 14))).collect()
}

/// A table with a note below each row.
pub(in crate::cli) fn with_notes(
    rows: impl IntoIterator<Item = (Vec<Cell>, String)>,
    table: impl FnOnce(Vec<Vec<Cell>>) -> String,
) -> String {
    let (rows, notes): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
    let below = [String::new()].into_iter().chain(notes);
    table(rows).lines().zip(below).map(|(line, below)| format!("{line}\n{below}")).collect()
}

/// A value as a table cell, or `-` if it is empty. Labels look like `role=web zone=a`.
pub(in crate::cli) fn text(value: &impl Serialize) -> String {
    json_text(&json!(value))
}

fn json_text(value: &Value) -> String {
    let text = match value {
        Value::String(string) => one_line(string),
        Value::Null => String::new(),
        Value::Bool(truth) => (if *truth { "yes" } else { "no" }).to_owned(),
        Value::Number(number) => number.to_string(),
        Value::Array(items) => items.iter().map(json_text).collect::<Vec<_>>().join(", "),
        Value::Object(fields) => {
            let fields =
                fields.iter().map(|(key, value)| format!("{}={}", one_line(key), json_text(value)));
            fields.collect::<Vec<_>>().join(" ")
        }
    };
    if text.is_empty() { "-".to_owned() } else { text }
}

/// Replaces control characters, so that text from hosts and checks cannot move a terminal's cursor.
pub(in crate::cli) fn one_line(string: &str) -> String {
    in_order(string.trim()).chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// A terminal gets the times in a sentence as this machine's clock shows them. A pipe gets the exact ones.
fn for_a_person(sentence: &str) -> String {
    let text = one_line(sentence);
    if std::io::stdout().is_terminal() { super::age::with_local_times(&text) } else { text }
}

/// The width of a small terminal.
pub(in crate::cli) const COLUMNS: usize = 80;

/// Breaks a line between words, so that it fits into a small terminal. `first` and `margin` begin the
/// first and the following lines.
pub(crate) fn wrapped(text: &str, first: &str, margin: &str) -> String {
    let options = textwrap::Options::new(COLUMNS).initial_indent(first).subsequent_indent(margin);
    textwrap::fill(
        &for_a_person(text),
        options.word_splitter(textwrap::WordSplitter::NoHyphenation),
    ) + "\n"
}

/// Like [`wrapped`], but never breaks a word or a command in backticks. One that is too long for
/// the margin begins further left. Without a width, the line stays whole.
pub(in crate::cli) fn flowed(
    text: &str,
    first: &str,
    margin: usize,
    width: Option<usize>,
) -> String {
    let text = for_a_person(text);
    let Some(width) = width else { return format!("{first}{text}\n") };
    let (mut shown, mut column) = (first.to_owned(), first.width());
    for (place, word) in unbreakable_parts(&text).into_iter().enumerate() {
        let (length, mut gap) = (word.width(), usize::from(place > 0));
        if column > 0 && column + gap + length > width {
            shown.push('\n');
            (column, gap) = (0, margin.min(width.saturating_sub(length)));
        }
        shown.push_str(&" ".repeat(gap));
        shown.push_str(word);
        column += gap + length;
    }
    shown + "\n"
}

fn unbreakable_parts(text: &str) -> Vec<&str> {
    let (mut parts, mut start, mut in_command) = (Vec::new(), 0, false);
    for (at, character) in text.char_indices() {
        if character == '`' {
            in_command = !in_command && text[at + 1..].contains('`');
        } else if character == ' ' && !in_command {
            parts.push(&text[start..at]);
            start = at + 1;
        }
    }
    parts.push(&text[start..]);
    parts.retain(|part| !part.is_empty());
    parts
}

/// Like [`of`], but without the last columns if the table is too wide for a small terminal.
pub(in crate::cli) fn narrow(rows: impl IntoIterator<Item = Vec<Cell>>, empty: &str) -> String {
    let mut rows = Vec::from_iter(rows);
    loop {
        let table = of(rows.clone(), empty);
        let is_too_wide = table.lines().any(|line| line.width() > COLUMNS);
        if !is_too_wide || rows.iter().all(|row| row.len() == 1) {
            return table;
        }
        rows.iter_mut().for_each(|row| drop(row.pop()));
    }
}

/// Indents each line and replaces its control characters.
pub(in crate::cli) fn indented(string: &str, margin: &str) -> String {
    let safe = |line: &str| -> String {
        in_order(line)
            .chars()
            .map(|c| if c.is_control() && c != '\t' { '\u{fffd}' } else { c })
            .collect()
    };
    string.lines().map(|line| format!("{margin}{}\n", safe(line))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_has_aligned_columns_or_a_message_if_empty() {
        let jobs = [
            ("backup", "0 2 * * * Europe/Paris", Some("ä"), vec![]),
            ("db", "5m", None, vec!["a", "b"]),
        ];
        let jobs =
            jobs.map(|job| cells!(name = job.0, schedule = job.1, at = job.2, checks = job.3));
        assert_eq!(
            of(jobs.clone(), "none"),
            "NAME    SCHEDULE                AT  CHECKS\n\
             backup  0 2 * * * Europe/Paris  ä   -\n\
             db      5m                      -   a, b\n"
        );
        assert_eq!(of([], "no hosts"), "no hosts\n");
        assert_eq!(lines(jobs[1][..3].to_vec()), "name           db\nschedule       5m\n");
    }

    #[test]
    fn wide_characters_take_two_columns_and_accents_none() {
        let rows = ["東京都", "e\u{301}", "🔥"].map(|name| cells!(name = name, up = true));
        assert_eq!(of(rows, ""), "NAME    UP\n東京都  yes\ne\u{301}       yes\n🔥      yes\n");
        let wide = cells!(name = "東".repeat(38), up = true);
        assert_eq!(narrow([wide], ""), format!("NAME\n{}\n", "東".repeat(38)));
        assert_eq!(clipped("a東京", 4), "a東");
        assert_eq!(flowed("東京 大阪", "", 0, Some(8)), "東京\n大阪\n");
    }

    #[test]
    fn words_and_commands_stay_whole() {
        let text = "run `a b c d` on /etc/a-b/cde";
        assert_eq!(flowed(text, "> ", 2, Some(12)), "> run\n  `a b c d`\n  on\n/etc/a-b/cde\n");
        assert_eq!(flowed(text, "> ", 2, None), format!("> {text}\n"));
        assert_eq!(flowed("a `b c", "", 0, Some(4)), "a `b\nc\n");
    }

    #[test]
    fn control_characters_from_hosts_are_replaced() {
        assert_eq!(text(&json!("a\u{1b}[2Jb\n")), "a [2Jb");
        assert_eq!(indented("a\n\u{1b}b\n", "  "), "  a\n  \u{fffd}b\n");
        assert_eq!(text(&json!("")), "-");
        assert_eq!(text(&json!({ "role": "web", "zone\u{1b}": "a" })), "role=web zone =a");
    }
}
