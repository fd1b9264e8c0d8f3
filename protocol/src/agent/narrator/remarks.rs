//! The rare facts of an alarm, and those of an all-clear.

use super::Narrator;
use crate::{
    document::Step,
    explain,
    ledger::standing_approvals::rules::{usage_of, used_approval},
    story::Remark,
    trigger::description::shortened,
    types::id::IncidentId,
};

impl Narrator<'_> {
    pub(super) fn remarks_of_alarm(self, asks: bool) -> Vec<Remark> {
        let (Self { context, incident, .. }, details) = (self, self.details());
        let useless =
            context.ledger.useless_undos(incident.id).filter(|it| it.peer != incident.peer);
        let hosts = Vec::from_iter(useless.map(|it| context.ledger.roster().name(it.peer)));
        let useless = (asks && !hosts.is_empty()).then_some(Remark::UndoWasUseless { hosts });
        let lacks_undo =
            incident.plan.as_ref().is_some_and(|it| !it.steps.iter().any(Step::is_undo));
        let lacks_undo =
            (!asks && details.can_undo && lacks_undo).then_some(Remark::RunbookLacksUndo);
        let left = explain::still_in_effect(incident).filter(|_| !asks).map(Remark::StillInEffect);
        let rare = [useless, lacks_undo, left, details.earlier.map(Remark::Earlier)];
        rare.into_iter().flatten().chain(self.holds()).collect()
    }

    pub(super) fn remarks_of_end(self) -> Vec<Remark> {
        let (ledger, incident) = (&self.context.ledger, self.incident);
        let storm = self.next_storm().map_or(Remark::NeighborsActAgain, Remark::SeeIncident);
        let approval = used_approval(ledger, incident).map(|approval| {
            let (spent, suspension) = usage_of(ledger, incident.peer, approval, self.at);
            let suspension = suspension.map(|it| self.on_clock(it));
            Remark::StandingApprovalUsed {
                spent,
                times: approval.times,
                within: approval.within,
                suspension,
            }
        });
        let storm = incident.trigger.is_storm().then_some(storm);
        storm.into_iter().chain(approval).chain(self.holds()).collect()
    }

    /// The storm that has taken the place of this one.
    pub(super) fn next_storm(self) -> Option<IncidentId> {
        let next = self.context.ledger.cut_off().map(|it| it.storm);
        next.filter(|next| self.incident.trigger.is_storm() && *next != self.incident.id)
    }

    /// The holds of packages that belong to this failure.
    fn holds(self) -> Vec<Remark> {
        let (ledger, packages) = (&self.context.ledger, self.details().packages);
        let holds = ledger.package_holds(ledger.last_at()).filter(|hold| {
            hold.incident == self.incident.id
                || hold.packages.iter().any(|(name, version)| packages.get(name) == Some(version))
        });
        let remarks = holds.filter_map(|hold| {
            Some(Remark::PackagesHeld {
                versions: shortened(hold.packages.iter().map(|(name, it)| format!("{name} {it}"))),
                until: self.on_clock(hold.until),
                package: hold.packages.keys().next()?.clone(),
            })
        });
        remarks.collect()
    }
}
