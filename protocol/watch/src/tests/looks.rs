//! From the facts of a manager to the finding, and to the repair.

use super::host::{Host, name};
use crate::{
    gate::{Consent, Evidence, Fact, Wish},
    life::{ContainerRun, End, Exit, Life, Phase, Purpose, ServiceFacts, ServiceRun},
    looks::{ContainerState, ContainerStatus, Look, LostNetwork},
    *,
};
use protocol_changes::{Basis, Diagnosis};
use protocol_types::{report::SharedCause, service_status::ServiceStatus, verdict::Verdict};
use std::time::Duration;

fn with_container(engine: &str, host: &mut Host) -> ServiceId {
    let (id, started) = (ServiceId::container(engine, "shop"), host.now.mono);
    let life = Life::Container(Box::new(ContainerRun {
        run: ServiceRun { id: "a".to_owned(), started, restarts: 0 },
        clean_exits: 0,
        is_stopping: false,
        origin: Some(Default::default()),
        is_permanent: true,
        is_of_project: false,
        listens: false,
    }));
    host.tell(&Input::Lived { id: id.clone(), life });
    host.pass(600);
    id
}

/// An undo runs the checks too.
#[test]
fn result_of_one_run_leaves_the_sample_of_another_one() {
    let (mut host, check, id) = (Host::new(), name("nginx:app"), ServiceId::unit("app"));
    let sample = Sample::Ports(PortSample { open: [80].into(), ..PortSample::default() });
    host.tell(&Input::Sampled { check: check.clone(), id: id.clone(), sample });
    host.check(("nginx:app", CheckKind::Probe, "app"), ServiceStatus::Serving);
    host.tell(&Input::Looked {
        check,
        id,
        look: Look::Bound { has_peers: false, probe: None }.into(),
    });
    assert_eq!(host.finding().unwrap().summary, "app listens on 80");
}

#[test]
fn change_rules_out_a_start_after_the_manager_has_given_up() {
    let is_ruled_out = |restarts| {
        let (mut host, check) = (Host::new(), name("units:app"));
        for restarts in 0..=restarts {
            host.pass(1);
            let run = ServiceRun { id: format!("{restarts}"), started: host.now.mono, restarts };
            host.watch
                .change_history(&"app".into(), host.now, |it| it.record(run, 0, host.now.mono));
        }
        host.check(("units:app", CheckKind::State, "app"), ServiceStatus::Crashed);
        let found = Box::new(Explanation {
            basis: Basis::Proof,
            shared_cause: Some(SharedCause::Service("app".to_owned())),
            diagnosis: Diagnosis { differences: vec![Default::default()], ..Diagnosis::default() },
            ..Explanation::default()
        });
        host.tell(&Input::Searched { check, outcome: Searched::Found { found, was_slow: false } });
        host.finding().is_some_and(|it| it.details.is_broken_by_change)
    };
    assert!(is_ruled_out(5) && !is_ruled_out(0));
}

#[test]
fn container_without_its_network_only_fails_if_a_restart_could_help() {
    let mut host = Host::new();
    let id = with_container("/docker", &mut host);
    for (lost_network, expected) in [
        (None, Verdict::Pass),
        (Some(LostNetwork::OwnerRestarted("vpn".to_owned())), Verdict::Fail),
        (Some(LostNetwork::OwnerRemoved), Verdict::Unknown),
    ] {
        let status = Some(ContainerStatus {
            state: ContainerState::Running,
            exit_code: 0,
            is_out_of_memory: false,
            restart_count: 0,
            is_restarted: true,
            start_error: None,
            was_ended_by_engine: false,
            lost_network,
        });
        let look = Look::ContainerStatus { status, is_watched: true }.into();
        host.tell(&Input::Looked { check: name("containers:shop"), id: id.clone(), look });
        assert!(
            matches!(&host.outputs[0], Output::Finding(it) if it.verdict == expected),
            "{:?}",
            host.outputs
        );
    }
}

#[test]
fn stop_on_one_engine_does_not_hold_the_crash_of_its_namesake_on_another_even_after_a_restart() {
    let mut host = Host::new();
    let ids = ["/docker", "/podman"].map(|it| with_container(it, &mut host));
    host.tell(&Input::Lived { id: ids[0].clone(), life: Life::Stopping });
    host.restart(false);
    let (ran_for, age) = (Duration::from_secs(600), Duration::ZERO);
    let end =
        End { was_requested: Some(false), exit: Exit::Signal, ran_for, was_retried: false, age };
    let (phase, purpose) = (Phase::Ended(end), Purpose::Permanent);
    let step = Box::new(Step {
        wish: Wish::Start,
        heals: false,
        is_for_site: false,
        consent: Consent::None,
        asks_first: false,
        was_paused: false,
        facts: ServiceFacts {
            phase,
            purpose,
            is_masked: false,
            is_disabled: false,
            is_named: false,
        },
        down: None,
        is_started_by_system: false,
        forbids_restart: false,
        evidence: Evidence {
            rivals: Fact::Known(None),
            unloaded: Fact::Known(None),
            ..Evidence::default()
        },
    });
    let acts = ids
        .map(|id| host.watch.handle(host.now, Input::Wished { id, step: step.clone() }).remove(0));
    let stopped = ReasonToAsk::State(life::ServiceState::Stopped);
    assert_eq!(acts, [Act::Decline(stopped), Act::Repair(Wish::Start)].map(Output::Act));
}

#[test]
fn site_is_only_uninstalled_if_the_settings_of_its_server_were_read() {
    let mut host = Host::new();
    let visit = Some(Visit::plain(life::SiteAnswer::Status(200), String::new()));
    let sample =
        Sample::Site(Box::new(SiteSample { server: "nginx".into(), visit, ..Default::default() }));
    host.tell(&Input::Sampled { check: name("sites:http://a"), id: "http://a".into(), sample });
    let gone = [("", ""), ("", "nginx"), ("http://a", "nginx")].map(|(url, server)| {
        host.tell(&Input::SitesListed {
            urls: [url.to_owned()].into(),
            servers: [server.to_owned()].into(),
        });
        host.watch.uninstalled().len()
    });
    assert_eq!(gone, [0, 1, 0]);
}
