//! The one table of what each format has added.
//!
//! Voters have different snapshots, so each must apply an old entry by the rules of its time. Only
//! `protocol-formats`, the ledger and the parser ask for a feature. All other code follows today's rules.

use crate::format::Format;

macro_rules! features {
    ($($(#[$doc:meta])* $name:ident = $format:literal,)*) => {
        /// A rule or an encoding that all hosts start at the same position of the log.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Feature {
            $($(#[$doc])* $name,)*
        }

        impl Feature {
            /// The first format that has it.
            pub const fn since(self) -> Format {
                match self {
                    $(Self::$name => Format($format),)*
                }
            }
        }
    };
}

features! {
    /// The ledger drops old revisions.
    BoundedHistory = 5,
    /// Snapshots contain the state that the features below need.
    SnapshotOfFormat6 = 6,
    /// Services get time to start after a step, after a boot, and while systemd starts them.
    TimeToStart = 6,
    /// The default limits repair dead services one at a time, however few hosts are healthy.
    OneAtATime = 6,
    /// Most witnesses have to confirm a silence, and the host is probed again before it is fenced.
    CertainSilence = 6,
    /// People learn of recurring repairs, of sequences that end half-way, and of problems that no
    /// check handles.
    NoHiddenFailure = 6,
    /// Steps have the umask 022 or their own, and can replace their host.
    StepOptions = 6,
    /// A host can pause its own repairs.
    LocalPause = 6,
    /// The time of the log follows the clocks of the voters back.
    ClockCorrection = 6,
    /// Documents can have all schedules of cron and systemd, and more keys for checks and alerts.
    MoreForms = 6,
    /// A job is missed even if too little is known to learn its deadline. Pings end runs and pauses
    /// as at Healthchecks.
    JobRules = 6,
    /// The ledger drops old incidents when they take too many bytes.
    HistoryBytes = 6,
    /// Checks run when their service ends, and can cover many items.
    ServiceEvents = 6,
    /// Operators can work from machines outside the mesh, rename and pause hosts, and read evidence in a
    /// browser. A canary rollout waits for all checks of a host.
    FleetCommands = 6,
    /// In a large mesh, most hosts report to a voter instead of gossiping.
    Uplinks = 6,
    /// A revision changes a document if any key differs, even if its fingerprint stays the same.
    Specs = 7,
    /// The log, the messages, the snapshot and the health report can hold escaped variants and numbered fields.
    Escapes = 7,
    /// A health report has fields for the states that older ones only put into words.
    CheckDetails = 7,
    /// Checks can follow the states of services, and a failed start of a recipe is tried again.
    Services = 7,
    /// A host starts its crashed services without a quorum, and logs that later.
    LocalStarts = 7,
    /// The ledger remembers lost votes, hosts deliver messages for each other, and a short silence wakes no one.
    Protection = 7,
    /// A host says whether it can undo a change, and which of its failures have the same cause.
    Changes = 7,
    /// The value of a secret is stored once, hosts have an index, former members are deleted, and `discover` asks a sample.
    LargeMeshes = 7,
    /// A host says that a passing check has no service behind it, that a restart can't help, and that it still searches.
    Serving = 8,
    /// The checks `program` and `work`. A survey names the sites, programs and processes that no check sees.
    Work = 8,
    /// Hosts tell each other their changes. An undo that is found late is still offered, and a crash loop gets no start.
    Releases = 8,
    /// An agent that supports this format reports its paths, and tells a power cycle from a takeover.
    Paths = 8,
    /// One approval undoes a change on several hosts, the log holds bad packages, and checks can have `guard`.
    SharedChanges = 8,
    /// Pauses can be quiet, hosts ignore services, votes count without a check, and senders of alerts get time to end them.
    DailyUse = 8,
    /// The log has the turns of updates, and a hold lasts until its version has worked.
    LastingGuards = 9,
    /// The ledger knows which format it has come from, and which conditions must not see the names of hosts.
    StableSelection = 9,
    /// The ledger knows when a pause began, and an all-clear that a new failure has overtaken is dropped.
    TrueMessages = 9,
    /// A host says which of its failing checks belong to one outage.
    Outages = 9,
    /// The repairs `revive` and `heal`, standing approvals, and the memory of failures that return.
    Healing = 9,
    /// A host says which services have a way back, and a backend learns which check of its client fails.
    WaysBack = 9,
    /// Hosts report their risks. The log has the announced ones, and the time of the weekly letter.
    Risks = 9,
    /// Reports say to which project a service belongs. Hosts describe a service, and send its log to operators.
    ServicePages = 9,
    /// Reports have their details as a field. Approvals, holds and declined steps have their own variants.
    RealTypes = 10,
    /// An undo is still offered after an approved start or restart has not helped.
    UndoAfterStart = 10,
    /// Reports show a failure before it is confirmed. A host says which outages a service has had, and when it is protected.
    OneVerdict = 10,
    /// Hosts send their findings as types, and the log keeps the story of an incident and its urgency. Incidents count up by one.
    Stories = 10,
    /// A host offers a cleanup, the restart of a service that leaks, or the block of a flood.
    Shortages = 10,
}

impl Format {
    pub const fn has(self, feature: Feature) -> bool {
        self.0 >= feature.since().0
    }

    /// Whether the parser of a mesh with this format refuses the keys of that one.
    ///
    /// The keys of format 6 pass here. The ledger refuses them afterward, with the words of its release.
    pub const fn lacks_keys_of(self, since: Self) -> bool {
        since.0 > self.0 && since.has(Feature::Specs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parser_refuses_newer_keys_except_those_of_format_6() {
        let refused = |mesh| (4..=10).find(|key| Format(mesh).lacks_keys_of(Format(*key)));
        assert_eq!([4, 6, 7, 9, 10].map(refused), [Some(7), Some(7), Some(8), Some(10), None]);
    }
}
