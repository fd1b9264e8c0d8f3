//! Records what `hearten job run` reports, on the socket or in the spool.

use crate::{
    context::Daemon,
    control::commit,
    intake::{
        job_output,
        job_spool::{self, RESULTS_MAX, SpooledJob, SpooledResult},
    },
};
use node_actions::steps::user_id;
use node_api::{
    Exit, Failure, Query,
    forward_error::COMMAND_WITHIN,
    job_socket::{self, JobReport},
    peer_messages::Lookup,
    views::jobs::JobView,
};
use node_disk::blocking::run_blocking;
use protocol::{
    record::Record,
    types::{
        job::{BODY_BYTES_MAX, JobEvent, JobRef, Ping, Signal},
        time::Timestamp,
    },
};
use std::{io, sync::Arc, time::Duration};

const LISTEN_AGAIN: Duration = Duration::from_secs(10);
const READ_SPOOL_EVERY: Duration = Duration::from_secs(5);

pub(crate) async fn serve(daemon: Arc<Daemon>) {
    let stop = daemon.shutdown.stop.clone();
    let watching = watch_spool(Arc::clone(&daemon));
    let serving = async {
        let listener = loop {
            match job_socket::listen(&daemon.data) {
                Ok(listener) => break listener,
                Err(error) => {
                    tracing::warn!(%error, "cannot open the socket for `hearten job run`")
                }
            }
            tokio::time::sleep(LISTEN_AGAIN).await;
        };
        job_socket::serve(listener, move |user, report| record(Arc::clone(&daemon), user, report))
            .await;
    };
    stop.run_until_cancelled(futures::future::join(serving, watching)).await;
}

async fn record(daemon: Arc<Daemon>, user: u32, report: JobReport) -> Result<(), Failure> {
    let at = daemon.log_now();
    authorize(&daemon, user, &report.job).await?;
    // Earlier results go first. Other users' files must not hold up this report.
    let (data, job) = (daemon.data.clone(), report.job.clone());
    match on_disk(move || job_spool::list(&data, Some(&job))).await {
        Ok(jobs) => {
            for spooled in jobs.into_iter().filter(|one| one.user == user) {
                deliver(&daemon, spooled).await?;
            }
        }
        Err(failure) => tracing::warn!(%failure, "earlier results of a job may be missing"),
    }
    commit_reports(&daemon, user, vec![(at, report)]).await
}

async fn watch_spool(daemon: Arc<Daemon>) {
    // The times of folders are coarse, so it takes two passes to know that nothing was added.
    let mut passes = [None, None];
    loop {
        let data = daemon.data.clone();
        let changed_at = run_blocking(move || job_spool::changed_at(&data)).await.ok();
        if passes != [changed_at; 2] {
            match deliver_all(&daemon).await {
                Ok(()) => passes = [passes[1], changed_at],
                Err(failure) => tracing::info!(%failure, "the kept results of jobs have to wait"),
            }
        }
        tokio::time::sleep(READ_SPOOL_EVERY).await;
    }
}

async fn deliver_all(daemon: &Daemon) -> Result<(), Failure> {
    let data = daemon.data.clone();
    let mut result = Ok(());
    for spooled in on_disk(move || job_spool::list(&data, None)).await? {
        result = result.and(deliver(daemon, spooled).await);
    }
    result
}

/// Removes the files when their results are recorded, or refused for good.
async fn deliver(daemon: &Daemon, spooled: SpooledJob) -> Result<(), Failure> {
    let SpooledJob { user, files } = spooled;
    let latest = files[files.len().saturating_sub(RESULTS_MAX)..].to_vec();
    let results: Vec<SpooledResult> = on_disk(move || {
        latest.iter().filter_map(|path| job_spool::read(path, user).transpose()).collect()
    })
    .await?;
    match record_late(daemon, user, results).await {
        Ok(()) => {}
        Err(failure) if failure.exit_code == Exit::Unavailable => return Err(failure),
        Err(failure) => tracing::warn!(%failure, user, "the kept results of a job are refused"),
    }
    let removed = on_disk(move || files.iter().try_for_each(|path| job_spool::remove(path))).await;
    if let Err(failure) = removed {
        tracing::warn!(%failure, user, "the kept results of a job cannot be removed");
    }
    Ok(())
}

async fn record_late(
    daemon: &Daemon,
    user: u32,
    results: Vec<SpooledResult>,
) -> Result<(), Failure> {
    let Some(first) = results.first() else { return Ok(()) };
    let job = first.report.job.clone();
    authorize(daemon, user, &job).await?;
    let caught_up = commit::catch_up(daemon, COMMAND_WITHIN).await;
    caught_up.map_err(|error| Failure::unavailable(error.to_string()))?;
    let query = serde_json::json!(Query::Job { name: job.clone() }).to_string();
    let known: JobView = crate::control::lookups::ask(daemon, Lookup::Query(query)).await?;
    let latest = known
        .recent
        .iter()
        .filter(|one| matches!(one.event.as_str(), "success" | "fail"))
        .map(|one| one.at)
        .max();
    let mut reports = Vec::new();
    for SpooledResult { ended, report } in results {
        let age = Timestamp::default().plus(ended.elapsed().unwrap_or_default());
        let at = Timestamp::from_millis(daemon.log_now().millis().saturating_sub(age.millis()));
        // An old success must not end a newer failure.
        if report.job == job && Some(at) > latest {
            reports.push((at, report));
        } else {
            tracing::info!(?job, result = report.signal.as_str(), "a kept result is outdated");
        }
    }
    commit_reports(daemon, user, reports).await
}

async fn on_disk<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Failure> {
    let result = run_blocking(work).await.unwrap_or_else(|error| Err(io::Error::other(error)));
    result.map_err(|error| {
        Failure::unavailable(format!(
            "the files hearten-job-* in the data directory or /var/tmp are not usable: {error}"
        ))
    })
}

async fn authorize(daemon: &Daemon, user: u32, job: &str) -> Result<(), Failure> {
    if user == 0 || user == rustix::process::geteuid().as_raw() {
        return Ok(());
    }
    let is_current = daemon.agent().is_start_in_ledger();
    let named = daemon.agent().context().user_of_job(job);
    let allowed = match named {
        Some(name) => user_id(&name).await,
        None => None,
    };
    if allowed == Some(user) {
        return Ok(());
    }
    if !is_current {
        return Err(still_starting());
    }
    daemon.reject("jobs", &format!("user {user}"), "no check lets it report this job");
    let message = "this user may not report it: its check must name this `host` and this `user`";
    Err(Failure::new(Exit::NotAllowed, message))
}

fn still_starting() -> Failure {
    Failure::unavailable("the agent does not have the current documents yet")
}

/// Commits reports of one job in a single record.
async fn commit_reports(
    daemon: &Daemon,
    user: u32,
    reports: Vec<(Timestamp, JobReport)>,
) -> Result<(), Failure> {
    let Some((_, last)) = reports.last() else { return Ok(()) };
    // A report that is sent again has the same nonce, so it counts once.
    let nonce = Some(if last.signal == Signal::Start { !last.run } else { last.run });
    let is_current = daemon.agent().is_start_in_ledger();
    let id: Option<_> = crate::control::lookups::ask(daemon, Lookup::Job(last.job.clone())).await?;
    let id = match id {
        Some(id) => id,
        None if is_current => {
            return Err(Failure::not_found("no check declares it: see `hearten help jobs`"));
        }
        None => return Err(still_starting()),
    };
    let mut words = Vec::new();
    let may_quote = job_output::may_quote(user, rustix::process::geteuid().as_raw());
    let host = daemon.agent().info().name.to_string();
    for (at, JobReport { job, signal, run, output, quote }) in reports {
        let mask = daemon.host.secrets.mask();
        // Every host stores the log.
        let body = if may_quote && !quote.is_empty() {
            crate::outgoing::cut(&mask.redact_log(&quote), BODY_BYTES_MAX)
        } else if output.is_empty() {
            String::new()
        } else {
            format!("for its output, run `hearten job show {job}` on {host}")
        };
        if !output.is_empty() {
            // The wrapper knows no secrets. It only cuts a line that fills the whole report.
            let is_cut = output.len() + size_of::<char>() > BODY_BYTES_MAX;
            let output = if is_cut { mask.apply_to_tail(output) } else { output };
            let (data, text) = (daemon.data.clone(), mask.apply(output));
            let kept = run_blocking(move || job_output::keep(&data, &job, signal, at, text)).await;
            if let Err(error) = kept.unwrap_or_else(|error| Err(io::Error::other(error))) {
                tracing::warn!(%error, "the output of a job cannot be kept");
            }
        }
        words.push(JobEvent::Ping(Ping {
            job: JobRef::Id(id),
            at,
            signal,
            run: Some(run.into()),
            body,
        }));
    }
    let (position, outcome) =
        commit::commit(daemon, Record::JobEventsReceived { words, nonce }).await?;
    outcome?;
    commit::wait_applied(daemon, position).await;
    Ok(())
}
