//! `hearten operator`: shows and replaces the key of an operator.

use super::{arguments::common::KeyOption, format, session::Session};
use crate::{
    control::{Exit, Failure, Query, Request},
    setup::operator_key,
};
use data_encoding::HEXLOWER;
use protocol::document::bundle::SignedRevision;
use std::path::Path;

pub(super) fn show(session: &Session, key: KeyOption) -> Result<(), Failure> {
    let public = session.operator(key)?.key.verifying_key();
    format::data(&format!("{}\n", HEXLOWER.encode(public.as_bytes())))
}

/// Replaces the key in one log record. The new key is on disk before, so an interrupted command can
/// be repeated.
pub(super) fn rotate(session: &Session, file: &Path, key: KeyOption) -> Result<(), Failure> {
    let operator = session.operator(key)?;
    let mut next = operator.next_trust()?;
    let in_use: Vec<SignedRevision> = session.ask_for(Query::RevisionsInUse)?;
    if !in_use.iter().all(|revision| revision.is_authorised(&operator.mesh_id, &next.trust)) {
        let message = "nothing was signed, because this host has documents that no operator has signed: run this command on another host";
        return Err(Failure::new(Exit::NotAllowed, message));
    }
    let new = operator_key::load_or_create(file)?;
    let [old_public, new_public] = [&operator.key, &new].map(|key| key.verifying_key().to_bytes());
    if next.trust.operators.contains(&new_public) {
        let message = format!("{} is in use already: name a new file", file.display());
        return Err(Failure::new(Exit::Conflict, message));
    }
    next.trust.operators.retain(|key| *key != old_public);
    next.trust.operators.push(new_public);
    // A thief of the old key may have invited browsers.
    next.browsers.clear();
    let mut trust = next.clone().sign(&operator.key);
    trust.signatures.extend(next.sign(&new).signatures);
    let countersign = |one: &SignedRevision| (one.number, one.countersign(&operator.mesh_id, &new));
    session
        .ask(Request::RotateKey { trust, revisions: in_use.iter().map(countersign).collect() })?;
    format::message(&format!(
        "the operator key is {} now: move it over the old file, and keep a copy in a safe place\nall browsers and join tokens were removed; update runbooks that name the old key as an approver",
        file.display()
    ));
    format::data(&format!("{}\n", HEXLOWER.encode(&new_public)))
}
