//! Resolves the names in events and steps: hosts, agentless hosts and documents.

use super::{Documents, Place, ScenarioError, TAKES, conditions, no_such_peer, written};
use crate::scenario::{
    Disk, Event, Expectation, HostAction, Peer, ScenarioAction, StepEffect, Who, app_of,
    file::{self, EventAction},
};
use protocol::{
    document::{Document, Jobs, Probe},
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Labels, Name},
        outcome::Outcome,
        verdict::Verdict,
    },
};
use std::{ops::Range, time::Duration};

pub(super) struct Names<'a> {
    pub(super) place: &'a Place<'a>,
    pub(super) peers: &'a [Peer],
    pub(super) agentless_hosts: &'a [Name],
    pub(super) documents: &'a Documents,
}

impl Names<'_> {
    pub(super) fn peer(&self, span: Range<usize>, name: &str) -> Result<usize, ScenarioError> {
        let found = self.peers.iter().position(|peer| peer.name.as_str() == name);
        found.ok_or_else(|| {
            let message = match self.agentless_host(name) {
                Some(_) => {
                    format!("\"{name}\" is an agentless host, but this needs a host with an agent")
                }
                None => no_such_peer(name, self.peers.len()),
            };
            self.place.error(span, message)
        })
    }

    pub(super) fn agentless_host(&self, name: &str) -> Option<Who> {
        self.agentless_hosts
            .iter()
            .position(|agentless_host| agentless_host.as_str() == name)
            .map(Who::AgentlessHost)
    }

    /// Resolves the name of a host or an agentless host.
    pub(super) fn host(&self, span: Range<usize>, name: &str) -> Result<Who, ScenarioError> {
        match self.agentless_host(name) {
            Some(agentless_host) => Ok(agentless_host),
            None => self.peer(span, name).map(Who::Peer),
        }
    }

    pub(super) fn who(&self, span: Range<usize>, name: &str) -> Result<Who, ScenarioError> {
        match name {
            "leader" => Ok(Who::Leader),
            "worker" => Ok(Who::Worker),
            name => Ok(Who::Peer(self.peer(span, name)?)),
        }
    }

    pub(super) fn step(
        &self,
        step: &toml::Spanned<file::Step>,
    ) -> Result<StepEffect, ScenarioError> {
        let given = step.get_ref();
        let known = self.documents.values().any(|document| {
            matches!(document, Document::Runbook(runbook) if runbook.name.as_str() == given.runbook
                && runbook.steps.iter().any(|step| step.name == given.step))
        });
        if !known {
            let (runbook, name) = (&given.runbook, &given.step);
            let message = format!("no runbook \"{runbook}\" has a step \"{name}\"");
            return Err(self.place.error(step.span(), message));
        }
        let peer = match &given.host {
            Some(name) => Some(self.host(step.span(), name)?),
            None => None,
        };
        let breaks = match (given.does, &given.check) {
            (file::Does::Breaks, Some(check)) => {
                Some(self.known(step.span(), DocumentKind::Check, check)?)
            }
            (file::Does::Breaks, None) => {
                let message = "a step that breaks something also needs \"check\"".to_owned();
                return Err(self.place.error(step.span(), message));
            }
            (_, Some(_)) => {
                let message =
                    "\"check\" is allowed only for a step that breaks something".to_owned();
                return Err(self.place.error(step.span(), message));
            }
            (_, None) => None,
        };
        let (ends, helps) = match given.does {
            file::Does::Breaks => (Outcome::Succeeded, true),
            file::Does::Repairs => (Outcome::Succeeded, true),
            file::Does::Nothing => (Outcome::Succeeded, false),
            file::Does::Fails => (Outcome::Failed, false),
            file::Does::Hangs => (Outcome::TimedOut, false),
        };
        Ok(StepEffect {
            runbook: Some(given.runbook.clone()),
            step: given.step.clone(),
            peer,
            attempt: None,
            ends,
            helps,
            breaks,
            takes: given.takes.map_or(TAKES, |span| span.0),
            chance_percent: given.chance_percent.unwrap_or(100),
            from: Duration::ZERO,
            is_once: false,
        })
    }

    fn known(
        &self,
        span: Range<usize>,
        kind: DocumentKind,
        name: &Name,
    ) -> Result<Name, ScenarioError> {
        if self.documents.contains_key(&DocumentKey { kind, name: name.clone() }) {
            return Ok(name.clone());
        }
        Err(self.place.error(span, format!("there is no {} \"{name}\"", kind.as_str())))
    }

    /// Whether a check declares this job, or watches its application.
    pub(super) fn watches_job(&self, job: &str) -> bool {
        let labels = app_of(job).map(|app| ("app".to_owned(), app.to_owned()));
        let labels: Option<Labels> = labels.map(|label| Labels::from([label]));
        self.documents.values().any(|document| {
            let Document::Check(check) = document else { return false };
            let Probe::Job(probe) = &check.probe else { return false };
            match &probe.jobs {
                Jobs::Job(declared) => declared.name == job,
                Jobs::Those(selector) => labels.as_ref().is_some_and(|own| selector.fits(own)),
            }
        })
    }

    pub(super) fn event(&self, event: &toml::Spanned<file::Event>) -> Result<Event, ScenarioError> {
        let given = event.get_ref();
        if given.at.is_none() && given.when.is_none() {
            let message = "an event needs \"at\", \"when\" or both".to_owned();
            return Err(self.place.error(event.span(), message));
        }
        Ok(Event {
            at: given.at.map_or(Duration::ZERO, |span| span.0),
            when: given.when,
            after: given.after.map_or(Duration::ZERO, |span| span.0),
            action: self.action(event)?,
        })
    }

    pub(super) fn expectation(
        &self,
        expect: &toml::Spanned<file::Expect>,
    ) -> Result<Expectation, ScenarioError> {
        let given = expect.get_ref();
        let peer = match &given.host {
            Some(name) => Some(self.host(expect.span(), name)?),
            None => None,
        };
        let says_nothing = given.incident.is_none()
            && given.attempts.is_none()
            && given.outcomes.is_none()
            && given.notified.is_none()
            && given.count.is_none()
            && given.calls.is_none();
        if says_nothing || (given.within.is_some() && given.incident.is_none()) {
            let message = "an expectation needs at least one of \"incident\", \"attempts\", \"outcomes\", \"notified\", \"count\" and \"calls\"; \"within\" also needs \"incident\""
                .to_owned();
            return Err(self.place.error(expect.span(), message));
        }
        let line = self.place.line(&expect.span());
        Ok(Expectation { line, peer, wanted: given.clone() })
    }

    fn action(&self, event: &toml::Spanned<file::Event>) -> Result<ScenarioAction, ScenarioError> {
        let (given, span) = (event.get_ref(), event.span());
        let error = |message: String| self.place.error(span.clone(), message);
        let missing = |key: &str| error(format!("this event also needs \"{key}\""));
        let name = || given.host.as_ref().ok_or_else(|| missing("host"));
        let peer =
            |action| self.who(span.clone(), name()?).map(|who| ScenarioAction::Host(who, action));
        let host = |action| match self.agentless_host(name()?) {
            Some(who) => Ok(ScenarioAction::Host(who, action)),
            None => peer(action),
        };
        let check = || {
            let check = given.check.as_ref().ok_or_else(|| missing("check"))?;
            self.known(span.clone(), DocumentKind::Check, check)
        };
        let lasting = || given.lasting.map(|span| span.0).ok_or_else(|| missing("for"));
        let every = || given.every.map(|span| Some(span.0)).ok_or_else(|| missing("every"));
        let job = || {
            let job = given.job.clone().ok_or_else(|| missing("job"))?;
            let unknown = format!(
                "no check declares the job \"{job}\": write job = \"{job}\", or call it APP/NAME \
                 and write job = {{ app = \"APP\" }}"
            );
            if self.watches_job(&job) { Ok(job) } else { Err(error(unknown)) }
        };
        let stream = || {
            let stream = given.stream.as_ref().ok_or_else(|| missing("stream"))?;
            self.known(span.clone(), DocumentKind::Stream, stream)
        };
        let surgeons = |action| match self.agentless_host(name()?) {
            Some(who) => Ok(ScenarioAction::Host(who, action)),
            None => {
                let name = name()?;
                Err(error(format!("no [[agentless]] of the story's documents is \"{name}\"")))
            }
        };
        let alert = |fires| {
            let labels = given.labels.clone().ok_or_else(|| missing("labels"))?;
            host(HostAction::Alert(labels, fires))
        };
        match given.action {
            EventAction::Break => {
                peer(HostAction::Break(check()?, given.says.unwrap_or(Verdict::Fail)))
            }
            EventAction::BadEdit | EventAction::BadPackage => {
                let name = given.change.clone().ok_or_else(|| missing("change"))?;
                let is_package = matches!(given.action, EventAction::BadPackage);
                peer(HostAction::BadChange(
                    check()?,
                    crate::scenario::BadChange { name, is_package },
                ))
            }
            EventAction::StopService => peer(HostAction::SetStatus(
                check()?,
                protocol::types::service_status::ServiceStatus::Stopped,
            )),
            EventAction::Mend => peer(HostAction::Mend(check()?)),
            EventAction::Flap => {
                let every = given.every.ok_or_else(|| missing("every"))?;
                peer(HostAction::Flap(check()?, every.0))
            }
            EventAction::Kill => peer(HostAction::Kill),
            EventAction::Restore => peer(HostAction::Restore),
            EventAction::PowerOff => peer(HostAction::PowerOff),
            EventAction::Start => peer(HostAction::Start),
            EventAction::Stop => peer(HostAction::Stop),
            EventAction::Pause => peer(HostAction::Pause(lasting()?)),
            EventAction::Clock => {
                let jump = given.by.ok_or_else(|| missing("by"))?;
                peer(HostAction::Clock(jump.by, jump.back))
            }
            EventAction::SlowDisk => peer(HostAction::Disk(Disk::Slow)),
            EventAction::FullDisk => peer(HostAction::Disk(Disk::Full)),
            EventAction::MendDisk => peer(HostAction::Disk(Disk::Well)),
            EventAction::LoseStore => peer(HostAction::LoseStore),
            EventAction::FailExecutor => peer(HostAction::Executor(true)),
            EventAction::MendExecutor => peer(HostAction::Executor(false)),
            EventAction::Isolate => peer(HostAction::Isolate(true)),
            EventAction::Rejoin => peer(HostAction::Isolate(false)),
            EventAction::Forge => peer(HostAction::Forge),
            EventAction::Close => host(HostAction::Close),
            EventAction::Approve => host(HostAction::Answer(true)),
            EventAction::Deny => host(HostAction::Answer(false)),
            EventAction::Tap => peer(HostAction::Tap),
            EventAction::ForgeTaps => peer(HostAction::ForgeTaps),
            EventAction::Alert => alert(true),
            EventAction::AlertEnds => alert(false),
            EventAction::SurgeonDies => surgeons(HostAction::Kill),
            EventAction::SurgeonReturns => surgeons(HostAction::Start),
            EventAction::Partition => {
                let groups = given.groups.as_ref().ok_or_else(|| missing("groups"))?.iter();
                let group = |names: &Vec<String>| -> Result<Vec<usize>, ScenarioError> {
                    names.iter().map(|name| self.peer(span.clone(), name)).collect()
                };
                groups.map(group).collect::<Result<_, _>>().map(ScenarioAction::Partition)
            }
            EventAction::Cut => {
                let to = given.to.as_ref().ok_or_else(|| missing("to"))?;
                let from = self.who(span.clone(), name()?)?;
                Ok(ScenarioAction::Cut(from, self.who(span.clone(), to)?))
            }
            EventAction::Heal => Ok(ScenarioAction::Heal),
            EventAction::Network => Ok(ScenarioAction::NetworkChange(conditions(file::Network {
                loss_percent: given.loss_percent,
                duplicate_percent: given.duplicate_percent,
                delay: given.delay,
            }))),
            EventAction::Freeze => Ok(ScenarioAction::Freeze),
            EventAction::Unfreeze => Ok(ScenarioAction::Unfreeze),
            EventAction::Apply => {
                let text = given.documents.as_ref().ok_or_else(|| missing("documents"))?;
                Ok(ScenarioAction::Apply(written(self.place, text)?.0))
            }
            EventAction::Maintenance => {
                let peers = match &given.host {
                    Some(name) => vec![self.peer(span.clone(), name)?],
                    None => (0..self.peers.len()).collect(),
                };
                Ok(ScenarioAction::Maintenance(peers, lasting()?))
            }
            EventAction::Job => Ok(ScenarioAction::Job(job()?, every()?)),
            EventAction::JobEnds => Ok(ScenarioAction::Job(job()?, None)),
            EventAction::Messages => Ok(ScenarioAction::Messages(stream()?, every()?)),
            EventAction::MessagesEnd => Ok(ScenarioAction::Messages(stream()?, None)),
            EventAction::ChannelDown => Ok(ScenarioAction::ChannelDown),
            EventAction::ChannelUp => Ok(ScenarioAction::ChannelUp),
        }
    }
}
