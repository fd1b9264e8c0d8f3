//! The secrets of the mesh: who has them, and who needs them.

use super::envelope::{Row, list};
use node_probes::checks;
use node_system::templates::secrets_in_texts;
use protocol::{
    document::{
        Action, By, Channel, Check, Document, Given, HostFacts, Notifier, Runbook, Step, Where,
    },
    ledger::Ledger,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Labels, Name, PeerId},
    },
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

type Documents = BTreeMap<DocumentKey, Document>;

/// How many hosts a message names.
const HOSTS_NAMED_MAX: usize = 8;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SecretRow {
    pub name: Name,
    /// The revision that last changed it.
    pub revision: u64,
    /// The hosts of the mesh that can decrypt it.
    pub hosts: Vec<Name>,
}

impl Row for SecretRow {
    const LIST: &str = "secrets";
}

/// A host for which a secret can be encrypted.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RecipientRow {
    pub name: Name,
    pub address: std::net::SocketAddr,
    pub labels: Labels,
    pub public_key: [u8; 32],
}

impl Row for RecipientRow {
    const LIST: &str = "hosts";
}

/// A secret that some hosts need and don't have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingSecret {
    pub secret: Name,
    pub hosts: Vec<String>,
    /// A document that refers to it.
    pub needed_by: String,
}

impl fmt::Display for MissingSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { secret, hosts, needed_by } = self;
        let more = if hosts.len() > HOSTS_NAMED_MAX { ", …" } else { "" };
        let hosts = hosts[..hosts.len().min(HOSTS_NAMED_MAX)].join(", ");
        write!(
            f,
            "secret \"{secret}\" is missing on {hosts}{more}, and {needed_by} needs it: run `hearten secret set {secret}`"
        )
    }
}

pub(crate) fn secrets(ledger: &Ledger) -> Value {
    let documents = ledger.documents();
    list(documents.secrets().map(|secret| {
        let key = DocumentKey { kind: DocumentKind::Secret, name: secret.name.clone() };
        let members = ledger.roster().members().map(|(_, member)| member.info());
        let keys = BTreeSet::from_iter(secret.recipients.values().map(|it| it.public_key));
        let hosts = members.filter(|info| keys.contains(&info.public_key));
        let mut hosts: Vec<Name> = hosts.map(|info| info.name.clone()).collect();
        hosts.sort();
        SecretRow { name: key.name.clone(), revision: documents.origin(&key).unwrap_or(0), hosts }
    }))
}

pub(crate) fn recipients(ledger: &Ledger) -> Value {
    list(ledger.roster().members().map(|(_, member)| RecipientRow {
        name: member.info().name.clone(),
        address: member.info().address,
        labels: member.labels.clone(),
        public_key: member.info().public_key,
    }))
}

/// For each host, the secrets that it needs and that the mesh doesn't give it, each with a document
/// that refers to it. Only the host knows whether its own file has them.
pub fn unsealed_needs(
    ledger: &Ledger,
    documents: &Documents,
) -> BTreeMap<PeerId, BTreeMap<Name, DocumentKey>> {
    let mut all: BTreeMap<PeerId, BTreeMap<Name, DocumentKey>> = BTreeMap::new();
    for (key, document) in documents {
        for (names, is_needed_by) in needs(document, documents) {
            let names: Vec<Name> = names.iter().filter_map(|name| Name::parse(name).ok()).collect();
            if names.is_empty() {
                continue;
            }
            let name_labels = ledger.name_labels(true);
            for (peer, member) in ledger.roster().members() {
                let mut labels = name_labels.added_to(&member.labels, member).into_owned();
                labels.extend(HostFacts::signed(documents, &member.info().name).labels.clone());
                let is_sealed = |name: &Name| {
                    let key = DocumentKey { kind: DocumentKind::Secret, name: name.clone() };
                    matches!(documents.get(&key), Some(Document::Secret(secret))
                        if secret.sealed_for_host(member.info()).is_some())
                };
                if is_needed_by(&labels, ledger.may_vote(peer)) {
                    for name in names.iter().filter(|name| !is_sealed(name)) {
                        all.entry(peer).or_default().insert(name.clone(), key.clone());
                    }
                }
            }
        }
    }
    all
}

/// Decides by the labels of a host, and by whether it may vote.
type IsNeededBy<'a> = Box<dyn Fn(&Labels, bool) -> bool + 'a>;

fn needs<'a>(
    document: &'a Document,
    documents: &'a Documents,
) -> Vec<(BTreeSet<String>, IsNeededBy<'a>)> {
    let voters = || -> IsNeededBy<'a> { Box::new(|_, may_vote| may_vote) };
    match document {
        Document::Check(check) => {
            let of = |variant: &'a Check| -> (_, IsNeededBy<'a>) {
                let runs = move |labels: &Labels, _| {
                    check.selector.fits(labels) && std::ptr::eq(check.for_host(labels), variant)
                };
                (checks::secrets_of(&variant.probe), Box::new(runs))
            };
            check.variants().map(of).collect()
        }
        Document::Runbook(runbook) => {
            let workers = |step: &'a Step| -> IsNeededBy<'a> {
                match step.by {
                    By::Affected => Box::new(|labels, _| repairs(runbook, documents, labels)),
                    By::Neighbor => Box::new(|labels, _| step.selector.fits(labels)),
                    By::Leader => voters(),
                }
            };
            let needs = runbook.steps.iter().map(|step| {
                (&of_step(step) | &secrets_in_texts(step.client.proxy.iter()), workers(step))
            });
            needs.collect()
        }
        Document::Notifier(notifier) => {
            vec![
                (of_notifier(notifier), voters()),
                (secrets_in_texts(notifier.client.proxy.iter()), voters()),
            ]
        }
        Document::Stream(stream) => {
            let names = stream.login.iter().map(|(_, login)| login.password.to_string());
            vec![(names.collect(), voters())]
        }
        Document::Mesh(mesh) => {
            vec![(secrets_in_texts(mesh.check_in_client.proxy.iter()), voters())]
        }
        Document::Limits(_)
        | Document::Remove(_)
        | Document::Ladder(_)
        | Document::Maintenance(_)
        | Document::AgentlessHost(_)
        | Document::Host(_)
        | Document::Secret(_) => Vec::new(),
    }
}

/// Whether the runbook can be triggered on a host with these labels.
fn repairs(runbook: &Runbook, documents: &Documents, labels: &Labels) -> bool {
    let key = |name: &Name| DocumentKey { kind: DocumentKind::Check, name: name.clone() };
    let check = runbook.on.check().and_then(|name| documents.get(&key(name)));
    runbook.selector.fits(labels)
        && !matches!(check, Some(Document::Check(check)) if !check.selector.fits(labels))
}

fn of_step(step: &Step) -> BTreeSet<String> {
    let mut names: BTreeSet<String> = step.secrets.all().map(Name::to_string).collect();
    if let Action::Http(call) = &step.action {
        names.extend(secrets_in_texts(call.texts()));
    } else if let Action::Fence(fence) = &step.action {
        names.extend(fence.params.values().filter_map(|given| {
            if let Given::Secret(name) = given { Some(name.to_string()) } else { None }
        }));
    }
    names
}

pub fn of_notifier(notifier: &Notifier) -> BTreeSet<String> {
    const fn named(value: &Where) -> Option<&Name> {
        if let Where::Secret(name) = value { Some(name) } else { None }
    }
    let mut texts: Vec<String> = notifier.body.iter().map(|body| body.as_str().into()).collect();
    let channel = &notifier.channel;
    let names = match channel {
        Channel::Slack { url } => vec![named(url)],
        Channel::PagerDuty { url, routing_key, .. } => vec![named(url), Some(routing_key)],
        Channel::Ntfy { url, token, .. } => vec![named(url), token.as_ref()],
        Channel::Mail(mail) => vec![mail.login.as_ref().map(|login| &login.password)],
        Channel::Webhook(request) => {
            texts.extend(request.headers.values().cloned());
            vec![named(&request.url), request.secret.as_ref()]
        }
        Channel::Service(to) => {
            vec![named(&to.url), to.token.as_ref(), to.recipient.as_ref().and_then(named)]
        }
        Channel::Command { .. } | Channel::Route(_) => Vec::new(),
    };
    names.into_iter().flatten().map(Name::to_string).chain(secrets_in_texts(texts.iter())).collect()
}
