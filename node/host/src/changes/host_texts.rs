//! The facts of a host that are no files, each as a text with one fact in each line.

use crate::{sites::firewall, system::Facts};
use protocol_changes::Subject;
use std::{
    collections::BTreeMap,
    fs,
    time::{Duration, Instant, SystemTime},
};

const PACKAGES: &str = "/var/lib/dpkg/status";

/// Reading the rules takes a process.
const FIREWALL_EVERY: Duration = Duration::from_secs(55);

/// Sessions and containers mount something all the time.
const VOLATILE: [&str; 8] = [
    "/proc",
    "/sys",
    "/dev",
    "/run",
    "/snap",
    "/var/lib/docker/",
    "/var/lib/containers/",
    "/var/lib/kubelet/",
];

#[derive(Debug, Default)]
pub(super) struct HostTexts {
    firewall_read_at: Option<Instant>,
    packages_written_at: Option<SystemTime>,
}

impl HostTexts {
    /// The texts that may have changed since the last call.
    pub(super) async fn read(
        &mut self,
        facts: &Facts,
        is_urgent: bool,
    ) -> BTreeMap<Subject, String> {
        let mut all = BTreeMap::new();
        if is_urgent || self.firewall_read_at.is_none_or(|at| at.elapsed() >= FIREWALL_EVERY) {
            self.firewall_read_at = Some(Instant::now());
            all.extend(firewall::ruleset().await.map(|rules| (Subject::Firewall, rules)));
        }
        let written_at = fs::metadata(PACKAGES).and_then(|file| file.modified()).ok();
        if std::mem::replace(&mut self.packages_written_at, written_at) != written_at
            && let Ok(status) = tokio::fs::read(PACKAGES).await
        {
            all.insert(Subject::Packages, packages(&String::from_utf8_lossy(&status)));
        }
        if let Ok(table) = fs::read(facts.places().proc.join("self/mounts")) {
            all.insert(Subject::Mounts, mounts(&String::from_utf8_lossy(&table)));
        }
        all
    }
}

fn packages(status: &str) -> String {
    let line = |block: &str| {
        let field = |name: &str| block.lines().find_map(|line| line.strip_prefix(name));
        field("Status: ").filter(|status| !status.contains("config-files"))?;
        Some(format!("{} {}\n", field("Package: ")?, field("Version: ")?))
    };
    status.split("\n\n").filter_map(line).collect()
}

fn mounts(table: &str) -> String {
    let line = |line: &str| {
        let [_, point, kind, options, ..] = line.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let access =
            if options.split(',').any(|option| option == "ro") { "read-only " } else { "" };
        (!VOLATILE.iter().any(|start| point.starts_with(start)))
            .then(|| format!("{access}{kind} on {point}\n"))
    };
    table.lines().filter_map(line).collect()
}
