//! What a mesh still does while it has hosts from before the previous release.
//!
//! Its reports lack the facts that make a restart safe. So it only notifies people, and starts services that don't run.

use crate::{Ledger, incident::Incident};
use protocol_documents::{By, Probe, Runbook};
use protocol_records::Trigger;
use protocol_types::{
    outcome::Part,
    peer_info::PeerInfo,
    refusal::{Prohibition, REPAIRS_ARE_OFF, Refusal},
    verdict::Verdict,
};

const NAMED_MAX: usize = 5;

impl Ledger {
    /// The hosts that keep the mesh in an outdated format, whether they run or not.
    pub fn old_hosts(&self) -> impl Iterator<Item = &PeerInfo> {
        let members = self.format.is_outdated().then(|| self.roster.members());
        let infos = members.into_iter().flatten().map(|(_, member)| member.info());
        infos.filter(|info| info.run.format.is_outdated())
    }

    pub fn old_hosts_warning(&self) -> Option<String> {
        let mut names = Vec::from_iter(self.old_hosts().map(|info| info.name.as_str()));
        names.sort_unstable();
        let more = match names.len().saturating_sub(NAMED_MAX) {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        names.truncate(NAMED_MAX);
        (!names.is_empty()).then(|| {
            format!("{REPAIRS_ARE_OFF}, until you upgrade or remove {}{more}", names.join(", "))
        })
    }

    /// Whether the next step may run. Workers follow an old leader, which would answer a refusal with a more drastic step.
    pub fn check_old_hosts(&self, incident: &Incident) -> Result<(), Refusal> {
        let acts = incident.next_part == Part::Act
            && incident.next_step().is_some_and(|step| step.tells().is_none())
            && incident.plan.as_ref().is_some_and(Runbook::acts);
        // A sequence or a ladder that stops half-way leaves its hosts drained.
        let has_begun = incident.is_staged() && !incident.attempts.is_empty();
        let is_allowed = !self.format.is_outdated()
            || !acts
            || has_begun
            || matches!(incident.trigger, Trigger::Operator { .. })
            || (incident.next_step_index == 0 && self.begins_with_start(incident));
        is_allowed.then_some(()).ok_or(Refusal::Forbidden { why: Prohibition::OldHosts })
    }

    /// Runbooks from before format 7 have no start of their own. Their check says that the service doesn't run.
    fn begins_with_start(&self, incident: &Incident) -> bool {
        let Trigger::Check { check, verdict: Verdict::Fail, .. } = &incident.trigger else {
            return false;
        };
        let is_about_running = self.check_for(incident.peer, &check.base()).is_some_and(|it| {
            matches!(it.probe, Probe::Unit(_) | Probe::Process(_) | Probe::Container(_))
        });
        let is_own_command = incident.step(0).is_some_and(|step| {
            step.by == By::Affected && !step.is_built_in_repair() && !step.reboot
        });
        incident.plan.as_ref().is_some_and(Runbook::starts_after_a_crash)
            || (is_about_running && is_own_command && !incident.is_staged())
    }
}
