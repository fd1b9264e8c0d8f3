//! Applies a tap on a button of a message, as an order of the people whom its notifier names.

use super::operator_commands::carry_out;
use crate::{
    Ledger,
    change_description::{audit, detail},
    changes::{ChangeKind, Signer},
    incident::{ApprovalRequest, Incident},
    outcome::{Context, Outcome},
};
use protocol_documents::{Channel, Notifier, Step, Where};
use protocol_records::{
    Record,
    chat_answer::{AskedStep, ChatAnswer, Choice},
    operator_command::{Action, Approval, Order},
};
use protocol_types::{
    operators::Trust,
    refusal::{Refusal, Violation},
};

/// Whether anyone who is trusted may answer for this step, alone and without a key.
pub fn is_for_chats(step: &Step, trust: &Trust) -> bool {
    trust.thresholds.actions == 1
        && step.approve.as_ref().is_none_or(|rule| rule.by.is_empty() && !rule.command_line)
}

/// No operator can have such a name.
fn name_of(notifier: &Notifier, user: Option<u64>) -> String {
    match (user, &notifier.channel) {
        (Some(id), _) => format!("Telegram user {id}"),
        (None, Channel::Ntfy { url: Where::At(url), .. }) => {
            let topic = url.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
            format!("a reader of the topic {topic}")
        }
        (None, _) => format!("a reader of the topic of {}", notifier.name),
    }
}

pub(super) fn answer(ledger: &mut Ledger, context: &Context, answer: &ChatAnswer) -> Outcome {
    let incident = ledger.incidents.known(answer.incident)?;
    let was_sent =
        incident.notices.iter().any(|it| it.notifier == answer.notifier && it.news.is_call());
    let notifier = ledger.documents.notifier(&answer.notifier).filter(|it| {
        was_sent && it.answers.as_ref().is_some_and(|people| people.include(answer.user))
    });
    let notifier =
        notifier.ok_or(Refusal::NotAllowed { by: context.by, why: Violation::ForeignAnswer })?;
    let (verb, action) = action_of(ledger, context, incident, &answer.choice)?;
    let signer = Signer { key: [0; 32], name: name_of(notifier, answer.user), is_browser: true };
    let mesh = ledger.mesh.as_ref().ok_or(Refusal::NotFounded)?.id;
    let order = Order { mesh, nonce: context.position.index, expires: context.at, action };
    let about = detail(ledger, &Record::Answered(answer.clone().into())).unwrap_or_default();
    let effect = carry_out(ledger, context, &order.unsigned(), &signer)?;
    let reason = format!("{verb} by {}, through {}", signer.name, answer.notifier);
    audit(ledger, context, (ChangeKind::Answer, answer.incident.to_string(), &reason), about);
    Ok(effect)
}

fn action_of(
    ledger: &Ledger,
    context: &Context,
    incident: &Incident,
    choice: &Choice,
) -> Result<(&'static str, Action), Refusal> {
    let id = incident.id;
    let check_open = |AskedStep { step, until }: AskedStep| {
        let is_open =
            incident.open_request() == Some(ApprovalRequest { step, until }) && context.at <= until;
        let step = incident.step(step).filter(|_| is_open);
        let step = step.ok_or(Refusal::NothingToApprove { incident: id })?;
        let may = ledger.mesh.as_ref().is_some_and(|mesh| is_for_chats(step, mesh.operators()));
        may.then_some(())
            .ok_or(Refusal::NotAllowed { by: context.by, why: Violation::AnswerNeedsKey })
    };
    Ok(match choice {
        Choice::Approve(asked, change) => {
            check_open(*asked)?;
            let approval = Approval {
                incident: id,
                runbook: incident.plan.as_ref().ok_or(Refusal::NoRunbook)?.name.clone(),
                host: ledger.roster.name(incident.peer),
                step: asked.step,
                until: asked.until,
                reason: String::new(),
                change: change.clone(),
            };
            ("approved", Action::ApproveStep(approval))
        }
        Choice::Deny(asked) => {
            check_open(*asked)?;
            ("denied", Action::Deny { incident: id, reason: "from the message".to_owned() })
        }
        Choice::Acknowledge if incident.is_acknowledged() => {
            return Err(Refusal::WrongState {
                incident: id,
                why: "it is acknowledged already".to_owned(),
            });
        }
        Choice::Acknowledge => ("acknowledged", Action::Acknowledge { incident: id }),
    })
}
