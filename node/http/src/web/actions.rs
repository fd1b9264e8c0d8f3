//! Actions from a browser. This host turns a form into an order, the browser signs it, and this host
//! passes it to the leader. Every host verifies the signature, so the leader cannot forge an order.

use super::resource::{Parameters, bad_request, not_found};
use crate::{body_limit::receive_small, error::ApiError, state::Shared};
use axum::{Json, body::Body, extract::State, http::StatusCode};
use data_encoding::HEXLOWER;
use node_api::{Failure, views::find_peer};
use protocol::{
    agent::Agent,
    codec,
    document::{Selector, signatures::OperatorSignature},
    record::operator_command::{Action, Order, SignedOrder},
    types::{
        id::{IncidentId, Name},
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
fn name_of(shared: &Shared, key: [u8; 32]) -> Option<String> {
    let signer = shared.backend.agent().ledger().mesh()?.signer(key);
    signer.is_browser.then_some(signer.name)
}

/// `POST /actions/prepare`: returns the order for a form. It changes nothing.
pub(super) async fn prepare(shared: State<Arc<Shared>>, body: Body) -> Answer {
    let form = read_form(body).await?;
    let at = shared.backend.log_now();
    let agent = shared.backend.agent();
    let mesh = agent.ledger().mesh().ok_or_else(|| Failure::from(Refusal::NotFounded))?.id;
    let order = Order {
        mesh,
        nonce: rand::random(),
        expires: at.plus(VALID_FOR),
        action: action(&agent, at, &form)?,
    };
    let [order, sign] =
        [codec::encode(&order), order.signed_bytes()].map(|bytes| HEXLOWER.encode(&bytes));
    Ok(Json(json!({ "order": order, "sign": sign })))
}

fn action(agent: &Agent, at: Timestamp, form: &Parameters) -> Result<Action, ApiError> {
    let incident = || form.required("incident", IncidentId::parse);
    let reason = || form.required("reason", str::parse::<String>);
    let host = |name: &str| {
        find_peer(agent, name).map(|(peer, _)| peer).ok_or_else(|| not_found("host", name))
    };
    Ok(match form.text("do") {
        "approve" => {
            let (incident, ledger) = (incident()?, agent.ledger());
            let known = ledger.incidents().get(&incident);
            let known = known.and_then(|one| Some((one.plan.as_ref()?.name.clone(), one.peer)));
            let (runbook, peer) =
                known.ok_or_else(|| Failure::from(Refusal::NothingToApprove { incident }))?;
            Action::ApproveRequest {
                incident,
                runbook,
                host: ledger.roster().name(peer),
                step: form.required("step", str::parse)?,
                until: form.required("until", Timestamp::from_rfc3339)?,
                reason: String::new(),
            }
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
        "end-maintenance" => Action::EndMaintenance { name: form.required("name", Name::parse)? },
        other => return Err(bad_request(format!("there is no action {other:?}"))),
    })
}

/// `POST /actions/submit`: commits a signed order.
pub(super) async fn submit(shared: State<Arc<Shared>>, body: Body) -> Answer {
    let form = read_form(body).await?;
    let order =
        codec::decode(&bytes(&form, "order")?).map_err(|error| bad_request(error.to_string()))?;
    let signature = OperatorSignature { key: key(&form)?, signature: bytes(&form, "signature")? };
    let order = SignedOrder { order, signature, reviews: Vec::new() };
    // A forged order must not use up the quota that this host has at the leader.
    if name_of(&shared, order.signature.key).is_none() || !order.is_intact() {
        let why = "this browser may not take actions: ask an operator to run `hearten operator invite NAME`";
        return Err(ApiError::new(StatusCode::FORBIDDEN, why));
    }
    Ok(Json(shared.backend.give_order(order).await?))
}

/// `POST /actions/sign-in`: answers an invitation, and waits until the key is in the trust document.
pub(super) async fn sign_in(shared: State<Arc<Shared>>, body: Body) -> Answer {
    let form = read_form(body).await?;
    let (backend, key) = (&*shared.backend, key(&form)?);
    if backend.accept_invitation(form.text("code"), key) {
        let (mut applied, deadline) =
            (backend.applied(), tokio::time::Instant::now() + SIGNED_WITHIN);
        applied.mark_changed();
        while let Ok(Ok(())) = tokio::time::timeout_at(deadline, applied.changed()).await {
            if let Some(name) = name_of(&shared, key) {
                return Ok(Json(json!({ "name": name })));
            }
        }
    }
    let host = backend.agent().info().name.clone();
    let why = format!(
        "this link has expired, was used, or belongs to another host: ask an operator to run `hearten operator invite NAME` on {host}"
    );
    Err(ApiError::new(StatusCode::GONE, why))
}
