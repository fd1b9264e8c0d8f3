//! Finds the units that are down although they have not crashed, and no person has stopped them.

use crate::life::{Ending, Phase, Purpose, ServiceFacts, ServiceHistory};
use protocol_types::healing::LeftDown;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Other units and scripts can start it so long after the boot.
const STARTED_WITHIN: Duration = Duration::from_secs(20);
/// The restarts of systemd can go on for this long after the boot.
const RETRIED_WITHIN: Duration = Duration::from_secs(300);
/// An admin can end a server by its own command, as with `redis-cli shutdown`, and start it again.
const EXIT_WAITS: Duration = Duration::from_secs(120);

/// A boot can hang for good.
const BOOTS_WITHIN: Duration = Duration::from_secs(180);

/// Whether a failed start may only lack a mount or a backend that the boot has yet to bring. A repair would come too early.
pub(crate) fn awaits_boot(history: &ServiceHistory, booting_for: Option<Duration>) -> bool {
    history.expected.was_up
        && history.served_at.is_none()
        && booting_for.is_some_and(|it| it < BOOTS_WITHIN)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DownFacts {
    pub starts_at_boot: bool,
    /// The latest start in this boot.
    pub started: Option<Duration>,
    /// When the boot was complete.
    pub booted: Option<Duration>,
    pub has_exited_with_zero: bool,
    /// It can't be enabled.
    pub is_static: bool,
    /// The unit whose files were replaced since its stop: itself, or one that it needs. No package manager runs any more.
    pub updated: Option<String>,
}

impl DownFacts {
    pub(crate) fn judge(
        &self,
        facts: &ServiceFacts,
        history: &ServiceHistory,
        now: Duration,
    ) -> Option<LeftDown> {
        let Phase::Ended(end) = facts.phase else { return None };
        if facts.is_masked || !matches!(facts.purpose, Purpose::Permanent | Purpose::Unclear) {
            return None;
        }
        if history.was_seen_running {
            let is_missed = history.expected.should_run && self.starts_at_boot;
            let has_exited = history.ending == Some(Ending::ByItself) && self.has_exited_with_zero;
            // Docker has no port, and a socket can start it. Its containers still need it.
            return if self.starts_at_boot
                && self.updated.is_some()
                && history.was_stopped_in_update == Some(true)
            {
                Some(LeftDown::Update)
            } else {
                (is_missed && has_exited && end.age >= EXIT_WAITS).then_some(LeftDown::Exit)
            };
        }
        let booted = self.booted.filter(|_| history.expected.was_up)?;
        match self.started {
            _ if history.ending == Some(Ending::Stopped) => None,
            None if now < booted + STARTED_WITHIN => None,
            None if self.starts_at_boot => Some(LeftDown::Boot),
            // Otherwise, someone has disabled it.
            None => (!history.was_enabled).then_some(LeftDown::NotEnabled),
            Some(at) => {
                let is_of_boot = at <= booted || (end.was_retried && at < booted + RETRIED_WITHIN);
                let is_ours = history.may_retry_start();
                (self.starts_at_boot
                    && !end.is_intended()
                    && (is_ours || (is_of_boot && !history.was_begun_by_step())))
                .then_some(LeftDown::Boot)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::{End, Exit};

    /// Each flag is a word. The boot was complete after 10 seconds.
    fn reason(flags: &str) -> Option<LeftDown> {
        let (has, seconds) = (|word| flags.split(' ').any(|it| it == word), Duration::from_secs);
        let end = End {
            was_requested: Some(has("stopped")),
            exit: if has("failed") { Exit::Error } else { Exit::Clean },
            ran_for: Duration::ZERO,
            was_retried: false,
            age: seconds(if has("lately") { 30 } else { 200 }),
        };
        let mut history = ServiceHistory::default();
        (history.was_seen_running, history.was_enabled) = (has("ran"), has("disabled"));
        (history.expected.should_run, history.expected.was_up) = (!has("portless"), has("was-up"));
        history.was_stopped_in_update = Some(has("in-update"));
        history.ending =
            has("stopped").then_some(Ending::Stopped).or(has("exited").then_some(Ending::ByItself));
        let purpose = if has("job") { Purpose::Job } else { Purpose::Permanent };
        let (is_masked, is_disabled) = (has("masked"), !has("enabled"));
        let facts = ServiceFacts {
            phase: Phase::Ended(end),
            purpose,
            is_masked,
            is_disabled,
            is_named: false,
        };
        let look = DownFacts {
            starts_at_boot: has("enabled"),
            started: has("at-boot").then_some(seconds(5)).or(has("later").then_some(seconds(90))),
            booted: Some(seconds(10)),
            has_exited_with_zero: has("exited"),
            is_static: false,
            updated: has("replaced").then(String::new),
        };
        look.judge(&facts, &history, seconds(400))
    }

    #[test]
    fn update_is_told_from_a_stop_before_it_and_from_a_stop_beside_it() {
        assert_eq!(reason("ran enabled stopped in-update replaced"), Some(LeftDown::Update));
        assert_eq!(
            reason("ran enabled portless stopped in-update replaced"),
            Some(LeftDown::Update)
        );
        assert_eq!(reason("ran stopped in-update replaced"), None);
        for look_alike in
            ["replaced", "in-update", "in-update replaced masked", "in-update replaced job"]
        {
            assert_eq!(reason(&format!("ran enabled stopped {look_alike}")), None, "{look_alike}");
        }
    }

    #[test]
    fn only_what_has_run_until_the_shutdown_is_missed_after_a_boot() {
        for (flags, expected) in [
            ("was-up enabled", Some(LeftDown::Boot)),
            ("was-up enabled at-boot failed", Some(LeftDown::Boot)),
            ("was-up", Some(LeftDown::NotEnabled)),
            ("was-up disabled", None),
            ("was-up enabled later failed", None),
            ("was-up enabled at-boot failed stopped", None),
            ("was-up enabled at-boot", None),
            ("enabled", None),
        ] {
            assert_eq!(reason(flags), expected, "{flags}");
        }
    }

    #[test]
    fn failed_start_waits_for_the_end_of_the_boot_but_not_for_long() {
        let mut history = ServiceHistory::default();
        let waits = |history: &ServiceHistory| {
            [None, Some(30), Some(200)].map(|it| awaits_boot(history, it.map(Duration::from_secs)))
        };
        history.expected.was_up = true;
        assert_eq!(waits(&history), [false, true, false]);
        history.served_at = Some(Duration::from_secs(9));
        assert_eq!(waits(&history), [false; 3]);
    }

    #[test]
    fn exit_with_zero_gets_a_question_after_a_while_and_no_start() {
        assert_eq!(
            ["ran enabled exited", "ran enabled exited lately"].map(reason),
            [Some(LeftDown::Exit), None]
        );
        assert!(!LeftDown::Exit.allows_start());
    }
}
