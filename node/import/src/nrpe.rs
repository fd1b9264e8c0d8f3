//! NRPE: each `command[NAME]` becomes a check that runs the same plugin.

use crate::{
    files::File,
    output::{Import, Keys, NoteKind, Output, Place},
};
use protocol::types::id::Labels;
use std::{collections::BTreeMap, io, path::Path};
use toml_edit::Value;

#[derive(Default)]
struct Configuration {
    commands: Vec<(Place, String, String)>,
    /// The settings that change how commands run.
    settings: BTreeMap<String, String>,
}

/// The checks are for the hosts with these labels.
pub fn nrpe(path: &Path, labels: &Labels) -> io::Result<Import> {
    let (mut out, mut all) = (Output::for_hosts(labels), Configuration::default());
    all.read(&File::read(path)?, &mut out);
    for (place, (at, name, command)) in all.commands.iter().enumerate() {
        out.import.found += 1;
        let later = all.commands[place + 1..].iter().find(|(_, other, _)| other == name);
        let added = match later {
            Some((later, ..)) => Err(format!("{}:{} defines it again", later.file, later.line)),
            None => all.keys(command).and_then(|keys| {
                let own = out.name(name.strip_prefix("check_").unwrap_or(name));
                out.add(at, &[], out.check(&own, keys))
            }),
        };
        match added {
            Ok(()) => out.import.translated += 1,
            Err(why) => out.note(at, NoteKind::Skipped, format!("{name}: {why}")),
        }
    }
    Ok(out.finish())
}

impl Configuration {
    fn read(&mut self, file: &File, out: &mut Output) {
        file.note_foreign_lines(out);
        for (at, line) in file.lines() {
            let Some((key, value)) =
                line.split_once('=').map(|(key, value)| (key.trim(), value.trim()))
            else {
                out.note(
                    &at,
                    NoteKind::Mistake,
                    "this line has no \"=\": write command[NAME]=COMMAND",
                );
                continue;
            };
            let name = key.strip_prefix("command[").map(|rest| rest.strip_suffix(']'));
            match (key, name) {
                (_, Some(Some(name))) if !value.is_empty() => {
                    self.commands.push((at, name.to_owned(), value.to_owned()));
                }
                (_, Some(_)) => out.note(&at, NoteKind::Mistake, "write command[NAME]=COMMAND"),
                ("include" | "include_file" | "include_dir", None) => {
                    let below = if key == "include_dir" { "/**/*.cfg" } else { "" };
                    let pattern = glob::Pattern::escape(value.trim_end_matches('/')) + below;
                    for included in file.include(&pattern, &at, out) {
                        self.read(&included, out);
                    }
                }
                ("nrpe_user" | "command_timeout" | "command_prefix", None) => {
                    self.settings.insert(key.to_owned(), value.to_owned());
                }
                _ => out.note(
                    &at,
                    NoteKind::Skipped,
                    format!("{key} is a setting of the NRPE daemon"),
                ),
            }
        }
    }

    fn keys(&self, command: &str) -> Result<Keys, String> {
        if command.contains("$ARG") {
            return Err("its arguments come from the Nagios server: write them in place of $ARG1$"
                .to_owned());
        }
        let is_placeholder = |rest: &&str| {
            rest.split_once('>').is_some_and(|(word, _)| {
                !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "_-".contains(c))
            })
        };
        // The shell would read them as redirections, and write to files.
        let unquoted = command.split(['"', '\'']).step_by(2);
        if unquoted.flat_map(|text| text.split('<').skip(1)).any(|rest| is_placeholder(&rest)) {
            return Err("replace its placeholders in <…> with real values".to_owned());
        }
        let setting = |key: &str| self.settings.get(key).map(String::as_str);
        let script =
            setting("command_prefix").into_iter().chain([command]).collect::<Vec<_>>().join(" ");
        // NRPE never runs a plugin as root, and neither should the translation.
        let user = setting("nrpe_user").unwrap_or("nagios");
        let words = ["runuser", "-u", user, "--", "sh", "-c", &script];
        let timeout = format!("{}s", setting("command_timeout").unwrap_or("60"));
        Ok(vec![
            ("command", Value::from_iter(words)),
            ("every", "5m".into()),
            ("timeout", timeout.into()),
        ])
    }
}
