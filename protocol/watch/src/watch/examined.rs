//! Remembers what the gate has found in a container that runs, but doesn't answer.
//!
//! If it writes a file and no visitor waits, its message needs no sound.

use super::Watch;
use crate::{
    Act, Ask, Output, ServiceId,
    gate::{Evidence, Fact, Question},
    reason_to_ask::{ReasonToAsk, Sign},
    rules::state::Examination,
};
use protocol_types::report::CheckDetails;
use std::time::Duration;

/// A step that has not asked again by then has ended.
const EXAMINED_WITHIN: Duration = Duration::from_secs(60);
/// Later visitors are not seen, so people are woken after this time.
const BUSY_FOR: Duration = Duration::from_secs(900);

pub(super) const fn lacks_visitors(evidence: &Evidence) -> bool {
    matches!(&evidence.progress, Fact::Known(progress) if !progress.has_visitors)
}

impl Watch {
    /// Asks for the checks that must report the news.
    pub(super) fn note_examination(
        &mut self,
        id: &ServiceId,
        (answer, lacks_visitors): (&Output, bool),
        now: Duration,
    ) -> Option<Output> {
        let own = &mut self.services.get_mut(id).filter(|_| id.is_container())?.recent;
        let writes = Output::Act(Act::Decline(ReasonToAsk::Works(Sign::WritesFile)));
        let found = if *answer == Output::Ask(Ask::Fact(Question::Progress)) {
            Some(Examination::RunsUntil(now + EXAMINED_WITHIN))
        } else {
            (*answer == writes && lacks_visitors).then_some(Examination::BusyUntil(now + BUSY_FOR))
        };
        let is_news = std::mem::replace(&mut own.examination, found).or(found).is_some();
        let checks = self.checks.0.iter().filter(|(_, it)| it.service == id.name);
        is_news.then(|| Output::Ask(Ask::Checks(checks.map(|(name, _)| name.clone()).collect())))
    }

    /// The question waits while the host searches. So the leader knows the result before it chooses the sound.
    pub(super) fn add_examination(&self, details: &mut CheckDetails, now: Duration) {
        match self.named(&details.service).find_map(|(_, it)| it.recent.examination) {
            Some(Examination::RunsUntil(end)) => details.is_searching |= now < end,
            Some(Examination::BusyUntil(end)) => details.is_busy_alone = now < end,
            None => {}
        }
    }

    pub(super) fn forget_examination(&mut self, name: &str) {
        let own = self.services.iter_mut().filter(|(id, _)| id.name == name);
        own.for_each(|(_, it)| it.recent.examination = None);
    }
}
