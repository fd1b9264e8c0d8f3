//! Learns from the signals of systemd who has ended each unit. Its properties don't say that afterward.
//!
//! systemd sends the properties of a unit before each change of its state, and before the end of each job. So the
//! signals show whether a job was queued when the unit ended. A job that does nothing, such as the `try-restart` of a
//! unit that is down, never appears in them.

use super::{
    ActiveState,
    unit::{RunResult, UnitState},
};
use protocol_watch::life::Ending;
use std::{collections::BTreeMap, time::Duration};

/// Instances and transient units come and go.
const UNITS_MAX: usize = 4_096;

#[derive(Debug, Default)]
pub(super) struct Endings {
    units: BTreeMap<String, Heard>,
    /// No signal was missed since this time.
    complete_since: Duration,
    /// The end of the latest gap in which systemd has run a job.
    missed_job_at: Duration,
}

#[derive(Debug, Default)]
struct Heard {
    invocation: Vec<u8>,
    active_exit: Duration,
    inactive_enter: Duration,
    is_down: bool,
    has_failed: bool,
    restarts_after_failure: bool,
    job: HeardJob,
    ending: Option<Ending>,
    /// systemd stops this run because of the failure of another unit.
    is_pulled_down: bool,
    has_pulled_others: bool,
    /// It stops when one of these ends in any way.
    binds_to: Vec<String>,
    /// It stops when one of these gets a stop job.
    stops_with: Vec<String>,
}

/// The latest job of a unit.
#[derive(Debug, Default)]
struct HeardJob {
    number: u32,
    /// The unit was down when it got this job.
    is_late: bool,
    is_running: bool,
    /// Someone has asked for the same while it was queued.
    is_repeated: bool,
}

impl Endings {
    pub(super) const fn listen_from(&mut self, now: Duration) {
        self.complete_since = now;
    }

    /// That job may have been the stop of any unit that was down.
    pub(super) const fn record_missed_job(&mut self) {
        self.missed_job_at = self.complete_since;
    }

    /// Takes all properties of a unit. Returns how its latest run has ended, if the signals have shown that.
    pub(super) fn of(&mut self, state: &UnitState) -> Option<Ending> {
        let missed_job_at = self.missed_job_at;
        let heard = self.entry(&state.name);
        heard.binds_to.clone_from(&state.binds_to);
        heard.stops_with = state.requirements().chain(&state.part_of).cloned().collect();
        let ending = heard.ending.filter(|_| heard.invocation == state.invocation);
        let is_unclear = state.is_down() && state.state_change < missed_job_at;
        if is_unclear && ending != Some(Ending::Stopped) { Some(Ending::Unheard) } else { ending }
    }

    /// The signal with the result comes right before that with the state.
    pub(super) fn record_result(&mut self, name: &str, result: RunResult) {
        self.entry(name).has_failed = result != RunResult::Success;
    }

    pub(super) fn restarts_after_failure(&self, name: &str) -> bool {
        self.units.get(name).is_some_and(|heard| heard.restarts_after_failure)
    }

    /// Returns the units whose checks should run now.
    pub(super) fn record_state(&mut self, name: &str, state: &UnitState) -> Vec<String> {
        let since = self.complete_since;
        let heard = self.entry(name);
        let is_new_run = !heard.invocation.is_empty() && heard.invocation != state.invocation;
        if is_new_run {
            (heard.ending, heard.is_pulled_down, heard.has_pulled_others) = (None, false, false);
        }
        if state.has_job() && state.job.0 != heard.job.number {
            heard.job =
                HeardJob { number: state.job.0, is_late: state.is_down(), ..HeardJob::default() };
        }
        if state.active_exit > heard.active_exit.max(since)
            && !state.has_job()
            && !state.is_active()
        {
            heard.ending = Some(Ending::ByItself);
        }
        let has_ended = state.inactive_enter > heard.inactive_enter.max(since);
        // The next start resets the result before it changes the state.
        if has_ended {
            heard.restarts_after_failure = heard.has_failed;
        }
        heard.invocation.clone_from(&state.invocation);
        (heard.active_exit, heard.inactive_enter) = (state.active_exit, state.inactive_enter);
        heard.is_down = state.is_down() || state.waits_for_restart();
        let mut concerned = Vec::from_iter(has_ended.then(|| name.to_owned()));
        if heard.ending == Some(Ending::ByItself) && heard.has_failed && !heard.has_pulled_others {
            heard.has_pulled_others = true;
            concerned.extend(self.pull_down(name, state.active_exit));
        } else if state.active_state == ActiveState::Active {
            concerned.extend(self.fallen_with(name));
        }
        concerned
    }

    /// systemd merges a request into an equal job, and then sends the unchanged state of that job.
    pub(super) fn record_job_state(&mut self, job: u32, is_running: bool) {
        if let Some(Heard { job, .. }) = self.units.values_mut().find(|it| it.job.number == job) {
            job.is_repeated |= std::mem::replace(&mut job.is_running, is_running) == is_running;
        }
    }

    /// Returns the units about whose end that tells something.
    pub(super) fn record_job_end(&mut self, name: &str, job: u32, result: &str) -> Vec<String> {
        let own = self.units.get_mut(name).filter(|heard| heard.job.number == job);
        let Some(heard) = own else { return Vec::new() };
        let HeardJob { is_late, is_repeated, .. } = heard.job;
        // Only one job belongs to the fall.
        let is_pulled_down = std::mem::take(&mut heard.is_pulled_down);
        match result {
            _ if !heard.is_down => Vec::new(),
            "done" if is_late || is_repeated || !is_pulled_down => self.record_stop(name),
            "done" | "dependency" if !is_late => {
                heard.ending = Some(Ending::WithDependency);
                vec![name.to_owned()]
            }
            _ => Vec::new(),
        }
    }

    /// The stop would also have reached the units that have fallen before. systemd makes no job for those.
    fn record_stop(&mut self, name: &str) -> Vec<String> {
        let (mut open, mut stopped) = (vec![name.to_owned()], Vec::new());
        while let Some(name) = open.pop() {
            self.entry(&name).ending = Some(Ending::Stopped);
            open.extend(self.fallen_with(&name));
            stopped.push(name);
        }
        stopped
    }

    fn fallen_with(&self, name: &str) -> impl Iterator<Item = String> {
        let fallen = self.units.iter().filter(|(_, it)| it.ending == Some(Ending::WithDependency));
        fallen
            .filter(move |(_, it)| it.stops_with.iter().any(|it| it == name))
            .map(|(name, _)| name.clone())
    }

    /// Marks the units that systemd stops because this one has failed. Returns those that are down already.
    fn pull_down(&mut self, failed: &str, at: Duration) -> Vec<String> {
        let (mut causes, mut down) = (vec![failed.to_owned()], Vec::new());
        while let Some(cause) = causes.pop() {
            for (name, heard) in &mut self.units {
                let links = if cause == failed { &heard.binds_to } else { &heard.stops_with };
                let is_stopping = heard.active_exit > heard.inactive_enter;
                let was_up = heard.active_exit >= at || !(heard.is_down || is_stopping);
                if links.contains(&cause) && was_up && !heard.is_pulled_down {
                    heard.is_pulled_down = true;
                    causes.push(name.clone());
                    if heard.ending == Some(Ending::Stopped)
                        && !heard.job.is_late
                        && !heard.job.is_repeated
                    {
                        heard.ending = Some(Ending::WithDependency);
                        down.push(name.clone());
                    }
                }
            }
        }
        down
    }

    fn entry(&mut self, name: &str) -> &mut Heard {
        if self.units.len() >= UNITS_MAX && !self.units.contains_key(name) {
            let oldest = self.units.iter().min_by_key(|(_, it)| (!it.is_down, it.inactive_enter));
            let oldest = oldest.map(|(name, _)| name.clone());
            if let Some(forgotten) = oldest.and_then(|name| self.units.remove(&name)) {
                // Its next signal must not look like a new end.
                self.complete_since = self.complete_since.max(forgotten.active_exit);
            }
        }
        self.units.entry(name.to_owned()).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Ending::*;

    /// `web` requires `app`, which is bound to `db`. All run at first. Each event is a unit and what happens to it.
    fn endings_after(events: &str) -> [Option<Ending>; 3] {
        let mut endings = Endings::default();
        let mut units = ["db", "app", "web"].map(|name| UnitState {
            name: name.to_owned(),
            active_state: ActiveState::Active,
            invocation: vec![0],
            ..UnitState::default()
        });
        (units[1].binds_to, units[2].requires) = (vec!["db".to_owned()], vec!["app".to_owned()]);
        assert_eq!(units.each_ref().map(|unit| endings.of(unit)), [None; 3]);
        for (event, number) in events.split(", ").zip(1..) {
            let ((name, what), now) =
                (event.split_once(' ').unwrap(), Duration::from_secs(number.into()));
            let unit = units.iter_mut().find(|unit| unit.name == name).unwrap();
            match what {
                "job" => unit.job.0 = number,
                "exits" | "fails" => {
                    unit.result =
                        if what == "fails" { RunResult::Failure } else { RunResult::Success };
                    (unit.active_state, unit.active_exit, unit.inactive_enter) =
                        (ActiveState::Inactive, now, now);
                }
                "runs" => (unit.active_state, unit.invocation) = (ActiveState::Active, vec![1]),
                "unheard" => {
                    endings.listen_from(now);
                    endings.record_missed_job();
                }
                "merged" => endings.record_job_state(unit.job.0, false),
                "nop" => assert!(endings.record_job_end(name, number, "done").is_empty()),
                result => _ = endings.record_job_end(name, std::mem::take(&mut unit.job.0), result),
            }
            endings.record_result(name, unit.result);
            endings.record_state(name, unit);
        }
        units.each_ref().map(|unit| endings.of(unit))
    }

    #[test]
    fn only_a_job_that_leaves_the_unit_down_is_a_stop() {
        for (events, expected) in [
            ("web fails", Some(ByItself)),
            ("web job, web fails, web done", Some(Stopped)),
            ("web job, web done, web fails", Some(ByItself)),
            ("web fails, web job, web done", Some(Stopped)),
            ("web fails, web nop", Some(ByItself)),
            ("web fails, web job, web failed", Some(ByItself)),
            ("web fails, web job, web runs, web done", None),
            ("web job, web exits, web dependency", Some(WithDependency)),
            ("web job, web exits, web done, web job, web dependency", Some(Stopped)),
            ("web fails, web unheard", Some(Unheard)),
            ("web unheard", None),
        ] {
            assert_eq!(endings_after(events)[2], expected, "{events}");
        }
    }

    #[test]
    fn units_fall_only_with_a_dependency_that_has_failed() {
        let stops = "web job, app job, web exits, web done, app exits, app done";
        for (events, expected) in [
            (format!("db fails, {stops}"), [ByItself, WithDependency, WithDependency]),
            (format!("db fails, {stops}, web job, web done"), [ByItself, WithDependency, Stopped]),
            (
                format!("db fails, {}", stops.replace("app job", "web merged, app job")),
                [ByItself, WithDependency, Stopped],
            ),
            (format!("db fails, {stops}, db job, db done"), [Stopped; 3]),
            (
                format!("db fails, web job, web canceled, {stops}"),
                [ByItself, WithDependency, Stopped],
            ),
            (format!("{stops}, db fails"), [ByItself, Stopped, Stopped]),
            (format!("db exits, {stops}"), [ByItself, Stopped, Stopped]),
            (format!("db job, db fails, db done, {stops}"), [Stopped; 3]),
        ] {
            assert_eq!(endings_after(&events), expected.map(Some), "{events}");
        }
    }
}
