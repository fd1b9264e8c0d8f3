//! The versions of packages that hosts leave out.

use protocol::{
    ledger::package_holds::PackageHold,
    types::{id::IncidentId, time::Timestamp},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldRow {
    /// The packages of one update share it, and are lifted together.
    pub name: String,
    pub package: String,
    pub version: String,
    /// Empty if the whole host was lost.
    pub service: String,
    pub host: String,
    pub incident: IncidentId,
    pub until: Timestamp,
}

impl HoldRow {
    pub fn all<'a>(holds: impl IntoIterator<Item = &'a PackageHold>) -> Vec<Self> {
        let rows = holds.into_iter().flat_map(|hold| {
            hold.packages.iter().map(|(package, version)| Self {
                name: hold.name(),
                package: package.clone(),
                version: version.clone(),
                service: hold.service.clone(),
                host: hold.host.clone(),
                incident: hold.incident,
                until: hold.until,
            })
        });
        rows.collect()
    }

    pub fn versions(rows: &[Self]) -> Vec<(String, String)> {
        rows.iter().map(|it| (it.package.clone(), it.version.clone())).collect()
    }

    pub fn sentence(&self) -> String {
        let Self { package, version, service, host, incident, until, .. } = self;
        let effect = if service.is_empty() {
            format!("{host} was lost")
        } else {
            format!("{service} failed on {host}")
        };
        format!(
            "{package} {version} is held until {until} and then until it works, because {effect} after this update ({incident})"
        )
    }
}
