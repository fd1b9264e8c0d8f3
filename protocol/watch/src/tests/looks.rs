//! From the facts of a manager to the finding, and to the repair.

use super::host::{Host, name};
use crate::{
    gate::{Consent, Evidence, Fact, Failure, Wish},
    life::{ContainerRun, End, Exit, Life, Phase, Purpose, ServiceFacts, ServiceRun, UnitRole},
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
    let mut step = Box::new(Step { wish: Wish::Start, heals: false, ..heal_of_a_silent_service() });
    step.facts.phase = Phase::Ended(end);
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

#[test]
fn container_that_writes_a_file_is_busy_for_a_while_unless_a_visitor_waits() {
    for (sign, has_visitors, is_busy) in [
        (Sign::WritesFile, false, true),
        (Sign::WritesFile, true, false),
        (Sign::Computes, false, false),
    ] {
        let mut host = Host::new();
        let (id, check) = (with_container("/docker", &mut host), name("containers:shop"));
        let details = |host: &mut Host| {
            host.check((check.as_str(), CheckKind::State, "shop"), ServiceStatus::AnswersWrongly);
            if host.finding().is_none() {
                host.explain(check.as_str(), Default::default());
            }
            let details = &host.finding().unwrap().details;
            (details.is_searching, details.is_busy_alone)
        };
        assert_eq!(details(&mut host), (false, false));
        let mut step = heal_of_a_silent_service();
        host.tell(&Input::Wished { id: id.clone(), step: step.clone().into() });
        assert_eq!(host.outputs[0], Output::Ask(Ask::Checks(vec![check.clone()])));
        assert_eq!(details(&mut host), (true, false));
        step.evidence.progress =
            Fact::Known(Progress { signs: [sign].into(), has_visitors, ..Progress::default() });
        host.tell(&Input::Wished { id, step: step.into() });
        assert_eq!(details(&mut host), (false, is_busy));
        host.pass(900);
        assert_eq!(details(&mut host), (false, false));
    }
}

/// Only its progress is not known yet.
fn heal_of_a_silent_service() -> Step {
    let (phase, purpose) = (Phase::Running(None), Purpose::Permanent);
    Step {
        wish: Wish::Restart,
        heals: true,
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
            suspension: Fact::Known(None),
            tenants: Fact::Known(None),
            start_risk: Fact::Known(None),
            failure: Fact::Known(Ok(Failure { stall: Stall::Silence, is_spent: false })),
            ..Evidence::default()
        },
    }
}

#[test]
fn crashes_of_an_outage_get_no_warning_after_it() {
    for has_incident in [false, true] {
        let mut host = Host::new();
        host.incident = has_incident.then_some(host.now.wall);
        host.check(("units:app", CheckKind::State, "app"), ServiceStatus::Serving);
        let now = host.now;
        host.watch.change_history(&"app".into(), now, |it| {
            (0..3).for_each(|_| it.expected.crashes.add(now.wall));
        });
        // It may still become a crash loop.
        host.check(("units:app", CheckKind::State, "app"), ServiceStatus::Serving);
        assert!(!host.outputs.iter().any(|it| matches!(it, Output::Act(_))));
        host.pass(120);
        let warns = [host.incident, None].map(|incident| {
            host.incident = incident;
            host.check(("units:app", CheckKind::State, "app"), ServiceStatus::Serving);
            host.outputs.iter().any(|it| matches!(it, Output::Act(Act::WarnOfCrashes { .. })))
        });
        assert_eq!(warns, [!has_incident, false]);
    }
}

#[test]
fn failing_unit_is_only_minor_if_it_is_of_a_package_and_has_no_users() {
    for (facts, expected) in
        [("package", true), ("", false), ("package port", false), ("package containers", false)]
    {
        let role = UnitRole {
            purpose: Purpose::Permanent,
            is_known: false,
            is_custom: false,
            is_of_package: facts.contains("package"),
            file_state: "enabled".to_owned(),
            starts_at_boot: true,
            is_on_demand: false,
            has_port: facts.contains("port"),
            has_guests: true,
            runs_containers: facts.contains("containers"),
            program: None,
        };
        let mut host = Host::new();
        // Its last run has ended before it could listen.
        for role in [role.clone(), UnitRole { has_port: false, ..role }] {
            host.tell(&Input::Lived { id: "app".into(), life: Life::UnitIsUp(role) });
        }
        host.check(("units:app", CheckKind::State, "app"), ServiceStatus::Crashed);
        assert_eq!(host.finding().unwrap().details.serves_only_its_host, expected, "{facts}");
    }
}
