//! `hearten operator key`, `rotate` and `recover`: shows and replaces keys.
//!
//! A new key is on the disk or on the screen before the mesh learns of it. So an interrupted command
//! locks no one out, and can be repeated.

use super::{
    arguments::common::KeyOption,
    format,
    session::{Operator, Session},
};
use data_encoding::HEXLOWER;
use node_api::{Exit, Failure, Query};
use node_net::identity::recovery_key::RecoveryKey;
use node_setup::operator_key::OperatorKey;
use protocol::types::id::Name;
use std::{io::IsTerminal, path::Path};
use zeroize::Zeroizing;

pub(super) fn show(session: &Session, create: bool, key: KeyOption) -> Result<(), Failure> {
    let path = session.key_path(key.key);
    if !create && !path.exists() {
        let message = format!(
            "there is no key at {}: use --create, or name another file with --key",
            path.display()
        );
        return Err(Failure::new(Exit::NotAllowed, message));
    }
    format::data(&HEXLOWER.encode(&OperatorKey::open_or_create(&path)?.public))
}

pub(super) fn rotate(session: &Session, file: &Path, key: KeyOption) -> Result<(), Failure> {
    let operator = session.operator(key)?;
    let (name, _) = operator.verified.operator(&operator.key.public)?;
    let public = replace_key(session, &operator, name, file)?;
    format::message(&format!("move it to {}", operator.key.path.display()));
    format::data(&HEXLOWER.encode(&public))
}

pub(super) fn rotate_recovery_key(session: &Session, key: KeyOption) -> Result<(), Failure> {
    let admin = session.operator(key)?;
    let (mut next, new) = (admin.next_trust()?, RecoveryKey::generate());
    next.trust.recovery_key = Some(new.public_key());
    admin.key.prepare()?;
    format::data(&announce(&new))?;
    session.change_trust(&admin, next).inspect_err(|_| {
        format::message("the mesh has not confirmed this key yet, so keep the old one too");
    })
}

pub(super) fn announce(key: &RecoveryKey) -> String {
    format!(
        "Recovery key: {}\nWrite it down, and keep it away from your hosts. It is shown only once.\nIt replaces lost keys, so anyone who has it can take over the mesh.\n",
        key.text().as_str()
    )
}

pub(super) fn recover(session: &Session, name: &Name, key: KeyOption) -> Result<(), Failure> {
    let refused =
        |why: &str| Failure::new(Exit::NotAllowed, format!("nothing was changed, because {why}"));
    let mesh = session.ask_for(Query::Mesh)?;
    let typed =
        read_recovery_key().map_err(|error| refused(&format!("the input failed: {error}")))?;
    let recovery = RecoveryKey::parse(&typed).ok_or_else(|| {
        refused("the recovery key is mistyped: check all eight groups of four characters, and try again")
    })?;
    let signer = OperatorKey::unlocked(Path::new("-"), recovery.signing_key());
    let signer = Operator::new(signer.into(), mesh)?;
    if signer.trust().recovery_key != Some(signer.key.public) {
        return Err(refused(if signer.verified.trust.owner(&signer.key.public).is_some() {
            "this recovery key was replaced: use the newest one"
        } else {
            "this recovery key belongs to another mesh: use the right one, or ask an admin to add your new key"
        }));
    }
    replace_key(session, &signer, name, &session.key_path(key.key)).map(drop)
}

pub(super) fn read_recovery_key() -> std::io::Result<Zeroizing<String>> {
    if std::io::stdin().is_terminal() {
        return rpassword::prompt_password("Recovery key: ").map(Zeroizing::new);
    }
    let mut line = Zeroizing::new(Vec::new());
    std::io::BufRead::read_until(&mut std::io::stdin().lock(), b'\n', &mut line)?;
    Ok(Zeroizing::new(protocol::text::decode_lossy(&line).replace('\u{fffd}', "")))
}

/// Gives an operator the key in `file`, and returns its public key.
fn replace_key(
    session: &Session,
    signer: &Operator,
    name: &Name,
    file: &Path,
) -> Result<[u8; 32], Failure> {
    let mut next = signer.draft_trust();
    let operator = next.trust.operators.get_mut(name).ok_or_else(|| {
        Failure::not_found(format!("there is no operator \"{name}\": see `hearten operator list`"))
    })?;
    let new = OperatorKey::open_or_create(file)?;
    if let Some(owner) = signer.verified.trust.owner(&new.public) {
        let message = format!(
            "{} is or was the key of {owner}: name a new file, or move this one away",
            file.display()
        );
        return Err(Failure::new(Exit::Conflict, message));
    }
    // A key that can't sign would lock its owner out.
    new.prepare()?;
    operator.key = new.public;
    session.change_trust(signer, next)?;
    format::message(&format!(
        "the old key and its join tokens no longer work; if it was stolen, check `hearten operator list`\nthe key of {name} is {} now",
        file.display()
    ));
    Ok(new.public)
}
