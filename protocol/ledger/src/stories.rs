//! The stories of the latest incidents. A host may be gone, or work again, when someone asks what has happened.

use crate::{
    Ledger,
    outcome::{Effect, Outcome},
};
use protocol_story::Story;
use protocol_types::id::IncidentId;

/// A story has about a kilobyte. An older incident still has the result of its check.
const STORIES_MAX: usize = 1_000;

impl Ledger {
    /// `None` unless people were notified.
    pub fn story(&self, incident: IncidentId) -> Option<&Story> {
        self.stories.get(&incident)
    }
}

pub(crate) fn record(ledger: &mut Ledger, story: &Story) -> Outcome {
    ledger.incidents.known(story.incident)?;
    ledger.stories.retain(|id, _| ledger.incidents.all.contains_key(id));
    if ledger.stories.len() >= STORIES_MAX && !ledger.stories.contains_key(&story.incident) {
        ledger.stories.pop_first();
    }
    ledger.stories.insert(story.incident, story.clone());
    Ok(Effect::Done)
}
