//! The state of `hearten try`, and its questions to the record. It is on the disk, so that it outlives the agent.

use crate::{Changes, actor::Actor, contract, investigation::Investigation, lookup::Lookup};
use node_disk::blocking::run_blocking;
use node_system::{
    HostError, HostResult,
    facts::{Facts, service_memory::wall_clock},
};
use protocol::{
    agent::local_pause::holders::ProcessId,
    types::{id::Name, time::Timestamp},
};
use protocol_changes::{Record, ServiceNow, Undo};
use protocol_watch::Times;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, io, path::Path, sync::Arc};

pub use protocol_changes::{Caller, TrialCommand, TrialEnd, TrialEvidence, TrialReach, TrialUndo};

const FILE: &str = "trial.json";

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Trials {
    pub open: Option<Trial>,
    /// The latest results, by the start of their trials. A command may ask late.
    pub ended: Vec<(Timestamp, TrialResult)>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Trial {
    pub command: TrialCommand,
    /// `hearten try` itself, and then its command. The latter may survive the end of its terminal.
    pub processes: Vec<ProcessId>,
    /// The checks that have passed right before the command.
    pub passing: BTreeSet<Name>,
    /// A person had paused the host before.
    pub was_paused: bool,
    /// When an agent has last worked on it.
    pub seen_at: Timestamp,
    /// What people should know so far, in sentences.
    pub lines: Vec<String>,
    /// Set before the first file is written.
    pub way_back: Option<TrialWayBack>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TrialWayBack {
    pub undo: Vec<Undo>,
    pub involved: Vec<String>,
    /// The check that must pass again.
    pub check: Option<Name>,
    pub stays: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrialResult {
    /// `None` while it goes on.
    pub end: Option<TrialEnd>,
    pub lines: Vec<String>,
}

impl Trials {
    /// This call blocks.
    pub fn load(changes: &Changes) -> Self {
        changes.store.load(FILE)
    }

    pub async fn save(self, changes: &Changes) -> io::Result<()> {
        let store = changes.store.clone();
        run_blocking(move || store.save(FILE, &self)).await.map_err(io::Error::other)?
    }
}

/// The children of this process are the same author.
pub fn caller_of(process: ProcessId) -> Caller {
    let actor = Actor::of(Path::new("/proc"), process.pid);
    Caller {
        has_login: actor.as_ref().is_some_and(Actor::has_login),
        seat: actor.as_ref().map(|it| it.seat.clone()).unwrap_or_default(),
        author: actor.map(|it| it.author()),
    }
}

/// The record after a new scan, with the services that the command has touched.
pub struct TrialRecord {
    investigation: Arc<Investigation>,
    command: TrialCommand,
    touched: Vec<ServiceNow>,
}

impl TrialRecord {
    pub async fn read(
        changes: &Changes,
        facts: &Facts,
        command: &TrialCommand,
    ) -> HostResult<Self> {
        let times =
            Times { passed_at: command.began_at, failed_at: wall_clock(), ..Times::default() };
        let usual = changes.investigation(facts, times).await?;
        let investigation = Arc::new(Investigation { logs_since: command.began_at, ..usual });
        let mut record = Self { investigation, command: command.clone(), touched: Vec::new() };
        for name in record.reach().await?.services {
            record.touched.extend(record.investigation.look_at(facts, &name).await);
        }
        Ok(record)
    }

    pub async fn reach(&self) -> HostResult<TrialReach> {
        self.ask(|record, command| record.trial_reach(command)).await
    }

    /// `failing` has the services that the failure involves.
    pub async fn way_back(&self, failing: Vec<String>) -> HostResult<TrialUndo> {
        let store = self.investigation.store.clone();
        self.ask(move |record, command| {
            record.trial_undo(command, &failing, &|all| contract::plan_all(&store, all))
        })
        .await
    }

    async fn ask<T: Send + 'static>(
        &self,
        question: impl FnOnce(Record<'_>, &TrialCommand) -> T + Send + 'static,
    ) -> HostResult<T> {
        let (investigation, command, touched) =
            (self.investigation.clone(), self.command.clone(), self.touched.clone());
        let asking = run_blocking(move || {
            let lookup = Lookup(&investigation.store, &investigation.services);
            question(investigation.record(&lookup, &touched), &command)
        });
        asking.await.map_err(HostError::from)
    }
}
