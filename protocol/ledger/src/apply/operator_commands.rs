//! Applies the signed orders of operators, such as freeze, approve and close.

use crate::{
    Freeze, Ledger, MaintenanceWindow, Token, alert_silences, alerts,
    apply::{approvals, incident_closing, reviews},
    changes::Signer,
    clock_correction,
    incident::ApprovalRequest,
    outcome::{Context, Effect, Outcome},
    package_holds, pauses, renames, shared_undos, storm_brake,
};
use protocol_documents::Selector;
use protocol_formats::orders;
use protocol_records::{
    Trigger,
    operator_command::{Action, Approval, SignedOrder},
};
use protocol_types::{
    feature::Feature,
    refusal::{Prohibition, Violation},
};
use protocol_types::{
    id::{IncidentId, Name, PeerId},
    operators::Scope,
    refusal::Refusal,
};

pub const REASON_BYTES_MAX: usize = 1_000;

/// The ledger remembers each order until it expires.
const BROWSER_ORDER_LIFETIME: std::time::Duration = std::time::Duration::from_secs(600);

impl Ledger {
    /// The hosts that an incident concerns. That can be more than its own host.
    pub fn scope_of_incident(&self, incident: IncidentId) -> Scope {
        scope_of(self, &Action::Acknowledge { incident })
    }
}

pub(crate) fn order(ledger: &mut Ledger, context: &Context, signed: &SignedOrder) -> Outcome {
    let mesh = ledger.mesh.as_ref().ok_or(Refusal::NotFounded)?;
    mesh.check_order(signed, &scope_of(ledger, &signed.order.action))?;
    let order = &signed.order;
    if context.at > order.expires {
        return Err(Refusal::OrderExpired { expired: order.expires });
    }
    if ledger.spent_orders.contains_key(&order.nonce)
        || clock_correction::rules::was_spent_before_correction(ledger, order)
    {
        return Err(Refusal::OrderSpent);
    }
    reviews::check_not_closed(ledger, &order.signed_bytes(), context.at)?;
    reviews::check_nonce_is_free(ledger, order)?;
    let mut signer = mesh.signer(signed.signature.key);
    if ledger.has(Feature::FleetCommands) {
        signer.name =
            mesh.first_browser_of(&signer.name).map_or(signer.name.clone(), Name::to_string);
    }
    if signer.is_browser && order.expires.since(context.at) > BROWSER_ORDER_LIFETIME {
        let why = Violation::LongBrowserOrder;
        return Err(Refusal::NotAllowed { by: context.by, why });
    }
    let effect = carry_out(ledger, context, signed, &signer)?;
    reviews::complete_proposal(ledger, &order.signed_bytes());
    // An expired order is refused anyway, so its nonce can be dropped.
    ledger.spent_orders.retain(|_, expires| *expires >= context.at);
    ledger.spent_orders.insert(order.nonce, order.expires);
    Ok(effect)
}

/// The hosts that an order affects.
pub(crate) fn scope_of(ledger: &Ledger, action: &Action) -> Scope {
    let host = |peer: &PeerId| {
        ledger.roster.member(*peer).map_or(Scope::MESH, |member| Scope(member.labels.clone()))
    };
    let hosts = |peers: &[PeerId], selector: &Selector| {
        peers.iter().map(host).reduce(Scope::union).unwrap_or_else(|| selector.scope())
    };
    let window = |name| ledger.windows.get(name).map(|one| hosts(&one.peers, &one.selector));
    if let Some(approval) = orders::approval(action)
        && approval.shared_edit().is_some()
        && let Some(shared) = ledger.undo_up_to(approval.incident, ledger.last_at)
    {
        let all = shared.incidents().map(|it| ledger.scope_of_incident(it.id));
        return all.reduce(Scope::union).unwrap_or(Scope::MESH);
    }
    let scope = match action {
        Action::Close { incident, .. }
        | Action::Approve { incident }
        | Action::ApproveRequest { incident, .. }
        | Action::ApproveStep(Approval { incident, .. })
        | Action::Deny { incident, .. }
        | Action::ReadEvidence { incident, .. }
        | Action::Acknowledge { incident } => {
            // Ladders, groups, storms, notifiers and votes concern more than one host.
            let about_host = ledger.incidents.all.get(incident).filter(|one| {
                one.ladder().is_none()
                    && crate::shared_check::spec_of_others(ledger, one).is_none()
                    && (one.plan.is_some()
                        || matches!(
                            one.trigger,
                            Trigger::Check { .. } | Trigger::Job { .. } | Trigger::Silent { .. }
                        ))
            });
            about_host.map(|one| host(&one.peer))
        }
        Action::PauseRepairs { peer, .. } | Action::RunRunbook { peer, .. } => Some(host(peer)),
        Action::StartMaintenance { name, peers, selector, .. } => {
            Some(window(name).into_iter().fold(hosts(peers, selector), Scope::union))
        }
        Action::EndMaintenance { name } => window(name),
        Action::RejectProposal { proposal, .. } => {
            ledger.proposals.get(proposal).map(|open| ledger.scope_of(&open.proposal))
        }
        Action::CreateToken(_)
        | Action::RemovePeer { .. }
        | Action::Upgrade(_)
        | Action::Freeze { .. }
        | Action::Unfreeze
        | Action::AllowRemote { .. }
        | Action::RenameHost { .. }
        | Action::ExtendHold { .. }
        | Action::LiftHold { .. }
        | Action::EndAlert { .. } => None,
    };
    scope.unwrap_or(Scope::MESH)
}

pub(super) fn carry_out(
    ledger: &mut Ledger,
    context: &Context,
    signed: &SignedOrder,
    operator: &Signer,
) -> Outcome {
    match &signed.order.action {
        Action::CreateToken(grant) => {
            // A used token is remembered until it expires, so that its refusal can say so.
            ledger.tokens.retain(|_, token| token.grant.expires >= context.at);
            let token = Token { grant: grant.clone(), order: signed.clone(), used: 0 };
            ledger.tokens.insert(grant.id, token);
            Ok(Effect::Done)
        }
        Action::RemovePeer { peer } => ledger.roster.remove(context.at, *peer),
        Action::Freeze { reason } => {
            let reason = bounded(reason)?;
            // The first freeze keeps its reason. A second one changes nothing.
            ledger.frozen.get_or_insert(Freeze { since: context.at, reason });
            Ok(Effect::Done)
        }
        Action::Unfreeze => {
            ledger.frozen = None;
            storm_brake::apply::unfreeze_the_brake(ledger, context);
            Ok(Effect::Done)
        }
        Action::Close { incident, reason } => {
            let reason = bounded(reason)?;
            incident_closing::close(ledger, context, *incident, &reason)
        }
        Action::Approve { incident } => {
            ledger.incidents.approve(context, *incident, operator, signed)
        }
        action @ (Action::ApproveRequest { reason, .. }
        | Action::ApproveStep(Approval { reason, .. })) => {
            bounded(reason)?;
            let approval = orders::approval(action).unwrap_or_else(|| unreachable!("it is one"));
            bounded(approval.change.as_deref().unwrap_or_default())?;
            approve(ledger, context, approval, (operator, signed))
        }
        Action::Deny { incident, reason } => {
            let reason = bounded(reason)?;
            let denied = ledger.incidents.deny(context, *incident, operator, &reason);
            denied.inspect(|_| shared_undos::rules::leave_host_out(ledger, *incident))
        }
        Action::Acknowledge { incident } => {
            ledger.incidents.acknowledge(context, *incident, operator)
        }
        Action::ExtendHold { hold, until, reason } => {
            bounded(reason)?;
            let unknown = || Refusal::UnknownMaintenance { name: orders::name_of_hold(*hold) };
            package_holds::rules::extend(ledger, *hold, *until).ok_or_else(unknown)
        }
        Action::LiftHold { hold } => {
            let unknown = || Refusal::UnknownMaintenance { name: orders::name_of_hold(*hold) };
            package_holds::rules::lift(ledger, *hold, context.at).ok_or_else(unknown)
        }
        Action::StartMaintenance { name, peers, selector, until, .. }
            if peers.is_empty()
                && ledger.has(Feature::LastingGuards)
                && *selector == orders::extension() =>
        {
            orders::hold_named(name.as_str())
                .and_then(|hold| package_holds::rules::extend(ledger, hold, *until))
                .ok_or_else(|| Refusal::UnknownMaintenance { name: name.clone() })
        }
        Action::StartMaintenance { name, peers, selector, until, reason } => {
            let window = MaintenanceWindow {
                peers: peers.clone(),
                selector: selector.clone(),
                since: context.at,
                until: *until,
                reason: bounded(reason)?,
            };
            ledger.windows.retain(|_, window| window.until > context.at);
            ledger.windows.insert(name.clone(), window);
            Ok(Effect::Done)
        }
        Action::EndMaintenance { name } => match ledger.windows.remove(name) {
            Some(_) => Ok(Effect::Done),
            None if alert_silences::apply::end_silence(ledger, name, context.at) => {
                Ok(Effect::Done)
            }
            None => orders::hold_named(name.as_str())
                .and_then(|hold| package_holds::rules::lift(ledger, hold, context.at))
                .ok_or_else(|| Refusal::UnknownMaintenance { name: name.clone() }),
        },
        Action::RunRunbook { runbook, peer, reason } => {
            let reason = bounded(reason)?;
            approvals::run_runbook(ledger, context, runbook, *peer, &reason)
        }
        Action::EndAlert { alert, reason } => {
            let reason = bounded(reason)?;
            alerts::apply::end_alert(ledger, context, *alert, &operator.name, &reason)
        }
        Action::Upgrade(_) => {
            ledger.approved_upgrade = Some(signed.clone());
            Ok(Effect::Done)
        }
        Action::RejectProposal { proposal, reason } => {
            reviews::reject(ledger, proposal, operator, bounded(reason)?)
        }
        Action::AllowRemote { operator, is_allowed } => allow_remote(ledger, operator, *is_allowed),
        Action::RenameHost { peer, name } => renames::rename(ledger, *peer, name, signed),
        Action::PauseRepairs { peer, lasts, reason } => {
            pauses::rules::pause_by_order(ledger, context, *peer, *lasts, reason)
        }
        Action::ReadEvidence { incident, .. } => {
            ledger.incidents.known(*incident).map(|_| Effect::Done)
        }
    }
}

fn approve(
    ledger: &mut Ledger,
    context: &Context,
    approval: Approval,
    (operator, signed): (&Signer, &SignedOrder),
) -> Outcome {
    let is_shared = approval.shared_edit().is_some();
    let Approval { incident, runbook, host, step, until, .. } = approval;
    let seen = ApprovalRequest { step, until };
    let known = ledger.incidents.known(incident)?;
    if known.asked != Some(seen)
        || known.plan.as_ref().is_none_or(|plan| plan.name != runbook)
        || ledger.roster.name(known.peer) != host
    {
        let why = "this request is no longer open; look at the incident again".to_owned();
        return Err(Refusal::WrongState { incident, why });
    }
    if is_shared && ledger.undo_question(incident).is_some() {
        return approvals::approve_shared(ledger, context, incident, operator, signed);
    }
    ledger.incidents.approve(context, incident, operator, signed)
}

fn allow_remote(ledger: &mut Ledger, operator: &Name, is_allowed: bool) -> Outcome {
    if !ledger.mesh.as_ref().is_some_and(|mesh| mesh.operators().operators.contains_key(operator)) {
        let why = Prohibition::UnknownOperator { name: operator.clone() };
        return Err(Refusal::Forbidden { why });
    }
    if is_allowed {
        ledger.remote_operators.insert(operator.clone());
    } else {
        ledger.remote_operators.remove(operator);
    }
    Ok(Effect::Done)
}

fn bounded(reason: &str) -> Result<String, Refusal> {
    if reason.len() > REASON_BYTES_MAX {
        return Err(Refusal::too_large("the reason", REASON_BYTES_MAX));
    }
    Ok(reason.to_owned())
}
