//! `hearten job`: lists and shows jobs, and pauses and resumes them.

use super::{
    arguments::common::Shown,
    format::{
        self,
        table::{self, Cell, cells},
    },
    session::Session,
};
use node_api::{
    Failure, Query, Request,
    views::{
        envelope,
        jobs::{JobRow, JobView},
    },
};
use node_daemon::job_output;

pub(super) fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    session.list(Query::Jobs, shown, "no job checks in", |job: &JobRow| {
        let schedule = format!("{} {}", job.schedule, job.time_zone.as_deref().unwrap_or_default());
        cells!(job: name, state, schedule = schedule, grace, last, deadline, misses, checks)
    })
}

/// The output of `hearten job run` is only on the host of the job.
pub(super) fn show(session: &Session, name: String, shown: Shown) -> Result<(), Failure> {
    let mut answer = session.ask(Query::Job { name })?;
    let mut view: JobView = envelope::read(&answer)?;
    if !session.is_remote()
        && let Err(error) = job_output::add_to(&mut view, session.data())
    {
        format::message(&format!("warning: the output of the job can't be read: {error}"));
    }
    answer["body"] = view.body.as_str().into();
    answer["failed_with"] = view.failed_with.as_str().into();
    format::show(shown, &answer, || job(&view))
}

fn job(job: &JobView) -> String {
    let mut facts = [Cell::all(&job.row), cells!(job: uuid, made_at, alert_text)].concat();
    facts.sort();
    let signals = job.recent.iter().map(|signal| cells!(signal: at, event));
    let mut text = table::lines(facts) + "\n" + &table::of(signals, "it has not checked in yet");
    let (latest, failed) = (job.body.as_str(), job.failed_with.as_str());
    let failed = if failed == latest { "" } else { failed };
    let is_older = job.row.state == "failed" && job.failed_with.is_empty();
    let title = if is_older { "before it failed, it said:" } else { "it said:" };
    for (output, body) in [(title, latest), ("when it failed last, it said:", failed)] {
        if !body.is_empty() {
            text.push_str(&format!("\n{output}\n{}", table::indented(body, "  ")));
        }
    }
    text
}

/// `hearten job pause` and `hearten job resume`
pub(super) fn pause(session: &Session, name: String, pauses: bool) -> Result<(), Failure> {
    session.ask(Request::PauseJob { name: name.clone(), pauses })?;
    format::message(&if pauses {
        format!("{name} is paused until you run `hearten job resume {name}` or it checks in")
    } else {
        format!("{name} is expected to check in again")
    });
    Ok(())
}
