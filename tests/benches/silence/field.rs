//! Runs Hearten and serf side by side: on the same hosts and network, with the same failures and
//! the same handler.

use crate::serf::Serf;
use anyhow::{Context, Result};
use serde_json::Value;
use std::{fs, path::PathBuf, time::Duration};
use tests::{Hook, Lab, binary, until_within};

/// Timeout for the slower of the two.
const PATIENCE: Duration = Duration::from_secs(120);

/// A started handler: when, on which host, and about which hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) nanos: u64,
    pub(crate) by: String,
    pub(crate) about: Vec<String>,
}

pub(crate) struct Field {
    // Dropped first, because its agents run in the network of `lab`.
    pub(crate) serf: Serf,
    pub(crate) lab: Lab,
    pub(crate) hook: Hook,
}

impl Field {
    /// Starts both meshes. Each of the zones `a`, `b` and `c` has a third of the hosts.
    pub(crate) fn form(hosts: usize) -> Result<Self> {
        let zones: Vec<String> = (0..hosts)
            .map(|host| format!("zone={}", ["a", "b", "c"][(host * 3 / hosts).min(2)]))
            .collect();
        let lab = Lab::of(&zones.iter().map(String::as_str).collect::<Vec<_>>())?;
        lab.pinged()?;
        let hook = lab.hook()?;
        let stamp = binary("stamp");
        let stamp = stamp.to_str().context("the handler's path is text")?;
        let folder = lab.folder();
        let ours = folder.join("ours");
        lab.apply(&documents(stamp, &ours.to_string_lossy(), &hook.url()))?;
        let theirs = folder.join("theirs");
        let serf = Serf::form(&lab.bed, &folder, &format!("{stamp} {}", theirs.display()))?;
        Ok(Self { serf, lab, hook })
    }

    pub(crate) fn name(&self, host: usize) -> &str {
        &self.lab.hosts[host].name
    }

    pub(crate) fn ours(&self) -> Result<Vec<Stamp>> {
        stamps(self.lab.folder().join("ours"))
    }

    pub(crate) fn theirs(&self) -> Result<Vec<Stamp>> {
        stamps(self.lab.folder().join("theirs"))
    }

    /// Waits until both meshes have started a handler for this host, not counting handlers on the
    /// host itself. Returns the time of the first one in each mesh, or `None` if there was none
    /// before the timeout.
    pub(crate) fn first_about(&self, host: usize, since: u64) -> Result<[Option<u64>; 2]> {
        let name = self.name(host).to_owned();
        let first = |stamps: Vec<Stamp>| {
            let about = |stamp: &Stamp| stamp.nanos >= since && stamp.about.contains(&name);
            let others = stamps.into_iter().filter(|stamp| about(stamp) && stamp.by != name);
            others.map(|stamp| stamp.nanos).min()
        };
        let both = until_within(PATIENCE, "both have done something", || {
            let both = [first(self.ours().ok()?), first(self.theirs().ok()?)];
            both.iter().all(Option::is_some).then_some(both)
        });
        match both {
            Ok(both) => Ok(both),
            Err(late) => {
                eprintln!("{name}: {late}");
                Ok([first(self.ours()?), first(self.theirs()?)])
            }
        }
    }

    /// Waits until all hosts are up in both meshes and no incident is open.
    pub(crate) fn calm(&self) -> Result<()> {
        self.ours_calm()?;
        self.serf.settled(&self.lab.bed)
    }

    /// Does the same for Hearten alone. Ends a storm with `unfreeze`, because it would otherwise
    /// last five more minutes.
    pub(crate) fn ours_calm(&self) -> Result<()> {
        until_within(PATIENCE, "everybody is back", || {
            let status = self.lab[0].status()?;
            let alive = status["hosts"].as_array()?.iter().all(|peer| peer["state"] == "up");
            (alive && status["quorum"] == true).then_some(())
        })?;
        let open = |i: &Value| i["trigger"]["kind"] == "storm" && i["closed_at"].is_null();
        if self.incidents()?.iter().any(open) {
            self.lab[0].ok(&["unfreeze", "--key", &self.lab.key()])?;
        }
        self.lab.calm(0)
    }

    /// Returns the incidents about silent hosts that are not in `known`, from any host that
    /// answers.
    pub(crate) fn silences(&self, known: &[Value]) -> Result<Vec<Value>> {
        let mut all = self.incidents()?;
        all.retain(|incident| !known.iter().any(|old| old["id"] == incident["id"]));
        all.retain(|incident| incident["trigger"]["kind"] == "silent");
        Ok(all)
    }

    pub(crate) fn incidents(&self) -> Result<Vec<Value>> {
        self.lab.incidents(0)
    }
}

fn documents(stamp: &str, file: &str, hook: &str) -> String {
    let runbook = |kind: &str| {
        format!(
            r#"
[[runbook]]
name     = "host-is-{kind}"
on       = {{ host = "{kind}" }}
cooldown = "0s"
repeat   = {{ times = 1000, within = "1m" }}

[[runbook.step]]
name = "stamp"
by   = "neighbor"
run  = ["{stamp}", "{file}", "$HEARTEN_WORKER", "$HEARTEN_HOST"]

[[runbook.step]]
name   = "call a person"
notify = "ops"
"#
        )
    };
    let notifier =
        format!("\n[[notifier]]\nname = \"ops\"\nkind = \"webhook\"\nurl = \"{hook}\"\n");
    runbook("agent-down") + &runbook("unreachable") + &notifier
}

fn stamps(file: PathBuf) -> Result<Vec<Stamp>> {
    if !file.exists() {
        return Ok(Vec::new());
    }
    let text = fs::read_to_string(file)?;
    let parse = |line: &str| {
        let mut words = line.split(' ');
        let nanos = words.next().context("a time")?.parse()?;
        let by = words.next().context("a name")?.to_owned();
        let about = words.next().context("names")?.split(',').map(str::to_owned).collect();
        Ok(Stamp { nanos, by, about })
    };
    text.lines().map(parse).collect()
}
