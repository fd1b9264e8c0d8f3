//! Parses each `hearten` command in the texts of the product, with its placeholders filled.

use super::arguments::Cli;
use clap::{Command, CommandFactory};
use regex::Regex;
use std::{
    fs,
    path::{Path, PathBuf},
};

/// A step that the agent runs itself, the prefix of a signature, and values that a number can't replace.
const NOT_PARSED: [&str; 4] = ["repair", "report", "connect ADDRESS", "document show {}"];

/// Comments, characters and bytes are matched only to skip them. In a page, ` (` inserts a value.
const TOKEN: &str = r##"(?s)//[^\n]*|'(?:\\.|[^\\'])'|(?-u:\b)(?:r#"(.*?)"#|r"([^"]*)"|b"(?:\\.|[^\\"])*")|"((?:\\.|[^\\"])*)"( \()?"##;

const COMMAND: &str =
    r"(?m)(?:^|`|: |  |&& |sudo |bin/)hearten ([-a-z][^`\n]*?)(?:`|  | #| &&| >| \||$)";

const PLACEHOLDER: &str = r"\{[^}]*\}|\$?\b[A-Z][A-Z_-]+\b|…";

fn sources(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if ["tests", "benches", "target"].contains(&name.as_str()) || name.ends_with("tests.rs") {
            continue;
        }
        if path.is_dir() {
            found.extend(sources(&path));
        } else if [".rs", ".toml", ".yml", ".service"].iter().any(|end| name.ends_with(*end)) {
            found.push(path);
        }
    }
    found
}

/// The string literals of Rust code, each on its own lines.
fn literals(token: &Regex, code: &str) -> String {
    let mut text = String::new();
    for found in token.captures_iter(code) {
        let Some(literal) = (1..=3).find_map(|group| found.get(group)) else { continue };
        let joined: String = literal.as_str().split("\\\n").map(str::trim_start).collect();
        text.push_str(&joined.replace("\\n", "\n").replace("\\\"", "\""));
        text.push_str(if found.get(4).is_some() { "{}\n" } else { "\n" });
    }
    text
}

/// A text may just name a command. If it gives any argument, it must give all that are required.
fn mistake(root: &Command, line: &str) -> Option<String> {
    let Some(mut words) = shlex::split(line) else { return Some("a quote is open".to_owned()) };
    if words.iter().try_fold(root, |command, word| command.find_subcommand(word)).is_some() {
        return None;
    }
    words.insert(0, "hearten".to_owned());
    let error = root.clone().try_get_matches_from(words).err()?;
    (error.exit_code() != 0).then(|| error.to_string())
}

#[test]
fn every_printed_command_is_accepted() {
    let [token, command, placeholder, tests] =
        [TOKEN, COMMAND, PLACEHOLDER, r"#\[cfg\(test\)\]\n(?:pub\S* )?mod \w+ \{"]
            .map(|pattern| Regex::new(pattern).unwrap());
    let (root, project) = (Cli::command(), Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    let (mut count, mut wrong) = (0, Vec::new());
    let folders = ["node", "protocol", "consensus", "simulator"];
    for path in folders.iter().flat_map(|folder| sources(&project.join(folder))) {
        let mut text = fs::read_to_string(&path).unwrap();
        if !text.contains("hearten ") {
            continue;
        }
        if path.extension().is_some_and(|kind| kind == "rs") {
            let code = tests.split(&text).next().unwrap();
            text = literals(&token, code);
        }
        for found in command.captures_iter(&text) {
            let line = &found[1];
            count += 1;
            if !NOT_PARSED.iter().any(|start| line.starts_with(*start))
                && let Some(why) = mistake(&root, &placeholder.replace_all(line, "1"))
            {
                wrong.push(format!("{}: hearten {line}\n{why}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(count > 300, "only {count} commands were found");
}

#[test]
fn unknown_or_incomplete_command_is_a_mistake() {
    let root = Cli::command();
    for line in ["incident shut", "incident close 1", "status --nonsense"] {
        assert!(mistake(&root, line).is_some(), "{line}");
    }
}
