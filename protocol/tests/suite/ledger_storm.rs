//! The storm brake in the ledger: too many silent hosts engage it under any leader, and calm or an
//! operator releases it.

use crate::common::{Mesh, id, name, silent};
use protocol::{
    ledger::incident::NotificationKind,
    record::{ProbeResult, Record, StormCause, Trigger, operator_command::Action},
    types::{
        id::{IncidentId, PeerId},
        incident_state::IncidentState,
        outcome::Outcome,
        refusal::Refusal,
        time::Timestamp,
    },
};

/// Opens a silence of peer `n`, seen by the leader (peer 1) and two other witnesses.
fn fall(mesh: &mut Mesh, n: u64, witnesses: [u64; 2]) -> IncidentId {
    let [first, second] = witnesses;
    let trigger = silent(
        mesh.now,
        &[
            (1, ProbeResult::NoAnswer),
            (first, ProbeResult::NoAnswer),
            (second, ProbeResult::NoAnswer),
        ],
    );
    mesh.opened(n, trigger)
}

/// Ten hosts in three zones. Four of them fall silent, one per second.
fn four_of_ten() -> (Mesh, Vec<IncidentId>) {
    let mut mesh = Mesh::ready(10);
    let fallen = [7, 8, 9, 10].map(|n| {
        mesh.wait(1);
        fall(&mut mesh, n, [2, 3])
    });
    (mesh, fallen.to_vec())
}

fn storm(mesh: &Mesh, peers: &[u64]) -> Trigger {
    let silent: Vec<PeerId> = peers.iter().map(|n| id(*n)).collect();
    Trigger::Storm {
        silent,
        zone: None,
        cause: StormCause::Network,
        since: Timestamp::from_millis(mesh.now),
    }
}

fn word(refusal: &Refusal) -> &'static str {
    refusal.word()
}

#[test]
fn too_many_silent_hosts_engage_the_storm_brake() {
    let mut mesh = Mesh::ready(10);
    for n in [8, 9] {
        fall(&mut mesh, n, [2, 3]);
    }
    let third = fall(&mut mesh, 10, [2, 3]);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none(), "3 of 10 are 30 %");
    // A leader that ignores the storm can still assign the third repair, but none after the fourth
    // silence.
    mesh.assign(third, 4);
    let fourth = fall(&mut mesh, 7, [2, 3]);
    let refusal = mesh.assign_refused(fourth, 4);
    assert!(
        matches!(refusal, Refusal::StormBrake { silent: 4, since, until }
            if since.millis() == mesh.now && until.millis() == mesh.now + 300_000),
        "{refusal:?}"
    );
    assert_eq!(word(&refusal), "storm-brake");
}

#[test]
fn silences_outside_the_time_window_are_not_a_storm() {
    let mut mesh = Mesh::ready(10);
    for n in [7, 8, 9, 10] {
        fall(&mut mesh, n, [2, 3]);
        mesh.wait(31);
    }
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none());
    let mut mesh = Mesh::ready(10);
    for n in [7, 8, 9, 10] {
        fall(&mut mesh, n, [2, 3]);
        mesh.wait(19);
    }
    assert!(
        mesh.ledger.whole().expect("not a slice").brake().is_some(),
        "the same four within 57 seconds"
    );
}

#[test]
fn two_of_five_silent_hosts_are_not_a_storm_but_three_are() {
    let mut mesh = Mesh::ready(5);
    // These hosts are in two zones, so that no zone is silent as a whole.
    fall(&mut mesh, 5, [2, 3]);
    fall(&mut mesh, 4, [2, 3]);
    assert!(
        mesh.ledger.whole().expect("not a slice").brake().is_none(),
        "40 %, but at least 3 have to be"
    );
    let trigger = silent(mesh.now, &[(1, ProbeResult::NoAnswer), (2, ProbeResult::NoAnswer)]);
    mesh.opened(3, trigger);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_some());
}

#[test]
fn silent_zone_is_a_storm_only_with_at_least_two_hosts() {
    // Of 8 hosts, only 3 and 6 are in zone a.
    let mut mesh = Mesh::ready(8);
    fall(&mut mesh, 3, [2, 4]);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none());
    fall(&mut mesh, 6, [2, 4]);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_some());
    // Of 4 hosts, only 3 is in zone a.
    let mut mesh = Mesh::ready(4);
    fall(&mut mesh, 3, [2, 4]);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none());
}

#[test]
fn storm_notifies_once_instead_of_once_per_silent_host() {
    let (mut mesh, fallen) = four_of_ten();
    let trigger = storm(&mesh, &[7, 8, 9, 10]);
    let opened = mesh.opened(1, trigger);
    let incident = mesh.incident(opened);
    assert_eq!(incident.state, IncidentState::HandedOver);
    let answer: Vec<_> = incident.notices.iter().map(|n| (n.notifier.clone(), n.news)).collect();
    assert_eq!(answer, [(name("ops"), NotificationKind::Called)]);
    assert_eq!(mesh.ledger.notices_due().count(), 1, "and it is due");
    // During a storm, the ledger also refuses other ways to notify a person about a single host.
    let incident = fallen[0];
    let reason = "at its end".to_owned();
    assert_eq!(word(&mesh.refused(1, Record::HandedOver { incident, reason })), "storm-brake");
    let refusal = Refusal::UnknownOutcome { incident, attempt: 1 };
    assert_eq!(
        word(&mesh.refused(1, Record::Held { incident, refusal, edit: None })),
        "storm-brake"
    );
    let refusal =
        Refusal::StormBrake { since: Timestamp::default(), silent: 4, until: Timestamp::default() };
    mesh.done(1, Record::Held { incident, refusal, edit: None });
    assert_eq!(mesh.ledger.notices_due().count(), 1);
    // Only one storm can be open at a time.
    let trigger = storm(&mesh, &[7, 8, 9, 10]);
    let again = mesh.refused(1, Record::Opened { peer: id(1), trigger });
    assert_eq!(again, Refusal::AlreadyOpen { incident: opened });
}

#[test]
fn notify_step_waits_until_the_storm_is_over() {
    let mut mesh = Mesh::ready(10);
    let first = fall(&mut mesh, 7, [2, 3]);
    mesh.climb(first, 4, Outcome::Failed);
    for n in [8, 9, 10] {
        fall(&mut mesh, n, [2, 3]);
    }
    let call = Record::Called { incident: first, step: 1 };
    assert_eq!(word(&mesh.refused(1, call.clone())), "storm-brake");
    mesh.order(Action::Unfreeze).expect("unfrozen");
    mesh.done(1, call);
    assert_eq!(mesh.ledger.notices_due().count(), 1);
}

#[test]
fn leader_can_declare_a_storm_only_with_enough_silent_hosts() {
    let mut mesh = Mesh::ready(10);
    let first = fall(&mut mesh, 7, [2, 3]);
    let opened =
        |mesh: &Mesh, peers: &[u64]| Record::Opened { peer: id(1), trigger: storm(mesh, peers) };
    let few = opened(&mesh, &[7, 8, 9]);
    assert_eq!(mesh.refused(1, few), Refusal::NoStorm { silent: 3, of: 10 });
    // Unknown hosts do not count.
    let strangers = opened(&mesh, &[7, 8, 9, 77, 78, 79]);
    assert_eq!(mesh.refused(1, strangers), Refusal::NoStorm { silent: 3, of: 10 });
    let about_another = Record::Opened { peer: id(2), trigger: storm(&mesh, &[7, 8, 9, 10]) };
    assert_eq!(word(&mesh.refused(1, about_another)), "not-allowed");
    let enough = opened(&mesh, &[7, 8, 9, 10]);
    mesh.done(1, enough);
    assert_eq!(word(&mesh.assign_refused(first, 4)), "storm-brake");
}

#[test]
fn leader_can_declare_a_storm_if_half_of_the_mesh_is_silent() {
    let mut mesh = Mesh::ready(4);
    let one = Record::Opened { peer: id(1), trigger: storm(&mesh, &[4]) };
    assert_eq!(mesh.refused(1, one), Refusal::NoStorm { silent: 1, of: 4 });
    // 2 of 4 hosts in different zones are fewer than the 3 that a storm usually needs.
    let two = Record::Opened { peer: id(1), trigger: storm(&mesh, &[3, 4]) };
    mesh.done(1, two);
}

#[test]
fn likely_storm_cause_is_the_zone_the_leader_or_the_network() {
    let mesh = Mesh::ready(9);
    let cause = |peers: &[u64]| mesh.ledger.likely_cause(&peers.iter().map(|n| id(*n)).collect());
    assert_eq!(cause(&[3, 6, 9]), (StormCause::Zone, Some("a".to_owned())));
    assert_eq!(cause(&[2, 3, 6, 9]), (StormCause::Network, None));
    assert_eq!(cause(&[2, 3, 5, 7]), (StormCause::Network, None));
    assert_eq!(cause(&[2, 3, 5, 7, 8]), (StormCause::Leader, None));
}

#[test]
fn storm_brake_is_released_only_after_a_calm_period() {
    let (mut mesh, fallen) = four_of_ten();
    mesh.documents("[limits]\nat_once = 2").expect("valid");
    let trigger = storm(&mesh, &[7, 8, 9, 10]);
    let incident = mesh.opened(1, trigger);
    let over = || Record::Resolved { incident, reason: "calm".to_owned() };
    mesh.wait(200);
    fall(&mut mesh, 6, [2, 3]);
    mesh.wait(299);
    assert_eq!(word(&mesh.refused(1, over())), "storm-brake");
    mesh.wait(1);
    mesh.done(1, over());
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none());
    // The waiting repairs continue within the usual limits.
    mesh.assign(fallen[0], 4);
}

#[test]
fn unfreeze_releases_the_storm_brake_and_resets_the_count() {
    let (mut mesh, fallen) = four_of_ten();
    let trigger = storm(&mesh, &[7, 8, 9, 10]);
    let opened = mesh.opened(1, trigger);
    mesh.order(Action::Unfreeze).expect("without a freeze");
    assert_eq!(mesh.incident(opened).state, IncidentState::Resolved);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none());
    mesh.assign(fallen[0], 4);
    mesh.wait(1);
    fall(&mut mesh, 6, [2, 3]);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none(), "one after the unfreeze");
    // Three of ten hosts are still below the limit. The fourth makes it a storm.
    for n in [5, 4] {
        fall(&mut mesh, n, [2, 3]);
        assert!(mesh.ledger.whole().expect("not a slice").brake().is_none());
    }
    let trigger = silent(mesh.now, &[(1, ProbeResult::NoAnswer), (2, ProbeResult::NoAnswer)]);
    mesh.opened(3, trigger);
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_some());
}

#[test]
fn closing_the_storm_incident_releases_the_storm_brake() {
    let (mut mesh, fallen) = four_of_ten();
    let trigger = storm(&mesh, &[7, 8, 9, 10]);
    let incident = mesh.opened(1, trigger);
    let reason = "the switch is back".to_owned();
    mesh.order(Action::Close { incident, reason }).expect("closed");
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_none());
    mesh.assign(fallen[0], 4);
}

#[test]
fn storm_does_not_block_check_repairs_or_operator_orders() {
    let (mut mesh, _) = four_of_ten();
    mesh.documents("[limits]\nat_once = 2").expect("valid");
    assert!(mesh.ledger.whole().expect("not a slice").brake().is_some());
    let check = mesh.open(2);
    mesh.assign(check, 2);
    let reason = "I have looked".to_owned();
    let order = Action::RunRunbook { runbook: name("rescue"), peer: id(7), reason };
    mesh.order(order).expect("a person decides");
    let ordered = mesh.ledger.open_incidents().last().expect("opened").id;
    mesh.assign(ordered, 4);
}

#[test]
fn storm_threshold_and_calm_period_are_configurable() {
    let mut mesh = Mesh::ready(10);
    let settings =
        "[mesh]\nstorm_share_percent = 50\nstorm_window = \"10s\"\nstorm_calm = \"20s\"\n";
    mesh.documents(settings).expect("valid");
    for n in [7, 8, 9, 10, 6] {
        fall(&mut mesh, n, [2, 3]);
    }
    assert!(
        mesh.ledger.whole().expect("not a slice").brake().is_none(),
        "half is not more than half"
    );
    fall(&mut mesh, 5, [2, 3]);
    let calm_at = mesh.ledger.whole().expect("not a slice").calm_at().expect("engaged");
    assert_eq!(calm_at.millis(), mesh.now + 20_000);
}
