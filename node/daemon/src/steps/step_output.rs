//! Finds what a running step has printed so far. Every host gets the same output with the report of the step.

use crate::{cluster::peer_client, context::Daemon};
use node_actions::steps::files::AttemptFiles;
use node_api::{
    Failure,
    peer_messages::{PeerRequest, PeerResponse},
    views::StepOutputView,
};
use node_disk::blocking::run_blocking;
use node_system::process::bounded_output::beginning;
use protocol::{
    ledger::record_limits::OUTPUT_BYTES_MAX,
    types::{id::IncidentId, refusal::Refusal},
};
use std::{io, time::Duration};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

pub(crate) async fn of_incident(
    daemon: &Daemon,
    incident: IncidentId,
) -> Result<StepOutputView, Failure> {
    let running = {
        let agent = daemon.agent();
        let known = agent
            .ledger()
            .incidents()
            .get(&incident)
            .ok_or(Refusal::UnknownIncident { incident })?;
        let running = known
            .in_flight()
            .filter(|attempt| !agent.ledger().roster().is_agentless(attempt.worker));
        running.map(|attempt| (attempt.number, attempt.worker))
    };
    let Some((attempt, worker)) = running else { return Ok(StepOutputView::default()) };
    let answer = if worker == daemon.me {
        of_own_attempt(daemon, incident, attempt).await.map_err(Failure::unavailable)?
    } else {
        peer_client::ask(
            daemon,
            worker,
            &PeerRequest::StepOutput { incident, attempt },
            ANSWER_WITHIN,
        )
        .await?
    };
    let PeerResponse::Text(output) = answer else { return Err(peer_client::unexpected()) };
    Ok(StepOutputView { attempt, output: beginning(&output, OUTPUT_BYTES_MAX).to_owned() })
}

pub(crate) async fn of_own_attempt(
    daemon: &Daemon,
    incident: IncidentId,
    attempt: u32,
) -> Result<PeerResponse, String> {
    let data = daemon.data.clone();
    let reading = run_blocking(move || {
        let files = AttemptFiles::list(&data)?
            .into_iter()
            .find(|it| (it.incident, it.attempt) == (incident, attempt));
        files.map_or_else(|| Ok(String::new()), |files| files.output())
    });
    let output = reading.await.map_err(io::Error::other).flatten();
    let output = output.map_err(|error| format!("the output can't be read: {error}"))?;
    Ok(PeerResponse::Text(crate::outgoing::of_step(daemon, incident, &output).into()))
}
