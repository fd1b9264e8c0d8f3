//! Replays the inputs that real agents have recorded. `tests/faults.md` says how they get into `tests/corpus/watch`.

use crate::{requests::digest, *};
use protocol_types::{
    id::Name,
    time::{Now, Timestamp},
    verdict::Verdict,
};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    sync::LazyLock,
    time::Duration,
};

const ROUNDS_MIN: usize = 300;
const RESTARTS_PER_HOST: usize = 3;

#[derive(Deserialize)]
struct Round {
    name: String,
    is_outage: bool,
    is_harmless: bool,
    /// The times between which a client has kept failing.
    failing: Vec<(u64, u64)>,
    hosts: Vec<Recording>,
}

#[derive(Deserialize)]
struct Recording {
    stored: serde_json::Value,
    /// Each with the milliseconds of both clocks.
    inputs: Vec<(u64, u64, Input)>,
}

/// A regular run of a check, as the watcher has left it.
#[derive(Debug)]
struct Outcome<'a> {
    at: u64,
    check: &'a Name,
    verdict: Verdict,
    is_from_sample: bool,
    has_incident: bool,
    times: Option<Times>,
}

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/corpus/watch")
}

static ROUNDS: LazyLock<Vec<Round>> = LazyLock::new(|| {
    let paths = BTreeSet::from_iter(fs::read_dir(folder()).unwrap().map(|it| it.unwrap().path()));
    let mut all = Vec::new();
    for path in paths.iter().filter(|it| it.extension().is_some_and(|it| it == "zst")) {
        let text =
            String::from_utf8(zstd::decode_all(&fs::read(path).unwrap()[..]).unwrap()).unwrap();
        all.extend(text.lines().map(|line| serde_json::from_str::<Round>(line).unwrap()));
    }
    all
});

impl Recording {
    /// The agent is killed after the outcome with this number. The next one has what it has asked to store.
    fn replay(&self, killed_after: Option<usize>) -> Vec<Outcome<'_>> {
        let (mut watch, mut stored) =
            (Watch::deserialize(&self.stored).unwrap(), self.stored.to_string());
        let (mut outcomes, mut sampled) = (Vec::new(), BTreeMap::<&Name, Health>::new());
        for (at, mono, input) in &self.inputs {
            let now = Now { wall: Timestamp::from_millis(*at), mono: Duration::from_millis(*mono) };
            if let Input::Started { .. } = input {
                watch = serde_json::from_str(&serde_json::to_string(&watch).unwrap()).unwrap();
            }
            let count = outcomes.len();
            if let Input::Checked { check, result } = input {
                // The recorded results of these checks come from the rules of that time.
                let health =
                    sampled.remove(check).filter(|it| match result.kind {
                        CheckKind::Work | CheckKind::Site => true,
                        CheckKind::Program => it.effect().is_some()
                            || result.status
                                == Some(
                                    protocol_types::service_status::ServiceStatus::AnswersWrongly,
                                ),
                        CheckKind::Written
                        | CheckKind::State
                        | CheckKind::Probe
                        | CheckKind::Listener => false,
                    });
                let result = health.as_ref().map_or_else(
                    || result.clone(),
                    |it| CheckResult {
                        verdict: it.verdict(),
                        status: it.status(),
                        is_starting: it.waits(),
                        is_confirming: matches!(it, Health::Confirming(_)),
                        is_absent: matches!(it, Health::Absent(_)),
                        ..result.clone()
                    },
                );
                let (verdict, has_incident) = (result.verdict, result.incident.is_some());
                let held = watch.handle(now, &Input::Checked { check: check.clone(), result });
                let (verdict, times) =
                    (held.map_or(verdict, |it| it.verdict()), watch.times(check, now.wall));
                outcomes.push(Outcome {
                    at: *at,
                    check,
                    verdict,
                    is_from_sample: health.is_some(),
                    has_incident,
                    times,
                });
            } else if let (Some(health), Input::Sampled { check, .. }) =
                (watch.handle(now, input), input)
            {
                sampled.insert(check, health);
            }
            if Some(count) <= killed_after && watch.take_unsaved(now.mono) {
                stored = serde_json::to_string(&watch).unwrap();
            }
            if Some(count) == killed_after && outcomes.len() > count {
                watch = serde_json::from_str(&stored).unwrap();
                watch.handle(now, &Input::Started { has_booted: false });
            }
        }
        outcomes
    }
}

impl Round {
    fn mistake(&self) -> Option<&'static str> {
        let hosts = self.hosts.iter().enumerate();
        let mut all = Vec::from_iter(
            hosts.flat_map(|(host, it)| it.replay(None).into_iter().map(move |it| (host, it))),
        );
        all.sort_by_key(|(_, it)| it.at);
        let (mut failing, mut is_noticed) = (BTreeSet::new(), false);
        for (host, one) in all {
            if one.verdict == Verdict::Fail && one.is_from_sample && self.is_harmless {
                return Some("false failure");
            } else if one.verdict == Verdict::Fail {
                is_noticed |= failing.insert((host, one.check));
            } else if one.verdict == Verdict::Pass
                && failing.remove(&(host, one.check))
                && failing.is_empty()
                && one.has_incident
                && self.failing.iter().any(|(from, to)| (*from..*to).contains(&one.at))
            {
                return Some("early end");
            }
        }
        (self.is_outage && !is_noticed).then_some("missed")
    }
}

#[test]
fn only_the_listed_rounds_are_judged_wrongly() {
    assert!(ROUNDS.len() >= ROUNDS_MIN, "the corpus has only {} rounds", ROUNDS.len());
    let found = BTreeSet::from_iter(
        ROUNDS.iter().filter_map(|it| Some(format!("{}: {}", it.name, it.mistake()?))),
    );
    let list = fs::read_to_string(folder().join("wrong.txt")).unwrap();
    let listed =
        BTreeSet::from_iter(list.lines().filter(|it| !it.starts_with('#')).map(str::to_owned));
    assert!(
        found == listed,
        "now wrong: {:#?}\nnow right: {:#?}",
        &found - &listed,
        &listed - &found
    );
}

/// The undo follows from the times of the last pass and of the first failure. `SEED` chooses other moments.
#[test]
fn restart_of_the_agent_ends_no_outage_and_keeps_its_times() {
    let (seed, mut compared) = (std::env::var("SEED").unwrap_or_default(), 0);
    for (name, host) in ROUNDS
        .iter()
        .filter(|it| !it.is_harmless)
        .flat_map(|it| it.hosts.iter().map(|host| (&it.name, host)))
    {
        let plain = host.replay(None);
        let fails = |it: &Outcome<'_>| it.verdict == Verdict::Fail;
        let Some((first, last)) = plain.iter().position(fails).zip(plain.iter().rposition(fails))
        else {
            continue;
        };
        for number in 0..RESTARTS_PER_HOST {
            let place = first
                + usize::try_from(digest(&format!("{seed} {name} {number}"))).unwrap()
                    % (last + 1 - first);
            let is_open = |it: &Outcome<'_>| {
                fails(it) && it.times.is_some_and(|it| it.failed_at.millis() < plain[place].at)
            };
            for (without, with) in
                plain.iter().zip(host.replay(Some(place))).skip(place).filter(|(it, _)| is_open(it))
            {
                assert!(
                    with.verdict != Verdict::Pass && with.times == without.times,
                    "{name}, after result {place}:\n{without:?}\n{with:?}"
                );
                compared += 1;
            }
        }
    }
    assert!(compared > ROUNDS_MIN, "only {compared} results were compared");
}
