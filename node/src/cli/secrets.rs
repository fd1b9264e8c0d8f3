//! `hearten secret`. A value is encrypted in this process, so the agent never gets the clear text.

use super::{
    arguments::{SecretCommand, SetSecretOptions},
    documents,
    format::{
        self,
        summary::{self, Progress},
        table::{self, cells},
    },
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::secrets::{RecipientRow, SecretRow},
};
use node_net::identity::{
    key::{seal, seal_shared},
    peer_id,
};
use protocol::{
    document::{
        Secret, Selector,
        bundle::Source,
        secret::{SealedValue, SharedValue},
        source_text::removal,
    },
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
    },
};
use std::io::{self, IsTerminal, Read};
use zeroize::Zeroizing;

/// Enough for a private key with its certificates.
const VALUE_BYTES_MAX: usize = 16 << 10;

pub(super) fn run(session: &Session, command: SecretCommand) -> Result<(), Failure> {
    match command {
        SecretCommand::Set(options) => set(session, options),
        SecretCommand::List(shown) => session.list(
            Query::Secrets,
            shown,
            "no secrets: add one with `hearten secret set NAME`",
            |row: &SecretRow| cells!(row: name, revision, hosts = summary::names(&row.hosts)),
        ),
        SecretCommand::Remove { name, change } => {
            let operator = documents::author(session, &change)?;
            let text = removal(&DocumentKey { kind: DocumentKind::Secret, name });
            let sources = vec![Source { file: "hearten secret remove".to_owned(), text }];
            documents::apply_sources(session, operator, sources, Vec::new(), change)
        }
    }
}

fn set(session: &Session, options: SetSecretOptions) -> Result<(), Failure> {
    let operator = documents::author(session, &options.change)?;
    let hosts = recipients(session, &Selector::of(options.labels))?;
    // The recipients are on the screen before the value is typed.
    let source = sealed(options.name, &read_value()?, &hosts)?;
    documents::apply_sources(session, operator, vec![source], Vec::new(), options.change)
}

/// Finds the hosts with these labels, and shows them.
pub(super) fn recipients(
    session: &Session,
    wanted: &Selector,
) -> Result<Vec<RecipientRow>, Failure> {
    let mut hosts: Vec<RecipientRow> = session.rows(Query::Recipients)?;
    hosts.retain(|host| wanted.fits(&host.labels));
    hosts.sort_by(|one, other| one.name.cmp(&other.name));
    if hosts.is_empty() {
        let message = format!("no host has {wanted}: `hearten host list` shows the labels");
        return Err(Failure::not_found(message));
    }
    // The ID follows from the key, so it can be compared with the ID that the host logs.
    let row = |host: &RecipientRow| cells!(host: name, address, id = peer_id(&host.public_key));
    let rows = table::of(hosts.iter().take(summary::ROWS_MAX).map(row), "")
        + &summary::rest(hosts.len(), "host", "`hearten host list` shows them");
    format::message(&format!("Only these hosts can decrypt the secret:\n{}", rows.trim_end()));
    Ok(hosts)
}

pub(super) fn sealed(name: Name, value: &str, hosts: &[RecipientRow]) -> Result<Source, Failure> {
    let failed = |whom: &Name, error| {
        Failure::new(Exit::Failed, format!("cannot encrypt for {whom}: {error}"))
    };
    let (shared, key) = seal_shared(value.as_bytes()).map_err(|error| failed(&name, error))?;
    let progress = Progress::of(hosts.len());
    let for_host = |(done, host): (usize, &RecipientRow)| {
        progress.if_long(|| format!("encrypted for {done} of {} hosts", hosts.len()));
        let bytes =
            seal(&host.public_key, key.as_slice()).map_err(|error| failed(&host.name, error))?;
        Ok((host.name.to_string(), SealedValue { public_key: host.public_key, bytes }))
    };
    let recipients = hosts.iter().enumerate().map(for_host).collect::<Result<_, Failure>>()?;
    let secret = Secret { name, value: Some(SharedValue(shared)), recipients };
    let text = secret.to_toml();
    Ok(Source { file: format!("secret {}", secret.name), text })
}

fn read_value() -> Result<Zeroizing<String>, Failure> {
    let wrong = |why: &dyn std::fmt::Display| {
        Failure::new(Exit::Usage, format!("nothing was stored, because the value {why}"))
    };
    let read = if io::stdin().is_terminal() {
        rpassword::prompt_password("The value (hidden): ")
    } else {
        // UTF-16 needs twice the bytes.
        let limit = u64::try_from(VALUE_BYTES_MAX * 4).unwrap_or(u64::MAX);
        simulator::user_files::read_text_from(io::stdin().lock().take(limit))
    };
    let text = Zeroizing::new(read.map_err(|error| wrong(&format!("can't be read: {error}")))?);
    // `echo` and editors add a line break, but the last one of a key file belongs to it.
    let line = text.trim_end_matches(['\r', '\n']);
    let value = if line.contains('\n') { text.as_str() } else { line };
    match value.len() {
        0 => Err(wrong(&"is empty: type it, or send it to standard input")),
        1..=VALUE_BYTES_MAX => Ok(Zeroizing::new(value.to_owned())),
        _ => Err(wrong(&format!("has more than {VALUE_BYTES_MAX} bytes: use secrets.toml for it"))),
    }
}
