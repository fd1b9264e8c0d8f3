//! Decides where the cause of a failure is looked for, and which restart could end it. The host reads what this asks for.
//!
//! - `trail` follows the errors from one service to the next, along the `routes` of the sites.
//! - `lines` chooses the lines of a log that matter.
//! - `leads` says which ports, disks and servers those lines point to.
//! - `hangs` finds the backend that a service only waits for.
//! - `restart` finds the service whose restart could help, and what speaks against that.
//!
//! `protocol_changes` ranks the changes of the services that were found.

mod hangs;
pub(crate) mod leads;
pub(crate) mod lines;
pub(crate) mod links;
pub(crate) mod restart;
pub(crate) mod routes;
pub(crate) mod trail;

use protocol_changes::Services;
use protocol_types::time::Timestamp;
use routes::SiteRoute;

/// A failing check, and what its host has recorded.
#[derive(Debug, Clone, Copy)]
pub struct Search<'a> {
    pub services: &'a Services,
    pub sites: &'a [SiteRoute],
    /// The name of the check, the summary of its failure, and the service that it is about.
    pub check: &'a str,
    pub summary: &'a str,
    pub service: Option<&'a str>,
    pub passed_at: Timestamp,
}
