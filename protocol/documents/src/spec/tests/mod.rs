//! Tests that cover every key, also those that are added later.

mod cases;

use crate::{
    Document,
    bundle::Source,
    parse,
    problem::Problems,
    test::{Place, Test},
};
use protocol_types::format::Format;
use std::collections::BTreeSet;

/// The keys of release 0.2.0. A host also reads those of `[[test]]`, because they are in the signed files.
const RELEASED: &str = include_str!("keys-0.2.0.txt");

/// All that a text means to the mesh, or to `hearten test`.
#[derive(PartialEq)]
enum Meaning {
    Document(Box<Document>),
    Test(Box<Test>),
}

fn meaning(text: &str, format: Format) -> Result<Meaning, Problems> {
    let source = Source { file: "case".to_owned(), text: text.to_owned() };
    let (mut documents, mut tests) = parse::read(&source, Some(format))?;
    let Some(mut test) = tests.pop() else {
        let one = documents.remove(0);
        return Ok(Meaning::Document(one.document.into()));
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

/// Decisions read only the document, so a key that doesn't change it has no effect. Only a default may do that.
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
    let known: BTreeSet<&str> = RELEASED.lines().collect();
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
