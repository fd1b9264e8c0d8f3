//! Restores files, and puts the replaced ones back unless the service then serves, and all that has passed before
//! still does.

use crate::{checks::check_runner, context::Daemon, steps::step_error::StepError};
use futures::{StreamExt, stream};
use node_changes::{Undo, contract::check_undo, local_undo::keep_versions_as};
use node_disk::blocking::run_blocking;
use node_probes::checks::watched::has_no_port;
use node_system::services::uptime;
use protocol::{
    agent::output::Variables,
    document::{Check, Probe},
};
use protocol_watch::{Decision, Finding, Input, Proof, Recovery};
use std::{
    collections::BTreeSet,
    time::{Duration, SystemTime},
};
use tokio::time::{Instant, sleep};

pub(super) const CHECK_EVERY: Duration = Duration::from_secs(2);
pub(super) const CHECKS_AT_ONCE: usize = 8;

/// The output of a step names so many paths.
const NAMED_MAX: usize = 12;

pub(super) type CheckCall = (Check, Variables);

pub(super) struct Restoration<'a> {
    pub(super) daemon: &'a Daemon,
    pub(super) undo: Vec<Undo>,
    /// The path that is tried alone, before the others.
    pub(super) first: Option<String>,
    /// A service comes before those that it uses.
    pub(super) involved: Vec<String>,
    /// The check that fails. Without one, it is enough that no other one begins to fail.
    pub(super) check: Option<&'a CheckCall>,
    /// Root has accepted any password that may return.
    pub(super) with_passwords: bool,
    /// An earlier agent has begun this undo. With the time of the change.
    pub(super) resumes_since: Option<SystemTime>,
}

fn paths_of(all: &[Undo]) -> String {
    let changed = Vec::from_iter(all.iter().filter(|it| it.good != it.replaced));
    let named =
        changed.iter().take(NAMED_MAX).map(|it| it.path.trim_end_matches("/.git").to_owned());
    let more = changed.len().checked_sub(NAMED_MAX + 1).map(|it| format!("and {} more", it + 1));
    Vec::from_iter(named.chain(more)).join(", ")
}

impl<'a> Restoration<'a> {
    pub(super) const fn of(
        daemon: &'a Daemon,
        undo: Vec<Undo>,
        involved: Vec<String>,
        check: Option<&'a CheckCall>,
    ) -> Self {
        Self {
            daemon,
            undo,
            first: None,
            involved,
            check,
            with_passwords: false,
            resumes_since: None,
        }
    }

    /// Saves both versions in a folder with this name, and returns what it has done.
    pub(super) async fn run(
        self,
        name: String,
        incident: Option<u64>,
    ) -> Result<String, StepError> {
        let (changes, memory) = (&self.daemon.host.changes, self.daemon.host.facts.services());
        let mut restored = Vec::new();
        for undo in self.undo.iter().filter(|_| self.resumes_since.is_some()) {
            let is_done = changes.changed_again(&[undo.reversed()]).await?.is_none();
            restored.extend(is_done.then(|| undo.clone()));
        }
        self.obey_contract(&restored).await?;
        let own = self.check.map(|it| &it.0);
        let others = passing_checks(self.daemon, own).await;
        let kept = keep_versions_as(changes, name, &self.undo).await;
        let kept = kept.map_err(|why| {
            StepError::declined(format!("the present files can't be saved: {why}"))
        })?;
        let copies = changes.keep_databases(&self.undo, kept.clone()).await;
        let copies = copies
            .map_err(|why| StepError::declined(format!("a database can't be copied: {why}")))?;
        let copies = copies.map(|it| format!(", and the databases in {}", it.display()));
        let kept = format!("Both versions are in {}{}", kept.display(), copies.unwrap_or_default());
        let edited_at = self.resumes_since.or(changes.edited_at(&self.undo).await);
        let why = match self.restore(&mut restored, edited_at, &others).await {
            Ok(done) => {
                if let Some(own) = own {
                    memory.tell(Input::Cured { check: own.name.clone(), incident });
                }
                return Ok(format!("restored {}{done}. {kept}", paths_of(&restored)));
            }
            Err(why) => why,
        };
        memory.tell(Input::UndoFailed { undo: self.undo.clone() });
        if restored.is_empty() {
            return Err(format!("nothing was restored: {why}").into());
        }
        let overwritten =
            changes.changed_again(&Vec::from_iter(restored.iter().map(Undo::reversed))).await;
        let (paths, end) = (paths_of(&restored), self.put_back(&restored, edited_at).await);
        // A good version that has not stayed says nothing about whether it helps. A message has only the first line.
        let result = match overwritten? {
            Some(path) if restored.len() == 1 => {
                format!("{path} was restored, but has changed again; find out what writes it")
            }
            Some(path) => format!("{path} was restored, but has changed again, so {end}.\n{why}"),
            None => format!("it did not help, and {end}.\nAfter restoring {paths}: {why}"),
        };
        Err(format!("{result}\n{kept}").into())
    }

    async fn obey_contract(&self, restored: &[Undo]) -> Result<(), StepError> {
        let (changes, facts) = (&self.daemon.host.changes, &self.daemon.host.facts);
        let due = Vec::from_iter(self.undo.iter().filter(|it| !restored.contains(it)).cloned());
        let (store, all) = (changes.store().clone(), due.clone());
        let checked = run_blocking(move || check_undo(&store, &all)).await;
        checked.map_err(|error| error.to_string())?.map_err(StepError::declined)?;
        if !self.with_passwords
            && let Some(path) = changes.find_password(&due).await.map_err(StepError::declined)?
        {
            let why = format!("{path} may have got another password, key or list of users");
            return Err(StepError::declined(why));
        }
        match changes.other_edit(facts, &self.involved, &self.undo).await? {
            Some(path) => {
                Err(StepError::declined(format!("that would also load the edit of {path}")))
            }
            None => Ok(()),
        }
    }

    /// Adds each path that it has replaced to `restored`. Returns what was done to the services.
    async fn restore(
        &self,
        restored: &mut Vec<Undo>,
        edited_at: Option<SystemTime>,
        others: &[CheckCall],
    ) -> Result<String, String> {
        let (changes, facts) = (&self.daemon.host.changes, &self.daemon.host.facts);
        let due = self.undo.iter().filter(|it| !restored.contains(it)).cloned();
        let (first, rest): (Vec<Undo>, Vec<Undo>) =
            due.partition(|it| self.first.as_ref() == Some(&it.path));
        if !first.is_empty() {
            let (done, error) = changes.restore(&first).await;
            restored.extend(done);
            error.map_or(Ok(()), Err)?;
            match self.recover(restored, edited_at, others, Proof::of_part()).await {
                Ok(done) => return Ok(done),
                Err(why) => tracing::info!(why, "the first part of an undo has not helped"),
            }
            if let Some(path) = changes.other_edit(facts, &self.involved, &self.undo).await? {
                return Err(format!("{path} was edited meanwhile"));
            }
        }
        let (done, error) = changes.restore(&rest).await;
        restored.extend(done);
        error.map_or(Ok(()), Err)?;
        self.recover(restored, edited_at, others, Proof::default()).await
    }

    /// Returns the result, as a part of a sentence.
    async fn put_back(&self, restored: &[Undo], edited_at: Option<SystemTime>) -> String {
        let (changes, facts) = (&self.daemon.host.changes, &self.daemon.host.facts);
        let reversed: Vec<Undo> = restored.iter().rev().map(Undo::reversed).collect();
        let other_edit = changes.other_edit(facts, &self.involved, restored).await;
        let (put_back, error) = changes.restore(&reversed).await;
        let loaded = match other_edit {
            Ok(None) => changes.load(facts, &self.involved, &put_back, edited_at).await,
            Ok(Some(path)) => Err(format!("{path} was edited meanwhile").into()),
            Err(why) => Err(why),
        };
        // A service that couldn't start before fails here again.
        if let Err(why) = loaded {
            tracing::info!(%why, "a service has not loaded the files that were put back");
        }
        error.map_or("the replaced version is back".to_owned(), |why| {
            format!("not all is put back ({why})")
        })
    }

    /// Returns what was done to the services, as the end of a sentence.
    async fn recover(
        &self,
        restored: &[Undo],
        edited_at: Option<SystemTime>,
        others: &[CheckCall],
        mut proof: Proof,
    ) -> Result<String, String> {
        let (daemon, facts, began) = (self.daemon, &self.daemon.host.facts, uptime());
        let done = daemon.host.changes.load(facts, &self.involved, restored, edited_at).await?;
        let done = String::from_iter(done.iter().map(|done| format!(", {done}")));
        let own = self.check.map(|it| &it.0);
        if let Some(check) = own {
            facts.services().tell(Input::Repaired { check: check.name.clone() });
        }
        let loaded_at = Instant::now();
        loop {
            facts.forget();
            let mut recovery = self.look().await;
            if !matches!(recovery, Recovery::Fails(_)) {
                let mut all =
                    Vec::from_iter(harms(daemon, own, others).await.into_iter().flatten());
                let start = all.extract_if(.., |it| it.1.is_start_of(&self.involved)).next();
                let harm = all.into_iter().next().map(|it| it.0);
                recovery = match start {
                    Some((why, _)) => Recovery::Fails(why),
                    None => {
                        facts.services().ask(|it| it.with_harm(recovery, harm, began, uptime()))
                    }
                };
            }
            match proof.record(loaded_at.elapsed(), recovery) {
                Some(Decision::Keep) => return Ok(done),
                Some(Decision::KeepUnproven) => return Ok(done + ", but no client has come since"),
                Some(Decision::PutBack(why)) => return Err(why),
                None => sleep(CHECK_EVERY).await,
            }
        }
    }

    async fn look(&self) -> Recovery {
        let Some((check, variables)) = self.check else { return Recovery::Serves(None) };
        let judged = Box::pin(check_runner::judge(self.daemon, check, variables.clone())).await;
        let (memory, service) = (self.daemon.host.facts.services(), self.involved.first());
        let found = (judged.finding(), has_no_port(&self.daemon.host.facts, check, &judged).await);
        memory.ask(|it| it.recovery(&check.name, service, found, uptime()))
    }
}

/// The other checks of services that pass now. The watcher follows their `work` meanwhile.
///
/// It runs them again, because their latest results may be from before another undo, or another edit.
pub(super) async fn passing_checks(daemon: &Daemon, own: Option<&Check>) -> Vec<CheckCall> {
    let all = checks_that_have_passed(daemon, own);
    daemon.host.facts.forget();
    let found = harms(daemon, own, &all).await;
    all.into_iter().zip(found).filter(|(_, harm)| harm.is_none()).map(|(check, _)| check).collect()
}

fn checks_that_have_passed(daemon: &Daemon, own: Option<&Check>) -> Vec<CheckCall> {
    let mut names =
        BTreeSet::from_iter(daemon.host.facts.services().ask(|it| it.cured_checks(uptime())));
    let agent = daemon.agent();
    names.extend(agent.passing_checks());
    let all = names.into_iter().filter_map(|name| agent.signed_check(&name).ok());
    all.filter(|(check, _)| {
        own.is_none_or(|own| check.name != own.name) && is_about_a_service(check)
    })
    .collect()
}

pub(super) fn is_about_a_service(check: &Check) -> bool {
    use Probe::{Command, Container, Dns, Http, Listener, Process, Program, Site, Tcp, Unit};
    check.items().is_none()
        && matches!(
            check.probe,
            Command(_)
                | Container(_)
                | Dns(_)
                | Http(_)
                | Listener(_)
                | Process(_)
                | Program(_)
                | Site(_)
                | Tcp(_)
                | Unit(_)
        )
}

/// Runs these checks, and has a sentence and the result for each one that no longer passes.
async fn harms(
    daemon: &Daemon,
    own: Option<&Check>,
    checks: &[CheckCall],
) -> Vec<Option<(String, Finding)>> {
    let harm = |(check, variables): CheckCall| async move {
        let judged = Box::pin(check_runner::judge(daemon, &check, variables)).await;
        let are_sites =
            own.into_iter().chain([&check]).all(|it| matches!(it.probe, Probe::Site(_)));
        let found = judged.finding();
        Some((found.harm_to(&check.name, are_sites)?, found))
    };
    stream::iter(checks.to_vec()).map(harm).buffered(CHECKS_AT_ONCE).collect().await
}
