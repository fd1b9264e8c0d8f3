//! Tests that cover every key, also those that are added later.

mod cases;

use crate::{
    bundle::Source,
    parse::{self, part::Parsed},
    problem::Problems,
    spec::Spec,
};
use protocol_types::{codec, format::Format};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// What release 0.2.0 made of the cases of its keys. Each line has the key, the result, and the text.
const RELEASED: &str = include_str!("release-0.2.0.tsv");

fn released() -> impl Iterator<Item = [&'static str; 3]> {
    RELEASED.lines().map(|line| line.split('\t').collect::<Vec<_>>().try_into().unwrap())
}

fn read(text: &str, format: Format) -> Result<Parsed, Problems> {
    let source = Source { file: "case".to_owned(), text: text.to_owned() };
    Ok(parse::read(&source, Some(format))?.0.remove(0))
}

/// Decisions read only the spec, so a key that doesn't change it has no effect. Only a default may do that.
#[test]
fn adding_or_removing_any_key_is_a_change_unless_it_has_its_default() {
    let mut faults = Vec::new();
    for cases::Case { path, key, without, with } in cases::all() {
        let without = read(&without, Format::NEWEST).ok();
        let (mut has_effect, mut refusals) = (false, Vec::new());
        for (value, text) in &with {
            match (read(text, Format::NEWEST), &without) {
                (Err(problems), _) => refusals.push(problems.to_string()),
                (Ok(with), Some(without)) if with.spec == without.spec => {
                    let shown = value.to_string().replace('"', "");
                    let is_default = cases::value_of(key, key.default).as_ref() == Some(value)
                        || key
                            .doc
                            .split_once("Default:")
                            .is_some_and(|(_, it)| it.contains(&shown))
                        || (key.default.is_empty() && ["false", "{}"].contains(&&*shown));
                    if !is_default || with.sets_fail_after() != without.sets_fail_after() {
                        faults.push(format!("{path} = {value} is no change"));
                    }
                }
                (Ok(_), _) => has_effect = true,
            }
        }
        if !has_effect {
            faults.push(format!(
                "{path} never has an effect; see context.toml: {:?}",
                refusals.first()
            ));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// An older host would refuse the revision, and its ledger would differ from the others.
#[test]
fn format_6_refuses_every_key_that_its_release_lacks() {
    let known: BTreeSet<&str> = released().map(|[path, ..]| path).collect();
    for case in cases::all() {
        let is_read = case.with.iter().any(|(_, text)| read(text, Format(6)).is_ok());
        assert_eq!(
            is_read,
            known.contains(&*case.path),
            "check `since` in the row of {}",
            case.path
        );
    }
}

#[test]
fn released_keys_are_stored_and_refused_as_in_their_release() {
    for [_, result, text] in released() {
        let found = read(text, Format(6)).map_or("refused".to_owned(), |one| {
            let newer = one.newer_key().or(one.document.key_unknown_in(Format(5)));
            let hash = Sha256::digest(codec::encode(&one.document));
            format!("{}:{}", newer.map_or(4, |_| 6), data_encoding::HEXLOWER.encode(&hash[..4]))
        });
        assert_eq!(found, result, "{text}");
    }
}

#[test]
fn stored_document_gives_the_spec_of_its_text() {
    for one in released().filter_map(|[.., text]| read(text, Format(6)).ok()) {
        // The stored form doesn't say whether these two were written.
        let filled = |mut spec| {
            if let Spec::Check(check) = &mut spec {
                check.fail_after = Some(check.runs_to_fail());
                check.max_items = check.items().map(|items| items.max);
            }
            spec
        };
        assert_eq!(filled(one.document.to_spec()), filled(one.spec));
    }
}
