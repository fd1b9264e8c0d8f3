//! Evidence in runbooks: the kinds, every way to write them, and the error messages.

use protocol::document::{
    Collect, Document, EvidenceItem,
    bundle::{Bundle, Source},
    command::Command,
    validate::read_bundle,
};
use std::{collections::BTreeMap, time::Duration};

fn read(head: &str, items: &str) -> Result<Vec<EvidenceItem>, String> {
    let text = format!(
        "[[check]]\nname = \"c\"\ncommand = \"true\"\n[[runbook]]\nname = \"r\"\n\
         on = {{ check = \"c\" }}\n{head}\n{items}\n[[runbook.step]]\nname = \"x\"\nrun = \"true\"\n"
    );
    let sources = vec![Source { file: "f.toml".to_owned(), text }];
    let bundle = Bundle::new([0; 32], 1, sources);
    let documents =
        read_bundle(&bundle, &BTreeMap::new()).map_err(|problems| problems.to_string())?;
    let found = documents.into_values().find_map(|document| {
        if let Document::Runbook(runbook) = document { Some(runbook.evidence) } else { None }
    });
    Ok(found.expect("there is a runbook"))
}

fn item(lines: &str) -> String {
    format!("[[runbook.evidence]]\n{lines}\n")
}

#[test]
fn all_evidence_kinds_are_parsed() {
    let items = [
        "run = \"ps aux\"\ntimeout = \"3s\"",
        "files = [\"/var/log/a.log\", \"/etc/hosts\"]",
        "journal = { unit = \"nginx.service\" }",
        "journal = { unit = \"web@1\", lines = 9 }",
        "processes = true",
        "sockets = true",
        "filesystems = true\nredact = ['own=\\d+']",
    ];
    let head = "redact = ['password=\\S+']";
    let found = read(head, &items.map(item).concat()).expect("all are sound");
    let kinds: Vec<&Collect> = found.iter().map(|item| &item.collect).collect();
    let journal = |unit: &str, lines| Collect::Journal { unit: unit.to_owned(), lines };
    assert_eq!(
        kinds,
        [
            &Collect::Run(Command::Script("ps aux".to_owned())),
            &Collect::Files(vec!["/var/log/a.log".to_owned(), "/etc/hosts".to_owned()]),
            &journal("nginx.service", 200),
            &journal("web@1", 9),
            &Collect::Processes,
            &Collect::Sockets,
            &Collect::Filesystems,
        ]
    );
    assert_eq!(found[0].timeout, Duration::from_secs(3));
    assert_eq!(found[1].timeout, Duration::from_secs(10));
    assert_eq!(found[0].redact, ["password=\\S+"], "the runbook's holds for each item");
    assert_eq!(found[6].redact, ["password=\\S+", "own=\\d+"], "and the item's own is added");
}

#[test]
fn invalid_evidence_is_rejected_with_a_specific_message() {
    for (head, lines, words) in [
        (
            "",
            "timeout = \"5s\"",
            "f.toml:8: runbook \"r\", evidence 1: one of these keys is missing",
        ),
        (
            "",
            "proceses = true",
            "f.toml:9: runbook \"r\", evidence 1: unknown key \"proceses\"; did you mean \"processes\"?",
        ),
        (
            "",
            "processes = true\nsockets = true",
            "f.toml:10: runbook \"r\", evidence 1: \"processes\" and \"sockets\" cannot be combined; write a [[runbook.evidence]] for each",
        ),
        ("", "processes = false", "\"processes\" is true or not written at all"),
        ("", "sockets = 1", "\"sockets\" must be true, not an integer; write sockets = true"),
        (
            "",
            "files = \"/etc/hosts\"",
            "\"files\" must be a list; each item is an absolute path, not a string",
        ),
        ("", "files = []", "\"files\" must have 1 to 64 items, not 0"),
        (
            "",
            "files = [1]",
            "f.toml:9: runbook \"r\", evidence 1: \"files\" must be an absolute path, not an integer",
        ),
        ("", "files = [\"etc/hosts\"]", "must be an absolute path, not \"etc/hosts\""),
        ("", "journal = \"nginx\"", "write journal = { unit = \"nginx\" }"),
        ("", "journal = { lines = 3 }", "\"unit\" is missing"),
        ("", "journal = { unit = \"-M x\" }", "must be the name of a systemd unit"),
        (
            "",
            "journal = { unit = \"a\", lines = 0 }",
            "\"lines\" must be a whole number from 1 to 10000, not 0",
        ),
        (
            "",
            "run = \"ps\"\nredact = ['(']",
            "must be a regular expression, not \"(\": unclosed group",
        ),
        (
            "",
            "run = \"ps\"\nredact = ['a*']",
            "it matches an empty text, so it would match everywhere",
        ),
        ("", "run = \"ps\"\nredact = ['(\\w{500}){500}']", "it is too large"),
        (
            "redact = ['x', 7]",
            "run = \"ps\"",
            "f.toml:7: runbook \"r\": \"redact\" must be a regular expression, not an integer",
        ),
    ] {
        let problems = read(head, &item(lines)).expect_err(lines);
        assert!(problems.contains(words), "{lines}: {problems}");
        assert_eq!(problems.lines().count(), 1, "told once: {problems}");
    }
    let problems = read("redact = ['x']", "").expect_err("nothing is collected");
    assert!(
        problems.contains("\"redact\" has no effect without [[runbook.evidence]]"),
        "{problems}"
    );
    let many = item("sockets = true").repeat(33);
    let problems = read("", &many).expect_err("too many");
    assert!(problems.contains("has 33 tables; the limit is 32"), "{problems}");
}

#[test]
fn snapshot_has_a_short_form() {
    let short = read("redact = ['x']\nevidence = 'snapshot'", "").expect("valid");
    assert_eq!((&short[0].collect, short[0].timeout.as_secs()), (&Collect::Snapshot, 10));
    assert_eq!(Ok(short), read("redact = ['x']", &item("snapshot = true")));
    let problem = read("evidence = 'snapshoot'", "").expect_err("misspelled");
    assert!(problem.contains("did you mean \"snapshot\""), "{problem}");
}
