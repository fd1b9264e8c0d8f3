//! Compares the stored form of each key with what release 0.2.0 has stored.

use super::{Fingerprint, key_unknown_in};
use protocol_documents::{
    Document,
    bundle::{Bundle, Source},
    parse::{parse, part::Parsed},
    validate::parse_bundle_in,
};
use protocol_types::{codec, format::Format};
use sha2::{Digest, Sha256};

/// Each line has the key, the result, and the text.
const RELEASED: &str = include_str!("release-0.2.0.tsv");

fn released() -> impl Iterator<Item = ([&'static str; 2], Option<Parsed>)> {
    RELEASED.lines().map(|line| {
        let [_, result, text] = line.split('\t').collect::<Vec<_>>().try_into().unwrap();
        let source = Source { file: "case".to_owned(), text: text.to_owned() };
        let parsed = parse_bundle_in(&Bundle::new([0; 32], 1, vec![source]), Format(6));
        ([result, text], parsed.ok().map(|mut all| all.remove(0)))
    })
}

#[test]
fn released_keys_are_stored_and_refused_as_in_their_release() {
    for ([result, text], parsed) in released() {
        let found = parsed.map_or("refused".to_owned(), |one| {
            let newer = one.newer_key().or(key_unknown_in(&one.document, Format(5)));
            let hash =
                Sha256::digest(codec::encode(&Fingerprint::of(&one.document, &one.spelling)));
            format!("{}:{}", newer.map_or(4, |_| 6), data_encoding::HEXLOWER.encode(&hash[..4]))
        });
        assert_eq!(found, result, "{text}");
    }
}

#[test]
fn fingerprint_gives_the_document_of_its_text() {
    for one in released().filter_map(|(_, parsed)| parsed) {
        // The stored form doesn't say whether these three were written.
        let filled = |mut document| {
            if let Document::Check(check) = &mut document {
                check.fail_after = Some(check.runs_to_fail());
                check.max_items = check.items().map(|items| items.max);
            } else if let Document::Mesh(mesh) = &mut document {
                mesh.has_storm_calm = false;
            }
            document
        };
        let fingerprint = Fingerprint::of(&one.document, &one.spelling);
        assert_eq!(fingerprint.key(), one.document.key());
        assert_eq!(filled(fingerprint.read()), filled(one.document));
    }
}

#[test]
fn open_plan_takes_a_written_default_of_repeat_if_its_period_is_the_default() {
    let runbook = |repeat: &str| {
        let text = format!(
            "[[runbook]]\nname = 'a'\non.operator = true\nrepeat = {repeat}\nstep = [{{ name = 'a', run = 'true' }}]"
        );
        let parsed = parse(&Source { file: "case".to_owned(), text }).unwrap();
        parsed[0].document.as_runbook().unwrap().clone()
    };
    for (before, times) in [("{ times = 2 }", 5), ("{ times = 2, within = '1h' }", 2)] {
        let mut plan = runbook(before);
        super::take_marks(&mut plan, &runbook("{ times = 5 }"));
        assert_eq!(plan.repeat.map(|it| it.times), Some(times));
    }
}
