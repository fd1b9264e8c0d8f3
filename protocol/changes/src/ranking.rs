//! Ranks the findings about a failure, and puts them into words.
//!
//! A change that an error points to comes first. Next is a shortage, then a change that only its time points to, and
//! then what the services wait for and log.

use crate::{
    change::{Host, Relations, shortened},
    diagnosis::{Diagnosis, Difference, Undo},
    history::{FILES_COMPARED_MAX, History},
    host_names::HostNames,
    passwords::{Given, Passwords},
    plan::{Obstacle, Plan, Planner},
    service::{Service, Services},
    suspects::{Link, Ranked, UNNAMED_WITHIN, earlier},
    version::Subject,
};
use protocol_documents::redaction::without_passwords;
use protocol_types::{
    shared_change::{EditId, Packages},
    text::counted,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

/// A check can pass for this long after the fault.
const NOTICED_WITHIN: Duration = Duration::from_secs(120);

const QUOTE_CHARACTERS_MAX: usize = 240;
const CHANGES_MAX: usize = 20;

/// Other hosts cut a text at 800 bytes, and the list of an undo follows the hint.
const HINT_BYTES_MAX: usize = 370;

/// The state of a service at the time of the failure.
#[derive(Debug, Clone, Default)]
pub struct ServiceNow {
    pub name: String,
    /// When it has ended. `None` if it runs.
    pub down_since: Option<Timestamp>,
    /// Its latest start or reload, or the attempt at one.
    pub loaded_at: Timestamp,
    /// Its new lines, and the part of them that says most.
    pub lines: Vec<String>,
    pub quote: Option<String>,
    /// The environment and arguments of its latest runs.
    pub given: Vec<Given>,
    /// When it has started lately, and when someone has stopped, restarted or reloaded it. Oldest first.
    pub starts: Vec<Timestamp>,
    pub orders: Vec<Timestamp>,
    /// A sentence about what its workers wait for, or about the job that has stopped it.
    pub waiting: Option<String>,
}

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
    /// The part of the cause that says what the services wait for and log.
    pub symptoms: String,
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
pub fn findings_with_plans(failure: &Failure<'_>, planner: Planner<'_>) -> Findings {
    failure.findings_with(planner)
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

    fn findings_with(&self, planner: Planner<'_>) -> Findings {
        let (focus, passwords) = (self.focus(), self.passwords());
        let mut ranked = self.ranked(focus);
        let best = ranked.first().map(|one| one.link);
        let has_quote = focus.is_some_and(|place| self.involved[place].quote.is_some());
        let is_named = best == Some(Link::InError) || (best == Some(Link::InLog) && !has_quote);
        ranked.retain(|one| !is_named || Some(one.link) == best);
        let way_back = self.unless_data_has_moved(self.way_back(&ranked, is_named, planner));
        let undo = way_back.undo();
        let is_undone = |one: &Ranked| {
            let path = match &one.change.subject {
                Subject::File(name) | Subject::Container(name) => Some(name.as_str()),
                Subject::Packages | Subject::Firewall | Subject::Mounts => one.word.as_deref(),
            };
            undo.iter().any(|it| Some(it.path.as_str()) == path)
        };
        ranked.sort_by_key(|one| !is_undone(one));
        let is_short = !self.shortages.is_empty();
        let by_time = ranked
            .first()
            .filter(|one| one.link > Link::Unproven && !one.has_worked && !self.is_new_data(one));
        let has_change = is_named || by_time.is_some();
        let basis = if is_named || is_short {
            Basis::Proof
        } else {
            by_time.map_or(Basis::Nothing, |one| Basis::Time(one.change.at))
        };
        let leads = is_named || matches!(basis, Basis::Time(_));
        let way_back = way_back.with_reason(ranked.first().filter(|_| leads));
        let (symptoms, our_words) = (self.symptoms(focus, &passwords), passwords.without_words());
        let lead = self.lead(&ranked, &passwords).filter(|_| leads);
        let cause =
            lead.into_iter().chain(self.shortages.iter().map(|it| our_words.hide(it.clone())));
        let cause = Vec::from_iter(cause.chain([symptoms.clone()]).filter(|it| !it.is_empty()));
        let mut hint =
            if leads || is_short { String::new() } else { self.hint(&ranked, &passwords) };
        hint.truncate(hint.floor_char_boundary(HINT_BYTES_MAX));
        let mut hints = vec![hint, our_words.hide(way_back.to_string())];
        hints.retain(|text| !text.is_empty());
        let differences = ranked.iter().flat_map(|one| {
            let parts = one.parts.iter().map(|part| Ranked {
                change: part.clone(),
                parts: Vec::new(),
                word: None,
                ..*one
            });
            [one.clone()].into_iter().chain(parts).map(|part| Difference {
                title: self.sentence(&part, &passwords),
                lines: part.change.lines().into_iter().map(|it| masked(&passwords, it)).collect(),
                is_undone: is_undone(one)
                    && (part.change.subject == one.change.subject
                        || one.change.subject.path().is_some()),
            })
        });
        let owner = ranked.first().filter(|_| leads).and_then(|one| one.owner);
        let service = owner.or(focus).or(leads.then_some(0)).and_then(|it| self.involved.get(it));
        let diagnosis = Diagnosis {
            cause: shortened(&cause.join("; "), 2 * QUOTE_CHARACTERS_MAX),
            hint: hints.join(". "),
            differences: differences.take(CHANGES_MAX).chain(way_back.listing()).collect(),
            change: Undo::digest(&undo),
            edit: None,
        };
        let lead = ranked.first().filter(|_| leads);
        let edit = Undo::edit_of(&undo, &ranked, &passwords, self.hosts)
            .or_else(|| Some(lead?.edit(&passwords, self.hosts)));
        let (service, packages) =
            (service.map(|one| one.name.clone()), self.bad_packages(lead, &ranked));
        let hidden_at = lead.filter(|it| it.change.may_hide()).map(|it| it.change.at);
        Findings {
            diagnosis,
            undo,
            first: way_back.first().cloned(),
            needs_person: way_back.first().is_some() || way_back.has_risk(),
            service,
            basis,
            has_change,
            hidden_at,
            symptoms,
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
                && !self.is_new_data(one)
        });
        let ended = self
            .involved
            .iter()
            .filter(|one| one.down_since >= Some(Self::began_at(self.passed_at)));
        let lead = self.lead(&ranked, &passwords).filter(|_| self.shortages.is_empty());
        let all = self.shortages.iter().cloned().chain(lead);
        Vec::from_iter(all.chain(ended.map(|one| format!("{} doesn't run", one.name)))).join("; ")
    }

    fn passwords(&self) -> Passwords {
        let known = Vec::from_iter(self.known().map(|(_, service)| service));
        let sites = Given { names: self.sites.clone(), ..Given::default() };
        let given = Vec::from_iter(self.involved.iter().flat_map(|one| &one.given).chain([&sites]));
        Passwords::with_given(self.history, &known, &given, self.host)
    }

    fn symptoms(&self, focus: Option<usize>, passwords: &Passwords) -> String {
        let closed =
            self.closed_ports.first().map(|port| format!("nothing listens on port {port}"));
        let waiting = self.involved.iter().rev().find_map(|one| one.waiting.clone());
        let state = focus.and_then(|place| self.state_of(place, passwords));
        Vec::from_iter([closed, waiting, state].into_iter().flatten()).join("; ")
    }

    /// Says what is known about changes if none leads. It never denies one, and names what it can't know.
    fn hint(&self, ranked: &[Ranked], passwords: &Passwords) -> String {
        if self.involved.is_empty() {
            return String::new();
        } else if self.known().next().is_none() {
            return "No working state of this service is recorded".to_owned();
        }
        let unloaded = ranked.iter().find(|one| !one.has_worked && !self.is_new_data(one));
        let since = earlier(self.passed_at, UNNAMED_WITHIN)
            .max(self.history.time_of_latest(FILES_COMPARED_MAX));
        let known = match (
            unloaded,
            self.history.events_since(since, self.services, self.host).len(),
        ) {
            (Some(one), _) => self.sentence(one, passwords),
            (None, 0) => "The host has recorded no recent change".to_owned(),
            (None, 1) => {
                "Nothing points to the only recent change of this host: see `hearten changes`"
                    .to_owned()
            }
            (None, count) => format!(
                "Nothing points to the {count} recent changes of this host: see `hearten changes`"
            ),
        };
        let is_own = |folder: &&String| self.known().any(|(_, it)| it.role_of(folder).is_some());
        let unknown = self.history.incomplete.iter().chain(&self.history.left_out);
        match &Vec::from_iter(unknown.filter(is_own).take(2).cloned())[..] {
            [] => known,
            folders => format!("{known}. Not all files in {} are recorded", folders.join(" and ")),
        }
    }

    /// The service that the others only suffer from: the last one that is down, or else the last one with errors.
    pub(crate) fn focus(&self) -> Option<usize> {
        let all = self.involved;
        let down = all.iter().rposition(|one| one.down_since.is_some());
        down.or_else(|| all.iter().rposition(|one| one.quote.is_some()))
    }

    fn state_of(&self, place: usize, passwords: &Passwords) -> Option<String> {
        let ServiceNow { name, down_since, quote, .. } = &self.involved[place];
        let quote = quote.as_deref().map(|quote| crate::log_lines::as_quote(quote).to_owned());
        let quote = quote.map(|it| {
            let hidden = || passwords.servers.hide_visitors(&masked(passwords, it));
            passwords.instead_of_log().unwrap_or_else(hidden)
        });
        match (place, down_since, quote) {
            (0, _, quote) => quote,
            (_, Some(_), None) => Some(format!("{name} doesn't run")),
            (_, Some(_), Some(quote)) => Some(format!("{name} doesn't run: {quote}")),
            (_, None, quote) => Some(format!("{name} logs: {}", quote?)),
        }
    }

    /// Such as `/etc/hosts changed 3m before, by the user anna: …`. Only its end is from a file.
    fn sentence(&self, one: &Ranked, passwords: &Passwords) -> String {
        let (change, our_words) = (&one.change, passwords.without_words());
        let (name, when) = (change.name(), change.time_and_author(self.failed_at));
        if let Some(summary) = change.release_summary().filter(|_| self.is_release(one)) {
            let files = one
                .parts
                .iter()
                .filter_map(|it| it.subject.path()?.strip_prefix(&name)?.strip_prefix('/'));
            let files = Vec::from_iter(files.take(2)).join(", ");
            let more = if one.parts.len() > 2 { " and more" } else { "" };
            let files = if files.is_empty() { files } else { format!(", with {files}{more}") };
            return masked(&our_words, format!("deploy{when}: {summary} in {name}{files}"));
        }
        let quotes_file =
            change.subject.path().is_some() && change.texts.is_some() && !change.dangles;
        let summary = masked(
            if quotes_file { passwords } else { &our_words },
            change.summary(one.word.as_deref()),
        );
        let summary = if summary.is_empty() { summary } else { format!(": {summary}") };
        let sources =
            one.parts.iter().filter(|_| change.subject.path().is_none()).map(|it| it.name());
        let sources = Vec::from_iter(sources).join(" and ");
        let when = if sources.is_empty() {
            when
        } else {
            masked(&our_words, format!("{when}, with {sources}"))
        };
        let is_renamed = change.after.is_none() && self.undo_of_rename(change).is_some();
        let verb = if is_renamed { "was renamed" } else { change.verb() };
        format!("{} {verb}{when}{summary}", masked(&our_words, name))
    }

    fn lead(&self, ranked: &[Ranked], passwords: &Passwords) -> Option<String> {
        let (first, others) = ranked.split_first()?;
        let others = Vec::from_iter(others.iter().filter(|it| it.link >= Link::Loaded));
        let sentence = self.sentence(first, passwords);
        let more = format!("{sentence} (and {})", counted(others.len(), "more change"));
        Some(if others.is_empty() { sentence } else { more })
    }

    pub(crate) fn known(&self) -> impl Iterator<Item = (usize, &Service)> {
        let all = self.involved.iter().enumerate();
        all.filter_map(|(place, one)| Some((place, self.services.get(&one.name)?)))
    }
}
