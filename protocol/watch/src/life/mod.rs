//! The life of a service: a unit of systemd, a container, or a program of another manager.
//!
//! One sample can't tell a restore from a crash, or a crash loop from health. So a host remembers what
//! it has seen, and these functions judge the facts together with that history.
//!
//! - `events` has what the managers report. `history` remembers the runs of a service, and finds crash loops.
//! - `activity` tells a frozen server from a busy one, and `wakeups` finds a daemon without a port that hangs.
//! - `state` turns the facts into a state, and `exits` judges the end of a process at once.
//! - `status` combines that state with the result of a probe.
//! - `launch` tells a stop from a crash if a runbook has its own start program.
//! - `expectations` says whether people would miss a service.
//! - `ports`, `roles`, `backlog`, `rejection`, `site`, `landing` and `titles` are parts of the rules.

mod activity;
mod backlog;
mod events;
mod exits;
pub mod expectations;
pub mod history;
mod landing;
mod launch;
pub mod ports;
mod rejection;
mod roles;
pub(crate) mod site;
mod state;
mod status;
#[cfg(test)]
mod tests;
mod titles;
mod wakeups;

pub use activity::{Activity, Listener};
pub use backlog::Backlog;
pub(crate) use backlog::STUCK_MIN;
pub use events::{ContainerRun, Life, ProgramRun, UnitDown, UnitRole, UnitRun};
pub use exits::{ContainerExit, Crash, Keepers, UnitAfterExit};
pub use expectations::Expectations;
pub use history::{CrashLoop, DataSpace, Ending, ServiceHistory, ServiceRun};
pub use landing::Landing;
pub(crate) use launch::Absence;
pub use launch::{IMPORTED_SCRIPT, Launch, only_started_by};
pub use rejection::Rejection;
pub use roles::{KnownRoles, Origin, RoleFault, RoleMember};
pub use site::{PageFlaw, SiteAnswer, SiteFinding, SiteHistory};
pub use state::{End, Exit, OtherManager, Phase, Purpose, ServiceFacts, ServiceState};
pub(crate) use status::{ANSWERS_WITHIN, Sample};
pub use titles::Titles;
pub use wakeups::Wakeups;
