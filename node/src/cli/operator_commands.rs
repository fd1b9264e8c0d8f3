//! Commands that give orders to the mesh. The orders are signed here with the operator's key.

use super::{
    arguments::{ApprovalOptions, TokenOptions},
    format::{self, table},
    session::Session,
    voters,
};
use crate::cli::arguments::common::KeyOption;
use node_api::{
    Exit, Failure, Query,
    views::{
        AttemptRow, ExplanationView, FrozenView, FullMeshView, IncidentRow, PeerRow, PeerState,
        Role, StatusView, secrets::SecretRow,
    },
};
use node_net::identity::Token;
use protocol::{
    record::{
        operator_command::{Action, Approval},
        token::{TokenGrant, TokenId},
    },
    types::{
        id::IncidentId,
        incident_state::IncidentState,
        time::{Timestamp, format_span},
    },
};
use std::time::Duration;
use zeroize::Zeroizing;

/// The start of a recipe and its verification end within this time.
const TRY_ENDS_WITHIN: Duration = Duration::from_secs(180);
const ASK_EVERY: Duration = Duration::from_millis(250);

/// A token for the next hosts of a new mesh: with three hosts, one of them can fail.
pub(super) const NEXT_HOSTS: TokenOptions = TokenOptions {
    ttl: Duration::from_secs(3_600),
    uses: 2,
    name: None,
    member: false,
    key: KeyOption { key: None },
};

/// `hearten token create`. Only the token goes to standard output.
pub(super) fn create_token(session: &Session, options: TokenOptions) -> Result<(), Failure> {
    let (uses, ttl) = (options.uses, format_span(options.ttl));
    let text = new_token(session, options)?;
    format::message(&format!("{} can join with this token within {ttl}", hosts(uses)));
    format::data(&text)?;
    format::message("next, run `hearten up --service TOKEN` on the new host");
    for SecretRow { name, .. } in session.rows(Query::Secrets)? {
        format::message(&format!(
            "then, if it needs secret \"{name}\", run `hearten secret set {name}` again"
        ));
    }
    Ok(())
}

/// Creates a token that contains the addresses of this host and of the voters.
pub(super) fn new_token(
    session: &Session,
    options: TokenOptions,
) -> Result<Zeroizing<String>, Failure> {
    let operator = session.operator(options.key)?;
    let mut addresses = session.ask_for::<FullMeshView>(Query::Mesh)?.join_addresses;
    if addresses.is_empty() {
        let StatusView { own, mut hosts, .. } = session.ask_for(Query::Status)?;
        hosts.retain(|row| row.name == own || matches!(row.role, Role::Leader | Role::Voter));
        addresses.extend(hosts.iter().flat_map(|row| row.address.parse::<std::net::SocketAddr>()));
    }
    let seed: Zeroizing<[u8; 32]> = Zeroizing::new(rand::random());
    let trust_version = operator.trust().version;
    let token = Token::create(rand::random(), *seed, operator.mesh_id, trust_version)
        .with_all_addresses(addresses);
    let grant = TokenGrant {
        id: TokenId(token.id()),
        verifying_key: token.verifying_key(),
        expires: operator.mesh.now.plus(options.ttl),
        uses: options.uses,
        name: options.name,
        votes_under: (!options.member).then_some(operator.trust().version),
    };
    if let Err(failure) = session.order(&operator, Action::CreateToken(grant)) {
        if failure.exit_code == Exit::Pending {
            // Only this process knows the token. It works after the review.
            format::data(&token.text())?;
        }
        return Err(failure);
    }
    Ok(token.text())
}

fn hosts(uses: u32) -> String {
    if uses == 1 { "one host".to_owned() } else { format!("{uses} hosts") }
}

/// `hearten host remove`
pub(super) fn remove_peer(
    session: &Session,
    name: String,
    force: bool,
    key: KeyOption,
) -> Result<(), Failure> {
    let operator = session.operator(key.clone())?;
    let FullMeshView { web_urls, entrances, .. } = session.ask_for(Query::Mesh)?;
    let PeerRow { name, id: peer, state, address, .. } = session.ask_for(Query::Peer { name })?;
    if let Some(runs) = may_run(state).filter(|_| !force) {
        let message = format!(
            "host {name} {runs}: run `hearten leave` on it, or stop its agent first, or use --force"
        );
        return Err(Failure::new(Exit::Conflict, message));
    }
    // Otherwise, hosts that are down now would still accept it as a voter when they return.
    let had_vote = voters::withdraw(session, &operator, peer).inspect_err(|failure| {
        if failure.exit_code == Exit::Pending {
            format::message(&format!(
                "{name} must lose its vote first: repeat this command after the review"
            ));
        }
    })?;
    session.order(&operator, Action::RemovePeer { peer })?;
    format::message(&format!(
        "{name} ({peer}) is removed from the mesh; to come back, it has to join as a new host, with a new data directory"
    ));
    let at = entrances.get(&name).copied().or(address.parse().ok()).map(|at| at.ip());
    // A reinstalled machine has the same address.
    if let Some(ip) = at.filter(|ip| entrances.iter().all(|(it, at)| *it == name || at.ip() != *ip))
    {
        super::phones::unlink(session, web_urls, ip, key.clone());
    }
    // The agent that answers may be the removed one.
    match voters::others(session, Some(&name)) {
        Ok(hosts) if had_vote => voters::offer_vote(session, &hosts, key)?,
        Ok(hosts) => voters::warn_of_few_votes(&hosts),
        Err(failure) => {
            format::message(&format!("warning: the remaining voters are unknown: {failure}"))
        }
    }
    super::host_changes::warn_of_mentions(session, &name);
    Ok(())
}

/// Says why a host may still be running. A suspect may be, because gossip doesn't report about
/// hosts in other cells.
const fn may_run(state: PeerState) -> Option<&'static str> {
    match state {
        PeerState::Up => Some("is running"),
        PeerState::Suspect => Some("may still be running"),
        PeerState::AgentDown | PeerState::Unreachable | PeerState::Stopped | PeerState::Invited => {
            None
        }
    }
}

/// `hearten incident close`
pub(super) fn close(
    session: &Session,
    incident: IncidentId,
    reason: String,
    key: KeyOption,
) -> Result<(), Failure> {
    let operator = session.operator(key)?;
    session.order(&operator, Action::Close { incident, reason })?;
    format::message(&format!("{incident} is closed"));
    let closed = session.ask_for(Query::Incident { id: incident });
    tell_what_runs_on(closed.map(|one| vec![one]), operator.mesh.now);
    Ok(())
}

/// The step that an incident waits for in words, and an approval that is valid only for it. A leader
/// could otherwise delay the approval until a later step asks.
pub(super) fn approval(
    row: &IncidentRow,
    reason: String,
    change: Option<String>,
) -> Result<(String, Action), Failure> {
    let incident = row.id;
    let request =
        row.next.as_ref().and_then(|next| Some((next, next.approve_until?, row.runbook.clone()?)));
    let Some((next, until, runbook)) = request else {
        let message = format!(
            "{incident} does not wait for approval: see `hearten incident explain {incident}`"
        );
        return Err(Failure::new(Exit::Conflict, message));
    };
    let [name, target] = [&next.step, &next.target].map(table::text);
    let (host, step) = (row.host.clone(), next.index);
    Ok((
        format!("\"{name}\" for {target}"),
        Action::ApproveStep(Approval { incident, runbook, host, step, until, reason, change }),
    ))
}

/// The change of an approval. An undo is only approved for the difference that the person has seen.
/// Also returns the hosts, if it is the change that several share.
fn naming_change(
    session: &Session,
    row: &IncidentRow,
    given: Option<String>,
) -> Result<(Option<String>, Vec<String>), Failure> {
    let (id, asked) = (row.id, row.next.as_ref().filter(|next| next.approve_until.is_some()));
    let refused =
        |why: String| Err(Failure::new(Exit::Conflict, format!("nothing was approved: {why}")));
    if !asked.is_some_and(|next| next.undoes || next.needs_change) {
        let other = format!(
            "{id} does not ask for an undo, or has its answer already; see `hearten incident explain {id}`, or `hearten incident list` for other hosts"
        );
        return if given.is_some() { refused(other) } else { Ok((None, Vec::new())) };
    }
    let ExplanationView { cause, .. } = session.ask_for(Query::Explain { id })?;
    if let Some(shared) = cause.as_ref().and_then(|it| it.shared.clone())
        && Some(&shared.change) == given.as_ref()
    {
        return Ok((given, shared.hosts_so_far));
    }
    match (cause.as_ref().and_then(|cause| Some((cause, cause.change.as_ref()?))), given) {
        (Some((_, current)), Some(given)) if *current == given => Ok((Some(given), Vec::new())),
        (Some((cause, _)), given) => {
            let why = if given.is_some() {
                "that is not the present difference"
            } else {
                if asked.is_some_and(|it| it.undoes) {
                    "an undo needs --change"
                } else {
                    "this step needs --change"
                }
            };
            refused(format!("{why}\n\n{}", super::changes::cause(id, cause)))
        }
        (None, _) if cause.is_none() => refused(format!(
            "{} has not said what it would do; it may be busy, so try again, or see `hearten incident explain {id}`",
            row.host
        )),
        (None, _) => refused(format!(
            "{} offers nothing to undo now; see `hearten incident explain {id}`",
            row.host
        )),
    }
}

/// A failed start is repeated while the question about the undo is open. That question returns if it fails again.
fn is_tried_again(row: &IncidentRow) -> bool {
    let [first, .., last] = &row.attempts[..] else { return false };
    let is_asked = row.next.as_ref().is_some_and(|next| next.approve_until.is_some());
    first.step == last.step
        && !is_asked
        && row.closed_at.is_none()
        && row.state != IncidentState::HandedOver.as_str()
}

pub(super) fn approve(session: &Session, options: ApprovalOptions) -> Result<(), Failure> {
    let id = options.incident();
    let ApprovalOptions { step: expected, reason, key, change: given, .. } = options;
    let mut row: IncidentRow = session.ask_for(Query::Incident { id })?;
    // Only an approval that names its change may wait, because it can't fit another question.
    if given.is_some() && is_tried_again(&row) {
        format::message(&format!("{id} tries the start again; waiting for its result"));
        let began = std::time::Instant::now();
        while is_tried_again(&row) && began.elapsed() < TRY_ENDS_WITHIN {
            std::thread::sleep(ASK_EVERY);
            row = session.ask_for(Query::Incident { id })?;
        }
    }
    let (change, hosts) = naming_change(session, &row, given)?;
    let (step, action) = approval(&row, reason.unwrap_or_default(), change)?;
    if let Some(other) =
        expected.filter(|name| row.next.as_ref().is_none_or(|next| next.step != *name))
    {
        let message = format!("nothing was approved: {id} waits for {step}, not for \"{other}\"");
        return Err(Failure::new(Exit::Conflict, message));
    }
    let output = if hosts.len() > 1 {
        let hosts = protocol::trigger::description::shortened(hosts.into_iter());
        format!(
            "the undo is approved for {hosts}: one host goes first, and the others follow if that has helped"
        )
    } else {
        format!("{id} is approved: {step} starts as soon as all rules permit it")
    };
    session.order_and_say(key, action, &output)
}

pub(super) fn freeze(session: &Session, reason: String, key: KeyOption) -> Result<(), Failure> {
    let operator = session.operator(key)?;
    let before: StatusView = session.ask_for(Query::Status)?;
    session.order(&operator, Action::Freeze { reason })?;
    format::message(&match before.frozen {
        None => "frozen: no repair is started until `hearten unfreeze`".to_owned(),
        Some(FrozenView { since, reason }) => {
            format!("it is frozen already, since {since}: {reason}; until `hearten unfreeze`")
        }
    });
    // Only ask for open incidents, because a mesh keeps up to 100,000. `close` asks for the closed
    // one itself.
    let open = session.rows(Query::Incidents { open: true, peer: None, since: None });
    tell_what_runs_on(open, operator.mesh.now);
    Ok(())
}

/// Shows which attempts of these incidents are still running. The order is already done, so an
/// error here must not make the command fail.
fn tell_what_runs_on(incidents: Result<Vec<IncidentRow>, Failure>, now: Timestamp) {
    match incidents {
        Ok(incidents) => {
            let running =
                incidents.iter().flat_map(|one| still_running(one.id, &one.attempts, now));
            running.for_each(|line| format::message(&line));
        }
        Err(why) => {
            format::message(&format!("cannot tell which attempts are still running: {why}"));
        }
    }
}

/// Attempts that may still act. No order can stop them.
fn still_running(id: IncidentId, attempts: &[AttemptRow], now: Timestamp) -> Vec<String> {
    let running = attempts
        .iter()
        .filter(|one| one.until > now && one.outcome.is_none() && one.finished_at.is_none());
    let line = |AttemptRow { number, step, worker, until, .. }: &AttemptRow| {
        let step = table::one_line(step);
        format!(
            "attempt {number} of {id} (step \"{step}\") on {worker} is still running, until {until} at the latest; it cannot be stopped"
        )
    };
    running.map(line).collect()
}

pub(super) fn unfreeze(session: &Session, key: KeyOption) -> Result<(), Failure> {
    let operator = session.operator(key)?;
    let before: StatusView = session.ask_for(Query::Status)?;
    session.order(&operator, Action::Unfreeze)?;
    format::message(match (before.frozen.is_some(), before.brake.is_some()) {
        (false, false) => "the mesh was not frozen, and the storm brake not engaged",
        (true, false) => "repairs go on",
        (false, true) => "the storm brake is released: neighbors may act",
        (true, true) => "repairs go on, and the storm brake is released: neighbors may act",
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_attempts_that_are_still_running_are_listed() {
        let attempt = |number: u32, outcome: Option<&str>, until: &str| {
            json!({ "number": number, "step": "restart", "worker": "web-2", "outcome": outcome,
                    "helped": false, "assigned_at": "2026-11-21T02:00:00Z", "until": until })
        };
        let attempts = json!([
            attempt(1, Some("failed"), "2026-11-21T02:05:00Z"),
            attempt(2, None, "2026-11-21T02:01:00Z"),
            attempt(3, None, "2026-11-21T02:05:00Z"),
        ]);
        let attempts: Vec<AttemptRow> = serde_json::from_value(attempts).unwrap();
        let lines = still_running(
            IncidentId::parse("INC-42").unwrap(),
            &attempts,
            Timestamp::from_rfc3339("2026-11-21T02:02:00Z").unwrap(),
        );
        let [line] = &lines[..] else { panic!("{lines:?}") };
        assert!(line.starts_with(
            "attempt 3 of INC-42 (step \"restart\") on web-2 is still running, until"
        ));
        assert!(line.contains("2026-11-21T02:05:00") && line.ends_with("it cannot be stopped"));
    }
}
