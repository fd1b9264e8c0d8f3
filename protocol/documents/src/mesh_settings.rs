//! The settings of the mesh itself.

use crate::{parse::standing_approval::StandingApproval, spec::ClientSpec};
use protocol_types::word_enum;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The usual port of the address that serves only invited browsers.
pub const PHONE_PORT: u16 = 4329;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeshSettings {
    pub voters_max: u32,
    pub voter_gone_after: Duration,
    pub witnesses: u32,
    pub restart_grace: Duration,
    /// If more than this share of the running hosts falls silent within the window, it is a storm,
    /// in percent. Default: 33. If there are few zones, choose more than the share of the largest
    /// zone.
    pub storm_share_percent: u32,
    pub storm_at_least: u32,
    pub storm_window: Duration,
    pub storm_calm: Duration,
    pub has_storm_calm: bool,
    pub check_in: Option<CheckIn>,
    pub check_in_client: ClientSpec,
    pub notify_on_hold: Duration,
    pub budget_lifetime: Duration,
    pub signed_labels: bool,
    /// In the order in which they are preferred.
    pub web_urls: Vec<String>,
    pub keep_incidents: u32,
    pub silences: Option<crate::SilencePolicy>,
    pub alerts_expire_after: Duration,
    pub ask_before_healing: bool,
    pub no_letter: bool,
    pub standing_approvals: Vec<StandingApproval>,
}

/// An external dead man's switch: a URL that expects regular requests and notifies a person if they
/// stop. So people notice even if the whole mesh is down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckIn {
    pub url: String,
    pub method: CheckInMethod,
    pub every: Duration,
}

word_enum! {
    pub enum CheckInMethod {
        Get = "GET",
        Post = "POST",
    }
}
