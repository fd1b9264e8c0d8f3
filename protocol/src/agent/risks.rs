//! Puts the risks of this host into its report, and lists those of all hosts.

use super::{Agent, context::AgentContext};
use crate::{
    ledger::ignored::Ignored,
    types::{
        id::PeerId,
        risk::{RISKS_MAX, Risk},
    },
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostRisk {
    pub peer: PeerId,
    pub host: String,
    pub risk: Risk,
}

/// Whether a host ignores the risk, or its service.
pub fn is_dismissed(ignored: Ignored<'_>, risk: &Risk) -> bool {
    ignored.names().any(|name| name == risk.subject || name == risk.id.to_string())
}

/// The next report has the most urgent of these.
pub fn report_risks(agent: &mut Agent, risks: &[Risk]) {
    let labels = agent.context.labels();
    let ignored = agent.context.ignored(&agent.context.info.name, &labels);
    let wanted = risks.iter().filter(|it| !is_dismissed(ignored, it));
    let mut risks = Vec::from_iter(wanted.map(Risk::bounded));
    risks.sort_by_key(|it| (!it.is_near, it.kind));
    risks.truncate(RISKS_MAX);
    if agent.context.risks.as_ref() != Some(&risks) {
        agent.context.risks = Some(risks);
        agent.published.1 = true;
    }
}

/// For the letter.
pub fn report_latest_change(agent: &mut Agent, at: Option<crate::types::time::Timestamp>) {
    agent.published.1 |= std::mem::replace(&mut agent.context.changed_at, at) != at;
}

/// Leaves out silent hosts. The most urgent risks come first.
pub fn known_risks(context: &AgentContext) -> Vec<HostRisk> {
    let mut all = Vec::new();
    for (peer, member) in context.ledger.roster().running() {
        let is_heard = peer == context.info.id || context.view.is_alive(peer) != Some(false);
        let reported = context.view.risks(peer).filter(|_| is_heard).unwrap_or_default();
        let ignored = context.ignored(&member.info().name, &member.labels);
        let risks = reported.iter().take(RISKS_MAX).filter(|it| !is_dismissed(ignored, it));
        all.extend(risks.map(|it| HostRisk {
            peer,
            host: member.info().name.to_string(),
            risk: it.bounded(),
        }));
    }
    all.sort_by_cached_key(|it| (!it.risk.is_near, it.risk.kind, it.risk.id, it.host.clone()));
    all
}

/// Whether this host may test the settings of its services.
pub const fn may_run_programs(agent: &Agent) -> bool {
    !agent.context.policy.observe_only
}
