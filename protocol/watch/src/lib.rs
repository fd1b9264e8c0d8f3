//! Remembers how each service of a host last worked, and compares each sample with that. Only Hearten's own crates use it.
//!
//! The host samples, stores and acts. This crate reads no clock and no file, so tests replay recorded inputs.
//!
//! - `sample` has the inputs. `logged` finds errors, shapes of lines and `requests` in logs.
//! - `good_state` is how a service last worked. `released` takes over what release 0.4.0 has learned.
//! - `rules` compare a sample with that state. Each difference is a `deviation`, which only evidence of health ends.
//! - `service` applies the rules, and returns the `health` of a service.
//! - `absence` says whether a unit or a program that doesn't run is missed, and `left_down` why a unit is down.
//!   `removal` says the same about a container that is gone, and `swarm` about a service of Swarm.
//! - `results` follows the checks, and holds back doubtful all-clears. `outage` finds the failures that belong together.
//! - `search` says where to look for the cause, and whose restart could help.
//! - `repair` says which repair fits a cause, and `undo` whether an undo has helped.
//! - `gate` decides about each start, restart and reload, or gives a `reason_to_ask`. `healing` has the proof that a service
//!   fails all its clients. `progress`, `hanging_requests` and `traffic` find the signs of work.
//! - `risks` finds the faults that a boot, a date or a full disk will show.
//! - `past` remembers how earlier outages have ended.
//! - `watch` has the entry, `Watch::handle(now, input)`.

#![doc(hidden)]

mod absence;
mod deviation;
pub mod gate;
mod good_state;
mod hanging_requests;
mod healing;
mod health;
mod left_down;
mod logged;
mod outage;
mod past;
mod progress;
mod reason_to_ask;
mod released;
mod removal;
mod repair;
mod requests;
mod results;
mod risks;
mod rules;
mod sample;
mod search;
mod service;
mod swarm;
#[cfg(test)]
mod tests;
mod traffic;
mod undo;
mod watch;

/// Items for Hearten's own crates.
pub mod internal {
    pub use crate::{
        absence::{ProgramFinding, UnitFinding, UnitLook, Unlisted},
        deviation::Client,
        hanging_requests::{Thread, Wait, Waits},
        healing::{Stall, Suspect},
        health::{Effect, Fault, Health},
        left_down::{DownLook, awaits_boot},
        logged::{Logged, Shape},
        progress::{Look, Progress},
        reason_to_ask::{ReasonToAsk, Sign},
        released::ReleasedService,
        removal::{Files, Removal, RemovalLook},
        repair::{ChangeEvidence, fit_repair, fit_restart},
        requests::Tally,
        results::Times,
        risks::{
            Ripening,
            boot::{BootGap, MountLook, Starter},
            certificates::{Certificate, Expiry},
            growth::{Growth, Measure, Resource},
        },
        rules::{site::NextVisit, timers::Timer},
        sample::{
            Cause, CheckKind, CheckResult, Clients, Complaint, DownBackend, Input, Loads,
            PortSample, Reach, Run, Sample, SiteSample, Visit, WorkSample,
        },
        search::{
            Search,
            leads::Leads,
            lines::{LogText, LogTimes},
            links::Links,
            restart::{Causes, Conditions, Lookups, RestartFindings, TargetKind},
            routes::{Backend, ServerKind, SiteRoute},
            trail::Dependency,
        },
        swarm::{SwarmTask, TaskState, judge_replicas},
        traffic::Traffic,
        undo::{Decision, Harm, Proof, Recovery},
        watch::Watch,
    };
}
