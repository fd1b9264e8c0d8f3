//! Repeats the decisions of real rounds, and compares them with what has really happened.
//!
//! `tests/faults.md` says how the rounds get into `tests/corpus`.

use crate::inputs::CauseInputs;
use node_system::managers::systemd::service::UnitInputs;
use protocol_watch::life::ServiceState;
use regex::Regex;
use serde::Deserialize;
use std::{collections::BTreeSet, fs, path::PathBuf};

const ROUNDS_MIN: usize = 200;

/// A phone shows about so much of a message.
const SHOWN_CHARACTERS: usize = 200;

/// The length of `wrong.txt`. Lower it with each line that you remove, and never raise it.
const WRONG_MAX: usize = 33;

#[derive(Deserialize)]
struct Round {
    name: String,
    event: String,
    /// Patterns for the thing that the event has touched, and for the things of other work.
    cause: Option<String>,
    other_work: Option<String>,
    /// The paths that an undo may change. `None` if they are not known.
    touched: Option<Vec<String>>,
    /// The units that have failed without Hearten, and those that have only been stopped or restarted.
    failed: BTreeSet<String>,
    sound: BTreeSet<String>,
    causes: Vec<CauseInputs>,
    units: Vec<UnitInputs>,
}

/// Whether this state says that the unit has ended without anyone's wish.
const fn is_failure(state: ServiceState) -> bool {
    state.has_cause_in_log() || matches!(state, ServiceState::Crashed | ServiceState::UnknownEnd)
}

fn is_within(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Round {
    /// The kind of each mistake, with what shows it.
    fn mistakes(&self) -> Vec<(&'static str, String)> {
        let pattern = |text: &Option<String>| text.as_ref().map(|it| Regex::new(it).unwrap());
        // Messages name a unit without its type.
        let cause = self.cause.as_ref().map(|it| it.replace(r"\.service", r"(?:\.service)?"));
        let (findings, texts): (Vec<_>, Vec<_>) =
            self.causes.iter().map(CauseInputs::replay).unzip();
        let mut found = Vec::new();
        let other_work = pattern(&self.other_work);
        let blames = |text: &&String| other_work.as_ref().is_some_and(|it| it.is_match(text));
        let shown = |text: &String| String::from_iter(text.chars().take(SHOWN_CHARACTERS));
        if let Some(text) = texts.iter().find(blames) {
            found.push(("wrong cause", text.clone()));
        } else if let Some((cause, first)) = pattern(&cause).zip(texts.first())
            && !texts.iter().any(|text| cause.is_match(&shown(text)))
        {
            found.push(("no cause", first.clone()));
        }
        if let Some(touched) = &self.touched {
            let is_touched = |path: &&String| touched.iter().any(|it| is_within(path, it));
            // The others stay if the first try helps.
            let whole =
                findings.iter().filter(|one| one.first.as_ref().filter(is_touched).is_none());
            let mut paths = whole.flat_map(|one| &one.undo).map(|undo| &undo.path);
            let other = paths.find(|path| !is_touched(path));
            found.extend(other.map(|path| ("wrong undo", path.clone())));
        }
        let states = Vec::from_iter(self.units.iter().map(|it| it.replay().unwrap()));
        let has_failed = |name: &String| states.iter().any(|it| it.0 == *name && is_failure(it.1));
        let is_seen = |name: &&String| states.iter().any(|(unit, _)| unit == *name);
        let missed = self.failed.iter().filter(is_seen).find(|name| !has_failed(name));
        found.extend(missed.map(|name| ("missed failure", name.clone())));
        let invented = self.sound.iter().find(|name| has_failed(name));
        found.extend(invented.map(|name| ("false failure", name.clone())));
        found
    }
}

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/corpus")
}

/// Each file has one round in each line.
fn rounds() -> Vec<Round> {
    let files = fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().path());
    let packed = files.filter(|path| path.extension().is_some_and(|end| end == "zst"));
    let texts = packed.map(|path| zstd::decode_all(fs::File::open(path).unwrap()).unwrap());
    let parse = |text: Vec<u8>| {
        let all = serde_json::Deserializer::from_slice(&text).into_iter();
        Vec::from_iter(all.map(Result::unwrap))
    };
    texts.flat_map(parse).collect()
}

#[test]
fn only_the_listed_rounds_are_decided_wrongly() {
    let rounds = rounds();
    assert!(rounds.len() >= ROUNDS_MIN, "the corpus has only {} rounds", rounds.len());
    let list = fs::read_to_string(folder().join("wrong.txt")).unwrap();
    let mut listed = BTreeSet::from_iter(list.lines().filter(|line| !line.starts_with('#')));
    let (count, mut new) = (listed.len(), Vec::new());
    let judge = |round: &Round| {
        let line = |(kind, proof)| (format!("{}: {kind}", round.name), round.event.clone(), proof);
        Vec::from_iter(round.mistakes().into_iter().map(line))
    };
    let (first, second) = rounds.split_at(rounds.len() / 2);
    let mistakes = std::thread::scope(|scope| {
        let other = scope.spawn(|| Vec::from_iter(second.iter().flat_map(judge)));
        [Vec::from_iter(first.iter().flat_map(judge)), other.join().unwrap()].concat()
    });
    for (line, event, proof) in mistakes {
        if !listed.remove(line.as_str()) {
            new.push(format!("{line}\n    event: {event}\n    found: {proof}"));
        }
    }
    assert!(new.is_empty(), "these rounds are now wrong:\n{}", new.join("\n"));
    assert!(listed.is_empty(), "these are now right; remove them from wrong.txt: {listed:#?}");
    assert_eq!(count, WRONG_MAX, "the list may only shrink, and WRONG_MAX is its length");
}

/// After a change, run it with `HEARTEN_WRITE_FIXTURES=1`, and read the difference as someone who was just woken.
#[test]
fn alarms_of_recorded_outages_are_the_listed_ones_and_nine_of_ten_fit_a_phone() {
    let alarm =
        |it: &Round| Some((it.name.clone(), (it.event.clone(), it.causes.first()?.replay().1)));
    let all = std::collections::BTreeMap::from_iter(
        rounds().iter().filter(|it| it.cause.is_some()).filter_map(alarm),
    );
    let long = all.values().filter(|(_, text)| text.chars().count() > 320).count();
    assert!(all.len() >= 50 && 10 * long <= all.len(), "{long} of {} are too long", all.len());
    let text = String::from_iter(
        all.iter().map(|(name, (event, text))| format!("# {name}: {event}\n{text}\n\n")),
    );
    let path = folder().join("alarms.txt");
    if std::env::var_os("HEARTEN_WRITE_FIXTURES").is_some() {
        fs::write(&path, &text).unwrap();
    }
    let expected = fs::read_to_string(path).unwrap();
    text.lines().zip(expected.lines()).for_each(|(found, expected)| assert_eq!(found, expected));
    assert_eq!(text.len(), expected.len());
}
