//! Records one folder for a program that no service manager runs. Its caller says when it starts, and what it prints.

use crate::{
    lookup::Lookup,
    recorder::Recorder,
    restore,
    risks::next_start::ThisHost,
    store::{HISTORY, Store},
};
use node_system::facts::service_memory::wall_clock;
use protocol::types::risk::Risk;
use protocol_changes::{Failure, History, NextStart, Service, ServiceNow, Undo};
use protocol_watch::Explanation;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
};

const NAME: &str = "program";

/// All its calls block.
#[derive(Debug)]
pub struct WatchedFolder {
    store: Store,
    recorder: Recorder,
}

impl WatchedFolder {
    /// The program loads the present files.
    pub fn open(data: &Path, folder: &str) -> Self {
        let store = Store::of(data);
        let (mut recorder, mut service) = (Recorder::open(&store, folder), Service::default());
        recorder.scan(&store, BTreeMap::new(), &[], wall_clock());
        service.roots.clone_from(&recorder.roots);
        service.protected.insert(folder.to_owned());
        service.record_load(wall_clock());
        recorder.services.insert(NAME.to_owned(), service);
        Self { store, recorder }
    }

    /// The program has just ended with this error.
    pub fn explain(&mut self, error: &str) -> Explanation {
        let (store, now) = (&self.store, wall_clock());
        let history = self.recorder.scan(store, BTreeMap::new(), &[], now);
        let history: History = history.unwrap_or_else(|| store.load(HISTORY));
        let (lines, quote) = (vec![error.to_owned()], Some(error.to_owned()));
        let program = ServiceNow {
            name: NAME.to_owned(),
            down_since: Some(now),
            loaded_at: now,
            lines,
            quote,
            ..ServiceNow::default()
        };
        let services = &self.recorder.services;
        let failure = Failure {
            history: &history,
            services,
            host: &Lookup(store, services),
            relations: &Lookup(store, services),
            summary: "",
            passed_at: now,
            failed_at: now,
            last_outage: None,
            involved: &[program],
            shortages: &[],
            closed_ports: &BTreeSet::new(),
            sites: &BTreeSet::new(),
            hosts: &Default::default(),
        };
        let found = failure.findings();
        Explanation {
            diagnosis: found.diagnosis,
            undo: found.undo,
            edit: found.edit,
            ..Explanation::default()
        }
    }

    pub fn undo(&self, all: &[Undo]) -> io::Result<()> {
        self.store.keep_versions(NAME, all)?;
        restore::all(&self.store, all).1.map_or(Ok(()), |why| Err(io::Error::other(why)))
    }
}

/// The program still runs, and would be started with this command line.
pub fn risks_of_folder(folder: &mut WatchedFolder, name: &str, command_line: &str) -> Vec<Risk> {
    let history = folder.recorder.scan(&folder.store, BTreeMap::new(), &[], wall_clock());
    let history = &history.unwrap_or_else(|| folder.store.load(HISTORY));
    let services = &folder.recorder.services;
    let (host, service) = (&Lookup(&folder.store, services), &services[NAME]);
    let start = NextStart {
        history,
        name,
        service,
        services,
        host,
        relations: host,
        start_host: &ThisHost,
    };
    start.outlook(&start.changes(), (&[], command_line), (&[], &[])).risks
}
