//! A host is fenced only if most witnesses agree that nothing there answers, also a moment before.

use crate::common::{
    CALL, Mesh,
    driver::{Driver, Effect},
    id, silent,
};
use protocol::{
    record::{
        ProbeResult::{NoAnswer, Refused, SelfDegraded, Unreachable},
        Record,
    },
    types::{incident_state::IncidentState::Resolved, silence::Silence},
};

fn documents(on: &str) -> String {
    format!(
        "[[runbook]]\nname = 'fence'\non = {{ host = '{on}' }}\n\
         [[runbook.step]]\nname = 'wake'\nby = 'neighbor'\nrun = 'true'\n\
         [[runbook.step]]\nname = 'power'\nfence = {{ agent = 'fence_dummy', action = 'reboot' }}\n{CALL}"
    )
}

#[test]
fn most_witnesses_that_answer_have_to_agree() {
    for (others, is_confirmed) in [
        ([NoAnswer, SelfDegraded, SelfDegraded], false),
        ([NoAnswer, NoAnswer, SelfDegraded], true),
        ([NoAnswer, Unreachable, Unreachable], true),
    ] {
        let mut mesh = Mesh::newest(5, &documents("unreachable"));
        let witnesses: Vec<_> = [(1, NoAnswer)].into_iter().chain((2..).zip(others)).collect();
        let opened = Record::Opened { peer: id(5), trigger: silent(mesh.now, &witnesses) };
        assert_eq!(mesh.apply(1, opened).is_ok(), is_confirmed, "{others:?}");
    }
}

#[test]
fn silence_that_cannot_be_confirmed_is_reported() {
    let mut mesh = Driver::with(5, &documents("unreachable"));
    mesh.lies = [2, 3, 4].map(|witness| (witness, SelfDegraded)).into();
    mesh.kill(5);
    mesh.until("a message", |mesh| !mesh.messages().is_empty());
    assert!(mesh.messages()[0].contains("can't be confirmed"), "{:?}", mesh.messages());
    assert!(mesh.steps().is_empty());
    mesh.restart(5);
    mesh.until_state(1, Resolved);
}

#[test]
fn host_is_probed_again_before_it_is_fenced() {
    for (answers_to, steps) in [(&[][..], 2), (&[1, 2, 3, 4], 1), (&[2, 3, 4], 1)] {
        let mut mesh = Driver::with(5, &documents("unreachable"));
        mesh.effects.insert("wake".to_owned(), Effect::InVain);
        mesh.kill(5);
        mesh.until("the first step runs", |mesh| !mesh.steps().is_empty());
        mesh.lied_about.insert(5);
        mesh.lies = answers_to.iter().map(|witness| (*witness, Refused)).collect();
        mesh.pass(120_000);
        assert_eq!(mesh.steps().len(), steps, "{answers_to:?}");
        let latest = mesh.ledger.incident_store().silence_of(id(5));
        assert_eq!(
            latest.and_then(|one| one.trigger.silence()),
            (steps == 1).then_some(Silence::AgentDown)
        );
    }
}

#[test]
fn runbook_for_a_dead_agent_may_fence_a_host_that_answers() {
    let mut mesh = Driver::with(5, &documents("agent-down"));
    mesh.effects.insert("wake".to_owned(), Effect::InVain);
    mesh.lied_about.insert(5);
    mesh.lies = (1..=4).map(|witness| (witness, Refused)).collect();
    mesh.kill(5);
    mesh.until("it is fenced", |mesh| mesh.steps() == ["wake", "power"]);
}
