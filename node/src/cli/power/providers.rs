//! The questions and the runbook for each kind of power switch.

use crate::cli::arguments::PowerKind;
use node_actions::fence::verification::{ACCOUNT_LABEL, ID_LABEL};
use protocol::types::id::Name;
use std::collections::BTreeMap;
use toml::Value;

pub(super) struct Provider {
    pub(super) word: &'static str,
    /// The keys that it needs, each with its question.
    pub(super) questions: &'static [(&'static str, &'static str)],
    pub(super) defaults: &'static [(&'static str, &'static str)],
    /// The key of the secret, and its question.
    pub(super) secret: (&'static str, &'static str),
    boots_within: &'static str,
    pub(super) switch: Switch,
}

pub(super) enum Switch {
    /// With the parameter that names the machine, and the question for it.
    FenceAgent {
        agent: &'static str,
        id: (&'static str, &'static str),
    },
    Api(Api),
}

pub(super) struct Api {
    /// The word for a machine in paths and answers.
    pub(super) machine: &'static str,
    /// The status of one that is on.
    pub(super) on: &'static str,
    /// The end of the path and the body, for a reset and for switching on. No request can leave a machine off.
    actions: [(&'static str, &'static str); 2],
}

impl Provider {
    /// Whether its power cycle gives the machine up, and starts it anew.
    fn stops(&self) -> bool {
        matches!(self.switch, Switch::FenceAgent { agent: "fence_aws", .. })
    }

    pub(super) const fn of(kind: PowerKind) -> Self {
        match kind {
            PowerKind::Ipmi => Self {
                word: "ipmi",
                questions: &[("username", "The account on the controllers")],
                defaults: &[("lanplus", "1")],
                secret: ("password", "Its password"),
                boots_within: "8m",
                switch: Switch::FenceAgent {
                    agent: "fence_ipmilan",
                    id: ("ip", "The address of the controller"),
                },
            },
            PowerKind::Proxmox => Self {
                word: "proxmox",
                questions: &[
                    ("ip", "The address of a Proxmox node"),
                    ("username", "The account, such as fence@pve"),
                ],
                defaults: &[("pve_node_auto", "1")],
                secret: ("password", "Its password"),
                boots_within: "3m",
                switch: Switch::FenceAgent { agent: "fence_pve", id: ("plug", "The VM ID") },
            },
            PowerKind::Aws => Self {
                word: "aws",
                questions: &[("region", "The region"), ("access_key", "The access key ID")],
                defaults: &[],
                secret: ("secret_key", "The secret access key"),
                boots_within: "3m",
                switch: Switch::FenceAgent { agent: "fence_aws", id: ("plug", "The instance ID") },
            },
            PowerKind::Hetzner => Self {
                word: "hetzner",
                questions: &[],
                defaults: &[("url", "https://api.hetzner.cloud/v1")],
                secret: ("token", "An API token that can read and write"),
                boots_within: "3m",
                switch: Switch::Api(Api {
                    machine: "server",
                    on: "running",
                    actions: [("/reset", ""), ("/poweron", "")],
                }),
            },
            PowerKind::Digitalocean => Self {
                word: "digitalocean",
                questions: &[],
                defaults: &[("url", "https://api.digitalocean.com/v2")],
                secret: ("token", "An API token that can read and update Droplets"),
                boots_within: "3m",
                switch: Switch::Api(Api {
                    machine: "droplet",
                    on: "active",
                    actions: [("", r#"{"type":"power_cycle"}"#), ("", r#"{"type":"power_on"}"#)],
                }),
            },
        }
    }
}

/// A provider with the answers of the operator, but without the secret.
pub(super) struct Account {
    pub(super) provider: Provider,
    pub(super) label: Name,
    /// The name of its runbook, and of its secret.
    pub(super) document: Name,
    pub(super) values: BTreeMap<String, String>,
}

impl Account {
    pub(super) fn machines_url(&self, api: &Api) -> String {
        format!("{}/{}s", self.values["url"].trim_end_matches('/'), api.machine)
    }

    /// Without `is_patient`, it is the runbook of 0.4.0, which may be replaced.
    pub(super) fn runbook(&self, is_patient: bool) -> String {
        let Self { provider: Provider { boots_within, .. }, label, document, .. } = self;
        let [cycle, switch_on] = self.actions(is_patient);
        format!(
            r#"[[runbook]]
name     = "{document}"
on       = {{ host = "unreachable" }}
where    = {{ {ACCOUNT_LABEL} = "{label}" }}
limits   = {{ at_once = 1 }}
cooldown = "1h"            # a host that dies again needs a person

[[runbook.step]]
name   = "cycle the power"
by     = "neighbor"
reboot = true
settle = "{boots_within}"
{cycle}
[[runbook.step]]
name   = "switch it on"    # in case it is still off
by     = "neighbor"
reboot = true
settle = "{boots_within}"
{switch_on}"#
        )
    }

    fn actions(&self, is_patient: bool) -> [String; 2] {
        let secret = format!("secret:{}", self.document);
        match &self.provider.switch {
            Switch::FenceAgent { agent, id: (id, _) } => {
                let mut params = self.values.clone();
                params.insert((*id).to_owned(), format!("label:{ID_LABEL}"));
                params.insert(self.provider.secret.0.to_owned(), secret);
                let params = Value::from(params);
                let [cycle, on] = if is_patient && self.provider.stops() { ["15m", "3m"] } else { ["3m", "1m"] };
[("reboot", cycle), ("on", on)].map(|(action, timeout)| {
                    format!("timeout = \"{timeout}\"\nfence.agent  = \"{agent}\"\nfence.action = \"{action}\"\nfence.params = {params}\n")
                })
            }
            Switch::Api(api) => api.actions.map(|(path, body)| {
                let (all, id) = (self.machines_url(api), ID_LABEL.to_uppercase());
                let url = Value::from(format!("{all}/${{HEARTEN_LABEL_{id}}}/actions{path}"));
                let body = if body.is_empty() { String::new() } else { format!("http.body    = '{body}'\n") };
                // A provider can refuse a request for a moment. But one without an answer may have begun a boot.
                let retries = if is_patient { "effect = \"idempotent\"\non_unknown = \"ask\"\n" } else { "" };
                format!("{retries}http.method  = \"POST\"\nhttp.url     = {url}\nhttp.headers = {{ authorization = \"Bearer ${{{secret}}}\" }}\n{body}")
            }),
        }
    }
}
