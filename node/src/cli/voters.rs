//! `hearten host promote` and `hearten host demote`: change which hosts may vote.

use super::{
    format, prompt,
    session::{Operator, Session},
};
use crate::cli::arguments::common::KeyOption;
use node_api::{
    Exit, Failure, Query,
    views::{PeerRow, PeerState, Role, StatusView},
};
use protocol::types::id::PeerId;
use serde::Deserialize;
use std::io::IsTerminal;

#[derive(Deserialize)]
struct Host {
    name: String,
    id: PeerId,
    /// In hexadecimal.
    public_key: String,
}

pub(super) fn promote(session: &Session, name: String, key: KeyOption) -> Result<(), Failure> {
    let operator = session.operator(key)?;
    let host: Host = session.ask_for(Query::Peer { name })?;
    let public_key = data_encoding::HEXLOWER.decode(host.public_key.as_bytes()).ok();
    let public_key = public_key.and_then(|key| key.try_into().ok()).ok_or_else(|| {
        Failure::new(Exit::Failed, format!("{} is not a public key", host.public_key))
    })?;
    let mut next = operator.next_trust()?;
    if next.voters.insert(host.id, public_key).is_none() {
        session.change_trust(&operator, next)?;
        format::message(&format!("{} may vote now", host.name));
    } else {
        format::message(&format!("{} may vote already", host.name));
    }
    list(session, None)
}

pub(super) fn demote(session: &Session, name: String, key: KeyOption) -> Result<(), Failure> {
    let operator = session.operator(key)?;
    let host: Host = session.ask_for(Query::Peer { name })?;
    if withdraw(session, &operator, host.id)? {
        format::message(&format!("{} may no longer vote", host.name));
    } else {
        format::message(&format!("{} may not vote anyway", host.name));
    }
    list(session, Some(&host.name))?;
    format::message(&format!("to remove {0} from the mesh, run `hearten leave` on {0}", host.name));
    Ok(())
}

/// Takes away a host's vote. Returns whether it had one.
pub(super) fn withdraw(
    session: &Session,
    operator: &Operator,
    peer: PeerId,
) -> Result<bool, Failure> {
    let mut next = operator.next_trust()?;
    let may_vote = next.voters.remove(&peer).is_some();
    if may_vote {
        session.change_trust(operator, next)?;
    }
    Ok(may_vote)
}

/// Shows all hosts that may vote.
fn list(session: &Session, demoted: Option<&str>) -> Result<(), Failure> {
    let hosts = others(session, demoted)?;
    warn_of_few_votes(&hosts);
    let may_vote = hosts.iter().filter(|row| row.role != Role::Member);
    format::data(&may_vote.map(|row| format!("{}\n", row.name)).collect::<String>())
}

/// Leaves out a host that has just lost its vote, because it keeps its seat for a moment.
pub(super) fn others(session: &Session, demoted: Option<&str>) -> Result<Vec<PeerRow>, Failure> {
    let StatusView { mut hosts, .. } = session.ask_for(Query::Status)?;
    hosts.retain(|row| Some(row.name.as_str()) != demoted);
    Ok(hosts)
}

/// It is most often the replacement of a removed host.
fn newest_member(hosts: &[PeerRow]) -> Option<&PeerRow> {
    let members = hosts.iter().filter(|row| row.role == Role::Member && row.state == PeerState::Up);
    members.max_by_key(|row| row.since)
}

/// Asks the person at the terminal whether a member gets the vote of a removed host.
pub(super) fn offer_vote(
    session: &Session,
    hosts: &[PeerRow],
    key: KeyOption,
) -> Result<(), Failure> {
    let has_person = std::io::stdin().is_terminal() && std::io::stderr().is_terminal();
    if let Some(PeerRow { name, .. }) = newest_member(hosts).filter(|_| has_person)
        && prompt::ask(&format!("Give its vote to {name}? [y/N]"), false)?.starts_with(['y', 'Y'])
    {
        return promote(session, name.clone(), key);
    }
    warn_of_few_votes(hosts);
    Ok(())
}

/// Names the next command.
pub(super) fn warn_of_few_votes(hosts: &[PeerRow]) {
    if hosts.iter().filter(|row| row.role != Role::Member).count() >= 3 {
        return;
    }
    let next = match newest_member(hosts) {
        Some(newest) => format!("run `hearten host promote {}`", newest.name),
        None => "add a host with `hearten token create`".to_owned(),
    };
    format::message(&format!(
        "warning: fewer than three hosts may vote, so only one does, and most repairs stop if it fails: {next}"
    ));
}
