//! Says what the command of `hearten try` has changed, which services have loaded that, and what goes back.
//!
//! The host was recorded right before the command, so no search has to find the cause.

use crate::{
    change::Change,
    diagnosis::Undo,
    edit::Revoked,
    offer::UndoPlan,
    plan::PlanOnHost,
    pointers::Naming,
    ranked::{Link, Origin, Ranked},
    record::{Record, ServiceNow},
    risk::{Risk, listed},
    service::Service,
    touch::{Author, Seat},
    version::Subject,
};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Who runs the command. Stored on the host as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    pub author: Option<Author>,
    /// Without a login, the command is another author as soon as it changes its user.
    pub has_login: bool,
    pub seat: Seat,
}

/// One run of a command. Stored on the host as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrialCommand {
    pub caller: Caller,
    pub began_at: Timestamp,
    /// `None` while it runs.
    pub ended_at: Option<Timestamp>,
    pub accepts_migration: bool,
}

/// Why the checks of a service say nothing about one of its changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TrialGap {
    /// The service runs on, and has logged an error about it.
    Rejected,
    Unloaded,
    /// It has replaced all logins of a list, and no check logs in.
    Logins,
}

/// Where the changes of a command have arrived.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrialReach {
    /// The services that have one of them.
    pub services: BTreeSet<String>,
    /// At most one for each service, with its name and that of the change.
    pub gaps: Vec<(TrialGap, String, String)>,
    /// The changes that belong to no service.
    pub unwatched: Vec<String>,
    /// Only other hosts can confirm such a change.
    pub has_firewall: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrialUndo {
    /// Empty if nothing can go back, or a person must decide.
    pub undo: Vec<Undo>,
    /// The services that have loaded one of these changes.
    pub services: Vec<String>,
    /// Sentences about what a person must weigh first.
    pub risks: Vec<String>,
    /// A sentence for each change that stays.
    pub stays: Vec<String>,
}

impl TrialCommand {
    /// Most commands end before the agent sees them, so an unknown author counts as its own.
    fn has_made(&self, change: &Change) -> bool {
        let is_other = change.author.as_ref().is_some_and(|it| match (it, &self.caller.author) {
            (Author::User(_), Some(Author::User(_))) if !self.caller.has_login => false,
            (_, own) => own.as_ref().is_some_and(|own| own != it),
        });
        !is_other && self.ended_at.is_none_or(|end| change.at <= end)
    }
}

impl Record<'_> {
    /// Its own ones, and those of others.
    fn changes_during(self, command: &TrialCommand) -> (Vec<Change>, Vec<Change>) {
        let is_written = |path: &str| self.services.values().any(|it| it.written.contains(path));
        let mut all = self.changes_since(command.began_at, |_| true);
        all.extend(
            self.history
                .unrecorded_changes(command.began_at, self.host)
                .into_iter()
                .filter(|it| it.author.is_some()),
        );
        all.retain(|it| {
            it.is_significant()
                && (it.keeps_content() || !it.subject.path().is_some_and(is_written))
        });
        let is_from_elsewhere = |change: &Change| {
            let touch = change.subject.path().and_then(|it| self.history.touches.get(it));
            touch.is_some_and(|it| {
                it.at >= command.began_at && it.seat.is_apart_from(&command.caller.seat)
            })
        };
        all.into_iter().partition(|it| command.has_made(it) && !is_from_elsewhere(it))
    }

    fn is_of(self, change: &Change, (name, service): (&String, &Service)) -> bool {
        match &change.subject {
            Subject::File(path) => {
                service.role_of(path).is_some() || service.sources.contains(path)
            }
            Subject::Container(container) => container == name,
            Subject::Packages => change.packages().any(|it| self.host.is_package_of(it, service)),
            Subject::Firewall | Subject::Mounts => false,
        }
    }

    fn has_loaded(self, now: &ServiceNow, change: &Change, command: &TrialCommand) -> bool {
        let Some(service) = self.services.get(&now.name) else { return false };
        let is_loaded_since = |at| now.loaded_at >= at && !now.has_rejected_reload;
        match &change.subject {
            // Compose leaves the containers alone for which nothing has changed.
            Subject::File(path) if service.sources.contains(path) => {
                self.involved.iter().any(|it| {
                    it.loaded_at >= change.at
                        && self.services.get(&it.name).is_some_and(|it| it.sources.contains(path))
                })
            }
            Subject::File(path) => {
                service.only_accesses(path)
                    || change.keeps_content()
                    || is_loaded_since(change.at)
                    // A reload that fails has read it too.
                    || (self.history.read_at(change, &now.name).is_some() && !now.has_rejected_reload)
            }
            // A package restarts its service before its installation ends.
            Subject::Packages => is_loaded_since(command.began_at),
            Subject::Container(_) | Subject::Firewall | Subject::Mounts => true,
        }
    }

    fn gap_of(
        self,
        now: Option<&ServiceNow>,
        change: &Change,
        command: &TrialCommand,
    ) -> Option<TrialGap> {
        match now.filter(|now| self.has_loaded(now, change, command)) {
            None => Some(TrialGap::Unloaded),
            Some(now) if self.is_in_error_of(now, change) => Some(TrialGap::Rejected),
            Some(_) => (change.revoked_logins() == Revoked::All).then_some(TrialGap::Logins),
        }
    }

    /// The planner then sees the same evidence as after any other failure.
    fn with_naming(self, one: Ranked) -> Ranked {
        let is_file = one.change.subject.path().is_some();
        match self.named_in_lines(&one.change, self.owner(&one), false, "").filter(|_| is_file) {
            Some(Naming { link, has_path, word }) => Ranked { link, has_path, word, ..one },
            None => one,
        }
    }

    /// A service only counts as having loaded a change if it is among the involved ones.
    pub fn trial_reach(self, command: &TrialCommand) -> TrialReach {
        let (mut reach, (changes, _)) = (TrialReach::default(), self.changes_during(command));
        reach.has_firewall = changes.iter().any(|it| it.subject == Subject::Firewall);
        let mut owned = BTreeSet::from([&Subject::Firewall]);
        for entry @ (name, _) in self.services {
            let own = Vec::from_iter(changes.iter().filter(|it| self.is_of(it, entry)));
            let now = self.involved.iter().find(|it| it.name == *name);
            let gaps = own.iter().filter_map(|it| Some((self.gap_of(now, it, command)?, it)));
            let gap = gaps.min_by_key(|it| it.0);
            reach.gaps.extend(gap.map(|(gap, it)| (gap, name.clone(), it.name())));
            reach.services.extend((!own.is_empty()).then(|| name.clone()));
            owned.extend(own.iter().map(|it| &it.subject));
        }
        reach.unwatched =
            changes.iter().filter(|it| !owned.contains(&it.subject)).map(Change::name).collect();
        reach
    }

    /// `failing` has the services that the failure involves. A risk for one of them stops the whole undo, unless
    /// an error points to another change.
    pub fn trial_undo(
        self,
        command: &TrialCommand,
        failing: &[String],
        on_host: PlanOnHost<'_>,
    ) -> TrialUndo {
        let everyone = self.with_idle_services();
        let record = Record { involved: &everyone, passed_at: command.began_at, ..self };
        let failing =
            Vec::from_iter(self.services.iter().filter(|(name, _)| failing.contains(name)));
        let ((changes, others), mut found) = (self.changes_during(command), TrialUndo::default());
        let has_packages = changes.iter().any(|it| it.subject == Subject::Packages);
        let has_package =
            |name: &str| failing.iter().any(|(_, it)| self.host.is_package_of(name, it));
        let candidates = |it: &Change| record.candidates(it, Origin::Command, has_package);
        let (mut chosen, mut risks) = (Vec::new(), BTreeSet::new());
        let mut unasked =
            Vec::from_iter(changes.iter().filter(|it| candidates(it).is_empty()).map(Change::name));
        let all = record.as_wholes(changes.clone(), candidates);
        let all = Vec::from_iter(all.into_iter().map(|it| record.with_naming(it)));
        let is_of_failing = |one: &Ranked| failing.iter().any(|it| self.is_of(&one.change, *it));
        let is_named = |one: &Ranked| one.link == Link::InError && is_of_failing(one);
        let has_named = all.iter().any(is_named);
        for one in all {
            let is_needed = if has_named { is_named(&one) } else { is_of_failing(&one) };
            let is_watched = self.services.iter().any(|it| self.is_of(&one.change, it));
            let plan = record.plan(std::slice::from_ref(&one), on_host);
            match plan.map(|it| risks_of(it, command)) {
                // The scripts of the packages that stay have written it.
                _ if has_packages && !is_watched => unasked.push(one.name()),
                Ok(own) if own.is_empty() => chosen.push(one),
                Ok(own) if is_needed => risks.extend(own),
                Ok(_) => unasked.push(one.name()),
                Err(refusal) => found.stays.push(format!(
                    "{} stays, because {}",
                    one.name(),
                    refusal.with_advice()
                )),
            }
        }
        found.stays.extend(
            (!unasked.is_empty()).then(|| format!("These stay as they are: {}", listed(unasked))),
        );
        let others = listed(others.iter().map(Change::name));
        found.stays.extend(
            (!others.is_empty())
                .then(|| format!("Others have changed these, so they stay: {others}")),
        );
        if risks.is_empty() {
            self.add_plan(
                &mut found,
                record.plan(&chosen, on_host).map_err(|it| it.with_advice()),
                &chosen,
                command,
            );
        } else {
            found.risks = sentences_of(&risks);
        }
        found
    }

    fn add_plan(
        self,
        found: &mut TrialUndo,
        plan: Result<UndoPlan, String>,
        chosen: &[Ranked],
        command: &TrialCommand,
    ) {
        match plan {
            Ok(plan) => found.undo = plan.all,
            Err(why) => return found.stays.insert(0, format!("Nothing goes back, because {why}")),
        }
        let has_loaded = |now: &&ServiceNow| {
            let entry = self.services.get_key_value(&now.name);
            let mut own =
                chosen.iter().filter(|it| entry.is_some_and(|entry| self.is_of(&it.change, entry)));
            own.any(|it| self.has_loaded(now, &it.change, command))
        };
        found.services =
            self.involved.iter().filter(has_loaded).map(|it| it.name.clone()).collect();
    }
}

fn risks_of(plan: UndoPlan, command: &TrialCommand) -> BTreeSet<Risk> {
    plan.risks
        .into_iter()
        .filter(|it| {
            !matches!(it, Risk::Migration | Risk::Database(_)) || !command.accepts_migration
        })
        .collect()
}

/// No question is shown, so they also name what its action would.
fn sentences_of(risks: &BTreeSet<Risk>) -> Vec<String> {
    let unsaid = [
        (Risk::Renamed, "A file or a folder may have been moved aside on purpose"),
        (Risk::AccessToTree, "All in a folder would get another owner"),
        (
            Risk::Migration,
            "The new code may have migrated a database; --accept-migration goes back anyway",
        ),
    ];
    let unsaid = unsaid.into_iter().filter(|(risk, _)| risks.contains(risk));
    Risk::sentences(risks).into_iter().chain(unsaid.map(|(_, it)| it.to_owned())).collect()
}
