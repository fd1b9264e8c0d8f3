//! The concerns in the state of the mesh.

use super::StatusView;
use crate::concern::{Area, Concern};
use protocol::agent::alarms::state::Alarm;

/// For each alarm, what it means, and what shows or ends it.
const ALARMS: [(Alarm, Area, &str, &str); 8] = [
    (Alarm::Cloned, Area::Agent, "a clone has its key", "hearten status"),
    (Alarm::StreamStuck, Area::Agent, "it makes no progress in a stream", "hearten stream list"),
    (
        Alarm::LedgerLarge,
        Area::Agent,
        "the ledger is unusually large",
        "hearten incident list --open",
    ),
    (
        Alarm::TwoEpochs,
        Area::Agent,
        "the mesh has two epochs, so no repairs run",
        "hearten recover",
    ),
    (
        Alarm::DataLost,
        Area::Agent,
        "its store may have lost records",
        "hearten incident list --open",
    ),
    (Alarm::BackupFails, Area::Agent, "its scheduled backup fails", "hearten help backup"),
    (Alarm::AuditConflict, Area::Agent, "its audit log has a conflict", "hearten audit verify"),
    (Alarm::OldHosts, Area::Versions, "old hosts keep most repairs off", "hearten help upgrades"),
];

fn with_detail(concern: Concern, label: &str, detail: &str) -> Concern {
    Concern { headline: format!("{label}{detail}"), ..concern.because(detail) }
}

impl StatusView {
    /// The concerns about this agent and about the messages of the mesh.
    pub fn own_concerns(&self) -> Vec<Concern> {
        let own = &self.own;
        let single = [
            (
                &self.check_in_problem,
                "CHECK-IN FAILS: ".to_owned(),
                Area::Notifiers
                    .problem("the external check-in fails", "hearten document show mesh"),
            ),
            (
                &self.http_problem,
                format!("NO HTTP on {own}: "),
                Area::Ports.problem("the HTTP server does not run", "ss -lnp --tcp"),
            ),
            (
                &self.audit_problem,
                format!("AUDIT LOG on {own}: "),
                Area::Agent.problem("its audit log is not intact", "hearten audit verify"),
            ),
        ];
        let single = single
            .into_iter()
            .filter_map(|(why, label, it)| Some(with_detail(it, &label, why.as_ref()?)));
        let alarms = self.alarms.iter().map(|(kind, text)| {
            let known = ALARMS.iter().find(|it| it.0.as_str() == kind);
            let (area, summary, command) = known
                .map_or((Area::Agent, kind.as_str(), "hearten status"), |it| (it.1, it.2, it.3));
            with_detail(area.problem(summary, command), "ALARM: ", text)
        });
        let failed = self.failed_notifications.iter().map(|why| {
            with_detail(
                Area::Notifiers.problem("a notification failed", "hearten incident list --open"),
                "",
                why,
            )
        });
        single.chain(alarms).chain(failed).collect()
    }

    pub fn concerns(&self) -> Vec<Concern> {
        let of_hosts = self.host_problems.iter();
        let of_hosts = of_hosts.map(|it| {
            with_detail(Area::Agent.warning("the mesh is less protected", "hearten doctor"), "", it)
        });
        self.own_concerns().into_iter().chain(of_hosts).collect()
    }
}
