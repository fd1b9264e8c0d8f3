//! Writes the story of an alarm into the log, once its host has added the findings.

use crate::{
    agent::{Agent, Notification, Output, Proposal},
    record::Record,
    story::Cause,
    types::time::Now,
};

impl Agent {
    /// Call it with a message that is ready to leave.
    pub fn keep_story(&mut self, message: &Notification) {
        let ledger = &self.context.ledger;
        let is_whole = message.news.is_call() && ledger.documents().quotes(&message.notifier);
        let Some(mut story) = message.story.as_deref().filter(|_| is_whole).cloned() else {
            return;
        };
        // The lines of a log that explain a long outage may be gone by now, and so may the host.
        if let Some(known) = ledger.story(story.incident)
            && story.findings.causes.iter().all(Cause::is_hint)
            && !known.findings.causes.iter().all(Cause::is_hint)
        {
            story.findings = known.findings.clone();
        }
        self.leader.notification_queue.unkept_stories.insert(story.incident, story);
    }

    pub(super) fn log_stories(&mut self, now: Now, out: &mut Vec<Output>) {
        let (context, leader) = (&self.context, &mut self.leader);
        leader.notification_queue.unkept_stories.retain(|id, story| {
            let record = Record::Narrated(story.clone().into());
            let is_due = context.ledger.story(*id) != Some(story)
                && context.ledger.incidents().contains_key(id)
                && context.ledger.check_writable(&record).is_ok();
            if is_due {
                leader.proposals.propose(context, now, Proposal::Story(*id), record, out);
            }
            is_due
        });
    }
}
