//! Answers the commands that operators send over the control socket.
//!
//! Queries are answered from this agent's own state. Changes are signed and forwarded to the
//! leader. The operator gets the answer when the change is committed and this host has applied it.

use crate::{
    audit,
    checks::manual_checks,
    cluster::{evidence_reading, leader_client, removal, voter_search},
    context::Daemon,
    control::commit::{SEEN_WITHIN, commit, give_order, wait_applied},
    intake::local_alerts,
    recovery::new_epoch,
};
use async_trait::async_trait;
use futures::future::BoxFuture;
use node_api::{
    self as control, Exit, Failure, Query, Request, Service,
    forward_error::COMMAND_WITHIN,
    host_requests::HostRequest,
    peer_messages::{Lookup, PeerRequest, PeerResponse},
    queries,
    views::{
        self, PreviewView, effect, envelope::SCHEMA, full_status::FullStatus, pause_job,
        secrets::MissingSecret, time_zones::TimeZones,
    },
};

use node_setup::data_dir;
use protocol::{
    agent::{Input, leader::TestMessageError},
    document::bundle::{Bundle, SignedBundle},
    ledger::outcome::Effect,
    record::{Record, trust_document::SignedTrust},
    types::{
        id::{IncidentId, Name},
        member::MemberStatus as Running,
        refusal::Refusal,
    },
};
use serde_json::{Value, json};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// After leaving the mesh, the agent waits this long before it stops, so that the operator gets an
/// answer.
pub(crate) const ANSWER_FIRST: Duration = Duration::from_millis(200);

/// How often a leaving host asks the voters whether it has left, in case the log entry does not
/// arrive.
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// Time limit for the leader to list its problems with event streams.
const ASK_WITHIN: Duration = Duration::from_secs(1);

pub(crate) async fn serve(daemon: Arc<Daemon>, listener: control::server::Listener) {
    let stop = daemon.shutdown.stop.clone();
    tokio::select! {
        () = stop.cancelled() => {}
        () = listener.serve(Arc::new(Operators(daemon))) => {}
    }
}

pub(crate) fn listen(data: &std::path::Path) -> std::io::Result<control::server::Listener> {
    control::server::Listener::bind(&data_dir::control_path(data))
}

struct Operators(Arc<Daemon>);

#[async_trait]
impl Service for Operators {
    fn rejected(&self, caller: &str, reason: &str) {
        self.0.reject("control", caller, reason);
    }

    async fn call(&self, request: Request) -> Result<Value, Failure> {
        carry_out(&self.0, request).await
    }

    async fn call_host(&self, request: HostRequest) -> Result<Value, Failure> {
        crate::guards::answer(&self.0, request).await
    }
}

/// The caller has checked who may make this request.
pub(crate) fn carry_out(
    daemon: &Arc<Daemon>,
    request: Request,
) -> BoxFuture<'_, Result<Value, Failure>> {
    Box::pin(async move {
        if needs_whole_ledger(&request) {
            daemon.need_whole_ledger().await?;
        }
        if matches!(
            request,
            Request::Query(_)
                | Request::Audit { .. }
                | Request::CheckHistory { .. }
                | Request::Discover { .. }
        ) {
            daemon.cluster.health.refresh().await;
        }
        match request {
            Request::Query(Query::Events { peer }) => {
                let known = |name: String| {
                    let found = queries::known_peer(&daemon.agent(), &name);
                    found.ok_or_else(|| Failure::not_found(format!("there is no host \"{name}\"")))
                };
                let host = peer.map(known).transpose()?;
                Ok(views::envelope::list(
                    Box::pin(crate::checks::surveys::events(daemon, host)).await,
                ))
            }
            Request::Query(Query::Explain { id }) => explain(daemon, id).await,
            Request::Query(query) => answer(daemon, query).await,
            Request::Apply { bundle } => apply(daemon, bundle).await,
            Request::Order { order } => give_order(daemon, order).await,
            Request::ChangeTrust { trust } => {
                change_trust(daemon, trust.clone(), Record::TrustChanged { trust }).await
            }
            Request::ChangeOperators { trust, endorsed } => {
                change_trust(daemon, trust.clone(), Record::OperatorsChanged { trust, endorsed })
                    .await
            }
            Request::Propose { proposal } => {
                let (position, outcome) = commit(daemon, Record::Proposed { proposal }).await?;
                wait_applied(daemon, position).await;
                effect(&outcome)
            }
            Request::Invite { code } => {
                Ok(json!(daemon.invitations.renew(&code, daemon.now().mono).map(|it| it.key)))
            }
            Request::Audit { filter } => audit::listing::list(&daemon.audit_log(), filter).await,
            Request::Diagnose => queries::json(&crate::diagnosis::diagnose(daemon).await),
            Request::VerifyAudit => audit::verification::verify(&daemon.audit_log()).await,
            Request::RepairAudit => audit::repair::repair(&daemon.audit_log()).await,
            Request::Ledger => {
                let ledger = protocol::codec::encode(daemon.agent().ledger());
                Ok(json!(data_encoding::BASE64.encode(&ledger)))
            }
            Request::RecoverySurvey => {
                queries::json(&new_epoch::survey(&daemon.epoch_watcher()).await?.0)
            }
            Request::Recover { trust } => {
                new_epoch::start(&daemon.epoch_watcher(), trust).await?;
                effect(&Ok(Effect::Done))
            }
            Request::Upgrade { host, request } => {
                queries::json(&crate::upgrade::service::relay(daemon, host, request).await?)
            }
            Request::Leave => leave(daemon).await,
            Request::Evidence { request, part: Some(hash) } => {
                Ok(evidence_reading::read_part(daemon, &request, hash).await?.into())
            }
            Request::Evidence { request, part: None } => {
                queries::json(&evidence_reading::read(daemon, &request).await?)
            }
            Request::RunCheck { name } => manual_checks::run_here(daemon, &name).await,
            Request::TestNotifier { name } => test_notifier(daemon, &name).await,
            Request::PauseJob { name, pauses } => pause(daemon, &name, pauses).await,
            Request::ReportAlert { alert } => local_alerts::report(daemon, alert).await,
            Request::Streams => streams(daemon).await,
            Request::Discover { programs } => {
                // This comes first, because it waits for hosts that are starting.
                let hosts = daemon.discovery().ask_all(programs, true).await;
                let surveys = Box::pin(crate::checks::surveys::for_discovery(daemon)).await;
                let mut answer = views::envelope::list(hosts);
                views::coverage::add_surveys(&mut answer, &surveys);
                Ok(answer)
            }
            Request::Protect { revision } => queries::json(
                &Box::pin(crate::checks::surveys::protect_all(daemon, revision)).await,
            ),
            Request::PauseHost { pause } => crate::steps::local_pause::set(daemon, pause).await,
            Request::RunCheckOn { request } => manual_checks::run_anywhere(daemon, request).await,
            Request::StepOutput { incident } => {
                queries::json(&crate::steps::step_output::of_incident(daemon, incident).await?)
            }
            Request::CheckHistory { name, period, host, labels } => {
                crate::history::queries::of_check(daemon, name, period, host, labels).await
            }
            Request::KeepDrill { report } => {
                crate::control::latest_drill::share(daemon, report).await
            }
            Request::InviteEverywhere { code } => {
                super::phone_address::tell_voters(daemon);
                Ok(json!(daemon.invitations.renew(&code, daemon.now().mono)))
            }
        }
    })
}

/// The other requests work with a slice, or ask a voter.
const fn needs_whole_ledger(request: &Request) -> bool {
    matches!(
        request,
        Request::Audit { .. }
            | Request::VerifyAudit
            | Request::RepairAudit
            | Request::Ledger
            | Request::Evidence { .. }
            | Request::PauseJob { .. }
            | Request::Streams
            | Request::Discover { .. }
            | Request::RunCheckOn { .. }
            | Request::StepOutput { .. }
            | Request::CheckHistory { .. }
    )
}

/// Adds what only this host knows.
fn own_status(
    daemon: &Daemon,
    mut status: FullStatus,
    missing_secrets: Vec<MissingSecret>,
    unwatched: Vec<views::discovery::UnwatchedRow>,
) -> Result<Value, Failure> {
    status.mesh.own = daemon.agent().info().name.to_string();
    status.mesh.http_problem = daemon.http_problem().clone();
    status.mesh.audit_problem = daemon.audit.problem();
    (status.missing_secrets, status.unwatched) = (missing_secrets, unwatched);
    queries::json(&status)
}

async fn answer(daemon: &Arc<Daemon>, query: Query) -> Result<Value, Failure> {
    // Every signed change begins with this query, and builds on what this host knows.
    if query == Query::Mesh {
        catch_up(daemon).await;
    }
    let missing_secrets = missing_secrets(daemon, &query).await;
    let unwatched = if query == Query::Status {
        crate::checks::surveys::for_status(daemon).await
    } else {
        Vec::new()
    };
    if daemon.agent.has_slice() && !matches!(query, Query::Mesh | Query::Counters) {
        let lookup = Lookup::Query(json!(query).to_string());
        if query != Query::Status {
            return crate::control::lookups::ask(daemon, lookup).await;
        }
        // Without a voter, the slice shows at least that there is no quorum.
        if let Ok(status) = crate::control::lookups::ask(daemon, lookup).await {
            return own_status(daemon, status, missing_secrets, unwatched);
        }
    }
    let asked = Arc::clone(daemon);
    // Listing a large mesh takes a tenth of a second, which must not block the network tasks.
    let looking = tokio::task::spawn_blocking(move || {
        if let Query::Preview { sources } = &query {
            let zones = TimeZones::of(&asked.agent());
            let ledger = Arc::clone(asked.agent().context().shared_ledger());
            let watched = views::protection::WatchedServices::of(&asked.agent());
            let (mut preview, services) =
                PreviewView::with_services(&ledger, &zones, sources, &watched);
            preview.warnings.extend(missing_secrets.iter().map(ToString::to_string));
            let mut answer = queries::json(&preview)?;
            if !services.is_empty() {
                answer["services"] = queries::json(&services)?;
            }
            return Ok(answer);
        }
        if query == Query::Status {
            let status = FullStatus::of(&asked.agent(), asked.now());
            return own_status(&asked, status, missing_secrets, unwatched);
        }
        let (now, counters) = (asked.now(), asked.counters());
        queries::answer(&asked.agent(), now, &counters, &query)
    });
    let failed = |error| format!("the agent could not look it up: {error}");
    looking.await.map_err(|error| Failure::new(Exit::Failed, failed(error)))?
}

/// Adds the cause that the affected host has found.
async fn explain(daemon: &Arc<Daemon>, id: IncidentId) -> Result<Value, Failure> {
    let mut explanation = answer(daemon, Query::Explain { id }).await?;
    if daemon.agent.has_slice() && daemon.agent().ledger().incidents().get(&id).is_none() {
        daemon.need_whole_ledger().await?;
    }
    let diagnosis = Box::pin(crate::changes::diagnoses::for_people(daemon, id)).await;
    let diagnosis =
        diagnosis.inspect_err(|why| tracing::info!(incident = %id, %why, "the cause is not known"));
    let incident = daemon.agent().ledger().incidents().get(&id).cloned();
    if let Some((incident, diagnosis)) = incident.zip(diagnosis.ok())
        && let Some(cause) = views::cause::CauseView::of(&incident, diagnosis.clone())
    {
        // A slice lacks the other hosts that the same approval would cover.
        if diagnosis.edit.is_some()
            && cause.change.is_some()
            && let Err(why) = daemon.need_whole_ledger().await
        {
            tracing::info!(incident = %id, %why, "other hosts with this change are not known");
        }
        let at = daemon.log_now();
        explanation["cause"] =
            json!(cause.with_other_hosts(daemon.agent().ledger(), &incident, diagnosis.edit, at));
    }
    Ok(explanation)
}

/// For the status, the secrets that hosts lack now. For a preview, those that they would lack.
async fn missing_secrets(daemon: &Daemon, query: &Query) -> Vec<MissingSecret> {
    let survey = daemon.secret_survey();
    let is_up = |peer| peer == daemon.me || daemon.agent().view().is_alive(peer) != Some(false);
    let ledger = || Arc::clone(daemon.agent().context().shared_ledger());
    if *query == Query::Status {
        return survey.missing(ledger(), None, is_up).await;
    }
    let Query::Preview { sources } = query else { return Vec::new() };
    // Reading large documents twice would take long.
    if !sources.iter().any(|source| source.text.contains("secret")) {
        return Vec::new();
    }
    let ledger = ledger();
    let bundle = Bundle::new([0; 32], ledger.documents().revision() + 1, sources.clone());
    let reading = Arc::clone(&ledger);
    match tokio::task::spawn_blocking(move || reading.draft(&bundle)).await {
        Ok(Ok(after)) => survey.missing(ledger, Some(&after.documents), is_up).await,
        // The preview reports why.
        Ok(Err(_)) | Err(_) => Vec::new(),
    }
}

/// After a start, waits until the ledger has everything that was acknowledged before.
async fn catch_up(daemon: &Daemon) {
    let mut applied = daemon.log.applied.subscribe();
    let waiting =
        async { while !daemon.agent().is_start_in_ledger() && applied.changed().await.is_ok() {} };
    if tokio::time::timeout(SEEN_WITHIN, waiting).await.is_err() {
        tracing::debug!("this host has not caught up since its start, so its answer may be old");
    }
}

/// Shows how far event streams are read. Only the leader knows why reading fails.
async fn streams(daemon: &Daemon) -> Result<Value, Failure> {
    let troubles = match leader_client::ask_leader(daemon, &PeerRequest::Troubles, ASK_WITHIN).await
    {
        Ok(PeerResponse::Troubles(reported)) => Some(reported),
        Ok(_) | Err(_) => None,
    };
    let leader = daemon.raft_status().leader;
    let agent = daemon.agent();
    let reader = leader.map(|leader| agent.ledger().roster().name(leader));
    Ok(views::streams(&agent, reader, troubles.as_deref()))
}

/// Sends a test message through one notifier, with the secrets of this host.
async fn test_notifier(daemon: &Daemon, name: &Name) -> Result<Value, Failure> {
    let now = daemon.now();
    let found = daemon.agent().test_message(name, now);
    let (notifier, message) = found.map_err(|why| {
        let exit = match &why {
            TestMessageError::Unknown { .. } => Exit::NotFound,
            TestMessageError::Route { .. } => Exit::Usage,
            TestMessageError::NotAllowed(_) => Exit::NotAllowed,
        };
        Failure::new(exit, why.to_string())
    })?;
    let sent = crate::notifications::delivery::notify(daemon, &notifier, &message).await;
    match sent {
        Ok(answer) => Ok(json!(views::NotifierTestView {
            schema: SCHEMA,
            notifier: notifier.name.clone(),
            kind: notifier.channel.kind().to_owned(),
            host: message.peer.to_string(),
            answer
        })),
        Err(error) => {
            let why = format!("notifier \"{name}\" did not deliver the message: {}", error.why);
            Err(Failure::new(Exit::Failed, why))
        }
    }
}

async fn apply(daemon: &Daemon, bundle: SignedBundle) -> Result<Value, Failure> {
    let number = bundle.bundle.revision;
    let record = Record::DocumentsApplied { bundle: bundle.clone() };
    let (position, outcome) = commit(daemon, record).await?;
    wait_applied(daemon, position).await;
    let revision = match outcome {
        Ok(Effect::Revision(revision)) => revision,
        Ok(Effect::Done | Effect::Opened(_) | Effect::PassedOver(_)) => number,
        // The first answer was lost, and the bundle was sent again.
        Err(Refusal::RevisionConflict { .. }) if is_applied(daemon, &bundle) => number,
        Err(refusal) => return Err(refusal.into()),
    };
    effect(&Ok(Effect::Revision(revision)))
}

fn is_applied(daemon: &Daemon, bundle: &SignedBundle) -> bool {
    let agent = daemon.agent();
    let revision = agent.ledger().documents().revision_numbered(bundle.bundle.revision);
    revision.is_some_and(|revision| revision.bundle == *bundle)
}

async fn change_trust(
    daemon: &Arc<Daemon>,
    trust: SignedTrust,
    record: Record,
) -> Result<Value, Failure> {
    let (position, outcome) = commit(daemon, record).await?;
    wait_applied(daemon, position).await;
    let chain = daemon.agent().ledger().mesh().map(|mesh| mesh.trust.clone());
    let is_newest = chain.as_ref().is_some_and(|chain| *chain.newest() == *trust.document);
    // The event loop may still be writing the file. A removed key must not work after the answer.
    if let Some(chain) = chain {
        voter_search::pin(&daemon.voter_search(), chain).await;
    }
    match outcome {
        // The first answer was lost, and the document was sent again.
        Err(Refusal::TrustRefused(_)) if is_newest => effect(&Ok(Effect::Done)),
        outcome => effect(&outcome),
    }
}

async fn pause(daemon: &Daemon, name: &str, pauses: bool) -> Result<Value, Failure> {
    let record = pause_job(&daemon.agent(), name, pauses)?;
    let (position, outcome) = commit(daemon, record).await?;
    wait_applied(daemon, position).await;
    effect(&outcome)
}

async fn leave(daemon: &Daemon) -> Result<Value, Failure> {
    {
        let agent = daemon.agent();
        // The last host can always leave.
        if agent.ledger().roster().members().count() > 1 {
            // Otherwise, workers would wait for its confirmation forever.
            if agent.ledger().may_vote(daemon.me) {
                let name = &agent.info().name;
                let message = format!(
                    "{name} may vote, so it cannot leave: run `hearten host demote {name}` first, with the operator key"
                );
                return Err(Failure::new(Exit::Conflict, message));
            }
            agent.keeps_quorum(|peer| peer == daemon.me)?;
        }
    }
    daemon.shutdown.leaves.store(true, Ordering::Relaxed);
    daemon.tell(Input::Stopping { for_good: true }).await;
    let left = async {
        let mut tick = tokio::time::interval(Duration::from_millis(20));
        loop {
            tick.tick().await;
            let agent = daemon.agent();
            let member = agent.ledger().roster().current_or_former(daemon.me);
            if member.is_some_and(|member| member.status() == Running::Left) {
                return;
            }
        }
    };
    let gone = async {
        tokio::select! {
            () = left => {}
            () = released(daemon) => {
                let end = daemon.shutdown.released.clone();
                // The operator must get the answer before the agent stops.
                tokio::spawn(async move {
                    tokio::time::sleep(ANSWER_FIRST).await;
                    end.cancel();
                });
            }
        }
    };
    match tokio::time::timeout(COMMAND_WITHIN, gone).await {
        Ok(()) => effect(&Ok(Effect::Done)),
        Err(_elapsed) => Err(Failure::unavailable(
            "the mesh has no leader now; this host leaves as soon as there is one",
        )),
    }
}

/// Waits until a voter confirms that this host, which asked to leave, is no longer a member.
///
/// The voters disconnect it at once, often before it receives the log entry about it.
async fn released(daemon: &Daemon) {
    loop {
        tokio::time::sleep(ASK_AGAIN).await;
        for voter in daemon.raft_status().voters.into_keys().filter(|voter| *voter != daemon.me) {
            if removal::says_so(&daemon.removal_watcher(), voter).await {
                return;
            }
        }
    }
}
