//! Actions from a browser. This host turns a form into an order, the browser signs it, and this host
//! passes it to the leader. Every host verifies the signature, so the leader cannot forge an order.

use super::{
    live::Live,
    resource::{Parameters, bad_request, not_found},
};
use crate::{body_limit::receive_small, error::ApiError, state::Shared};
use axum::{Extension, Json, body::Body, extract::State, http::StatusCode};
use data_encoding::HEXLOWER;
use node_api::{
    Failure,
    requests::Acceptance,
    views::{EvidenceTextView, checks::TrialView, envelope::read, find_peer, service::LogEnd},
};
use protocol::{
    agent::Agent,
    codec,
    document::{Selector, signatures::OperatorSignature},
    formats::orders,
    record::{
        check_request::{CheckRequest, SignedCheckRequest},
        log_request::{LogRequest, SignedLogRequest},
        operator_command::{Action, Approval, Order, SignedOrder},
    },
    types::{
        id::{IncidentId, Name, PeerId},
        refusal::Refusal,
        time::{Timestamp, parse_span},
    },
};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};

/// How long an order is valid. This is enough for an election.
const VALID_FOR: Duration = Duration::from_secs(60);

/// How long a browser waits until `hearten operator invite` has signed its key.
const SIGNED_WITHIN: Duration = Duration::from_secs(15);

/// A phone can't show much more.
const EVIDENCE_BYTES_MAX: usize = 256 << 10;

type Answer = Result<Json<Value>, ApiError>;

async fn read_form(body: Body) -> Result<Parameters, ApiError> {
    Ok(Parameters::read(receive_small(body).await?))
}

fn bytes(form: &Parameters, name: &str) -> Result<Vec<u8>, ApiError> {
    form.required(name, |text| HEXLOWER.decode(text.as_bytes()))
}

fn key(form: &Parameters) -> Result<[u8; 32], ApiError> {
    bytes(form, "key")?.try_into().map_err(|_bytes| bad_request("\"key\" must have 32 bytes"))
}

/// The name of the browser with this key, if an operator has signed it.
pub(super) fn name_of(shared: &Shared, key: [u8; 32]) -> Option<String> {
    let signer = shared.backend.agent().ledger().mesh()?.signer(key);
    signer.is_browser.then_some(signer.name)
}

/// `POST /actions/prepare`: returns the order for a form. It changes nothing.
pub(super) async fn prepare(shared: State<Arc<Shared>>, body: Body) -> Answer {
    let form = read_form(body).await?;
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let mesh = agent.ledger().mesh().ok_or_else(|| Failure::from(Refusal::NotFounded))?.id;
    if form.text("do") == "check" {
        let (check, expires) = (form.required("check", Name::parse_derived)?, at.plus(VALID_FOR));
        let request = CheckRequest { mesh, check, host: host(&agent, form.text("host"))?, expires };
        return Ok(to_sign(&codec::encode(&request), &request.signed_bytes()));
    }
    if form.text("do") == "log" {
        let (service, expires) = (form.required("service", str::parse)?, at.plus(VALID_FOR));
        let (host, reader) = (host(&agent, form.text("host"))?, agent.info().id);
        let request = LogRequest { mesh, host, service, reader, expires };
        return Ok(to_sign(&codec::encode(&request), &request.signed_bytes()));
    }
    let order = Order {
        mesh,
        nonce: rand::random(),
        expires: at.plus(VALID_FOR),
        action: orders::written_for(action(&agent, at, &form)?, agent.ledger().format()),
    };
    Ok(to_sign(&codec::encode(&order), &order.signed_bytes()))
}

fn to_sign(order: &[u8], signed_bytes: &[u8]) -> Json<Value> {
    Json(json!({ "order": HEXLOWER.encode(order), "sign": HEXLOWER.encode(signed_bytes) }))
}

fn host(agent: &Agent, name: &str) -> Result<PeerId, ApiError> {
    find_peer(agent, name).map(|(peer, _)| peer).ok_or_else(|| not_found("host", name))
}

fn action(agent: &Agent, at: Timestamp, form: &Parameters) -> Result<Action, ApiError> {
    let incident = || form.required("incident", IncidentId::parse);
    let reason = || form.required("reason", str::parse::<String>);
    let host = |name: &str| host(agent, name);
    Ok(match form.text("do") {
        "approve" => {
            let (incident, ledger) = (incident()?, agent.ledger());
            let known = ledger.incidents().get(&incident);
            let known = known.and_then(|one| Some((one.plan.as_ref()?.name.clone(), one.peer)));
            let (runbook, peer) =
                known.ok_or_else(|| Failure::from(Refusal::NothingToApprove { incident }))?;
            Action::ApproveStep(Approval {
                incident,
                runbook,
                host: ledger.roster().name(peer),
                step: form.required("step", str::parse)?,
                until: form.required("until", Timestamp::from_rfc3339)?,
                reason: String::new(),
                change: Some(form.text("change").to_owned()).filter(|it| !it.is_empty()),
            })
        }
        "deny" => Action::Deny { incident: incident()?, reason: reason()? },
        "acknowledge" => Action::Acknowledge { incident: incident()? },
        "close" => Action::Close { incident: incident()?, reason: reason()? },
        "freeze" => Action::Freeze { reason: reason()? },
        "unfreeze" => Action::Unfreeze,
        "run" => Action::RunRunbook {
            runbook: form.required("runbook", Name::parse)?,
            peer: host(form.text("host"))?,
            reason: reason()?,
        },
        "maintenance" => {
            let hosts = form.required("where", str::parse::<String>)?;
            let label = hosts
                .split_once('=')
                .map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned()));
            let names = hosts.split(',').filter(|_| label.is_none());
            let peers = names.map(|name| host(name.trim())).collect::<Result<_, _>>()?;
            let selector = Selector::of(label);
            if agent.ledger().roster().selected(&selector).next().is_none() {
                return Err(not_found("host with the label", &hosts));
            }
            let name = Name::parse(&format!("browser-{:08x}", rand::random::<u32>()))
                .map_err(|error| bad_request(error.to_string()))?;
            Action::StartMaintenance {
                name,
                peers,
                selector,
                until: at.plus(form.required("for", parse_span)?),
                reason: reason()?,
            }
        }
        "pause" => Action::PauseRepairs {
            peer: host(form.text("host"))?,
            lasts: form.required("for", parse_span)?,
            reason: reason()?,
        },
        "unpause" => Action::PauseRepairs {
            peer: host(form.text("host"))?,
            lasts: Duration::ZERO,
            reason: String::new(),
        },
        "evidence" => Action::ReadEvidence { incident: incident()?, reader: agent.info().id },
        "end-maintenance" => Action::EndMaintenance { name: form.required("name", Name::parse)? },
        other => return Err(bad_request(format!("there is no action {other:?}"))),
    })
}

pub(super) fn not_invited() -> ApiError {
    let why =
        "this browser may not take actions: ask an operator to run `hearten operator invite NAME`";
    ApiError::new(StatusCode::FORBIDDEN, why)
}

/// `POST /actions/submit`: commits a signed order. The page shows the `text` of the answer.
pub(super) async fn submit(
    shared: State<Arc<Shared>>,
    live: Extension<Arc<Live>>,
    body: Body,
) -> Answer {
    let form = read_form(body).await?;
    let (order, malformed) =
        (bytes(&form, "order")?, |error: codec::CodecError| bad_request(error.to_string()));
    let signature = OperatorSignature { key: key(&form)?, signature: bytes(&form, "signature")? };
    name_of(&shared, signature.key).ok_or_else(not_invited)?;
    if form.text("do") == "check" {
        let request =
            SignedCheckRequest { request: codec::decode(&order).map_err(malformed)?, signature };
        let trial: TrialView = read(&shared.backend.run_check(request).await?)?;
        let said = format!(
            "{} on {}: {}, after {} ms.",
            trial.check, trial.host, trial.verdict, trial.took_ms
        );
        let text = [trial.summary, trial.long_output, trial.stderr].join("\n");
        return Ok(Json(
            json!({ "said": said, "text": text.trim(), "failed": trial.verdict != "pass" }),
        ));
    }
    if form.text("do") == "log" {
        let request = codec::decode(&order).map_err(malformed)?;
        let logs = live.hosts.read_log(SignedLogRequest { request, signature }).await?;
        let said = "Passwords and the addresses of visitors are hidden.";
        return Ok(Json(json!({ "said": said, "text": LogEnd::joined(&logs) })));
    }
    let order = SignedOrder {
        order: codec::decode(&order).map_err(malformed)?,
        signature,
        reviews: Vec::new(),
    };
    // A forged order must not use up the quota that this host has at the leader.
    if !order.is_intact() {
        return Err(not_invited());
    }
    let Action::ReadEvidence { incident, .. } = order.order.action else {
        return Ok(Json(shared.backend.give_order(order).await?));
    };
    let EvidenceTextView { text, taken_by, files, .. } =
        shared.backend.read_evidence(order).await?;
    let shown = &text[..text.floor_char_boundary(EVIDENCE_BYTES_MAX)];
    let is_all = shown.len() == text.len() && files.is_empty();
    let rest = if is_all {
        String::new()
    } else {
        format!(" For all of it, run: hearten incident evidence {incident}")
    };
    Ok(Json(json!({ "said": format!("Taken by {taken_by}.{rest}"), "text": shown })))
}

/// `POST /actions/sign-in`: answers an invitation, and waits until the key is in the trust document.
///
/// A browser keeps its keys apart by address. So it gets the next address that is up, and a new code for it.
pub(super) async fn sign_in(shared: State<Arc<Shared>>, body: Body) -> Answer {
    let form = read_form(body).await?;
    let (backend, key, code) = (&*shared.backend, key(&form)?, form.text("code"));
    let origin = |url: &str| reqwest::Url::parse(url).ok().map(|url| url.origin());
    let done: Vec<_> = form.text("done").split(',').filter_map(origin).collect();
    let mut left = backend.agent().ledger().settings().web_urls.clone();
    let has_several = left.len() > 1;
    left.retain(|url| {
        has_several && !done.is_empty() && origin(url).is_some_and(|origin| !done.contains(&origin))
    });
    let next_url =
        if left.is_empty() { None } else { backend.first_web_url_up(left.clone()).await };
    let host = code.rsplit_once('-').map_or("", |(_, host)| host);
    let next_code = next_url.as_ref().map(|_| format!("{:032x}-{host}", rand::random::<u128>()));
    let next = next_url.zip(next_code.as_ref()).map(|(url, code)| format!("{url}/sign-in#{code}"));
    if backend.accept_invitation(code, Acceptance { key, next_code }).await {
        let (mut applied, deadline) =
            (backend.applied(), tokio::time::Instant::now() + SIGNED_WITHIN);
        applied.mark_changed();
        while let Ok(Ok(())) = tokio::time::timeout_at(deadline, applied.changed()).await {
            if let Some(name) = name_of(&shared, key) {
                return Ok(Json(json!({ "name": name, "next": next, "left": left })));
            }
        }
    }
    let why =
        "this link has expired, or was used: ask an operator to run `hearten operator invite NAME`";
    Err(ApiError::new(StatusCode::GONE, why))
}
