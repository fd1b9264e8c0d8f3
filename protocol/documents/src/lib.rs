//! Documents: the checks, runbooks, notifiers, limits and other settings that operators write in
//! TOML, sign and apply.
//!
//! The types in this module are valid and contain all defaults. [`parse`] creates them from text, and
//! describes the keys that operators write.
//! [`validate`] checks them against each other, and [`problem`] describes mistakes. [`diff`]
//! compares two sets of documents, and [`bundle`] is what an operator signs.

pub mod agentless_host;
pub mod anomaly;
pub mod bundle;
pub mod check;
pub mod command;
mod criteria;
pub mod diff;
pub mod evidence;
pub mod host;
pub mod host_facts;
pub mod host_power;
pub mod host_probes;
pub mod items;
pub mod ladder;
pub mod later_formats;
pub mod limits;
pub mod maintenance;
pub mod mesh_settings;
pub mod network_probes;
pub mod notification_policy;
pub mod notifier;
pub mod params;
pub mod parse;
pub mod privileges;
pub mod probe;
pub mod problem;
pub mod redaction;
pub mod regex;
pub mod runbook;
pub mod schema;
mod scope;
pub mod secret;
pub mod selector;
pub mod self_check;
pub mod service_hours;
pub mod severity;
pub mod signatures;
pub mod smtp;
pub mod source_text;
pub mod stream;
pub mod template;
pub mod test;
pub mod valid_documents;
pub mod validate;

pub use agentless_host::AgentlessHost;
pub use anomaly::{Ahead, Unusual};
pub use check::Check;
pub use criteria::{Expiry, TextMatch, Thresholds, TlsOptions};
pub use evidence::{Collect, EvidenceItem};
pub use host::Host;
pub use host_facts::HostFacts;
pub use host_power::{Argument, Fence, Given, Power, Ssh, Wake};
pub use ladder::{Ladder, LadderLevel, Scope};
pub use limits::{Bounds, GROUP_MIN, Limits};
pub use maintenance::{Maintenance, Schedule, SilencePolicy};
pub use mesh_settings::{CheckIn, CheckInMethod, LaterSettings, MeshSettings};
pub use notification_policy::{Escalate, Policy, Quiet, Route};
pub use notifier::{Channel, Notifier, NotifierOptions, Where};
pub use probe::{
    AggregateProbe, AlertProbe, DiskProbe, FactKind, FileProbe, HostLabel, HttpProbe, IcmpProbe,
    JobProbe, Jobs, LoadProbe, PluginProbe, Probe, ProcessProbe, Quorum, Setting, SmartProbe,
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};
pub use regex::Pattern;
pub use runbook::{
    Action, Approve, Breaker, By, Effect, HttpCall, LOCAL_STEPS_MAX, Mode, On, OnUnknown, Param,
    ParamKind, ParamSource, Repeat, Retry, Rollout, Runbook, SignalField, Step, StepOptions,
};
pub use secret::Secret;
pub use selector::{Condition, Selector};
pub use self_check::{Measured, MeshProbe};
use serde::{Deserialize, Serialize};
pub use service_hours::ServiceHours;
pub use severity::Severity;
pub use smtp::{Login, Mail, Security};
pub use stream::{Begin, Case, Mapping, Mechanism, Stream, Tls};
pub use template::{Template, TemplateError};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Document {
    Check(Check),
    Runbook(Runbook),
    Notifier(Notifier),
    /// How much may be under repair at once. A mesh has one such document.
    Limits(Limits),
    /// Settings of the mesh itself. A mesh has one such document.
    Mesh(MeshSettings),
    Remove(DocumentKey),
    Ladder(Ladder),
    Maintenance(Maintenance),
    Stream(Stream),
    AgentlessHost(AgentlessHost),
    Host(Host),
    /// Like [`Self::Mesh`], with keys that formats 4 and 5 don't have.
    MeshWith(MeshSettings, LaterSettings),
    Secret(Secret),
    /// Like [`Self::Notifier`], with keys that formats 4 and 5 don't have.
    NotifierWith(Notifier, NotifierOptions),
}

impl Document {
    pub const fn as_notifier(&self) -> Option<&Notifier> {
        if let Self::Notifier(notifier) | Self::NotifierWith(notifier, _) = self {
            Some(notifier)
        } else {
            None
        }
    }
    /// The key of this document. For [`Document::Remove`], the key of the document to remove.
    pub fn key(&self) -> DocumentKey {
        let single = |kind: DocumentKind| DocumentKey {
            kind,
            name: Name::parse(kind.as_str()).unwrap_or_else(|_| unreachable!("kinds are names")),
        };
        let named = |kind: DocumentKind, name: &Name| DocumentKey { kind, name: name.clone() };
        match self {
            Self::Check(check) => named(DocumentKind::Check, &check.name),
            Self::Runbook(runbook) => named(DocumentKind::Runbook, &runbook.name),
            Self::Notifier(notifier) | Self::NotifierWith(notifier, _) => {
                named(DocumentKind::Notifier, &notifier.name)
            }
            Self::Ladder(ladder) => named(DocumentKind::Ladder, &ladder.name),
            Self::Maintenance(window) => named(DocumentKind::Maintenance, &window.name),
            Self::Stream(stream) => named(DocumentKind::Stream, &stream.name),
            Self::AgentlessHost(agentless_host) => {
                named(DocumentKind::AgentlessHost, &agentless_host.name)
            }
            Self::Host(host) => named(DocumentKind::Host, &host.name),
            Self::Secret(secret) => named(DocumentKind::Secret, &secret.name),
            Self::Limits(_) => single(DocumentKind::Limits),
            Self::Mesh(_) | Self::MeshWith(..) => single(DocumentKind::Mesh),
            Self::Remove(key) => key.clone(),
        }
    }
}
