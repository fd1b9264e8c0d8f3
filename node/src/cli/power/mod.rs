//! `hearten power add`: tests the access to the power of the hosts, and signs a runbook that uses it.

mod machines;
mod providers;

use super::{
    arguments::{AddPowerOptions, LabelChange, PowerKind},
    browsers::failed,
    documents,
    format::{self, table},
    host_changes, host_choice,
    notifiers::usage,
    prompt, secrets,
    session::Session,
};
use machines::Machines;
use node_actions::fence::{
    likeness::KnownHost,
    risks::{Findings, Risk, RiskKind},
    verification::{self, ACCOUNT_LABEL, ID_LABEL},
};
use node_api::{
    Exit, Failure, Query,
    views::{PeerRow, PeerState, PeerView},
};
use node_system::http_client::HttpClient;
use protocol::{
    document::{Selector, bundle::Source, parse::parse},
    types::id::{Name, parse_label},
};
use providers::{Account, Provider, Switch};
use std::collections::BTreeMap;
use zeroize::Zeroizing;

pub(super) fn add(session: &Session, options: AddPowerOptions) -> Result<(), Failure> {
    let AddPowerOptions { kind, values, hosts, name, force, change } = options;
    let operator = documents::author(session, &change)?;
    let hosts = chosen(session, hosts)?;
    let (account, secret) = complete(kind, name, values)?;
    let mut sources = vec![runbook(session, &account)?];
    let machines = Machines {
        account: &account,
        secret: &secret,
        http: HttpClient::new().map_err(failed)?,
        listed: Default::default(),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    for (id, (host, findings)) in
        runtime.map_err(failed)?.block_on(try_out(session, &machines, hosts, force))?
    {
        let labels = [(ACCOUNT_LABEL, Some(account.label.to_string())), (ID_LABEL, Some(id))];
        let labels = labels.into_iter().chain(verification::labels(&findings));
        let labels =
            Vec::from_iter(labels.map(|(key, value)| LabelChange { key: key.to_owned(), value }));
        sources.push(host_changes::with_labels(session, &host, &labels)?);
    }
    let neighbors = secrets::recipients(session, &Selector::default())?;
    sources.push(secrets::sealed(account.document.clone(), &secret, &neighbors)?);
    documents::apply_sources(session, operator, sources, Vec::new(), change)?;
    if let Switch::FenceAgent { agent, .. } = account.provider.switch {
        format::message(&format!(
            "note: the other hosts need {agent} too: `apt install fence-agents`"
        ));
    }
    format::message(
        "note: only reading was tested; to test the rest, switch a spare host off without a shutdown",
    );
    Ok(())
}

/// The hosts, each with the ID that the command has for it.
fn chosen(
    session: &Session,
    given: Vec<(String, String)>,
) -> Result<Vec<(PeerRow, Option<String>)>, Failure> {
    if given.is_empty() {
        return Ok(session.rows(Query::Peers)?.into_iter().map(|host| (host, None)).collect());
    }
    given
        .into_iter()
        .map(|(name, id)| Ok((session.ask_for(Query::Peer { name })?, Some(id))))
        .collect()
}

/// Asks for what the arguments lack. Also returns the secret.
fn complete(
    kind: PowerKind,
    name: Option<Name>,
    given: Vec<(String, String)>,
) -> Result<(Account, Zeroizing<String>), Failure> {
    let provider = Provider::of(kind);
    let defaults = provider.defaults.iter().map(|(key, it)| ((*key).to_owned(), (*it).to_owned()));
    let mut values = BTreeMap::from_iter(defaults.chain(given));
    let secret = values.remove(provider.secret.0).map(Zeroizing::new);
    let is_wrong = |key: &&String| match provider.switch {
        Switch::FenceAgent { id: (id, _), .. } => *key == id,
        Switch::Api(_) => *key != "url",
    };
    if let Some(key) = values.keys().find(is_wrong) {
        return Err(usage(format!(
            "{} takes no \"{key}\" here; name a machine with --host NAME=ID",
            provider.word
        )));
    }
    let ask = |(key, question): (&str, &str), is_secret| {
        let answer = Some(prompt::ask(question, is_secret)?).filter(|answer| !answer.is_empty());
        answer.ok_or_else(|| {
            usage(format!(
                "\"{key}\" is missing: type it, or send it to standard input ({question})"
            ))
        })
    };
    for question in provider.questions {
        if !values.contains_key(question.0) {
            values.insert(question.0.to_owned(), ask(*question, false)?.to_string());
        }
    }
    let secret = secret.map_or_else(|| ask(provider.secret, true), Ok)?;
    // A second line would be another parameter for the fence agent, such as an action.
    if secret.contains(char::is_control) {
        return Err(usage(format!("\"{}\" must be one line", provider.secret.0)));
    }
    let label = name.map_or_else(|| Name::parse(provider.word).map_err(usage), Ok)?;
    let document = Name::parse(&format!("power-{label}")).map_err(usage)?;
    Ok((Account { provider, label, document, values }, secret))
}

/// An equal runbook may exist, so that the same command adds new hosts.
fn runbook(session: &Session, account: &Account) -> Result<Source, Failure> {
    let source =
        Source { file: format!("runbook {}", account.document), text: account.runbook(true) };
    let earlier = Source { text: account.runbook(false), ..source.clone() };
    let earlier = parse(&earlier).map_err(usage)?.remove(0).document;
    let new = parse(&source).map_err(usage)?.remove(0).document;
    match host_choice::document(session, new.key()) {
        Ok(old) if old.document != new && old.document != earlier => Err(Failure::new(
            Exit::Conflict,
            format!("{} exists with other values: remove it, or choose another --name", new.key()),
        )),
        Err(failure) if failure.exit_code != Exit::NotFound => Err(failure),
        Ok(_) | Err(_) => Ok(source),
    }
}

/// The hosts by the IDs of their machines. A wrong ID would let Hearten reset another machine.
async fn try_out(
    session: &Session,
    machines: &Machines<'_>,
    hosts: Vec<(PeerRow, Option<String>)>,
    force: bool,
) -> Result<BTreeMap<String, (PeerRow, Findings)>, Failure> {
    let mut found = BTreeMap::<String, (PeerRow, Findings)>::new();
    for (host, given) in hosts {
        let name = host.name.clone();
        let earlier = if host.labels.contains_key(ID_LABEL) {
            format!(
                ". Its earlier setup stays active until you remove its labels {ACCOUNT_LABEL} and {ID_LABEL}"
            )
        } else {
            String::new()
        };
        let shown = |why: &str| table::one_line(&why.replace(machines.secret, "[redacted]"));
        let refuse =
            |why: String| failed(format!("nothing was applied: {name}: {}{earlier}", shown(&why)));
        let view: PeerView = session.ask_for(Query::Peer { name: name.clone() })?;
        let known = KnownHost::new(name.clone(), host.address.parse().ok(), &view.facts);
        let id = match given {
            Some(id) => Some(id),
            None => id_of(session, machines, &known).await.map_err(|it| refuse(it.message))?,
        };
        let Some(id) = id else {
            format::message(&format!("{name}: left out, because it has no machine there"));
            continue;
        };
        parse_label(&format!("{ID_LABEL}={id}")).map_err(|error| refuse(error.to_string()))?;
        let is_on = machines.is_on(&id).await.map_err(refuse)?;
        if !is_on && host.state == PeerState::Up {
            return Err(refuse(format!(
                "{id} is off, but the host is up, so that is another machine"
            )));
        }
        format::message(&format!("{name}: {id} is {}", if is_on { "on" } else { "off" }));
        if let Some((other, _)) = found.get(&id) {
            return Err(refuse(format!("{id} is the machine of {} too", other.name)));
        }
        let mut harms = Vec::new();
        let findings = machines.examine(&id, &known).await.map_err(refuse)?;
        for Risk { kind, why } in &findings.risks {
            if *kind == RiskKind::Unverified {
                let why = shown(why);
                format::message(&format!("warning: {name}: check {id} yourself, because {why}"));
            } else if force {
                format::message(&format!("warning: {name}: {}", shown(why)));
            } else {
                harms.push(why.as_str());
            }
        }
        if !harms.is_empty() {
            return Err(refuse(format!(
                "{}. To accept that, use --host {name}={id} --force",
                harms.join("; ")
            )));
        }
        found.insert(id, (host, findings));
    }
    if found.is_empty() {
        return Err(usage(
            "nothing was applied, because no host has a machine there: add --host NAME=ID",
        ));
    }
    Ok(found)
}

/// The ID from an earlier run, from the API, or from the operator.
async fn id_of(
    session: &Session,
    machines: &Machines<'_>,
    host: &KnownHost,
) -> Result<Option<String>, Failure> {
    let mut labels = host_changes::signed_labels(session, &host.name)?;
    let earlier = match labels.remove(ACCOUNT_LABEL).zip(labels.remove(ID_LABEL)) {
        Some((account, _)) if account != machines.account.label.as_str() => return Ok(None),
        known => known.map(|(_, id)| id),
    };
    match &machines.account.provider.switch {
        Switch::FenceAgent { .. } if earlier.is_some() => Ok(earlier),
        Switch::FenceAgent { id: (_, question), .. } => {
            let answer = prompt::ask(&format!("{question} of {}, or nothing", host.name), false)?;
            Ok(Some(answer.to_string()).filter(|id| !id.is_empty()))
        }
        // The machine may have been replaced.
        Switch::Api(api) => match machines.find(api, host).await {
            Ok(None) | Err(_) if earlier.is_some() => Ok(earlier),
            found => found.map_err(failed),
        },
    }
}
