//! The spec of any kind of document.

use crate::{
    Selector,
    selector::HOST_LABEL,
    spec::{
        AgentlessHostSpec, ChannelSpec, CheckSpec, HostSpec, LadderSpec, LimitsSpec,
        MaintenanceSpec, NotifierSpec, RunbookSpec, SecretSpec, SettingsSpec, StreamSpec,
    },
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

impl Spec {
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
        if let Some(ChannelSpec::Route(routes)) = self.as_notifier().map(|it| it.channel.spec()) {
            return routes.iter().any(|route| has_key(&route.selector));
        }
        self.host_selectors().into_iter().any(|(_, selector)| has_key(selector))
    }
}
