//! Reference pages, generated from the descriptions of documents and commands.

use protocol::document::schema::{Key, Table};
use std::fmt::Write;

/// The word for a kind of document: `check` for `[[check]]`.
pub(super) fn word_of(table: &Table) -> &'static str {
    table.header.trim_matches(['[', ']'])
}

/// The reference of one kind of document, with all tables in it.
pub(super) fn document(table: &Table) -> String {
    let mut text = String::new();
    add_table(&mut text, table, "##", table.header);
    text
}

fn add_table(text: &mut String, table: &Table, level: &str, title: &str) {
    add(text, format_args!("{level} `{title}`\n\n{}\n", joined(table.doc)));
    if !table.one_of.is_empty() {
        add(
            text,
            format_args!(
                "Exactly one of these keys is required: `{}`.\n",
                table.one_of.join("`, `")
            ),
        );
    }
    add(text, format_args!("| key | value | default | meaning |\n| --- | --- | --- | --- |"));
    for key in table.keys {
        let Key { name, required, default, example, .. } = *key;
        let default = match default {
            _ if required => "required".to_owned(),
            "" => String::new(),
            default => format!("`{}`", key.value.to_toml(default)),
        };
        let mut meaning = joined(key.doc);
        if !example.is_empty() && example != key.default {
            let example = key.value.to_toml(example);
            meaning.push_str(&format!(" Example: `{name} = {example}`"));
        }
        let value = key.value.bounds().map_or_else(
            || key.value.description(),
            |bounds| format!("{}, {bounds}", key.value.description()),
        );
        let cells = [value, default, meaning].map(|cell| cell.replace('|', "\\|"));
        add(text, format_args!("| `{name}` | {} |", cells.join(" | ")));
    }
    text.push('\n');
    let mut before = "";
    for key in table.keys {
        if let Some(inner) = key.value.table() {
            let title = if inner.header.starts_with('[') { inner.header } else { key.name };
            if std::mem::replace(&mut before, title) == title {
                add(text, format_args!("`{}` has the same keys.\n", key.name));
            } else {
                add_table(text, inner, &format!("{level}#"), title);
            }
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
    use crate::cli::arguments::later_commands;
    use clap::Command;
    use protocol::document::parse::ALL_TABLES;

    const DOCUMENTS: &str = "# Documents\n\nEvery key of every kind of document. This page is generated.\n\
        `hearten help check` shows one kind, and `hearten schema` prints a JSON Schema for your editor.\n\n\
        A TOML file can contain any number of documents. Durations look like `90s`, `5m` or `2h30m`.\n\n";
    const COMMANDS: &str = "# Commands\n\nAll commands and their options. This page is generated.\n\n\
        Every command accepts `--data-dir DIR` (`HEARTEN_DATA_DIR`, default `/var/lib/hearten`). Listings accept\n\
        `-o table|json|yaml`, or `--json` for short. `--log-format text|json|journald` (`HEARTEN_LOG_FORMAT`) sets the\n\
        format of the agent's log, for `run` and `up`.\n\n";

    /// The reference of all commands.
    fn commands(root: &Command) -> String {
        let mut text = String::new();
        for command in root.get_subcommands().filter(|command| !command.is_hide_set()) {
            add_command(&mut text, command, "hearten");
        }
        text
    }

    fn add_command(text: &mut String, command: &Command, parent: &str) {
        let name = format!("{parent} {}", command.get_name());
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        if command.is_subcommand_required_set() {
            return command.get_subcommands().for_each(|inner| add_command(text, inner, &name));
        }
        let arguments: Vec<_> =
            command.get_arguments().filter(|argument| is_own(argument)).collect();
        let positional = arguments.iter().filter(|argument| argument.is_positional());
        let usage: String = positional.map(|argument| format!(" {argument}")).collect();
        add(text, format_args!("## `{name}{usage}`\n\n{about}\n"));
        let options =
            arguments.iter().filter(|one| !one.is_positional() || one.get_help().is_some());
        let rows: Vec<String> = options
            .map(|argument| {
                let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
                let env = argument.get_env().map(|name| format!(" (`{}`)", name.to_string_lossy()));
                let default: Vec<_> = argument
                    .get_default_values()
                    .iter()
                    .map(|value| value.to_string_lossy())
                    .collect();
                let takes_value = argument.get_action().takes_values();
                let default = if default.concat().is_empty() || !takes_value {
                    String::new()
                } else {
                    format!(" Default: `{}`.", default.join(" "))
                };
                let stop = if help.ends_with('.') || help.is_empty() { "" } else { "." };
                let row = format!("{help}{stop}{default}{}", env.unwrap_or_default());
                let short = argument.get_short().map(|short| format!("`-{short}`, "));
                let cells = [format!("{}`{argument}`", short.unwrap_or_default()), row];
                format!(
                    "| {} |",
                    cells.map(|cell| cell.replace('|', "\\|").replace('\n', " ")).join(" | ")
                )
            })
            .collect();
        if !rows.is_empty() {
            add(text, format_args!("| option | meaning |\n| --- | --- |\n{}\n", rows.join("\n")));
        }
        command.get_subcommands().for_each(|inner| add_command(text, inner, &name));
    }

    /// Whether an option belongs to one command, and not to all.
    fn is_own(argument: &clap::Arg) -> bool {
        !argument.is_hide_set()
            && !["data_dir", "log_format", "help", "version"].contains(&argument.get_id().as_str())
    }

    fn built() -> Command {
        let mut command = later_commands::root();
        command.build();
        command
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
