//! Remembers how each service of a host last worked, and compares each sample with that.
//!
//! The host samples, stores and acts. This crate reads no clock and no file, so tests replay recorded inputs.
//!
//! - `input` has the inputs and the outputs, and `id` the name of a service.
//! - `sample` has what a running service does. `logged` finds errors, shapes of lines and `requests` in logs.
//! - [`life`] says whether a service has crashed, was stopped, loops or is frozen. [`looks`] makes a `finding` of that.
//! - `activation` keeps a check from starting a service.
//! - `good_state` is how a service last worked.
//! - `rules` compare a sample with that state. Each difference is a `deviation`, which only evidence of health ends.
//! - `service` applies the rules, and returns the `health` of a service.
//! - `absence` says whether a unit or a program that doesn't run is missed, and `left_down` why a unit is down.
//!   `removal` says the same about a container that is gone, and `swarm` about a service of Swarm.
//! - `results` follows the checks, and holds back doubtful all-clears. `outage` finds the failures that belong together.
//! - `search` says where to look for the cause, and whose restart could help. `explanation` has the result, and `told` what people have got.
//! - `repair` says which repair fits a cause, and `undo` whether an undo has helped. `trial` says whether a command has broken something.
//! - `gate` decides about each `step` that starts, restarts or reloads, or gives a `reason_to_ask`. `healing` has the proof that a service
//!   fails all its clients. `progress`, `hanging_requests` and `traffic` find the signs of work.
//! - `risks` finds the faults that a boot, a date or a full disk will show.
//! - [`shortage`] says who takes the space or the memory, who floods a port, and what helps.
//! - `past` remembers how earlier outages have ended.
//! - `watch` has the entry, `Watch::handle(now, input)`.

mod absence;
mod activation;
mod check_result;
mod deviation;
mod explanation;
mod finding;
pub mod gate;
mod good_state;
mod hanging_requests;
mod healing;
mod health;
mod id;
mod input;
mod left_down;
pub mod life;
mod logged;
mod login;
pub mod looks;
mod outage;
mod past;
mod progress;
mod reason_to_ask;
mod removal;
mod repair;
mod requests;
mod results;
mod risks;
mod rules;
mod sample;
mod search;
mod service;
pub mod shortage;
mod step;
mod suspect;
mod swarm;
#[cfg(test)]
mod tests;
mod told;
mod traffic;
mod trial;
mod undo;
mod watch;

pub use absence::Unlisted;
pub use activation::{Rest, SocketState};
pub use check_result::{CheckKind, CheckResult, MeshFacts, Target};
pub use deviation::Client;
pub use explanation::{Explanation, Inquiry};
pub use finding::{Finding, Source};
pub use good_state::GoodState;
pub use hanging_requests::{Thread, Wait, Waits};
pub use healing::Stall;
pub use health::{Effect, Fault, Health};
pub use id::{ServiceId, ServiceKind, is_program};
pub use input::{Act, Ask, Input, Output, Searched};
pub use left_down::DownFacts;
pub use logged::{Logged, Shape};
pub use outage::KnownOutage;
pub use progress::{Look, Progress};
pub use reason_to_ask::{ReasonToAsk, Sign};
pub use removal::Files;
pub use requests::Tally;
pub use results::Times;
pub use risks::{
    Ripening,
    boot::{BootGap, MountLook, Starter},
    certificates::{Certificate, Expiry},
    growth::{Growth, Measure, Resource},
};
pub use rules::{site::NextVisit, timers::Timer};
pub use sample::{
    Clients, Complaint, DownBackend, Loads, PortSample, Reach, Run, Sample, SiteSample, Visit,
    WorkSample,
};
pub use search::{
    Search,
    leads::Leads,
    lines::{LogText, LogTimes},
    links::Links,
    restart::{Causes, Conditions, Lookups, RestartFindings, TargetKind},
    routes::{Backend, ServerKind, SiteRoute},
    trail::Dependency,
};
pub use step::Step;
pub use suspect::Suspect;
pub use swarm::{SwarmTask, TaskState};
pub use told::{Recall, Told};
pub use traffic::Traffic;
pub use trial::{TrialLook, TrialProof, TrialVerdict};
pub use undo::{Decision, Harm, Proof, Recovery};
pub use watch::{Follows, Watch};
