//! The facts of a host that are no files, each as a text with one fact in each line.

use node_system::{
    facts::{Facts, installed::PACKAGES, package_managers::PackageManager},
    sites::ruleset::ruleset,
};
use protocol::types::time::Timestamp;
use protocol_changes::Subject;
use std::{
    collections::BTreeMap,
    fs,
    time::{Duration, Instant, SystemTime},
};

/// Reading changed rules takes a process, and some programs change them all the time.
const FIREWALL_EVERY: Duration = Duration::from_secs(55);

/// Sessions and containers mount something all the time.
const VOLATILE: [&str; 9] = [
    "/proc",
    "/sys",
    "/dev",
    "/run",
    "/snap",
    "/var/lib/docker/",
    "/var/snap/docker/",
    "/var/lib/containers/",
    "/var/lib/kubelet/",
];

/// Each with the time of its change, if that is known.
pub(super) type Texts = BTreeMap<Subject, (String, Option<Timestamp>)>;

#[derive(Debug, Default)]
pub(super) struct HostTexts {
    firewall_read_at: Option<Instant>,
    packages_written_at: Option<SystemTime>,
}

impl HostTexts {
    /// The texts that may have changed since the last call.
    pub(super) async fn read(&mut self, facts: &Facts, is_urgent: bool) -> Texts {
        let mut all = BTreeMap::new();
        if is_urgent || self.firewall_read_at.is_none_or(|at| at.elapsed() >= FIREWALL_EVERY) {
            self.firewall_read_at = Some(Instant::now());
            all.extend(ruleset().await.map(|rules| (Subject::Firewall, (rules, None))));
        }
        if let Some(text) = self.changed_packages().await {
            all.insert(
                Subject::Packages,
                (text, self.packages_written_at.map(crate::scan::time_of)),
            );
        }
        if let Ok(table) = fs::read(facts.places().proc.join("self/mounts")) {
            all.insert(Subject::Mounts, (mounts(&String::from_utf8_lossy(&table)), None));
        }
        all
    }

    async fn changed_packages(&mut self) -> Option<String> {
        // A host with dpkg may also have rpm, to build packages.
        let of_dpkg = fs::metadata(PACKAGES).ok().filter(|file| file.len() > 0);
        let other = of_dpkg
            .is_none()
            .then(PackageManager::of_this_host)
            .flatten()
            .filter(|it| !it.is_running());
        let written_at =
            of_dpkg.and_then(|file| file.modified().ok()).or_else(|| other?.changed_at())?;
        if self.packages_written_at.replace(written_at) == Some(written_at) {
            return None;
        }
        match other {
            Some(manager) => manager.packages().await,
            None => {
                Some(packages(&String::from_utf8_lossy(&tokio::fs::read(PACKAGES).await.ok()?)))
            }
        }
    }
}

pub(super) fn packages(status: &str) -> String {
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
