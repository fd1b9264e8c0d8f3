//! Verifies a machine right before a runbook of `hearten power add` switches it.
//!
//! Proxmox gives the number of a deleted VM to the next one, and a controller can get the address of another. So the
//! worker repeats the questions of that command. Signed labels of the host say what the operator has accepted then.

use super::{
    FenceOrder,
    likeness::KnownHost,
    risks::{self, Findings, RiskKind},
};
use crate::http_request::call_patiently;
use node_system::{environment::Environment, http_client::HttpClient};
use protocol::document::HttpCall;
use serde_json::Value;
use std::time::Duration;

/// The labels in a `[[host]]` document: the account that switches the host, and its machine there.
pub const ACCOUNT_LABEL: &str = "power";
pub const ID_LABEL: &str = "power_id";
const IDENTITY_LABEL: &str = "power_machine";
const ACCEPTED_LABEL: &str = "power_accepts";

/// The longest value of a label.
const IDENTITY_BYTES_MAX: usize = 63;

/// The word in the label, if the identity of the machine alone doesn't settle this risk.
const fn word(kind: RiskKind) -> Option<&'static str> {
    match kind {
        RiskKind::Unverified | RiskKind::OtherName => None,
        RiskKind::OtherMachine => Some("other-machine"),
        RiskKind::ErasedDisk => Some("erased-disk"),
        RiskKind::NewAddress => Some("new-address"),
    }
}

fn identity(findings: &Findings) -> Option<String> {
    let letters = findings.identity.as_ref()?.chars().filter(char::is_ascii_graphic);
    Some(letters.take(IDENTITY_BYTES_MAX).collect())
}

/// The labels with which an operator accepts these findings. Those without a value have to go.
pub fn labels(findings: &Findings) -> [(&'static str, Option<String>); 2] {
    let words = findings.risks.iter().filter_map(|it| word(it.kind));
    let words = Vec::from_iter(std::collections::BTreeSet::from_iter(words)).join(",");
    [
        (IDENTITY_LABEL, identity(findings)),
        (ACCEPTED_LABEL, Some(words).filter(|it| !it.is_empty())),
    ]
}

/// The machine that a step is about to switch.
pub struct Target<'a> {
    id: &'a str,
    environment: &'a Environment,
}

impl<'a> Target<'a> {
    /// `None` for the steps of other runbooks.
    pub fn of(environment: &'a Environment) -> Option<Self> {
        let account = environment.get("HEARTEN_RUNBOOK")?.strip_prefix("power-")?;
        let id = label(environment, ID_LABEL)?;
        (label(environment, ACCOUNT_LABEL)? == account).then_some(Self { id, environment })
    }

    /// Takes at most half of the order's time. Secrets are not masked in the error.
    pub async fn verify_order(&self, order: &FenceOrder, host: &KnownHost) -> Result<(), String> {
        let asking = tokio::time::timeout(order.timeout / 2, risks::of_order(order, self.id, host));
        self.judge(asking.await.unwrap_or_else(|_| Err(format!("{} does not answer", order.agent))))
    }

    /// The same for a request to the API of a provider. It lets other requests of an edited runbook pass.
    pub async fn verify_request(
        &self,
        (http, request): (&HttpClient, &HttpCall),
        host: &KnownHost,
        timeout: Duration,
    ) -> Result<(), String> {
        let id = format!("/${{HEARTEN_LABEL_{}}}", ID_LABEL.to_uppercase());
        let Some((all, _)) = request.url.split_once(&format!("{id}/actions")) else {
            return Ok(());
        };
        let reading = HttpCall {
            method: "GET".to_owned(),
            url: format!("{all}{id}"),
            headers: request.headers.clone(),
            body: None,
            status: (200, 200),
            answer_contains: None,
        };
        let answer = call_patiently(http, &reading, self.environment, timeout / 2).await;
        self.judge(answer.map_err(|(_, why)| why).and_then(|answer| {
            let body = answer.split_once('\n').map_or("", |(_status, body)| body);
            let body: Value = serde_json::from_str(body).map_err(|error| error.to_string())?;
            let kind = all.rsplit('/').next().unwrap_or_default().trim_end_matches('s');
            let machine = body.get(kind).ok_or(format!("the answer describes no {kind}"))?;
            Ok(risks::of_description(machine, self.id, host))
        }))
    }

    fn judge(&self, findings: Result<Findings, String>) -> Result<(), String> {
        let id = self.id;
        let findings = findings.map_err(|why| {
            format!("nothing was switched, because {id} can't be verified: {why}")
        })?;
        let (signed, found) = (label(self.environment, IDENTITY_LABEL), identity(&findings));
        let is_same = signed == found.as_deref();
        let accepted = label(self.environment, ACCEPTED_LABEL).unwrap_or_default();
        let is_accepted = |kind| match word(kind) {
            // The operator was asked to check the ID of a machine that has told no identity.
            None => is_same || (kind == RiskKind::Unverified && signed.is_none()),
            Some(word) => is_same && accepted.split(',').any(|it| it == word),
        };
        let Some(risk) = findings.risks.iter().find(|it| !is_accepted(it.kind)) else {
            return Ok(());
        };
        let why = match found {
            Some(_) if risk.kind == RiskKind::Unverified => &format!("{id} is another machine now"),
            Some(_) | None => &risk.why,
        };
        Err(format!("nothing was switched, because {why}; then run `hearten power add` again"))
    }
}

fn label<'a>(environment: &'a Environment, key: &str) -> Option<&'a str> {
    environment.get(&format!("HEARTEN_LABEL_{}", key.to_uppercase()))
}

#[cfg(test)]
mod tests {
    use super::{RiskKind::*, *};
    use crate::fence::risks::Risk;
    use protocol::document::Power;
    use std::collections::BTreeMap;

    fn findings(identity: &str, risks: &[RiskKind]) -> Findings {
        Findings {
            identity: Some(identity.to_owned()).filter(|it| !it.is_empty()),
            risks: risks.iter().map(|kind| Risk { kind: *kind, why: String::new() }).collect(),
        }
    }

    fn environment(runbook: &str, accepted: &Findings) -> Environment {
        let labels = labels(accepted).into_iter().filter_map(|(key, it)| Some((key, it?)));
        let labels = labels.chain([(ACCOUNT_LABEL, "lab".into()), (ID_LABEL, "101".into())]);
        let labels = labels.map(|(key, it)| (format!("HEARTEN_LABEL_{}", key.to_uppercase()), it));
        let runbook = ("HEARTEN_RUNBOOK".to_owned(), runbook.to_owned());
        Environment::from(BTreeMap::from_iter(labels.chain([runbook])))
    }

    #[test]
    fn only_what_the_operator_has_accepted_is_switched() {
        for (what, then, now, is_switched) in [
            ("nothing has changed", findings("a", &[]), findings("a", &[]), true),
            ("a new mainboard", findings("a", &[]), findings("b", &[]), true),
            ("a renamed host", findings("a", &[]), findings("a", &[OtherName]), true),
            ("the worker has no report", findings("a", &[]), findings("a", &[Unverified]), true),
            (
                "it never told a GUID",
                findings("", &[Unverified]),
                findings("", &[Unverified]),
                true,
            ),
            ("no labels", findings("", &[]), findings("a", &[Unverified]), true),
            ("a forced loss", findings("a", &[ErasedDisk]), findings("a", &[ErasedDisk]), true),
            ("a further loss", findings("a", &[ErasedDisk]), findings("a", &[NewAddress]), false),
            ("no labels, another VM", findings("", &[]), findings("b", &[OtherName]), false),
            ("a forced name", findings("a", &[OtherName]), findings("b", &[OtherName]), false),
            ("a moved host", findings("a", &[]), findings("a", &[OtherMachine]), false),
            ("another GUID", findings("a", &[Unverified]), findings("b", &[Unverified]), false),
            ("its GUID is gone", findings("a", &[]), findings("", &[Unverified]), false),
        ] {
            let environment = environment("power-lab", &then);
            let target = Target::of(&environment).unwrap();
            assert_eq!(target.judge(Ok(now)).is_ok(), is_switched, "{what}");
            assert!(target.judge(Err("no answer".to_owned())).is_err(), "{what}");
        }
        assert!(Target::of(&environment("my-own", &Findings::default())).is_none());
    }

    #[tokio::test]
    async fn vm_that_has_got_the_number_of_a_host_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let agent = folder.path().join("fence_pve");
        let script = "#!/bin/sh\nsed -n 's/^vm=\\(.*\\)/{\"data\":{\"name\":\"\\1\"}}/p'\n";
        test_support::write_script(&agent, script).unwrap();
        let environment = environment("power-lab", &findings("web-1", &[]));
        let host = KnownHost::new("web-1".to_owned(), None, &BTreeMap::new());
        for (vm, refusal) in [("web-1", None), ("billing", Some("101 is named \"billing\""))] {
            let order = FenceOrder {
                agent: agent.display().to_string(),
                power: Power::Reboot,
                params: [("vm".to_owned(), vm.to_owned())].into(),
                timeout: Duration::from_secs(600),
            };
            let result = Target::of(&environment).unwrap().verify_order(&order, &host).await;
            assert_eq!(result.is_err(), refusal.is_some(), "{result:?}");
            assert!(result.err().zip(refusal).is_none_or(|(said, it)| said.contains(it)));
        }
    }
}
