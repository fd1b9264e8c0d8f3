//! Records what `hearten job run` reports.

use crate::{commit, context::Daemon};
use node_api::peer_messages::Lookup;
use node_api::{
    Exit, Failure,
    job_socket::{self, JobReport},
};
use node_host::{process::bounded_output::beginning, steps::user_id};
use protocol::{
    record::Record,
    types::job::{BODY_BYTES_MAX, JobEvent, JobRef, Ping},
};
use std::{sync::Arc, time::Duration};

const LISTEN_AGAIN: Duration = Duration::from_secs(10);

pub(super) async fn serve(daemon: Arc<Daemon>) {
    let stop = daemon.stop.clone();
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
    stop.run_until_cancelled(serving).await;
}

async fn record(daemon: Arc<Daemon>, user: u32, report: JobReport) -> Result<(), Failure> {
    let JobReport { job, signal, run, output } = report;
    if user != 0 && user != rustix::process::geteuid().as_raw() {
        let named = daemon.agent().context().user_of_job(&job);
        let allowed = match named {
            Some(name) => user_id(&name).await,
            None => None,
        };
        if allowed != Some(user) {
            daemon.reject("jobs", &format!("user {user}"), "no check lets it report this job");
            let message =
                "this user may not report it: its check must name this `host` and this `user`";
            return Err(Failure::new(Exit::NotAllowed, message));
        }
    }
    let id: Option<_> = crate::lookups::ask(&daemon, Lookup::Job(job.to_string())).await?;
    let id =
        id.ok_or_else(|| Failure::not_found("no check declares it: see `hearten help jobs`"))?;
    // Every host stores the log.
    let body = beginning(&daemon.secrets.mask().apply(output), BODY_BYTES_MAX).to_owned();
    let ping =
        Ping { job: JobRef::Id(id), at: daemon.log_now(), signal, run: Some(run.into()), body };
    let record = Record::JobEventsReceived {
        words: vec![JobEvent::Ping(ping)],
        nonce: Some(rand::random()),
    };
    let (position, outcome) = commit::commit(&daemon, record).await?;
    outcome?;
    commit::wait_applied(&daemon, position).await;
    Ok(())
}
