//! Which standing approval applies to a step, and what its use changes.

use super::{Identity, Use};
use crate::{
    Ledger,
    incident::{Fact, Incident},
    outcome::Context,
    recent_repairs::HOUR,
};
use protocol_documents::{parse::standing_approval::StandingApproval, repair::repair_kind};
use protocol_types::feature::Feature;
use protocol_types::{
    healing::{RepairClaim, RepairKind},
    id::{IncidentId, PeerId},
    time::Timestamp,
};
use std::fmt;

/// It stands in the timeline where an operator would. No operator can have this name.
pub const STANDING_APPROVER: &str = "a standing approval";

/// So many undos, each within an hour of the last, show that something brings the edit back.
const FIGHT_AFTER: usize = 3;

/// Why a standing approval doesn't apply. The text follows its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Suspension {
    InUse(IncidentId),
    HasNotHelped(IncidentId),
    Fight,
    UsedUp { until: Timestamp },
}

impl fmt::Display for Suspension {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InUse(id) => write!(f, "is in use by {id}"),
            Self::HasNotHelped(id) => write!(f, "is suspended, because it has not helped in {id}"),
            Self::Fight => {
                f.write_str("is suspended, because something keeps bringing the edit back")
            }
            Self::UsedUp { until } => write!(f, "is used up until {until}"),
        }
    }
}

fn identity(approval: &StandingApproval) -> Identity {
    (approval.service.clone(), approval.repair, approval.change, approval.given.clone())
}

/// Those of its own document come first, and then those of the mesh. Each host has its own budget for both.
pub fn standing_approvals_of(
    ledger: &Ledger,
    peer: PeerId,
) -> impl Iterator<Item = &StandingApproval> {
    let host = ledger.roster().member(peer).filter(|_| ledger.has(Feature::Healing));
    let spec = host.and_then(|it| ledger.documents().host(&it.info().name));
    spec.into_iter()
        .flat_map(|it| &it.standing_approvals)
        .chain(&ledger.settings().standing_approvals)
}

fn uses<'a>(ledger: &'a Ledger, peer: PeerId, approval: &StandingApproval) -> Vec<&'a Use> {
    let (all, own) = (ledger.approval_uses.get(&peer), identity(approval));
    all.into_iter().flatten().filter(|it| it.approval == own).collect()
}

/// How much of its budget is spent, and what keeps it from applying.
pub fn usage_of(
    ledger: &Ledger,
    peer: PeerId,
    approval: &StandingApproval,
    at: Timestamp,
) -> (u32, Option<Suspension>) {
    let all = uses(ledger, peer, approval);
    let recent = Vec::from_iter(all.iter().filter(|it| at.since(it.at) < approval.within));
    let spent = u32::try_from(recent.len()).unwrap_or(u32::MAX);
    let is_fight = |row: &[&Use]| row.windows(2).all(|pair| pair[1].at.since(pair[0].at) < HOUR);
    let suspension = if let Some(open) = all.iter().find(|it| !it.has_helped) {
        let incident = ledger.incidents().get(&open.incident);
        Some(
            match incident.is_some_and(|it| {
                !it.state.is_over() && (it.in_flight().is_some() || !it.went_to_a_person())
            }) {
                true => Suspension::InUse(open.incident),
                false => Suspension::HasNotHelped(open.incident),
            },
        )
    } else if approval.repair == RepairKind::Undo && all.windows(FIGHT_AFTER).any(is_fight) {
        Some(Suspension::Fight)
    } else {
        let oldest = recent.first().filter(|_| spent >= approval.times);
        oldest.map(|it| Suspension::UsedUp { until: it.at.plus(approval.within) })
    };
    (spent, suspension)
}

/// The standing approval under which the next step may run now.
pub fn covering_approval<'a>(
    ledger: &'a Ledger,
    incident: &Incident,
    claim: &RepairClaim,
    at: Timestamp,
) -> Option<&'a StandingApproval> {
    let step = incident.next_step().filter(|it| repair_kind(it) == Some(claim.repair.of_step()))?;
    let asked = incident.asked.filter(|it| it.step == incident.next_step_index);
    let (within, peer) = (step.approve.as_ref()?.within, incident.peer);
    standing_approvals_of(ledger, peer).filter(|it| it.covers(claim)).find(|approval| {
        // An attempt that has not begun is assigned again.
        let is_begun = uses(ledger, peer, approval).iter().any(|it| is_of_next_step(it, incident));
        let is_due = approval.if_unanswered.is_none_or(|wait| {
            !incident.is_acknowledged()
                && asked.is_some_and(|it| at.plus(within) >= it.until.plus(wait))
        });
        is_begun || (is_due && usage_of(ledger, peer, approval, at).1.is_none())
    })
}

/// Whether the step has yet to act under this use.
fn is_of_next_step(one: &Use, incident: &Incident) -> bool {
    (one.incident, one.step) == (incident.id, incident.next_step_index)
        && incident.tried_by(one.step).is_empty()
}

/// Call it before the attempt is added.
pub(crate) fn record_use(
    ledger: &mut Ledger,
    context: &Context,
    id: IncidentId,
    claim: &RepairClaim,
) {
    let Some(incident) = ledger.incidents.all.get(&id) else { return };
    let Some(approval) = covering_approval(ledger, incident, claim, context.at) else { return };
    let (peer, step, at) = (incident.peer, incident.next_step_index, context.at);
    if uses(ledger, peer, approval).iter().any(|it| is_of_next_step(it, incident)) {
        return;
    }
    let new = Use { approval: identity(approval), incident: id, step, at, has_helped: false };
    let current = Vec::from_iter(standing_approvals_of(ledger, peer).map(identity));
    ledger.approval_uses.retain(|peer, _| ledger.roster.member(*peer).is_some());
    let own = ledger.approval_uses.entry(peer).or_default();
    own.retain(|it| {
        current.contains(&it.approval)
            && (!it.has_helped || at.since(it.at) < StandingApproval::WITHIN_MAX)
    });
    own.push(new);
    if let Some(incident) = ledger.incidents.all.get_mut(&id) {
        incident.asked = None;
        incident.note(at, context.by, Fact::Approved(step, STANDING_APPROVER.to_owned()));
    }
}

/// A use counts as helpful if its incident ends before anyone has to take over.
pub(crate) fn record_end(ledger: &mut Ledger, id: IncidentId) {
    let is_its_work = |it: &&Incident| !it.went_to_a_person() && !it.has_booted_since_step();
    let Some(incident) = ledger.incidents.all.get(&id).filter(is_its_work) else {
        return;
    };
    let last = incident.last_attempt().map(|it| it.step);
    for one in ledger.approval_uses.get_mut(&incident.peer).into_iter().flatten() {
        one.has_helped |= (one.incident, Some(one.step)) == (id, last);
    }
}

/// The standing approval that this incident has used, unless it was withdrawn since.
pub fn used_approval<'a>(ledger: &'a Ledger, incident: &Incident) -> Option<&'a StandingApproval> {
    let mut all = standing_approvals_of(ledger, incident.peer);
    all.find(|one| uses(ledger, incident.peer, one).iter().any(|it| it.incident == incident.id))
}
