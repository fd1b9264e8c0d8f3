//! The spec of any kind of document.

use crate::spec::{
    AgentlessHostSpec, CheckSpec, HostSpec, LadderSpec, LimitsSpec, MaintenanceSpec, NotifierSpec,
    RunbookSpec, SecretSpec, SettingsSpec, StreamSpec,
};
use protocol_types::document_key::DocumentKey;
use std::collections::BTreeMap;

pub type Specs = BTreeMap<DocumentKey, Spec>;

macro_rules! documents {
    ($($kind:ident($spec:ty), $as_kind:ident;)+) => {
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[expect(clippy::large_enum_variant, reason = "most documents are checks and runbooks")]
        pub enum Spec {
            $($kind($spec),)+
            Remove(DocumentKey),
        }

        impl Spec {$(
            pub const fn $as_kind(&self) -> Option<&$spec> {
                if let Self::$kind(spec) = self { Some(spec) } else { None }
            }
        )+}
    };
}

documents! {
    Check(CheckSpec), as_check;
    Runbook(RunbookSpec), as_runbook;
    Notifier(NotifierSpec), as_notifier;
    Mesh(SettingsSpec), as_mesh;
    Limits(LimitsSpec), as_limits;
    Ladder(LadderSpec), as_ladder;
    Maintenance(MaintenanceSpec), as_maintenance;
    Stream(StreamSpec), as_stream;
    AgentlessHost(AgentlessHostSpec), as_agentless_host;
    Host(HostSpec), as_host;
    Secret(SecretSpec), as_secret;
}
