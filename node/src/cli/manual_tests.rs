//! Checks every example, command and link of the manual and the README files.

use super::{arguments::Cli, manual::PAGES};
use clap::CommandFactory;
use node_setup::config::Config;
use protocol::document::{
    bundle::{Bundle, Source},
    test::reference::read_tests,
    validate::read_bundle,
};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

/// Every page with its place in the repository.
fn pages() -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let book = PAGES.iter().map(|page| root.join("book").join(page.path));
    let others = [
        "README.md",
        "tests/README.md",
        "tests/benchmarks.md",
        "tests/features.md",
        "tests/ci.md",
        "tests/faults.md",
    ];
    let others = others.into_iter().map(|path| root.join("..").join(path));
    let read = |path: PathBuf| {
        let text =
            std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
        (path, text)
    };
    book.chain(others).map(read).collect()
}

/// The code blocks of a page with the words behind the opening fence.
fn blocks(text: &str) -> Vec<(String, String)> {
    let mut blocks = Vec::new();
    let mut open: Option<(String, String)> = None;
    for line in text.lines() {
        match (&mut open, line.trim_start().strip_prefix("```")) {
            (None, Some(info)) => open = Some((info.trim().to_owned(), String::new())),
            (Some(_), Some(_)) => blocks.extend(open.take()),
            (Some((_, code)), None) => {
                code.push_str(line);
                code.push('\n');
            }
            (None, None) => {}
        }
    }
    blocks
}

#[test]
fn documents_in_the_manual_and_their_tests_are_valid() {
    for (path, text) in pages() {
        let mut documents = String::new();
        for (info, code) in blocks(&text) {
            match info.as_str() {
                "toml" => documents.push_str(&code),
                "toml hearten.toml" => {
                    let config: Result<Config, _> = toml::from_str(&code);
                    assert!(config.is_ok(), "{}: {}\n{code}", path.display(), config.unwrap_err());
                }
                "toml secrets.toml" => {
                    assert!(toml::from_str::<toml::Table>(&code).is_ok(), "{}", path.display());
                }
                _ => {}
            }
        }
        let sources = vec![Source { file: path.display().to_string(), text: documents }];
        let bundle = Bundle::new([0; 32], 1, sources);
        let found = read_bundle(&bundle, &BTreeMap::new())
            .and_then(|documents| read_tests(&bundle.sources, &documents));
        assert!(found.is_ok(), "{}", found.unwrap_err());
    }
}

/// The arguments of a `hearten` command in a line of a console block.
fn command(line: &str) -> Option<Vec<String>> {
    let (prompt, rest) = line.split_once("$ ").or_else(|| line.split_once("# "))?;
    let is_prompt = prompt.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    for c in rest.chars() {
        match (quote, c) {
            (Some(open), c) if open == c => quote = None,
            (None, '"' | '\'') => quote = Some(c),
            (None, '#' | '|' | '>' | '&' | ';') => break,
            (None, ' ') => words.push(std::mem::take(&mut word)),
            (_, c) => word.push(c),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    while words.first().is_some_and(|word| word.contains('=') || word == "sudo") {
        words.remove(0);
    }
    (is_prompt && words.first().is_some_and(|word| word == "hearten")).then_some(words)
}

#[test]
fn every_command_in_the_manual_exists() {
    let mut found = 0;
    for (path, text) in pages() {
        for (info, code) in blocks(&text) {
            let commands = code.lines().filter(|_| info == "console").filter_map(command);
            for words in commands {
                found += 1;
                if let Err(error) = Cli::command().try_get_matches_from(&words) {
                    let is_help = error.exit_code() == 0;
                    assert!(is_help, "{}: {}\n{error}", path.display(), words.join(" "));
                }
            }
        }
    }
    assert!(found > 50, "only {found} commands were found");
}

/// The anchors of a page's headings, as on GitHub.
fn anchors(text: &str) -> Vec<String> {
    let headings = text.lines().filter(|line| line.starts_with('#'));
    headings
        .map(|heading| {
            let title = heading.trim_start_matches('#').trim().to_lowercase();
            let kept =
                title.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
            kept.map(|c| if c == ' ' { '-' } else { c }).collect()
        })
        .collect()
}

#[test]
fn every_local_link_in_the_manual_has_an_existing_target() {
    let link = regex::Regex::new(r"\]\(([^)\s]+)\)").unwrap();
    for (path, text) in pages() {
        let prose: String = {
            let mut inside = false;
            let keep = |line: &&str| {
                let fence = line.trim_start().starts_with("```");
                inside ^= fence;
                !inside && !fence
            };
            text.lines().filter(keep).collect::<Vec<_>>().join("\n")
        };
        for target in link.captures_iter(&prose).map(|found| found[1].to_owned()) {
            if target.contains("://") || target.starts_with("mailto:") {
                continue;
            }
            let (file, anchor) = target.split_once('#').unwrap_or((&target, ""));
            let there =
                if file.is_empty() { path.clone() } else { path.parent().unwrap().join(file) };
            assert!(there.exists(), "{}: {target} does not exist", path.display());
            if !anchor.is_empty() && there.extension().is_some_and(|kind| kind == "md") {
                let text = std::fs::read_to_string(&there).unwrap();
                let is_known = anchors(&text).iter().any(|known| known == anchor);
                assert!(is_known, "{}: {target} has no such heading", path.display());
            }
        }
    }
}
