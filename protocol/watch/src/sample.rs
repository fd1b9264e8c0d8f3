//! The samples of a service or a site. A `Duration` that is a point in time counts from the boot.
//!
//! The corpus has them as JSON, so a new field needs a default.

use crate::{
    ServiceId,
    life::{Landing, PageFlaw, RoleMember, SiteAnswer},
    logged::{Logged, Shape},
    rules::timers::Timer,
};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Sample {
    Work(Box<WorkSample>),
    /// It doesn't run. The clients are only followed for a container.
    Down {
        clients: Option<Clients>,
        is_removed: bool,
    },
    Ports(PortSample),
    Site(Box<SiteSample>),
    /// A site has left the configuration of its server.
    RemovedSite {
        /// The sites with a name that this server still has.
        others: Vec<String>,
        /// The latest start or reload of the server.
        loaded: Duration,
        /// Its server still runs, and a check of the mesh asks for it.
        #[serde(default)]
        is_wanted: bool,
    },
}

/// A run of a service, as its manager describes it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Run {
    /// Changes with each start and reload.
    pub load: String,
    pub started: Duration,
    /// Its latest start or reload.
    pub loaded: Duration,
    /// Its children are sessions or jobs.
    pub has_guests: bool,
    /// No other check follows its ports.
    pub needs_ports: bool,
    pub has_failed_reload: bool,
    /// The test of its configuration reports an invalid edit.
    pub has_test: bool,
    /// Its manager ends it after this time without a sign of life.
    pub watchdog: Option<Duration>,
    /// Its manager doesn't follow its processes, so only this sample shows that it serves.
    pub is_only_check: bool,
}

/// The activity of a running service since its last sample.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct WorkSample {
    pub run: Run,
    pub members: Vec<RoleMember>,
    pub cpu_time: Duration,
    /// Only for a server that keeps no database.
    pub timers: Vec<Timer>,
    /// Its TCP listeners, in its own network.
    pub listeners: Vec<SocketAddr>,
    /// The longest queue of connections, of any socket and of those for TCP.
    pub waiting: u32,
    pub waiting_for_tcp: u32,
    /// It has taken a connection since its start.
    pub has_served: bool,
    pub clients: Option<Clients>,
    pub logged: Logged,
    /// The end of the logs that were just found. It teaches, but proves nothing about the present.
    pub logged_earlier: Logged,
    /// When it has last changed one of its known files with data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub written_at: Option<Timestamp>,
    pub complaints: Vec<Complaint>,
    /// When the file of [`Watch::rejected_file`](crate::Watch::rejected_file) was last edited.
    pub edited: Option<Timestamp>,
    /// `None` for a proxy that has not answered.
    pub backends: Option<Vec<DownBackend>>,
    pub loads: Loads,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Clients {
    /// The addresses of the host that lead to the service, and all that are open there.
    pub own: Vec<SocketAddr>,
    pub open: Vec<SocketAddr>,
    /// One for each attempt to connect to a lost port.
    pub asked: Vec<SocketAddr>,
}

/// An error that names a file with settings.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Complaint {
    pub path: String,
    pub edited: Timestamp,
    pub at: Duration,
}

/// A backend of a proxy that has no server left.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DownBackend {
    pub name: String,
    pub sessions: u64,
    pub has_frontend: bool,
    /// The addresses of its failed servers, if the proxy shows them.
    pub servers: Vec<SocketAddr>,
}

/// The latest start, and the latest start or reload, among the services that people would miss.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Loads {
    pub started: Duration,
    pub changed: Duration,
}

/// The sockets of a unit.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PortSample {
    pub open: BTreeSet<u16>,
    pub waiting: u32,
    pub loaded: Duration,
    /// Its ports belong to containers or sessions, which come and go.
    pub has_guests: bool,
    pub is_suspended: bool,
    /// The context switches of a daemon that has no port.
    pub wakeups: Option<u64>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteSample {
    pub server: ServiceId,
    pub has_name: bool,
    /// The content of a site without a name may have moved to one with a name.
    pub may_have_moved: bool,
    /// `None` if no visit was due.
    pub visit: Option<Visit>,
    /// The new errors in its log about pages that can't be served.
    pub errors: Vec<String>,
    pub reach: Option<Reach>,
    pub loads: Loads,
}

/// The last answer to a request, after the redirects within the site.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default)]
pub struct Visit {
    pub answer: SiteAnswer,
    pub text: String,
    pub has_expired: bool,
    /// It has `Retry-After`.
    pub is_announced: bool,
    pub flaw: Option<PageFlaw>,
    /// It is a page that was examined in time, and has no flaw.
    pub is_whole: bool,
    pub landing: Option<Landing>,
    pub words: Option<Shape>,
    pub took: Duration,
    pub redirects: u32,
}

impl Visit {
    pub const fn plain(answer: SiteAnswer, text: String) -> Self {
        Self {
            answer,
            text,
            has_expired: false,
            is_announced: false,
            flaw: None,
            is_whole: false,
            landing: None,
            words: None,
            took: Duration::ZERO,
            redirects: 0,
        }
    }
}

impl Default for Visit {
    fn default() -> Self {
        Self::plain(SiteAnswer::None, String::new())
    }
}

/// Whether visitors can connect to the port of a site.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Reach {
    pub port: u16,
    /// The neighbor that has tried, and whether it could connect.
    pub neighbor: Option<(String, bool)>,
    /// According to the rules of the firewall.
    pub is_blocked: Option<bool>,
}
