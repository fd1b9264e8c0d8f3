//! A document of any kind.

use crate::{
    AgentlessHost, Check, Host, Ladder, Limits, Maintenance, MeshSettings, Notifier, Runbook,
    Secret, Selector, Stream, selector::HOST_LABEL,
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
use std::collections::BTreeMap;

pub type Documents = BTreeMap<DocumentKey, Document>;

macro_rules! documents {
    ($($kind:ident($spec:ty), $as_kind:ident;)+) => {
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[expect(clippy::large_enum_variant, reason = "most documents are checks and runbooks")]
        pub enum Document {
            $($kind($spec),)+
            Remove(DocumentKey),
        }

        impl Document {$(
            pub const fn $as_kind(&self) -> Option<&$spec> {
                if let Self::$kind(spec) = self { Some(spec) } else { None }
            }
        )+}
    };
}

documents! {
    Check(Check), as_check;
    Runbook(Runbook), as_runbook;
    Notifier(Notifier), as_notifier;
    Mesh(MeshSettings), as_mesh;
    Limits(Limits), as_limits;
    Ladder(Ladder), as_ladder;
    Maintenance(Maintenance), as_maintenance;
    Stream(Stream), as_stream;
    AgentlessHost(AgentlessHost), as_agentless_host;
    Host(Host), as_host;
    Secret(Secret), as_secret;
}

impl Document {
    /// For [`Document::Remove`], the key of the document to remove.
    pub fn key(&self) -> DocumentKey {
        let (kind, name) = match self {
            Self::Check(it) => (DocumentKind::Check, &it.name),
            Self::Runbook(it) => (DocumentKind::Runbook, &it.name),
            Self::Notifier(it) => (DocumentKind::Notifier, &it.name),
            Self::Ladder(it) => (DocumentKind::Ladder, &it.name),
            Self::Maintenance(it) => (DocumentKind::Maintenance, &it.name),
            Self::Stream(it) => (DocumentKind::Stream, &it.name),
            Self::AgentlessHost(it) => (DocumentKind::AgentlessHost, &it.name),
            Self::Host(it) => (DocumentKind::Host, &it.name),
            Self::Secret(it) => (DocumentKind::Secret, &it.name),
            Self::Limits(_) => return Self::only_one(DocumentKind::Limits),
            Self::Mesh(_) => return Self::only_one(DocumentKind::Mesh),
            Self::Remove(key) => return key.clone(),
        };
        DocumentKey { kind, name: name.clone() }
    }

    /// The key of a kind that a mesh has only once.
    pub fn only_one(kind: DocumentKind) -> DocumentKey {
        let name = Name::parse(kind.as_str()).unwrap_or_else(|_| unreachable!("kinds are names"));
        DocumentKey { kind, name }
    }

    /// The selectors of a document that choose hosts, each with the name of what they belong to.
    pub fn host_selectors(&self) -> Vec<(String, &Selector)> {
        match self {
            Self::Check(check) => {
                let title = format!("check \"{}\"", check.name);
                let mut all = vec![(title.clone(), &check.selector)];
                for (number, one) in (1..).zip(&check.overrides) {
                    all.push((format!("override {number} of {title}"), &one.selector));
                }
                all
            }
            Self::Ladder(ladder) => vec![(format!("ladder \"{}\"", ladder.name), &ladder.selector)],
            Self::Maintenance(window) => {
                vec![(format!("maintenance \"{}\"", window.name), &window.selector)]
            }
            Self::Runbook(runbook) => {
                let title = format!("runbook \"{}\"", runbook.name);
                let mut all = vec![(title.clone(), &runbook.selector)];
                for step in &runbook.steps {
                    all.push((format!("step \"{}\" of {title}", step.name), &step.selector));
                }
                all
            }
            Self::Notifier(_)
            | Self::Limits(_)
            | Self::Mesh(_)
            | Self::Remove(_)
            | Self::Stream(_)
            | Self::AgentlessHost(_)
            | Self::Secret(_)
            | Self::Host(_) => Vec::new(),
        }
    }

    /// Whether a `where` in it has the key `host`.
    pub fn selects_by_name(&self) -> bool {
        let has_key = |selector: &Selector| selector.0.contains_key(HOST_LABEL);
        if let Self::Notifier(notifier) = self {
            return notifier.channel.routes().iter().any(|route| has_key(&route.selector));
        }
        self.host_selectors().into_iter().any(|(_, selector)| has_key(selector))
    }
}
