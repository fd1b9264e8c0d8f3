//! What a health report says about services, beyond the verdicts of their checks.

use super::{
    healing::{EarlierOutages, LeftDown, Relief},
    risk::Risk,
    service_status::ServiceStatus,
    shared_change::{EditId, Packages},
};
use crate::{id::Name, numbered, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

numbered! {
    /// Further fields of a [`CheckState`](crate::health_report::CheckState).
    pub struct CheckDetails {
        /// The verdict is `unknown`, because the service is not ready yet.
        1 => is_starting: bool, since CheckDetails;
        /// The verdict is `pass` only because an alert was neither repeated nor ended.
        2 => has_expired_alert: bool, since CheckDetails;
        3 => status: Option<ServiceStatus>, since Services;
        /// The unit or container that the check is about. For a site, it is its web server.
        4 => service: String, since Services;
        /// The start by a step has failed, and no one else has touched the service since.
        5 => has_failed_start: bool, since Services;
        /// The host has found a change that `hearten repair undo` could take back.
        6 => can_undo: bool, since Changes;
        7 => shared_cause: Option<SharedCause>, since Changes;
        /// The ports on which the service has listened while it worked.
        8 => ports: BTreeSet<u16>, since Changes;
        /// The server that the service has probably lost.
        9 => server: Option<Server>, since Changes;
        /// The servers that the service uses, also while it works.
        10 => used_servers: BTreeSet<Server>, since Changes;
        /// The verdict is `pass`, but nothing serves: it was removed, has ended, or was not asked.
        11 => is_absent: bool, since Serving;
        /// The service listens, but connections to its address don't reach it.
        12 => is_blocked: bool, since Serving;
        /// The host still looks for the cause, so `can_undo` may become true.
        13 => is_searching: bool, since Serving;
        /// Its processes are well, but its visitors get errors. It may only pass those on.
        14 => fails_visitors: bool, since Work;
        /// Requests wait in its queue, or get no answer in time.
        15 => hangs: bool, since Releases;
        /// It was in a crash loop, and its manager no longer restarts it.
        16 => is_given_up: bool, since Releases;
        /// Its starts fail because of a change that is still there.
        17 => is_broken_by_change: bool, since Releases;
        /// The change that has broken it.
        18 => edit: Option<EditId>, since SharedChanges;
        /// The new versions that have broken it.
        19 => packages: Packages, since SharedChanges;
        /// The site fails, but still shows its first page.
        20 => has_page: bool, since DailyUse;
        /// A check that passes again keeps this while others of its outage fail.
        21 => outage: Option<OutagePart>, since Outages;
        /// The service whose restart could end these errors. For a site, that is its backend.
        22 => restart_of: String, since Healing;
        /// The undo only restores the text of settings, so a standing approval can cover it.
        23 => is_plain_edit: bool, since Healing;
        24 => left_down: Option<LeftDown>, since Healing;
        25 => earlier: Option<EarlierOutages>, since Healing;
        /// How often its manager has restarted it after a crash lately.
        26 => crashes: u32, since Healing;
        /// The pid, lock or socket file from before the boot over which its start stumbles.
        27 => leftover: String, since Healing;
        /// The service has no container any more, so no step could start it.
        28 => lacks_container: bool, since Healing;
        /// The project of Compose to which its container belongs.
        29 => project: String, since ServicePages;
        /// It is a unit from a package, and has no network clients.
        30 => is_system: bool, since ServicePages;
        /// The latest probe has failed, but the verdict doesn't say so yet.
        31 => is_confirming: bool, since OneVerdict;
        /// The first page of the site is whole, and only the log of its server has errors.
        32 => has_only_side_errors: bool, since Stories;
        /// It gives no answers while it writes a file, and no visitor was seen to wait.
        33 => is_busy_alone: bool, since Stories;
        /// The manager of the program doesn't run, so no step could start it.
        34 => lacks_manager: bool, since Stories;
        /// It fails, but is a part of the system that no client and no other service is known to need.
        35 => serves_only_its_host: bool, since Stories;
        36 => relief: Option<Relief>, since Shortages;
        /// The disk is nearly full, but it doesn't fill up fast.
        37 => has_time: bool, since Shortages;
        /// A flood of traffic explains the failure.
        38 => is_flooded: bool, since Shortages;
    }
}

/// The fact of a report that names the processor for which its agent was built.
pub const ARCHITECTURE: &str = "architecture";

/// The place of a check in an outage. Sent in health reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutagePart {
    /// Each host counts its own outages.
    pub number: u64,
    /// The host still looks at a backend, whose repair may end this failure.
    pub awaits_backend: bool,
}

/// A service on another host. Sent in health reports.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Server {
    /// A name or an address.
    pub host: String,
    /// `None` if only the host is known.
    pub port: Option<u16>,
}

/// What several checks of one host can fail for. Sent in health reports: add variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SharedCause {
    /// With its mount point.
    Disk(String),
    Service(String),
}

numbered! {
    /// Further fields of a [`Report`](crate::health_report::Report).
    pub struct ReportDetails {
        /// Checks with default details are left out.
        1 => checks: BTreeMap<Name, CheckDetails>, since CheckDetails;
        /// The latest manual pause of the host also holds the messages about its services.
        2 => is_quiet: bool, since DailyUse;
        /// `None` until the host has looked. It only does so if it watches a service.
        3 => risks: Option<Vec<Risk>>, since Risks;
        /// The latest deploy, edit or update on the host.
        4 => changed_at: Option<Timestamp>, since Stories;
    }
}

impl CheckDetails {
    pub fn is_stopped(&self) -> bool {
        self.status == Some(ServiceStatus::Stopped)
    }

    pub fn is_left_to_others(&self) -> bool {
        self.status.is_some_and(ServiceStatus::is_left_to_others)
    }
}
