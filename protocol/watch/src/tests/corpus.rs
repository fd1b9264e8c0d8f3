//! Replays the recordings of real agents.

use super::recordings::{ROUNDS, Recording, Round, folder, pass_on};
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
    time::Duration,
};

const ROUNDS_MIN: usize = 300;
const KILLS_PER_HOST: usize = 20;
const RESTARTS_PER_HOST: usize = 3;

#[derive(Default)]
struct Replay<'a> {
    outcomes: Vec<Outcome<'a>>,
    acts: Vec<(ServiceId, Act)>,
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

impl Recording {
    /// The agent is killed after the outcome with this number. The next one has what it has asked to store.
    fn replay(&self, killed_after: Option<usize>) -> Replay<'_> {
        let (mut watch, mut stored) =
            (Watch::deserialize(&self.stored).unwrap(), self.stored.to_string());
        let (mut replay, mut latest) = (Replay::default(), BTreeMap::new());
        for (at, mono, recorded) in &self.inputs {
            let now = Now { wall: Timestamp::from_millis(*at), mono: Duration::from_millis(*mono) };
            if let Input::Started { .. } = recorded {
                watch = serde_json::from_str(&serde_json::to_string(&watch).unwrap()).unwrap();
            }
            let (count, mut input) = (replay.outcomes.len(), recorded.clone());
            let is_passed_on = pass_on(&mut input, &mut latest);
            let mut reported = None;
            for output in watch.handle(now, input) {
                match (output, recorded) {
                    (Output::Store, _) if Some(count) <= killed_after => {
                        stored = serde_json::to_string(&watch).unwrap();
                    }
                    (
                        Output::Finding(it),
                        Input::Sampled { check, .. } | Input::Looked { check, .. },
                    ) => {
                        latest.insert(check.clone(), *it);
                    }
                    (Output::Finding(it), _) => reported = Some(it.verdict),
                    (Output::Act(act), Input::Wished { id, .. }) => {
                        replay.acts.push((id.clone(), act))
                    }
                    _ => {}
                }
            }
            let Input::Checked { check, result } = recorded else { continue };
            let pending = watch.checks.0[check].latest.pending.as_ref();
            replay.outcomes.push(Outcome {
                at: *at,
                check,
                verdict: reported.or(pending.map(|it| it.finding.verdict)).unwrap(),
                is_from_sample: is_passed_on
                    && matches!(
                        result.kind,
                        CheckKind::Work | CheckKind::Site | CheckKind::Program
                    ),
                has_incident: result.mesh.failure_opened_at.is_some(),
                times: watch.times(check, now.wall),
            });
            if Some(count) == killed_after {
                watch = serde_json::from_str(&stored).unwrap();
                watch.handle(now, Input::Started { has_booted: false });
            }
        }
        replay
    }
}

impl Round {
    fn mistake(&self) -> Option<&'static str> {
        let hosts = self.hosts.iter().enumerate();
        let mut all =
            Vec::from_iter(hosts.flat_map(|(host, it)| {
                it.replay(None).outcomes.into_iter().map(move |it| (host, it))
            }));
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
        let plain = host.replay(None).outcomes;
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
            for (without, with) in plain
                .iter()
                .zip(host.replay(Some(place)).outcomes)
                .skip(place)
                .filter(|(it, _)| is_open(it))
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

fn hosts_with_repairs() -> impl Iterator<Item = (&'static str, &'static Recording)> {
    let hosts = ROUNDS.iter().flat_map(|it| it.hosts.iter().map(|host| (it.name.as_str(), host)));
    hosts.filter(|(_, host)| !host.acts.is_empty())
}

#[test]
fn samples_lead_to_the_repairs_that_have_ended_each_round_right() {
    for (name, host) in hosts_with_repairs() {
        assert_eq!(host.replay(None).acts, host.acts, "{name}");
    }
    let has = |fits: fn(&Act) -> bool| {
        hosts_with_repairs().any(|(_, it)| it.acts.iter().any(|it| fits(&it.1)))
    };
    assert!(
        has(|it| *it == Act::Repair(gate::Wish::Start)) && has(|it| matches!(it, Act::Decline(_)))
    );
}

/// Each result that is no pass is a moment of the kill, and so is the one before it.
#[test]
fn restart_of_the_agent_changes_no_repair() {
    for (name, host) in hosts_with_repairs() {
        let plain = host.replay(None).outcomes;
        let eventful = plain
            .windows(2)
            .enumerate()
            .filter(|(_, it)| it.iter().any(|it| it.verdict != Verdict::Pass));
        for (place, _) in eventful.take(KILLS_PER_HOST) {
            assert_eq!(host.replay(Some(place)).acts, host.acts, "{name}, after result {place}");
        }
    }
}
