//! Ends a hold only on evidence, and never lets it last in silence.
//!
//! Its end is announced a day before. Then the host that has failed tries the version again, while a similar one serves.
//! Until that has worked, an operator is asked each day.

use super::notification_facts::Content;
use crate::{
    agent::{Agent, Output, Proposal, context::AgentContext},
    ledger::{
        incident::NotificationKind,
        package_holds::{PackageHold, rules::review_of},
    },
    record::{
        Record,
        updates::{HoldReview, HoldStage, UpdateProgress},
    },
    trigger::description::shortened,
    types::{
        report::SharedCause,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);

/// A new leader has the reports of the hosts by then.
const INFORMED_AFTER: Duration = Duration::from_secs(10);

impl Agent {
    /// Writes the progress of trials and holds to the log.
    pub(super) fn follow_updates(&mut self, now: Now, out: &mut Vec<Output>) {
        let (at, context, turns) =
            (self.log_now(now), &self.context, &mut self.leader.update_turns);
        let leads_for = now.mono.saturating_sub(self.leader.leader_since.unwrap_or(now.mono));
        turns.refresh(context, at, leads_for);
        let mut all = Vec::from_iter(turns.unlogged(context).map(|it| (Proposal::Trial, it)));
        for hold in context.ledger.package_holds(at).filter(|_| leads_for >= INFORMED_AFTER) {
            let Some(known) = review_of(&context.ledger, hold) else { continue };
            let stage = context.next_stage(hold, known.stage, at);
            let review = if hold.until <= at && turns.proven_holds.remove(&(hold.number, hold.peer))
            {
                None
            } else if stage != known.stage {
                let reminded_at =
                    if stage == HoldStage::Failed { hold.since } else { known.reminded_at };
                Some(HoldReview { stage, reminded_at })
            } else if is_due(hold, known, at)
                && self.notes.has_sent(context, now, &reminder(hold, stage, at))
            {
                Some(HoldReview { stage, reminded_at: at })
            } else {
                continue;
            };
            all.push((
                Proposal::HoldReview(hold.number),
                UpdateProgress { review: Some((hold.number, review)), trial: None },
            ));
        }
        for (proposal, progress) in all {
            let record = Record::UpdateProgressed(progress.into());
            self.leader.proposals.propose(context, now, proposal, record, out);
        }
    }
}

impl AgentContext {
    fn next_stage(&self, hold: &PackageHold, stage: HoldStage, at: Timestamp) -> HoldStage {
        if at < hold.until {
            HoldStage::Held
        } else if stage == HoldStage::Failed || self.fails_with(hold) {
            HoldStage::Failed
        } else if self.has_serving_peer(hold) {
            HoldStage::Retry
        } else {
            HoldStage::Held
        }
    }

    fn fails_with(&self, hold: &PackageHold) -> bool {
        self.ledger.open_incidents().filter(|it| it.peer == hold.peer).any(|incident| {
            let details = self.details_of(incident);
            let is_its = if hold.service.is_empty() {
                incident.trigger.is_silence()
            } else {
                details.service == hold.service
                    || details.shared_cause == Some(SharedCause::Service(hold.service.clone()))
            };
            incident.id == hold.incident
                || hold.packages.iter().any(|(name, it)| details.packages.get(name) == Some(it))
                || (is_its && incident.needs_person())
        })
    }

    fn has_serving_peer(&self, hold: &PackageHold) -> bool {
        let mut others = self.ledger.roster().running().filter(|(peer, _)| *peer != hold.peer);
        others.any(|(peer, _)| {
            let mut checks =
                self.view.all_details(peer).filter(|(_, it)| it.service == hold.service).peekable();
            self.view.is_alive(peer) != Some(false)
                && (hold.service.is_empty()
                    || checks.peek().is_some()
                        && checks.all(|(name, _)| {
                            self.view
                                .check(peer, name)
                                .is_some_and(|it| it.verdict == Verdict::Pass)
                        }))
        })
    }
}

fn is_due(hold: &PackageHold, review: &HoldReview, at: Timestamp) -> bool {
    if review.reminded_at.plus(DAY) < hold.until {
        hold.until <= at.plus(DAY)
    } else {
        review.reminded_at.max(hold.until).plus(DAY) <= at
    }
}

fn reminder(hold: &PackageHold, stage: HoldStage, at: Timestamp) -> Content {
    let versions = shortened(hold.packages.iter().map(|(name, it)| format!("{name} {it}")));
    let (host, name) = (&hold.host, hold.packages.keys().next().map_or("", String::as_str));
    let title = if at < hold.until {
        format!("the hold of {versions} ends within a day")
    } else {
        format!("{versions} is still held")
    };
    let state = match stage {
        HoldStage::Held if at < hold.until => format!(
            "Then {host} tries it again at its next update, and the others follow if it works there"
        ),
        HoldStage::Held => format!("{host} can't try it again, because no similar host serves"),
        HoldStage::Retry => format!(
            "The others wait until {host} has installed it again, and serves with it after a restart"
        ),
        HoldStage::Failed => format!("{host} has failed again, or is still down"),
    };
    Content {
        lines: None,
        number: 0,
        news: NotificationKind::Recurring,
        about: "package-hold",
        problem: hold.name(),
        text: format!(
            "{title}. {state}. To wait longer, run `hearten hold extend {name}`. To let all hosts install it, run `hearten hold lift {name}`."
        ),
        title,
        explain: "hearten hold list".to_owned(),
    }
}
