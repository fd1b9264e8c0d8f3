//! What is wrong according to the simulation, and which incidents can be about it.

use super::Observed;
use crate::invariants::invariant::is_there;
use crate::invariants::observation::whole;
use protocol::{
    document::{Check, Quiet},
    ledger::incident::{Fact, Incident},
    record::{Trigger, Unhandled},
    types::{
        id::{Name, PeerId},
        incident_state::IncidentState,
    },
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Problem {
    Check(PeerId, Name),
    Silence(PeerId),
    Job(String),
}

/// Returns everything that is wrong now, except for checks that another failing check explains,
/// and problems outside their service hours.
pub(super) fn problems(world: &dyn Observed) -> Vec<Problem> {
    let ledger = world.truth();
    let ailing = world.ailing();
    let is_explained = |peer: PeerId, check: &Name| {
        let check = ledger.documents().check(check);
        check.is_some_and(|check| {
            check.depends_on.iter().any(|parent| ailing.contains(&(peer, parent.clone())))
        })
    };
    let documents = ledger.documents();
    let is_closed = |check: &Check| documents.reopens_at(check, world.now()).is_some();
    let checks = ailing
        .iter()
        .filter(|(_, check)| !documents.check(check).is_some_and(is_closed))
        // One host that sees a failure is no problem for a check with `from`.
        .filter(|(_, check)| documents.check(check).is_none_or(|it| it.from.is_none()))
        .filter(|(peer, check)| is_there(world, *peer) && !is_explained(*peer, check))
        .map(|(peer, check)| Problem::Check(*peer, check.clone()));
    let lone = world.lone_host();
    let is_silent = |peer: &&PeerId| {
        (!world.runs(**peer) || (lone == Some(**peer) && ledger.roster().is_running(**peer)))
            && ledger.roster().member(**peer).is_some()
    };
    let silent = world.peers().iter().filter(is_silent).map(|peer| Problem::Silence(*peer));
    let missed =
        whole(ledger).job_store().jobs().filter(|job| job.trouble.is_some()).filter(|job| {
            !documents.checks().any(|check| job.is_watched_by(check) && is_closed(check))
        });
    checks.chain(silent).chain(missed.map(|job| Problem::Job(job.name.clone()))).collect()
}

/// Returns the incidents that can be about a problem, oldest first.
pub(super) fn incidents<'w>(
    world: &'w dyn Observed,
    problem: &'w Problem,
) -> impl Iterator<Item = &'w Incident> {
    let is_about = move |incident: &&Incident| match (problem, &incident.trigger) {
        // A ladder may repair anything. When it has stopped, people only know what it names.
        (Problem::Check(peer, check), Trigger::Ladder { failing, .. }) => {
            incident.state != IncidentState::HandedOver
                || failing.iter().any(|one| one.peer == *peer && one.check == *check)
        }
        (Problem::Silence(_), Trigger::Ladder { .. }) => {
            incident.state != IncidentState::HandedOver
        }
        (Problem::Check(peer, check), trigger) => {
            incident.peer == *peer && trigger.check() == Some(check)
        }
        (
            Problem::Silence(peer),
            Trigger::Silent { .. } | Trigger::Unhandled { problem: Unhandled::Silence, .. },
        ) => incident.peer == *peer,
        (Problem::Silence(peer), Trigger::Storm { silent, .. }) => silent.contains(peer),
        (Problem::Job(name), Trigger::Job { job, .. }) => job == name,
        (Problem::Silence(_) | Problem::Job(_), _) => false,
    };
    // A repair without a quorum can be closed, although no operator has seen the problem.
    let is_local = |one: &Incident| one.timeline.iter().any(|line| line.fact == Fact::Merged);
    world.truth().incidents().values().filter(is_about).filter(move |one| !is_local(one))
}

pub(super) fn is_under_maintenance(world: &dyn Observed, problem: &Problem) -> bool {
    let ledger = world.truth();
    let covers = |peer: PeerId| {
        let member = ledger.roster().member(peer);
        member.is_some_and(|it| ledger.maintenance((peer, &it.labels), world.now()).is_some())
    };
    match problem {
        Problem::Check(peer, _) | Problem::Silence(peer) => covers(*peer),
        // A job can belong to any host.
        Problem::Job(_) => world.peers().iter().any(|peer| covers(*peer)),
    }
}

/// Whether no notifications can be expected: there is no notifier, or an operator has set quiet
/// hours.
pub(super) fn is_quiet(world: &dyn Observed) -> bool {
    let documents = world.truth().documents();
    let is_quiet = |quiet: &Quiet| quiet.when.covers(world.now()).is_some();
    let mut quiet = documents.notifiers().filter_map(|notifier| notifier.policy.quiet.as_ref());
    !documents.has_notifiers() || quiet.any(is_quiet)
}

pub(super) fn shown(world: &dyn Observed, problem: &Problem) -> String {
    match problem {
        Problem::Check(peer, check) => format!("check {check} on {}", world.name(*peer)),
        Problem::Silence(peer) => format!("the silence of {}", world.name(*peer)),
        Problem::Job(job) => format!("job {job}"),
    }
}
