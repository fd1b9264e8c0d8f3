//! All that the search for a cause has read, so that a test can repeat it without the host.

use node_system::{facts::service_memory::wall_clock, recording};
use parking_lot::Mutex;
use protocol::types::time::Timestamp;
use protocol_changes::{Failure, History, Host, Service, Services, State, Undo};
use protocol_watch::LogText;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The corpus has it as JSON, so a new field needs a default.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CauseInputs {
    check: String,
    summary: String,
    history: History,
    services: Services,
    passed_at: Timestamp,
    failed_at: Timestamp,
    last_outage: Option<[Timestamp; 2]>,
    involved: Vec<Involved>,
    shortages: Vec<String>,
    closed_ports: BTreeSet<u16>,
    sites: BTreeSet<String>,
    answers: Answers,
}

#[derive(Debug, Serialize, Deserialize)]
struct Involved {
    name: String,
    down_since: Option<Timestamp>,
    loaded_at: Timestamp,
    #[serde(default)]
    has_rejected_reload: bool,
    logged: LogText,
    #[serde(default)]
    starts: Vec<Timestamp>,
    #[serde(default)]
    orders: Vec<Timestamp>,
    #[serde(default)]
    waiting: Option<String>,
}

/// The answers of a [`Host`]. Each set has the paths for which the answer was yes.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Answers {
    texts: BTreeMap<String, String>,
    /// By `UID:GID`.
    owners: BTreeMap<String, String>,
    environments: BTreeSet<String>,
    without_undo: BTreeSet<String>,
    protected: BTreeSet<String>,
    in_closed_folders: BTreeSet<String>,
    public_names: BTreeSet<String>,
    missing: BTreeSet<String>,
    /// Each as `PACKAGE CGROUP`.
    packages: BTreeSet<String>,
}

fn ids(state: &State) -> String {
    format!("{}:{}", state.uid, state.gid)
}

struct Listener<'a>(&'a dyn Host, Mutex<Answers>);

fn noted(answer: bool, path: &str, paths: &mut BTreeSet<String>) -> bool {
    paths.extend(answer.then(|| path.to_owned()));
    answer
}

impl Host for Listener<'_> {
    fn text(&self, hash: &str) -> Option<String> {
        let text = self.0.text(hash)?;
        self.1.lock().texts.insert(hash.to_owned(), text.clone());
        Some(text)
    }

    fn owner(&self, state: &State) -> String {
        self.1.lock().owners.entry(ids(state)).or_insert_with(|| self.0.owner(state)).clone()
    }

    fn is_environment(&self, path: &str) -> bool {
        noted(self.0.is_environment(path), path, &mut self.1.lock().environments)
    }

    fn can_undo(&self, undo: &Undo) -> bool {
        !noted(!self.0.can_undo(undo), &undo.path, &mut self.1.lock().without_undo)
    }

    fn is_writable_by(&self, users: &BTreeSet<u32>, path: &str, state: &State) -> bool {
        !noted(!self.0.is_writable_by(users, path, state), path, &mut self.1.lock().protected)
    }

    fn is_in_closed_folder(&self, path: &str) -> bool {
        noted(self.0.is_in_closed_folder(path), path, &mut self.1.lock().in_closed_folders)
    }

    fn public_names(&self) -> BTreeSet<String> {
        let names = self.0.public_names();
        self.1.lock().public_names.clone_from(&names);
        names
    }

    fn is_missing(&self, path: &str) -> bool {
        noted(self.0.is_missing(path), path, &mut self.1.lock().missing)
    }

    fn is_package_of(&self, package: &str, service: &Service) -> bool {
        let key = format!("{package} {}", service.cgroup);
        noted(self.0.is_package_of(package, service), &key, &mut self.1.lock().packages)
    }
}

/// Leaves out the environments and arguments of the services, which only serve to hide passwords.
pub(super) fn record(check: &str, failure: &Failure, mut logs: BTreeMap<String, LogText>) {
    if !recording::is_on() {
        return;
    }
    let listener = Listener(failure.host, Mutex::default());
    Failure { host: &listener, ..*failure }.findings();
    let involved = failure.involved.iter().map(|one| Involved {
        name: one.name.clone(),
        down_since: one.down_since,
        loaded_at: one.loaded_at,
        has_rejected_reload: one.has_rejected_reload,
        logged: logs.remove(&one.name).unwrap_or_default(),
        starts: one.starts.clone(),
        orders: one.orders.clone(),
        waiting: one.waiting.clone(),
    });
    let inputs = CauseInputs {
        check: check.to_owned(),
        summary: failure.summary.to_owned(),
        history: failure.history.clone(),
        services: failure.services.clone(),
        passed_at: failure.passed_at,
        failed_at: failure.failed_at,
        last_outage: failure.last_outage,
        involved: involved.collect(),
        shortages: failure.shortages.to_vec(),
        closed_ports: failure.closed_ports.clone(),
        sites: failure.sites.clone(),
        answers: listener.1.into_inner(),
    };
    recording::add("cause", wall_clock(), &inputs);
}

#[cfg(test)]
mod replay {
    use super::*;
    use protocol::{story::*, types::id::IncidentId};
    use protocol_changes::{Findings, ServiceNow};

    /// The corpus has no answers to these questions.
    impl protocol_changes::Relations for Answers {
        fn has_given_entries_away(&self, _undo: &Undo) -> bool {
            false
        }

        fn renamed(&self, _path: &str, _before: &State, _at: Timestamp) -> Option<State> {
            None
        }

        fn belong_together(&self, _packages: [&str; 2]) -> bool {
            false
        }
    }

    impl Host for Answers {
        fn text(&self, hash: &str) -> Option<String> {
            self.texts.get(hash).cloned()
        }

        fn owner(&self, state: &State) -> String {
            self.owners.get(&ids(state)).cloned().unwrap_or_else(|| ids(state))
        }

        fn is_environment(&self, path: &str) -> bool {
            self.environments.contains(path)
        }

        fn can_undo(&self, undo: &Undo) -> bool {
            !self.without_undo.contains(&undo.path)
        }

        fn is_writable_by(&self, _: &BTreeSet<u32>, path: &str, _: &State) -> bool {
            !self.protected.contains(path)
        }

        fn is_in_closed_folder(&self, path: &str) -> bool {
            self.in_closed_folders.contains(path)
        }

        fn public_names(&self) -> BTreeSet<String> {
            self.public_names.clone()
        }

        fn is_missing(&self, path: &str) -> bool {
            self.missing.contains(path)
        }

        fn is_package_of(&self, package: &str, service: &Service) -> bool {
            self.packages.contains(&format!("{package} {}", service.cgroup))
        }
    }

    impl CauseInputs {
        /// Returns the findings, and the alarm about them.
        pub(crate) fn replay(&self) -> (Findings, String) {
            let now = |one: &Involved| {
                let Involved {
                    name, down_since, loaded_at, logged, starts, orders, waiting, ..
                } = one;
                let (starts, orders, waiting) = (starts.clone(), orders.clone(), waiting.clone());
                let (lines, quote) = logged.new_lines(&self.summary, down_since.is_some());
                let (name, down_since, loaded_at) = (name.clone(), *down_since, *loaded_at);
                ServiceNow {
                    name,
                    down_since,
                    loaded_at,
                    has_rejected_reload: one.has_rejected_reload,
                    lines,
                    quote,
                    given: Vec::new(),
                    starts,
                    orders,
                    waiting,
                }
            };
            let failure = Failure {
                history: &self.history,
                services: &self.services,
                host: &self.answers,
                relations: &self.answers,
                summary: &self.summary,
                passed_at: self.passed_at,
                failed_at: self.failed_at,
                last_outage: self.last_outage,
                involved: &Vec::from_iter(self.involved.iter().map(now)),
                shortages: &self.shortages,
                closed_ports: &self.closed_ports,
                sites: &self.sites,
                hosts: &Default::default(),
            };
            let findings = failure.findings();
            let text = self.alarm(&findings);
            (findings, text)
        }

        /// The corpus lacks the state of the service, and the steps.
        fn alarm(&self, Findings { diagnosis, .. }: &Findings) -> String {
            let name = self.check.split_once(':').map_or(self.check.as_str(), |it| it.1).to_owned();
            let result = self.summary.strip_prefix(&format!("{name} "));
            let (subject, text) =
                (result.map(|_| name.clone()), result.unwrap_or(&self.summary).to_owned());
            let question = Question { step: StepName::Undo, is_undo: true, ..Question::default() };
            let next = match diagnosis.change.is_empty() {
                true => Next::Person(Advice::Service(short_name(&name).to_owned())),
                false => Next::Question(question.into()),
            };
            let (problem, observed, next) = if self.check.starts_with("disks:") {
                let problem = Problem::Statement { subject: name, predicate: text };
                (problem, Vec::new(), Next::Person(Advice::FreeSpace))
            } else {
                let problem = Problem::Service { name, condition: Condition::Down };
                (problem, vec![Cause::Symptom { subject, text }], next)
            };
            let mut story = Story {
                incident: IncidentId(12),
                effect: Effect { problem, host: "web-1".to_owned(), ..Effect::default() },
                observed,
                next,
                ..Story::default()
            };
            story.add_findings(diagnosis.findings.clone(), &diagnosis.change, None);
            story.lines().text()
        }
    }
}
