//! Dead man's switch: the leader regularly calls an external service, which alerts a person when
//! the calls stop.
//!
//! Only a leader with a quorum calls, so the calls stop when the mesh can no longer repair
//! anything. A new leader calls immediately. The old one has stopped by then, because a leader that
//! does not hear a majority gives up before another can be elected.

use crate::{
    agent::{Output, context::AgentContext},
    document::CheckIn,
    types::time::{Now, Timestamp},
};
use std::time::Duration;

/// The number of consecutive failed calls that `status` reports as a problem. One call may get
/// lost, and two may fail while the server restarts.
const MISSES_SHOWN: u32 = 3;

const CHECK_IN_FACT: &str = "check_in_problem";

/// The longest wait before a failed call is repeated. Shorter call intervals are kept.
pub(crate) const AGAIN_AFTER: Duration = Duration::from_secs(15);

/// The state of the leader's calls to the external dead man's switch.
#[derive(Debug, Clone, Default)]
pub(in crate::agent) struct DeadManSwitch {
    /// The configured call. If it changes, the state is reset.
    pub(crate) called: Option<CheckIn>,
    pub(crate) due: Option<Duration>,
    pub(crate) under_way: bool,
    /// The number of consecutive failed calls.
    pub(crate) misses: u32,
    pub(crate) problem: Option<(Timestamp, String)>,
}

impl DeadManSwitch {
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    pub(super) const fn next_due(&self) -> Option<Duration> {
        if self.under_way { None } else { self.due }
    }

    pub(in crate::agent) fn answered(
        &mut self,
        now: Now,
        at: Timestamp,
        result: Result<(), String>,
    ) {
        let Some(called) = self.called.as_ref().filter(|_| self.under_way) else { return };
        self.under_way = false;
        match result {
            Ok(()) => {
                self.misses = 0;
                self.problem = None;
            }
            Err(reason) => {
                self.misses = self.misses.saturating_add(1);
                let since = self.problem.as_ref().map_or(at, |(since, _)| *since);
                self.problem = Some((since, reason));
                let again = now.mono + called.every.min(AGAIN_AFTER);
                self.due = Some(self.due.map_or(again, |due| due.min(again)));
            }
        }
    }

    pub(super) fn ping_watchdog(
        &mut self,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let wanted = context.ledger.settings().check_in.clone();
        if self.called != wanted {
            self.forget();
            self.called = wanted;
        }
        let Some(called) = &self.called else { return };
        if self.under_way || self.due.is_some_and(|due| due > now.mono) {
            return;
        }
        self.under_way = true;
        self.due = Some(now.mono + called.every);
        out.push(Output::CheckIn(called.clone()));
    }

    /// The fact in this host's health report that says that the calls fail. Other hosts need it for
    /// `status`, because only the leader calls.
    pub(in crate::agent) fn check_in_fact(&self) -> Option<(String, String)> {
        let Self { misses, problem, .. } = &self;
        let (since, reason) = problem.as_ref().filter(|_| *misses >= MISSES_SHOWN)?;
        let text = format!("{misses} calls failed since {since}: {reason}");
        Some((CHECK_IN_FACT.to_owned(), text))
    }

    /// Whether the problem appeared or disappeared since the last health report.
    pub(in crate::agent) fn has_news_of_check_in(&self, context: &AgentContext) -> bool {
        let reported =
            context.view.report(context.info.id).and_then(|own| own.facts.get(CHECK_IN_FACT));
        reported.is_some() != self.check_in_fact().is_some()
    }
}

impl AgentContext {
    /// Why the leader's calls to the external dead man's switch fail, according to the leader's
    /// health report.
    pub fn check_in_problem(&self) -> Option<&str> {
        let wanted = &self.ledger.settings().check_in;
        let report = self.view.report(self.raft_status.leader.filter(|_| wanted.is_some())?)?;
        report.facts.get(CHECK_IN_FACT).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        document::{CheckIn, CheckInMethod},
        types::time::Timestamp,
    };

    fn at(seconds: u64) -> Now {
        Now { wall: Timestamp::default(), mono: Duration::from_secs(seconds) }
    }

    fn switch() -> DeadManSwitch {
        let every = Duration::from_secs(60);
        let called =
            CheckIn { url: "http://example.org".to_owned(), method: CheckInMethod::Get, every };
        let due = Some(Duration::from_secs(60));
        DeadManSwitch { called: Some(called), due, under_way: true, ..DeadManSwitch::default() }
    }

    #[test]
    fn failed_check_in_is_retried_sooner_and_success_resets_the_failures() {
        let mut switch = switch();
        switch.answered(at(1), Timestamp::default(), Err("502".to_owned()));
        assert_eq!((switch.misses, switch.due), (1, Some(Duration::from_secs(16))));
        switch.under_way = true;
        switch.answered(at(17), Timestamp::from_millis(9), Err("503".to_owned()));
        assert_eq!(switch.misses, 2);
        assert_eq!(switch.problem, Some((Timestamp::default(), "503".to_owned())));
        switch.under_way = true;
        switch.answered(at(33), Timestamp::default(), Ok(()));
        assert_eq!((switch.misses, switch.problem), (0, None));
    }

    #[test]
    fn unexpected_check_in_answer_is_ignored() {
        let mut switch = switch();
        switch.under_way = false;
        switch.answered(at(1), Timestamp::default(), Err("502".to_owned()));
        assert_eq!(switch.misses, 0);
    }
}
