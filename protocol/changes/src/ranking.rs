//! Ranks the findings about a failure.
//!
//! A change that an error points to comes first. Next is a shortage, then a change that only its time points to, and
//! then what the services wait for and log.

use crate::{
    change::{Host, Relations},
    diagnosis::{Diagnosis, Difference, Undo},
    history::{FILES_COMPARED_MAX, History},
    host_names::HostNames,
    passwords::{Given, Passwords},
    plan::{Obstacle, Plan, PlanOnHost},
    ranked::{Link, Ranked},
    record::{Record, ServiceNow},
    refusal::Refusal,
    risk::Risk,
    service::Services,
    suspects::{UNNAMED_WITHIN, earlier},
};
use protocol_documents::redaction::without_passwords;
use protocol_story::{Cause, ChangeKind, HostFindings, NamedChange, Remedy};
use protocol_types::{
    shared_change::{EditId, Packages},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

/// A check can pass for this long after the fault.
const NOTICED_WITHIN: Duration = Duration::from_secs(120);

/// Another host takes 20 differences, and the list of all files is one of them.
const CHANGES_MAX: usize = 19;

pub struct Failure<'a> {
    pub history: &'a History,
    pub services: &'a Services,
    pub host: &'a dyn Host,
    pub relations: &'a dyn Relations,
    /// The summary of the check.
    pub summary: &'a str,
    pub passed_at: Timestamp,
    pub failed_at: Timestamp,
    /// The beginning and the end of the outage before this one.
    pub last_outage: Option<[Timestamp; 2]>,
    /// The service of the check, and then those that it uses.
    pub involved: &'a [ServiceNow],
    /// Sentences about what takes the space, the port or the memory.
    pub shortages: &'a [String],
    /// The ports that an error names, and on which nothing listens.
    pub closed_ports: &'a BTreeSet<u16>,
    /// The names of the sites of the host.
    pub sites: &'a BTreeSet<String>,
    pub hosts: &'a HostNames,
}

#[derive(Debug, Clone, Default)]
pub struct Findings {
    pub diagnosis: Diagnosis,
    pub undo: Vec<Undo>,
    /// The path of the undo that is tried alone, before the others.
    pub first: Option<String>,
    /// The question names a risk or a choice, so no standing approval may answer it.
    pub needs_person: bool,
    /// The service in which the cause lies.
    pub service: Option<String>,
    pub basis: Basis,
    /// A change leads, whatever has run out besides.
    pub has_change: bool,
    /// When the leading change has made a file unreachable. One command such as `chown -R` does that to many.
    pub hidden_at: Option<Timestamp>,
    /// Other hosts with the same change have the same one.
    pub edit: Option<EditId>,
    /// The new versions that have caused the failure.
    pub packages: Packages,
}

/// The evidence for the named cause, weakest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Basis {
    #[default]
    Nothing,
    /// Only the time of a change, which is this one.
    Time(Timestamp),
    /// An error points to a change, or something has run out.
    Proof,
}

fn masked(passwords: &Passwords, text: String) -> String {
    without_passwords(&passwords.hide(text))
}

/// Like [`Failure::findings`], but it also says what an undo would touch, or why it can't.
pub fn findings_with_plans(failure: &Failure<'_>, on_host: PlanOnHost<'_>) -> Findings {
    failure.findings_with(on_host)
}

impl<'a> Failure<'a> {
    pub(crate) const fn record(&self) -> Record<'a> {
        let Self { history, services, host, relations, involved, passed_at, .. } = *self;
        Record { history, services, host, relations, involved, passed_at }
    }
}

impl Failure<'_> {
    /// The time from which lines of a log, and the end of another service, can belong to the failure.
    pub fn began_at(passed_at: Timestamp) -> Timestamp {
        earlier(passed_at, NOTICED_WITHIN)
    }

    pub fn findings(&self) -> Findings {
        self.findings_with(&|all| {
            let why = || Obstacle::Inexact("it can't be put back exactly as it was".to_owned());
            all.iter().all(|it| self.host.can_undo(it)).then(Plan::default).ok_or_else(why)
        })
    }

    fn findings_with(&self, on_host: PlanOnHost<'_>) -> Findings {
        let (focus, passwords) = (self.focus(), self.passwords());
        let mut ranked = self.ranked(focus);
        let best = ranked.first().map(|one| one.link);
        let has_quote = focus.is_some_and(|place| self.involved[place].quote.is_some());
        let is_named = best == Some(Link::InError) || (best == Some(Link::InLog) && !has_quote);
        ranked.retain(|one| !is_named || Some(one.link) == best);
        let (mut plan, mut refusal, mut is_guess) = (None, None, false);
        match self.way_back(&ranked, is_named, on_host) {
            Some(Ok((mut choice, found))) => {
                choice
                    .all
                    .retain(|one| ranked.iter().all(|it| it.change.subject != one.change.subject));
                ranked.append(&mut choice.all);
                (plan, is_guess) = (Some(found), choice.is_guess);
            }
            Some(Err(why)) => refusal = Some(why),
            None => {}
        }
        let undo = plan.as_ref().map(|it| it.all.clone()).unwrap_or_default();
        let is_undone = |one: &Ranked| {
            plan.as_ref().is_some_and(|it| it.has(&one.change.subject, one.word.as_deref()))
        };
        ranked.sort_by_key(|one| !is_undone(one));
        let is_short = !self.shortages.is_empty();
        let by_time = ranked.first().filter(|one| {
            one.link > Link::Unproven && !one.has_worked && !self.record().is_new_data(one)
        });
        let has_change = is_named || by_time.is_some();
        let basis = if is_named || is_short {
            Basis::Proof
        } else {
            by_time.map_or(Basis::Nothing, |one| Basis::Time(one.change.at))
        };
        let leads = is_named || matches!(basis, Basis::Time(_));
        let unsuspected =
            ranked.first().filter(|_| leads).map(|it| Refusal::without_suspect(&it.change));
        let remedy = match &plan {
            Some(plan) => Some(Remedy::Undo(plan.offer())),
            None => refusal.or(unsuspected).map(|it| it.remedy()),
        };
        let plan = plan.as_ref();
        let our_words = passwords.without_words();
        let lead = self.lead(&ranked, &passwords).filter(|_| leads).map(Cause::Change);
        let shortages = self.shortages.iter().map(|it| Cause::Shortage(our_words.hide(it.clone())));
        let hints = if leads || is_short { Vec::new() } else { self.hints(&ranked, &passwords) };
        let mut remedy = HostFindings { causes: Vec::new(), remedy };
        remedy.change_texts(|text| our_words.hide(text));
        let causes = lead.into_iter().chain(shortages).chain(self.symptoms(focus, &passwords));
        let findings = HostFindings { causes: causes.chain(hints).collect(), ..remedy };
        let differences = ranked.iter().flat_map(|one| {
            let parts = one.parts.iter().map(|part| Ranked {
                change: part.clone(),
                parts: Vec::new(),
                word: None,
                ..*one
            });
            [one.clone()].into_iter().chain(parts).map(|part| Difference {
                title: self.described(&part, &passwords).to_string(),
                lines: part.change.lines().into_iter().map(|it| masked(&passwords, it)).collect(),
                is_undone: is_undone(one)
                    && (part.change.subject == one.change.subject
                        || one.change.subject.path().is_some()),
            })
        });
        let owner = ranked.first().filter(|_| leads).and_then(|one| one.owner);
        let service = owner.or(focus).or(leads.then_some(0)).and_then(|it| self.involved.get(it));
        // An approval of a question without this risk must not cover it: not from another host, and not from before it was found.
        let secrets = plan.into_iter().flat_map(|it| &it.risks);
        let secrets = secrets
            .filter_map(|it| if let Risk::Credentials(name) = it { Some(name) } else { None });
        let secrets = secrets.map(|it| Undo { path: it.clone(), good: None, replaced: None });
        let shown = Vec::from_iter(undo.iter().cloned().chain(secrets));
        let diagnosis = Diagnosis {
            findings,
            differences: differences
                .take(CHANGES_MAX)
                .chain(plan.and_then(|it| it.listing()))
                .collect(),
            change: Undo::digest(&shown),
            edit: None,
        };
        let lead = ranked.first().filter(|_| leads);
        let edit = Undo::edit_of(&shown, &ranked, &passwords, self.hosts)
            .or_else(|| Some(lead?.edit(&passwords, self.hosts)));
        let (service, packages) =
            (service.map(|one| one.name.clone()), self.bad_packages(lead, &ranked));
        let hidden_at = lead.filter(|it| it.change.may_hide()).map(|it| it.change.at);
        Findings {
            diagnosis,
            undo,
            first: plan.and_then(|it| it.first.clone()),
            needs_person: is_guess || plan.is_some_and(|it| it.needs_person()),
            service,
            basis,
            has_change,
            hidden_at,
            edit,
            packages,
        }
    }

    /// Describes these services for a client on another host, without their logs. Earlier changes than `since`
    /// are left out. Empty if nothing has happened.
    pub fn for_client(&self, since: Timestamp) -> String {
        let (mut ranked, passwords) = (self.ranked(None), self.passwords());
        ranked.retain(|one| {
            one.link > Link::Unproven
                && !one.has_worked
                && one.change.at >= since
                && !self.record().is_new_data(one)
        });
        let ended = self
            .involved
            .iter()
            .filter(|one| one.down_since >= Some(Self::began_at(self.passed_at)));
        let lead = self.lead(&ranked, &passwords).filter(|_| self.shortages.is_empty());
        let all = self.shortages.iter().cloned().chain(lead.map(|it| it.to_string()));
        Vec::from_iter(all.chain(ended.map(|one| format!("{} doesn't run", one.name)))).join("; ")
    }

    fn passwords(&self) -> Passwords {
        let known = Vec::from_iter(self.record().known().map(|(_, service)| service));
        let sites = Given { names: self.sites.clone(), ..Given::default() };
        let given = Vec::from_iter(self.involved.iter().flat_map(|one| &one.given).chain([&sites]));
        Passwords::with_given(self.history, &known, &given, self.host)
    }

    fn symptoms(&self, focus: Option<usize>, passwords: &Passwords) -> impl Iterator<Item = Cause> {
        let closed =
            self.closed_ports.first().map(|&port| Cause::ClosedPort { port, former: None });
        let waiting = self.involved.iter().rev().find_map(|one| one.waiting.clone());
        let state = focus.and_then(|place| self.state_of(place, passwords));
        [closed, waiting.map(Cause::Waiting), state].into_iter().flatten()
    }

    /// Says what is known about changes if none leads. It never denies one, and names what it can't know.
    fn hints(&self, ranked: &[Ranked], passwords: &Passwords) -> Vec<Cause> {
        if self.involved.is_empty() {
            return Vec::new();
        } else if self.record().known().next().is_none() {
            return vec![Cause::NoGoodState];
        }
        let unloaded = ranked.iter().find(|one| !one.has_worked && !self.record().is_new_data(one));
        let since = earlier(self.passed_at, UNNAMED_WITHIN)
            .max(self.history.time_of_latest(FILES_COMPARED_MAX));
        let known = unloaded.map_or_else(
            || Cause::Unrelated(self.history.events_since(since, self.services, self.host).len()),
            |one| Cause::Unproven(self.described(one, passwords)),
        );
        let is_own =
            |folder: &&String| self.record().known().any(|(_, it)| it.role_of(folder).is_some());
        let unknown = self.history.incomplete.iter().chain(&self.history.left_out);
        let folders = Vec::from_iter(unknown.filter(is_own).take(2).cloned());
        let unrecorded = (!folders.is_empty()).then_some(Cause::Unrecorded(folders));
        [known].into_iter().chain(unrecorded).collect()
    }

    /// The service that the others only suffer from: the last one that is down, or else the last one with errors.
    pub(crate) fn focus(&self) -> Option<usize> {
        let all = self.involved;
        let down = all.iter().rposition(|one| one.down_since.is_some());
        down.or_else(|| all.iter().rposition(|one| one.quote.is_some()))
    }

    fn state_of(&self, place: usize, passwords: &Passwords) -> Option<Cause> {
        let ServiceNow { name, down_since, quote, .. } = &self.involved[place];
        let unsearched = passwords.unsearched().filter(|_| quote.is_some());
        let quote = quote.as_deref().filter(|_| unsearched.is_none()).map(|it| {
            let line = crate::log_lines::as_quote(it).to_owned();
            passwords.servers.hide_visitors(&masked(passwords, line))
        });
        Some(match (place, down_since) {
            (0, _) | (_, None) if let Some(path) = unsearched => Cause::Unquoted(path.to_owned()),
            (0, _) => Cause::Logged { service: None, line: quote? },
            (_, Some(_)) => Cause::Down { service: name.clone(), line: quote },
            (_, None) => Cause::Logged { service: Some(name.clone()), line: quote? },
        })
    }

    /// Only its summary is from a file.
    fn described(&self, one: &Ranked, passwords: &Passwords) -> NamedChange {
        let (change, our_words) = (&one.change, passwords.without_words());
        let name = change.name();
        let (kind, summary, with) = match change
            .release_summary()
            .filter(|_| self.record().is_release(one))
        {
            Some(summary) => {
                let files = one.parts.iter();
                let files = files
                    .filter_map(|it| it.subject.path()?.strip_prefix(&name)?.strip_prefix('/'));
                let files = Vec::from_iter(files.take(2)).join(", ");
                let more = if one.parts.len() > 2 && !files.is_empty() { " and more" } else { "" };
                (ChangeKind::Deploy, masked(&our_words, summary), files + more)
            }
            None => {
                let quotes_file =
                    change.subject.path().is_some() && change.texts.is_some() && !change.dangles;
                let mask = if quotes_file { passwords } else { &our_words };
                let sources = one.parts.iter().filter(|_| change.subject.path().is_none());
                let is_renamed =
                    change.after.is_none() && self.record().undo_of_rename(change).is_some();
                (
                    if is_renamed { ChangeKind::Renamed } else { change.kind() },
                    masked(mask, change.summary(one.word.as_deref())),
                    Vec::from_iter(sources.map(|it| it.name())).join(" and "),
                )
            }
        };
        NamedChange {
            name: masked(&our_words, name),
            kind,
            when: change.time(self.failed_at),
            author: change.author.as_ref().map(ToString::to_string),
            summary,
            with: (!with.is_empty()).then(|| masked(&our_words, with)),
            further_changes: 0,
        }
    }

    fn lead(&self, ranked: &[Ranked], passwords: &Passwords) -> Option<NamedChange> {
        let (first, others) = ranked.split_first()?;
        let further_changes = others.iter().filter(|it| it.link >= Link::Loaded).count();
        Some(NamedChange { further_changes, ..self.described(first, passwords) })
    }
}
