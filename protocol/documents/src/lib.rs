//! Documents: the checks, runbooks, notifiers, limits and other settings that operators write in
//! TOML, sign and apply.
//!
//! The types in this module are valid and contain all defaults. [`parse`] creates them from text, and
//! describes the keys that operators write.
//! [`validate`] checks them against each other, and [`problem`] describes mistakes. [`diff`]
//! compares two sets of documents, and [`bundle`] is what an operator signs.
//!
//! Each document has one type, which can change freely. The crate `protocol-formats` has the forms that a ledger stores.

pub mod agentless_host;
pub mod anomaly;
pub mod bundle;
pub mod careful_steps;
pub mod command;
mod criteria;
pub mod diff;
mod document;
pub mod error_lines;
pub mod evidence;
pub mod host;
pub mod host_facts;
pub mod host_index;
pub mod host_power;
pub mod host_probes;
pub mod ladder;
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
pub mod repair;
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
mod source;
pub mod source_text;
pub mod spec;
pub mod stream;
mod table_macro;
pub mod template;
pub mod test;
pub mod valid_documents;
pub mod validate;

pub use agentless_host::AgentlessHost;
pub use anomaly::{Ahead, Unusual};
pub use criteria::{Expiry, TextMatch, Thresholds, TlsOptions};
pub use document::{Document, Documents};
pub use evidence::{Collect, EvidenceItem};
pub use host::Host;
pub use host_facts::HostFacts;
pub use host_power::{Argument, Fence, Given, Power, Ssh, Wake};
pub use ladder::{Ladder, LadderLevel, Scope};
pub use limits::{Bounds, GROUP_MIN, Limits};
pub use maintenance::{Maintenance, Schedule, SilencePolicy};
pub use mesh_settings::{CheckIn, CheckInMethod, MeshSettings, PHONE_PORT};
pub use notification_policy::{Escalate, Policy, Quiet, Route};
pub use notifier::{Channel, Notifier, Where};
pub use probe::{AlertProbe, FactKind, HostLabel, Jobs, Quorum, Setting};
pub use regex::Pattern;
pub use runbook::{
    Action, Approve, Breaker, By, Effect, HttpCall, LOCAL_STEPS_MAX, Mode, On, OnUnknown, Param,
    ParamKind, ParamSource, Repeat, Retry, Rollout, Runbook, SignalField, Step,
};
pub use secret::Secret;
pub use selector::{Condition, Selector};
pub use self_check::{Measured, MeshProbe};
pub use service_hours::ServiceHours;
pub use severity::Severity;
pub use smtp::{Login, Mail, Security};
pub use spec::{
    check::{Check, Override},
    kinds::Probe,
};
pub use stream::{Begin, Case, Mapping, Mechanism, Stream, Tls};
pub use template::{Template, TemplateError};
