//! Decrypts the secrets of the mesh for this host, and finds the hosts that lack a secret.

use futures::{StreamExt, stream};
use node_api::{
    peer_messages::{PeerRequest, PeerResponse},
    views::secrets::{MissingSecret, unsealed_needs},
};
use node_net::{Net, StreamKind, identity::PeerKey};
use node_system::secrets::{MeshSecrets, Secrets};
use protocol::{
    agent::mesh_secrets::OwnSecret,
    codec,
    document::Document,
    ledger::Ledger,
    types::{
        document_key::DocumentKey,
        id::{Name, PeerId},
    },
};
use std::{collections::BTreeMap, time::Duration};
use zeroize::Zeroizing;

/// How long `status` and `apply` wait for all hosts together.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);

const ASKED_AT_ONCE: usize = 32;

/// Keeps the decrypted values current.
pub(crate) struct Unsealer {
    key: PeerKey,
    values: MeshSecrets,
    sealed: Vec<OwnSecret>,
}

impl Unsealer {
    pub(crate) const fn new(key: PeerKey, values: MeshSecrets) -> Self {
        Self { key, values, sealed: Vec::new() }
    }

    pub(crate) fn update(&mut self, sealed: Vec<OwnSecret>) {
        if sealed == self.sealed {
            return;
        }
        let opened = sealed.iter().filter_map(|OwnSecret { name, sealed, shared }| {
            let value = match shared { Some(shared) => self.key.unseal_shared(sealed, shared), None => self.key.unseal(sealed) };
            let text = value.and_then(|value| Some(str::from_utf8(&value).ok()?.to_owned()));
            if text.is_none() {
                tracing::error!(secret = %name, "cannot decrypt it: run `hearten secret set` again");
            }
            Some((name.to_string(), Zeroizing::new(text?)))
        });
        self.values.replace(opened.collect());
        self.sealed = sealed;
    }
}

/// Returns the names of the secrets that this host lacks.
pub(crate) fn lacking(secrets: &Secrets, mut names: Vec<Name>) -> Vec<Name> {
    if let Ok(opened) = secrets.load() {
        names.retain(|name| !opened.has(name));
    }
    names
}

/// Asks hosts which secrets they lack.
pub(crate) struct SecretSurvey {
    pub(crate) me: PeerId,
    pub(crate) net: Net,
    pub(crate) secrets: Secrets,
}

impl SecretSurvey {
    /// For other `documents` than those of the ledger, if there are any. A host that is down or slow is left out.
    pub(crate) async fn missing(
        &self,
        ledger: std::sync::Arc<Ledger>,
        documents: Option<&BTreeMap<DocumentKey, Document>>,
        is_up: impl Fn(PeerId) -> bool,
    ) -> Vec<MissingSecret> {
        let mut needs =
            unsealed_needs(&ledger, documents.unwrap_or(ledger.documents().documents()));
        let roster = ledger.roster().clone();
        drop(ledger);
        needs.retain(|peer, _| is_up(*peer));
        let answers = stream::iter(needs).map(async |(peer, mut needs)| {
            let lacking = self.ask(peer, needs.keys().cloned().collect()).await;
            needs.retain(|name, _| lacking.contains(name));
            (peer, needs)
        });
        let late = tokio::time::sleep(ANSWERS_WITHIN);
        let answers: Vec<_> =
            answers.buffer_unordered(ASKED_AT_ONCE).take_until(late).collect().await;
        let mut all = BTreeMap::new();
        for (peer, needs) in answers {
            for (secret, document) in needs {
                let new =
                    MissingSecret { secret, hosts: Vec::new(), needed_by: document.to_string() };
                let hosts = &mut all.entry(new.secret.clone()).or_insert(new).hosts;
                let host = roster.name(peer);
                hosts.insert(hosts.partition_point(|other| *other < host), host);
            }
        }
        all.into_values().collect()
    }

    async fn ask(&self, peer: PeerId, names: Vec<Name>) -> Vec<Name> {
        if peer == self.me {
            return lacking(&self.secrets, names);
        }
        let request = codec::encode(&PeerRequest::MissingSecrets(names));
        let answer = self.net.request(peer, StreamKind::Forward, &request, ANSWERS_WITHIN).await;
        match answer.map(|answer| codec::decode(&answer)) {
            Ok(Ok(PeerResponse::MissingSecrets(names))) => names,
            // An older release doesn't know the question.
            Ok(_) | Err(_) => Vec::new(),
        }
    }
}
