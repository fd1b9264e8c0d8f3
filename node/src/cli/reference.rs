//! Reference pages, generated from the descriptions of documents and commands.

use protocol::document::schema::{Key, Table, Value};
use std::fmt::Write;

/// The word for a kind of document: `check` for `[[check]]`.
pub(super) fn word_of(table: &Table) -> &'static str {
    table.header.trim_matches(['[', ']'])
}

/// The reference of one kind of document, with all tables in it.
pub(super) fn document(table: &Table) -> String {
    let mut text = String::new();
    add_table(&mut text, &mut Vec::new(), table, "##", table.header);
    text
}

/// `described` has the tables above, with their titles. None of them is repeated.
fn add_table<'a>(
    text: &mut String,
    described: &mut Vec<(&'a Table, &'a str)>,
    table: &'a Table,
    level: &str,
    title: &'a str,
) {
    described.push((table, title));
    add(text, format_args!("{level} `{title}`\n\n{}\n", joined(table.doc)));
    if !table.one_of.is_empty() {
        add(text, format_args!("It needs exactly one of `{}`.\n", table.one_of.join("`, `")));
    }
    for key in table.keys {
        add(text, format_args!("- {}", key_line(key)));
    }
    text.push('\n');
    for key in table.keys {
        let Some(inner) = key.value.table() else { continue };
        let same =
            described.iter().find(|(it, _)| (it.header, it.doc) == (inner.header, inner.doc));
        if let Some((_, other)) = same {
            add(text, format_args!("{level}# `{}`\n\nIt has the keys of `{other}`.\n", key.name));
        } else {
            let title = if inner.header.starts_with('[') { inner.header } else { key.name };
            add_table(text, described, inner, &format!("{level}#"), title);
        }
    }
}

/// The name of a key, its values and its meaning.
fn key_line(key: &Key) -> String {
    let Key { name, value, required, default, example, .. } = *key;
    let default = match default {
        _ if required => "; required".to_owned(),
        "" => String::new(),
        default => format!("; default `{}`", value.to_toml(default)),
    };
    let mut line = format!("`{name}` ({}{default}): {}", values(&value), joined(key.doc));
    if example != key.default && shows_syntax(example) {
        line += &format!(" Example: `{}`", value.to_toml(example));
    }
    line
}

/// A plain word, number or duration adds nothing to the description of the values.
fn shows_syntax(example: &str) -> bool {
    example.contains(|c: char| !c.is_alphanumeric() && !" -.".contains(c))
}

/// A short form of [`Value::description`], which is written for errors.
fn values(value: &Value) -> String {
    match *value {
        Value::Choice(words) => format!("`{}`", words.join("`, `")),
        Value::Number { min, max: u32::MAX } => format!("from {min}"),
        Value::Number { min, max } => format!("{min} to {max}"),
        Value::Boolean => "boolean".to_owned(),
        Value::Command => "script or list".to_owned(),
        Value::Selector => "labels".to_owned(),
        Value::List(item, _) => format!("list: {}", values(item)),
        Value::OneOrMore(item) => format!("{}, or list", values(item)),
        Value::Either(short, long) => format!("{}, or {}", values(short), values(long)),
        Value::Text(_)
        | Value::Decimal
        | Value::Duration { .. }
        | Value::True
        | Value::Table(_)
        | Value::Tables(..)
        | Value::Map(_)
        | Value::Any(_) => {
            let text = value.description();
            let bare = ["a ", "an ", "the "].iter().find_map(|word| text.strip_prefix(word));
            let bare = bare.unwrap_or(&text);
            value.bounds().map_or_else(|| bare.to_owned(), |bounds| format!("{bare}, {bounds}"))
        }
    }
}

/// A doc comment as one paragraph.
fn joined(doc: &str) -> String {
    doc.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn add(text: &mut String, line: std::fmt::Arguments<'_>) {
    let written = writeln!(text, "{line}");
    assert!(written.is_ok(), "a string accepts all text");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::arguments::Cli;
    use clap::{Command, CommandFactory};
    use protocol::document::parse::ALL_TABLES;
    use std::collections::BTreeMap;

    const DOCUMENTS: &str = "# Documents\n\nEvery key of every kind of document. This page is generated.\n\
        `hearten help check` shows one kind, and `hearten schema` prints a JSON Schema for your editor.\n\n\
        A TOML file can contain any number of documents. Durations look like `90s`, `5m` or `2h30m`. A range such as\n\
        \"1 to 100\" means whole numbers. A \"script or list\" is a text for `/bin/sh`, or a program with its arguments.\n\n";
    const COMMANDS: &str = "# Commands\n\nAll commands and their options. This page is generated.\n\n\
        Every command accepts `--data-dir DIR` (`HEARTEN_DATA_DIR`, default `/var/lib/hearten`). Where the shared\n\
        option `--json` is named, `-o table|json|yaml` works too. `--log-format text|json|journald` (`HEARTEN_LOG_FORMAT`) sets the\n\
        format of the agent's log, for `run` and `up`.\n\n";

    /// An option that so many commands have with the same meaning is described once.
    const SHARED_FROM: usize = 3;

    /// The name of an option, and its line in a list.
    type OptionRow = (String, String);

    /// The reference of all commands.
    fn commands(root: &Command) -> String {
        let mut all = Vec::new();
        for command in root.get_subcommands().filter(|command| !command.is_hide_set()) {
            add_command(&mut all, command, "hearten");
        }
        let mut counts = BTreeMap::<&OptionRow, usize>::new();
        all.iter().flat_map(|(_, rows)| rows).for_each(|row| *counts.entry(row).or_default() += 1);
        let mut frequent = Vec::from_iter(
            counts
                .into_iter()
                .filter(|(row, count)| *count >= SHARED_FROM && row.0.starts_with("--")),
        );
        // A name stands only for its most frequent meaning.
        frequent.sort_by_key(|(_, count)| *count);
        let shared: BTreeMap<_, _> =
            frequent.into_iter().map(|((name, row), _)| (name, row)).collect();
        let list = |rows: Vec<&str>| format!("{}\n\n", rows.join("\n"));
        let mut text = format!(
            "## Shared options\n\nThe commands name these after \"Also\".\n\n{}",
            list(shared.values().map(|row| row.as_str()).collect())
        );
        for (head, rows) in &all {
            let (common, own): (Vec<_>, Vec<_>) =
                rows.iter().partition(|(name, row)| shared.get(name) == Some(&row));
            text += head;
            if !own.is_empty() {
                text += &list(own.iter().map(|(_, row)| row.as_str()).collect());
            }
            let mut names: Vec<&str> = common.iter().map(|(name, _)| name.as_str()).collect();
            if names.contains(&"--json") {
                names.retain(|name| *name != "--output");
            }
            if !names.is_empty() {
                text += &format!("Also: `{}`\n\n", names.join("`, `"));
            }
        }
        text
    }

    fn add_command(all: &mut Vec<(String, Vec<OptionRow>)>, command: &Command, parent: &str) {
        let name = format!("{parent} {}", command.get_name());
        if !command.is_subcommand_required_set() {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let arguments = || command.get_arguments().filter(|argument| is_own(argument));
            let needed = arguments().filter(|one| one.is_positional() || one.is_required_set());
            let usage: String = needed.map(|argument| format!(" {argument}")).collect();
            let options =
                arguments().filter(|one| !one.is_positional() || one.get_help().is_some());
            all.push((format!("## `{name}{usage}`\n\n{about}\n\n"), options.map(row).collect()));
        }
        command.get_subcommands().for_each(|inner| add_command(all, inner, &name));
    }

    fn row(argument: &clap::Arg) -> OptionRow {
        let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
        let env = argument.get_env().map(|name| format!(" (`{}`)", name.to_string_lossy()));
        let default: Vec<_> =
            argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
        let default = if default.concat().is_empty() || !argument.get_action().takes_values() {
            String::new()
        } else {
            format!(" Default: `{}`.", default.join(" "))
        };
        let stop = if help.ends_with('.') || help.is_empty() { "" } else { "." };
        let meaning = format!("{help}{stop}{default}{}", env.unwrap_or_default());
        let short = argument.get_short().map(|short| format!("`-{short}`, "));
        let line = format!("- {}`{argument}`: {}", short.unwrap_or_default(), joined(&meaning));
        let name = argument.get_long().map(|long| format!("--{long}")).unwrap_or_default();
        (name, line)
    }

    /// Whether an option belongs to one command, and not to all.
    fn is_own(argument: &clap::Arg) -> bool {
        !argument.is_hide_set()
            && !["data_dir", "log_format", "help", "version"].contains(&argument.get_id().as_str())
    }

    fn built() -> Command {
        let mut command = Cli::command();
        command.build();
        command
    }

    #[test]
    fn a_key_has_its_values_and_only_an_example_that_shows_syntax() {
        let check = ALL_TABLES.iter().find(|table| word_of(table) == "check").unwrap();
        let line = |name| key_line(check.key(name).unwrap());
        assert!(line("pass_after").starts_with("`pass_after` (1 to 100; default `1`): The "));
        assert!(line("cron").ends_with("Example: `\"30 2 * * *\"`"), "{}", line("cron"));
        assert!(!line("grace").contains("Example"), "{}", line("grace"));
    }

    #[test]
    fn a_table_that_several_keys_use_is_described_once() {
        let check = ALL_TABLES.iter().find(|table| word_of(table) == "check").unwrap();
        let text = document(check);
        assert_eq!(text.matches("A pattern instead of a text.").count(), 1);
        assert!(text.contains("#### `contains`\n\nIt has the keys of `body`."), "{text}");
    }

    #[test]
    fn the_generated_pages_are_up_to_date() {
        let documents: String = ALL_TABLES.iter().copied().map(document).collect();
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/book/reference");
        for (file, text) in [
            ("documents.md", format!("{DOCUMENTS}{documents}")),
            ("commands.md", format!("{COMMANDS}{}", commands(&built()))),
        ] {
            let path = format!("{folder}/{file}");
            let text = format!("{}\n", text.trim_end());
            if std::env::var_os("HEARTEN_WRITE_FIXTURES").is_some() {
                std::fs::write(&path, &text).unwrap();
            }
            let current = std::fs::read_to_string(&path).unwrap();
            assert!(current == text, "{file}: run the tests with HEARTEN_WRITE_FIXTURES=1");
        }
    }
}
