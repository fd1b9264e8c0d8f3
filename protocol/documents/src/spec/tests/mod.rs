//! Tests that cover every key, also those that are added later.

mod cases;

use crate::{
    bundle::Source,
    parse::{self, part::Parsed},
    problem::Problems,
    spec::Spec,
    test::{Place, Test},
};
use protocol_types::{codec, format::Format};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// What release 0.2.0 made of the cases of its keys. Each line has the key, the result, and the text.
const RELEASED: &str = include_str!("release-0.2.0.tsv");

/// The keys of `[[test]]` in release 0.2.0. A host reads them too, because they are in the signed files.
const RELEASED_IN_TESTS: &str = include_str!("test-keys-0.2.0.txt");

fn released() -> impl Iterator<Item = [&'static str; 3]> {
    RELEASED.lines().map(|line| line.split('\t').collect::<Vec<_>>().try_into().unwrap())
}

fn read(text: &str, format: Format) -> Result<Parsed, Problems> {
    let source = Source { file: "case".to_owned(), text: text.to_owned() };
    Ok(parse::read(&source, Some(format))?.0.remove(0))
}

/// All that a text means to the mesh, or to `hearten test`.
#[derive(PartialEq)]
enum Meaning {
    Document(Box<Spec>),
    Test(Box<Test>),
}

fn meaning(text: &str, format: Format) -> Result<Meaning, Problems> {
    let source = Source { file: "case".to_owned(), text: text.to_owned() };
    let (mut documents, mut tests) = parse::read(&source, Some(format))?;
    let Some(mut test) = tests.pop() else {
        let one = documents.remove(0);
        return Ok(Meaning::Document(one.spec.into()));
    };
    // A further key moves the others.
    let places = test.given.iter_mut().map(|it| &mut it.place);
    let places = places.chain(test.steps.iter_mut().map(|it| &mut it.place));
    let expected = test.expect.iter_mut().chain(&mut test.expect_no);
    let places = places.chain(expected.map(|it| &mut it.place));
    places
        .chain(test.finally.iter_mut().map(|it| &mut it.place))
        .for_each(|place| *place = Place::default());
    Ok(Meaning::Test(test.into()))
}

/// Decisions read only the spec, so a key that doesn't change it has no effect. Only a default may do that.
#[test]
fn adding_or_removing_any_key_is_a_change_unless_it_has_its_default() {
    let mut faults = Vec::new();
    for cases::Case { path, key, without, with } in cases::all() {
        let without = meaning(&without, Format::NEWEST).ok();
        let (mut has_effect, mut refusals) = (false, Vec::new());
        for (value, text) in &with {
            match (meaning(text, Format::NEWEST), &without) {
                (Err(problems), _) => refusals.push(problems.to_string()),
                (Ok(with), Some(without)) if with == *without => {
                    let shown = value.to_string().replace('"', "");
                    let is_default = cases::value_of(key, key.default).as_ref() == Some(value)
                        || key
                            .doc
                            .split_once("Default:")
                            .is_some_and(|(_, it)| it.contains(&shown))
                        || (key.default.is_empty() && ["false", "{}"].contains(&&*shown));
                    if !is_default {
                        faults.push(format!("{path} = {value} is no change"));
                    }
                }
                (Ok(_), _) => has_effect = true,
            }
        }
        // These two belong to `expect`, whose table `expect_no` shares.
        let is_always_refused = ["test.expect_no.within", "test.expect_no.after"].contains(&&*path);
        if has_effect == is_always_refused {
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
    let known: BTreeSet<&str> =
        released().map(|[path, ..]| path).chain(RELEASED_IN_TESTS.lines()).collect();
    for case in cases::all() {
        let is_read = case.with.iter().any(|(_, text)| meaning(text, Format(6)).is_ok());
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
        // The stored form doesn't say whether these three were written.
        let filled = |mut spec| {
            if let Spec::Check(check) = &mut spec {
                check.fail_after = Some(check.runs_to_fail());
                check.max_items = check.items().map(|items| items.max);
            } else if let Spec::Mesh(mesh) = &mut spec {
                mesh.has_storm_calm = false;
            }
            spec
        };
        assert_eq!(filled(one.document.to_spec()), filled(one.spec));
    }
}
