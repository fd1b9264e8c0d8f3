//! Simulated jobs that check in. Each job checks in at its interval and retries if it gets no
//! answer, like `curl --retry 5`. A job that no document declares registers itself with its
//! check-in.

use super::{
    event_queue::{Event, JobPing},
    state::World,
};
use crate::invariants::observation::whole;
use crate::{invariants::CallingJob, scenario};
use protocol::{
    document::test::JobCall,
    record::Record,
    types::job::{Beat, JobEvent, JobRef, JobRegistration, JobSchedule, Ping, Schedule, Signal},
};
use std::time::Duration;

/// The timeout of a request.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

const TRIES: u32 = 6;

impl World<'_> {
    /// Starts a job that checks in at this interval. `None` stops it.
    pub(super) fn job(&mut self, name: &str, every: Option<Duration>) {
        let now = self.time;
        let what = match every {
            Some(every) => {
                let job = CallingJob { every, began: now, ended: None };
                self.jobs.insert(name.to_owned(), job);
                let ping = JobPing { job: name.to_owned(), of: now, tries: 0, heard: 0 };
                self.after(Duration::ZERO, Event::JobPings(Box::new(ping)));
                format!("job {name} starts to check in")
            }
            None => {
                if let Some(job) = self.jobs.get_mut(name) {
                    job.ended = job.ended.or(Some(now));
                }
                format!("job {name} no longer checks in")
            }
        };
        self.tell("", &what);
    }

    pub(super) fn job_calls(&mut self, name: &str, call: JobCall) {
        let Some(leader) = self.working_leader() else { return };
        let (job, at) = (JobRef::Name(name.to_owned()), self.hosts[&leader].log_now(self.time));
        let event = match call {
            JobCall::Signal(signal) => {
                JobEvent::Ping(Ping { job, at, signal, run: None, body: String::new() })
            }
            JobCall::Metric(value) => JobEvent::Beat(Beat {
                job,
                at,
                health: None,
                ttl: None,
                then: None,
                elapsed: None,
                value: Some(f64::from(value).into()),
                summary: String::new(),
            }),
        };
        self.submit(Record::JobEventsReceived { words: vec![event], nonce: None });
    }

    /// Sends a check-in, or repeats it.
    pub(super) fn job_pings(&mut self, mut turn: JobPing) {
        let Some(job) = self.jobs.get(&turn.job).copied() else { return };
        let heard =
            whole(&self.raft.truth).job_store().named(&turn.job).map_or(0, |job| job.checkins);
        if turn.tries == 0 {
            if job.ended.is_some() || job.began != turn.of {
                return;
            }
            turn.heard = heard;
            let next = JobPing { tries: 0, ..turn.clone() };
            self.after(job.every, Event::JobPings(Box::new(next)));
        } else if heard > turn.heard || turn.tries >= TRIES {
            return;
        }
        if let Some(leader) = self.working_leader() {
            let ping = Ping {
                job: JobRef::Name(turn.job.clone()),
                at: self.hosts[&leader].log_now(self.time),
                signal: Signal::Success,
                run: None,
                body: String::new(),
            };
            let words = reservation(&turn.job, job.every).into_iter().chain([JobEvent::Ping(ping)]);
            self.submit(Record::JobEventsReceived { words: words.collect(), nonce: None });
        }
        // Exponential backoff, as in curl.
        let wait = ANSWERED_WITHIN + Duration::from_secs(1 << turn.tries.min(TRIES));
        turn.tries += 1;
        self.after(wait, Event::JobPings(Box::new(turn)));
    }
}

/// Returns the registration of a job named `APP/COMPONENT`, which takes effect only if the job does
/// not exist yet. The grace period is a fifth of the interval.
fn reservation(name: &str, every: Duration) -> Option<JobEvent> {
    let app = scenario::app_of(name)?;
    let pace = JobSchedule { schedule: Schedule::Every { period: every }, grace: every / 5 };
    let mut reservation = JobRegistration::new(name, pace);
    reservation.labels.insert("app".to_owned(), app.to_owned());
    reservation.only_new = true;
    Some(JobEvent::Reserve(reservation))
}
