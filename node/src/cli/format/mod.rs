//! The only module that prints: data to standard output, messages to standard error.

pub(crate) mod age;
pub(super) mod concerns;
pub(crate) mod markdown;
pub(super) mod summary;
pub(crate) mod table;
pub(crate) mod yaml;

use crate::cli::arguments::common::{Format, Shown};
use node_api::{Exit, Failure};
use protocol::{
    text::printable,
    types::text_order::{in_order, reorders_text},
};
use serde_json::Value;
use std::io::{self, IsTerminal, Write};

const BOLD: &str = "\u{1b}[1m";

/// Text without characters that control a terminal, apart from its own colors.
#[derive(Debug, Default)]
pub(super) struct Text(String);

impl Text {
    pub(super) fn push_str(&mut self, more: &str) {
        let more = printable(more);
        if io::stdout().is_terminal() {
            self.0.push_str(&in_order(&more));
        } else {
            self.0.push_str(&more);
        }
    }

    pub(super) fn push_colored(&mut self, color: Color, more: &str) {
        let style = match color {
            Color::Green => "\u{1b}[32m",
            Color::Yellow => "\u{1b}[33m",
            Color::Red => "\u{1b}[31m",
        };
        self.push_styled(style, more);
    }

    /// Uses the style if the text goes to a terminal and `NO_COLOR` is not set.
    fn push_styled(&mut self, style: &str, more: &str) {
        let unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        if unwanted || !io::stdout().is_terminal() {
            return self.push_str(more);
        }
        self.0.push_str(style);
        self.push_str(more);
        self.0.push_str("\u{1b}[0m");
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        let mut safe = Self::default();
        safe.push_str(&text);
        safe
    }
}

impl std::ops::Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

/// Prints data to standard output, without control characters.
///
/// # Errors
/// When writing fails. It is not an error if the reader closes the pipe early.
pub(crate) fn data(text: &str) -> Result<(), Failure> {
    write(&Text::from(text.to_owned()))
}

fn write(text: &str) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    let written = out.write_all(text.as_bytes()).and_then(|()| {
        if text.is_empty() || text.ends_with('\n') { Ok(()) } else { out.write_all(b"\n") }
    });
    match written.and_then(|()| out.flush()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(Failure::new(Exit::Failed, format!("standard output: {error}"))),
    }
}

/// Prints Markdown. A terminal gets it rendered, and a file or pipe unchanged.
pub(super) fn page(text: &str) -> Result<(), Failure> {
    let Some(width) = terminal_width() else { return data(text) };
    write(&markdown::render(text, width.min(markdown::WIDTH_MAX)))
}

/// `None` if standard output is a file or a pipe.
pub(super) fn terminal_width() -> Option<usize> {
    io::stdout().is_terminal().then(|| {
        let columns = crossterm::terminal::size().ok().map(|(columns, _)| usize::from(columns));
        columns.filter(|columns| *columns > 0).unwrap_or(80)
    })
}

/// Prints text that others wrote, such as evidence. A file or pipe gets it unchanged; a terminal
/// gets no control characters.
pub(super) fn verbatim(text: &str) -> Result<(), Failure> {
    if io::stdout().is_terminal() { data(text) } else { write(text) }
}

/// Prints a message to standard error. Errors are ignored.
pub(super) fn message(text: &str) {
    drop(writeln!(io::stderr(), "{}", in_order(&printable(text))));
}

/// Prints an answer: as JSON or YAML for scripts, or as the text that `table` makes for people.
pub(super) fn show<T: Into<Text>>(
    shown: Shown,
    answer: &impl serde::Serialize,
    table: impl FnOnce() -> T,
) -> Result<(), Failure> {
    let for_scripts = || serde_json::json!(answer);
    match shown.format() {
        Format::Table => write(&table().into()),
        Format::Json => write(&json(&for_scripts())),
        Format::Yaml => write(&yaml::emit(&for_scripts())),
    }
}

/// Also escapes the control characters that JSON allows in strings.
fn json(value: &Value) -> String {
    let mut text = String::new();
    for character in format!("{value:#}").chars() {
        if ('\u{7f}'..='\u{9f}').contains(&character) || reorders_text(character) {
            text.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            text.push(character);
        }
    }
    text
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Color {
    Green,
    Yellow,
    Red,
}
