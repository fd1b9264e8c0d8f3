//! Carries out the agent's outputs. Each one runs in its own task, and its result becomes an input
//! of the agent.

use crate::{
    cluster::{
        confirmation, evidence_replication, leader_client,
        peer_client::tell_leader,
        probe::{ask_witness, probe},
    },
    context::Daemon,
    recovery::old_copy,
    steps::run_step,
    test_hooks,
};
use node_actions::{attempt_journal::Recorded, notifiers::webhook};
use node_api::peer_messages::PeerRequest;
use node_disk::blocking::run_blocking;
use node_system::environment::Environment;
use protocol::record::{Entry, Record};

use protocol::{
    agent::{Input, Output, RetryAfter, voters::MemberChange},
    document::{CheckIn, CheckInMethod},
    formats::report::SignedReport,
    record::attempt_report::AttemptReport,
    types::{health_report::Report, id::IncidentId, outcome::Outcome},
};
use std::{sync::Arc, time::Duration};

/// For how long a leader that has stepped down does not stand for election.
const STEPPED_DOWN_FOR: Duration = Duration::from_secs(10);

/// How long a record is retried until it reaches the leader.
const FORWARD_WITHIN: Duration = Duration::from_secs(5);

pub(super) fn carry_out(daemon: &Arc<Daemon>, output: Output) {
    let shared = Arc::clone(daemon);
    daemon.shutdown.work.spawn(async move {
        if let Some(input) = result_of(&shared, output).await {
            shared.tell(input).await;
        }
    });
}

async fn result_of(daemon: &Arc<Daemon>, output: Output) -> Option<Input> {
    if let Some(effects) =
        daemon.test_hooks.effects().as_ref().filter(|_| test_hooks::is_by_hand(&output))
    {
        return effects.carry_out(output, &|| daemon.log_now()).await;
    }
    match output {
        Output::RunCheck { check, variables } => {
            let check = daemon.agent().scheduled_check(&check.name)?.clone();
            crate::checks::check_runner::run_scheduled(daemon, check, variables).await
        }
        Output::Publish(report) => {
            publish(daemon, report).await;
            None
        }
        Output::Watch { peers } => {
            daemon.cluster.watched.send_replace(peers);
            None
        }
        Output::Suspect { peer, seen } => {
            let (request, uplink) =
                (PeerRequest::Suspect(peer, seen), &daemon.cluster.health.uplink);
            // A voter passes it on, so that the leader needs no connection to each monitor.
            let via = uplink
                .voter()
                .filter(|voter| *voter != peer && !daemon.trust.chain().may_vote(daemon.me));
            if let Some(voter) = via
                && uplink.ask(voter, &request).await.is_some()
            {
                return None;
            }
            tell_leader(daemon, &request).await;
            None
        }
        Output::StepDown { why } => {
            tracing::warn!(%why, "this leader steps down");
            daemon.log.consensus.step_down(STEPPED_DOWN_FOR);
            None
        }
        Output::Probe { peer } => Some(Input::Probed { peer, seen: probe(daemon, peer).await }),
        Output::RequestWitnessProbe { witness, peer } => {
            let seen = ask_witness(daemon, witness, peer).await;
            Some(Input::WitnessAnswered { witness, peer, seen })
        }
        Output::Propose { proposal, entry } => {
            let result = daemon.log.consensus.propose(entry).await;
            if let Ok((_, Err(refusal))) = &result {
                tracing::info!(?proposal, %refusal, "the log refused a proposal");
            }
            Some(Input::Proposed { proposal, result: result.map_err(|error| error.to_string()) })
        }
        Output::Forward { forwarding, entry } => {
            let result = forward(daemon, entry).await;
            if let Ok(Err(refusal)) = &result {
                tracing::warn!(?forwarding, %refusal, "the log refused a record from this host");
            }
            Some(Input::Forwarded { forwarding, result })
        }
        Output::SaveLocalStarts(starts) => {
            Some(Input::LocalStartsSaved(crate::steps::local_starts::save(daemon, starts).await))
        }
        Output::RecordStart { incident, attempt } => {
            Some(record_start(daemon, incident, attempt).await)
        }
        Output::Confirm { voter, assignment } => {
            Some(confirmation::ask(daemon, voter, &assignment).await)
        }
        Output::Execute(order) => run_step::execute(daemon, order).await,
        Output::TakeEvidence { incident, items, variables, keepers } => {
            let environment = Environment::from(variables);
            let taken = evidence_replication::take(daemon, incident, &items, &environment, keepers);
            tokio::select! {
                taken = taken => Some(taken),
                () = daemon.shutdown.cancel_commands.cancelled() => None,
            }
        }
        Output::Notify { notifier, mut message } => {
            let urls = daemon.agent().context().link_addresses();
            let choosing = async {
                if urls.len() > 1 {
                    crate::notifications::web_addresses::first_up(urls).await
                } else {
                    None
                }
            };
            let (url, ()) = tokio::join!(
                choosing,
                crate::notifications::causes::add_to_message(daemon, &notifier, &mut message)
            );
            url.iter().for_each(|url| message.link_to(url, &notifier));
            daemon.agent().keep_story(&message);
            crate::notifications::answers::add_buttons(daemon, &notifier, &mut message).await;
            let (incident, notice) = (message.incident, message.notice);
            let result =
                Box::pin(crate::notifications::couriers::send(daemon, &notifier, &message)).await;
            if let Err(error) = &result {
                let again = match error.again {
                    RetryAfter::Later | RetryAfter::After(_) => "it will be sent again",
                    RetryAfter::Never => "it will not be sent again",
                };
                let reason = &error.why;
                tracing::warn!(%incident, notifier = %message.notifier, %reason, "could not deliver a notification; {again}");
            }
            Some(Input::NoticeSent { incident, notice, result })
        }
        Output::CheckIn(called) => {
            let result = check_in(daemon, &called).await;
            if let Err(reason) = &result {
                tracing::warn!(%reason, "could not check in with the external dead man's switch; will try again");
            }
            Some(Input::CheckedIn(result))
        }
        Output::Outdated { newest, is_copied } => {
            old_copy::mark_outdated(&daemon.old_copy_check(), *newest, is_copied);
            None
        }
        Output::ChangeMembers(change) => {
            tracing::info!(?change, "changing the members of the Raft group");
            let result = daemon.log.consensus.change(members(change)).await;
            if let Err(error) = &result {
                tracing::info!(%error, "could not change the members of the Raft group; will try again");
            }
            Some(Input::MembersChanged(result.map_err(|error| error.to_string())))
        }
    }
}

fn members(change: MemberChange) -> consensus::MemberChange {
    use consensus::MemberChange as Wanted;
    match change {
        MemberChange::AddLearner(peer, raft_id) => Wanted::AddLearner { peer, raft_id },
        MemberChange::RemoveLearner(peer, raft_id) => Wanted::RemoveLearner { peer, raft_id },
        MemberChange::SetVoters(voters) => Wanted::SetVoters(voters),
    }
}

/// Signs a report, publishes it through gossip and sends it to the leader or over the uplink.
async fn publish(daemon: &Daemon, report: Report) {
    let format = daemon.agent().ledger().format();
    let signed = SignedReport::new(report, format, |bytes| daemon.key.sign(bytes));
    daemon.cluster.health.uplink.report.send_replace(Some(signed.clone()));
    daemon.cluster.gossip.publish(&signed).await;
    daemon.cluster.gossip.pace.lock().spread_news(daemon.now().mono);
    if daemon.cluster.health.uplink.voter().is_none() {
        tell_leader(daemon, &PeerRequest::Hear(signed)).await;
    }
}

async fn record_start(daemon: &Arc<Daemon>, incident: IncidentId, attempt: u32) -> Input {
    let journal = Arc::clone(&daemon.host.journal);
    let recorded = run_blocking(move || journal.lock().record(incident, attempt)).await;
    let problem = match recorded {
        Ok(Ok(Recorded::Started)) => return Input::StartRecorded { incident, attempt },
        Ok(Ok(Recorded::Already)) => "this attempt was already started".to_owned(),
        Ok(Ok(Recorded::Superseded { by })) => {
            format!("a later attempt ({by}) was already started")
        }
        Ok(Err(error)) => format!("the start could not be written to disk: {error}"),
        Err(error) => format!("the start could not be written to disk: {error}"),
    };
    tracing::error!(%incident, attempt, %problem, "an attempt was not started");
    let report = AttemptReport {
        outcome: Outcome::Refused,
        exit_code: None,
        started_at: None,
        finished_at: daemon.log_now(),
        output: problem,
    };
    Input::Finished { incident, attempt, report }
}

/// Checks in with the external dead man's switch. The request says nothing about the mesh: its URL
/// is enough.
async fn check_in(daemon: &Daemon, called: &CheckIn) -> Result<(), String> {
    let method = match called.method {
        CheckInMethod::Get => reqwest::Method::GET,
        CheckInMethod::Post => reqwest::Method::POST,
    };
    let within = webhook::TIMEOUT.min(called.every);
    let (spec, host) = {
        let agent = daemon.agent();
        (agent.context().check_in_client(), agent.info().name.to_string())
    };
    let http = daemon
        .host
        .http
        .with(&spec, |name| daemon.host.secrets.of_proxy(&host, name), within)
        .await?;
    let answered = webhook::call(&http, method, &called.url, within).await;
    answered.map(|_status| ()).map_err(|error| error.why)
}

async fn forward(
    daemon: &Arc<Daemon>,
    entry: Entry,
) -> Result<protocol::ledger::outcome::Outcome, String> {
    if let Record::PeerStarted { peer } = &entry.record {
        let check = daemon.old_copy_check();
        Box::pin(old_copy::rule_out_original(&check, peer)).await.map_err(|why| why.to_string())?;
    }
    let within =
        if daemon.agent.has_slice() { protocol::uplink::RELAYED_WITHIN } else { FORWARD_WITHIN };
    let result = leader_client::to_leader(daemon, entry, within).await;
    result.map(|(_, outcome)| outcome).map_err(|error| error.to_string())
}
