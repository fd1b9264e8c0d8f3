//! The first format of each behavior that came after release 0.2.0. All hosts start it at the same
//! position of the log. [`Feature`](crate::format::Feature) has the older ones.

use crate::format::Format;

/// A revision changes a document if its spec differs, even if its stored form stays the same.
pub const SPECS: Format = Format(7);

/// The log, the messages, the snapshot and the health report can hold escaped variants and numbered fields.
pub const ESCAPES: Format = Format(7);

/// A health report has fields for the states that older ones only put into words.
pub const CHECK_DETAILS: Format = Format(7);

/// Checks can follow the states of services, and a failed start of a recipe is tried again.
pub const SERVICES: Format = Format(7);

/// A host starts its crashed services without a quorum, and logs that later.
pub const LOCAL_STARTS: Format = Format(7);

/// The ledger remembers lost votes, hosts deliver messages for each other, and a short silence wakes no one.
pub const PROTECTION: Format = Format(7);

/// A host says whether it can undo a change, and which of its failures have the same cause.
pub const CHANGES: Format = Format(7);

/// The value of a secret is stored once, hosts have an index, former members are deleted, and `discover` asks a sample.
pub const LARGE_MESHES: Format = Format(7);

/// A host says that a passing check has no service behind it, that a restart can't help, and that it still searches.
pub const SERVING: Format = Format(8);

/// The checks `program` and `work`. A survey names the sites, programs and processes that no check sees.
pub const WORK: Format = Format(8);

/// Hosts tell each other their changes. An undo that is found late is still offered, and a crash loop gets no start.
pub const RELEASES: Format = Format(8);

/// An agent that supports this format reports its paths, and tells a power cycle from a takeover.
pub const PATHS: Format = Format(8);

/// One approval undoes a change on several hosts, the log holds bad packages, and checks can have `guard`.
pub const SHARED_CHANGES: Format = Format(8);

/// Pauses can be quiet, hosts ignore services, votes count without a check, and senders of alerts get time to end them.
pub const DAILY_USE: Format = Format(8);

/// The log has the turns of updates, and a hold lasts until its version has worked.
pub const LASTING_GUARDS: Format = Format(9);

/// The ledger knows which format it has come from, and which conditions must not see the names of hosts.
pub const STABLE_SELECTION: Format = Format(9);

/// The ledger knows when a pause began, and an all-clear that a new failure has overtaken is dropped.
pub const TRUE_MESSAGES: Format = Format(9);

/// A host says which of its failing checks belong to one outage.
pub const OUTAGES: Format = Format(9);

/// The repairs `revive` and `heal`, standing approvals, and the memory of failures that return.
pub const HEALING: Format = Format(9);

/// A host says which services have a way back, and a backend learns which check of its client fails.
pub const WAYS_BACK: Format = Format(9);

/// Hosts report their risks. The log has the announced ones, and the time of the weekly letter.
pub const RISKS: Format = Format(9);

/// Reports say to which project a service belongs. Hosts describe a service, and send its log to operators.
pub const SERVICE_PAGES: Format = Format(9);
