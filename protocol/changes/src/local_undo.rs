//! Decides what `hearten undo` takes back. Root names a service or a path, so no failure has to point to the change.
//!
//! Its preview has the real lines of the files. It must never leave the host.

use crate::{
    change::{Change, Host, Relations},
    diagnosis::Undo,
    events::PAUSE_MAX,
    history::{History, target_of},
    installers::command_for,
    offer::in_order,
    plan::Planner,
    ranking::ServiceNow,
    releases::install_command,
    service::{Service, Services, is_below},
    suspects::earlier,
    touch::Author,
    values::is_code,
    version::{Kind, State, Subject},
    writers::{is_known_setting, is_written},
};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use similar::TextDiff;
use std::{collections::BTreeSet, fmt, time::Duration};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoRequest {
    /// Names of services, and absolute paths.
    pub targets: Vec<String>,
    /// `None` stands for the time before their latest change.
    pub to: Option<Timestamp>,
    pub with_passwords: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoPreview {
    /// The digest of all that would change. Empty if nothing would.
    pub change: String,
    pub to: Timestamp,
    pub items: Vec<UndoItem>,
    /// The services that would be reloaded or restarted.
    pub loads: Vec<String>,
}

/// One change since the time of a preview.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoItem {
    pub subject: String,
    /// `created`, `removed` or `changed`.
    pub kind: String,
    pub at: Timestamp,
    pub author: Option<String>,
    /// Sentences about what its lines don't show.
    pub notes: Vec<String>,
    /// From the present text to the earlier one.
    pub diff: String,
    /// It may bring back a password, a key or a user.
    pub has_password: bool,
    /// Why it doesn't go back.
    pub stays: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub struct LocalUndo {
    pub undo: Vec<Undo>,
    /// The services that have one of its paths.
    pub services: Vec<String>,
    pub preview: UndoPreview,
    /// These run, and would get an earlier edit that they have never loaded. They go on as they are, because a failure
    /// would leave nothing to put back that works.
    pub spared: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoWayBack {
    UnknownService(String),
    NotRecorded(String),
    Unchanged,
}

impl fmt::Display for NoWayBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownService(name) => write!(
                f,
                "this host has no record of a service \"{name}\": see `hearten status`, or write ./{name} for a file"
            ),
            Self::NotRecorded(path) => write!(
                f,
                "this host keeps no versions of {path}: `hearten help changes` says which files it keeps"
            ),
            Self::Unchanged => f.write_str(
                "the record has no change to take back: see `hearten changes`, or choose another time with --to",
            ),
        }
    }
}

/// The record of a host.
#[derive(Clone, Copy)]
pub struct Record<'a> {
    pub history: &'a History,
    pub services: &'a Services,
    pub host: &'a dyn Host,
    pub relations: &'a dyn Relations,
    pub planner: Planner<'a>,
}

struct Choice<'a> {
    record: Record<'a>,
    services: Vec<(&'a String, &'a Service)>,
    paths: Vec<String>,
    with_passwords: bool,
}

impl Record<'_> {
    /// `states` has the services that would load it, as far as they are known.
    pub fn local_undo(
        self,
        request: &UndoRequest,
        states: &[ServiceNow],
    ) -> Result<LocalUndo, NoWayBack> {
        let choice = Choice::of(self, request)?;
        let to =
            request.to.or_else(|| choice.before_latest_change()).ok_or(NoWayBack::Unchanged)?;
        let (mut all, mut items, mut spared) = (Vec::new(), Vec::new(), BTreeSet::new());
        for change in choice.changes_since(to) {
            for undo in choice.undos_of(&change) {
                let mut item = choice.item(&change, &undo);
                if item.stays.is_none() {
                    all.extend([undo].into_iter().chain(change.exceptions.iter().cloned()));
                    for now in states.iter().filter(|it| choice.has_loaded_neither(it, &change)) {
                        spared.insert(now.name.clone());
                        item.notes.push(format!(
                            "{} goes on as it is, because it has loaded neither version. \
                             For the one that it has loaded, add --to {}",
                            now.name, now.loaded_at
                        ));
                    }
                }
                items.push(item);
            }
        }
        if items.is_empty() {
            return Err(NoWayBack::Unchanged);
        }
        let undo = in_order(all);
        let names = |has: &dyn Fn(&Service, &Undo) -> bool| {
            let is_its = |name: &String, service: &Service, it: &Undo| match it.kind() {
                Some(Kind::Image) => it.path == *name,
                Some(Kind::Package) => self.host.is_package_of(&it.path, service),
                _ => has(service, it),
            };
            let all = self.services.iter();
            let own = all.filter(|(name, service)| {
                !spared.contains(*name) && undo.iter().any(|it| is_its(name, service, it))
            });
            Vec::from_iter(own.map(|(name, _)| name.clone()))
        };
        let loads = names(&|service, it| !it.keeps_content() && !service.only_accesses(&it.path));
        let services = names(&|service, it| service.role_of(&it.path).is_some());
        let preview = UndoPreview { change: Undo::digest(&undo), to, items, loads };
        Ok(LocalUndo { undo, services, preview, spared })
    }
}

fn is_by_hearten(change: &Change) -> bool {
    change.author.as_ref().is_some_and(Author::is_hearten)
}

impl<'a> Choice<'a> {
    fn of(record: Record<'a>, request: &UndoRequest) -> Result<Self, NoWayBack> {
        let (mut services, mut paths) = (Vec::new(), Vec::new());
        for target in &request.targets {
            if !target.starts_with('/') {
                let name = target.strip_prefix("container:").unwrap_or(target);
                let find = |name: &str| record.services.get_key_value(name);
                let found = find(name).or_else(|| find(&format!("{name}.service")));
                services.push(found.ok_or_else(|| NoWayBack::UnknownService(target.clone()))?);
                continue;
            }
            let mut recorded = record.history.subjects().filter_map(Subject::path);
            if !recorded.any(|it| it == target || is_below(it, target)) {
                return Err(NoWayBack::NotRecorded(target.clone()));
            }
            // People edit a site through its link.
            let state = record.history.current(&Subject::File(target.clone()));
            let link = state.filter(|it| it.kind == Kind::Link);
            paths.extend(link.map(|it| target_of(target, &it.content)));
            paths.push(target.clone());
        }
        Ok(Self { record, services, paths, with_passwords: request.with_passwords })
    }

    fn covers(&self, subject: &Subject) -> bool {
        let mut services = self.services.iter();
        match subject {
            Subject::File(path) => {
                self.paths.iter().any(|top| path == top || is_below(path, top))
                    || services.any(|(_, it)| it.role_of(path).is_some())
            }
            Subject::Container(container) => services.any(|(name, _)| *name == container),
            Subject::Packages => services.any(|(_, it)| !it.is_container),
            Subject::Firewall | Subject::Mounts => false,
        }
    }

    /// Data comes all the time, so it doesn't count. An undo always counts as a separate change.
    fn before_latest_change(&self) -> Option<Timestamp> {
        let mut all = self.record.history.changes_since(Timestamp::default(), self.record.host);
        all.retain(|it| self.covers(&it.subject) && !self.undos_of(it).is_empty());
        if all.iter().any(|it| self.reason_to_keep(it).is_none()) {
            all.retain(|it| self.reason_to_keep(it).is_none());
        }
        let (mut first, mut seen) = (all.first()?, BTreeSet::new());
        for change in &all {
            let is_apart = first.at.since(change.at) > PAUSE_MAX
                || is_by_hearten(first) != is_by_hearten(change);
            if is_apart || !seen.insert(&change.subject) {
                break;
            }
            first = change;
        }
        Some(earlier(first.at, Duration::from_millis(1)))
    }

    /// Without those that go back with a release, a package or a folder.
    fn changes_since(&self, to: Timestamp) -> Vec<Change> {
        let Record { history, services, host, relations, .. } = self.record;
        let own = history.subjects().filter(|it| self.covers(it));
        let mut all: Vec<Change> = Vec::new();
        for change in own.filter_map(|it| history.change_since(it, to, host)) {
            if !all.iter().any(|it| it.has_given_away(&change)) {
                all.push(history.given_away_with(&change, to, (host, relations)).unwrap_or(change));
            }
        }
        let of_host = all.iter().filter(|it| it.subject == Subject::Packages);
        let packaged =
            of_host.flat_map(|it| self.undos_of(it)).flat_map(|it| host.files_of(&it.path));
        let packaged = BTreeSet::from_iter(packaged);
        let releases = all.iter().filter(|it| services.values().any(|one| it.is_release_of(one)));
        let releases = Vec::from_iter(releases.cloned());
        all.retain(|change| {
            let path = change.subject.path().unwrap_or_default();
            let has_brought = |release: &Change| {
                release.subject != change.subject
                    && (release.checkout().is_none() || change.at <= release.at.plus(PAUSE_MAX))
                    && release.release_folders().iter().flatten().any(|top| is_below(path, top))
            };
            !packaged.contains(path) && !releases.iter().any(has_brought)
        });
        all
    }

    fn undos_of(&self, change: &Change) -> Vec<Undo> {
        match &change.subject {
            // The files in a new folder are changes of their own.
            Subject::File(_) if change.kinds() == [None, Some(Kind::Folder)] => Vec::new(),
            Subject::File(_) => change.undo().into_iter().collect(),
            Subject::Container(name) => {
                Vec::from_iter(change.container_states().map(|[good, now]| Undo {
                    path: name.clone(),
                    good: Some(good),
                    replaced: Some(now),
                }))
            }
            Subject::Packages => {
                let is_own = |name: &&str| {
                    self.services.iter().any(|(_, it)| self.record.host.is_package_of(name, it))
                };
                let names = BTreeSet::from_iter(change.packages()).into_iter().filter(is_own);
                let own = names.filter_map(|name| change.undo_of_package(name));
                in_order(
                    own.flat_map(|it| change.with_siblings(&it, self.record.relations)).collect(),
                )
            }
            Subject::Firewall | Subject::Mounts => Vec::new(),
        }
    }

    /// Why the earlier content of a file could lose data.
    fn reason_to_keep(&self, change: &Change) -> Option<&'static str> {
        let Record { history, services, .. } = self.record;
        let path = change.subject.path().filter(|_| !change.keeps_content())?;
        if services.values().any(|it| it.written.contains(path)) {
            return Some("a service writes it, so it is data");
        }
        let mut owners = services.values().filter(|it| it.role_of(path).is_some());
        let keeps_changing = |it: &Service| {
            let since = it.loads().last().copied().unwrap_or_default();
            is_written(history, Some(it), &change.subject, [since, change.at])
        };
        let has_code = || {
            let mut all = history.subjects().filter_map(Subject::path);
            change.kinds()[0] == Some(Kind::Folder)
                && all.any(|it| is_below(it, path) && is_code(it))
        };
        let is_setting = path.starts_with("/etc/")
            || owners.clone().any(|it| is_known_setting(it, path) || change.is_release_of(it))
            || change.kinds().contains(&Some(Kind::Dependencies))
            || change.checkout().is_some()
            || (is_code(path) && (change.before.is_some() || change.is_by_hand))
            || (change.is_by_hand && change.kinds() == [Some(Kind::File); 2])
            || has_code();
        let is_sure = self.paths.iter().any(|it| it == path)
            || is_by_hearten(change)
            || (is_setting && (change.is_by_hand || !owners.any(keeps_changing)));
        (!is_sure).then_some("it may be data; if it isn't, add its path to the command")
    }

    /// Returns what else the undo does, or else why it must not run.
    fn plan(&self, change: &Change, undo: &Undo) -> Result<Option<String>, String> {
        let Record { services, host, planner, .. } = self.record;
        let is_package = undo.kind() == Some(Kind::Package);
        let all = match is_package {
            true => change.with_siblings(undo, self.record.relations),
            false => [undo.clone()].into_iter().chain(change.exceptions.iter().cloned()).collect(),
        };
        let keeps_data = |(name, it): (&String, &Service)| {
            it.keeps_data
                && match undo.kind() {
                    Some(Kind::Image) => *name == undo.path && change.has_other_image(),
                    Some(Kind::Package) => all.iter().any(|one| host.is_package_of(&one.path, it)),
                    _ => false,
                }
        };
        if let Some(reason) = self.reason_to_keep(change) {
            return Err(reason.to_owned());
        } else if services.iter().any(keeps_data) {
            return Err("an older program can damage the data of a newer one".to_owned());
        } else if change.kinds().contains(&Some(Kind::Dependencies)) && !change.keeps_content() {
            let command = command_for(change).map(|it| format!(": {it}")).unwrap_or_default();
            return Err(format!("only its installer can bring it back{command}"));
        }
        let plan = planner(&all).map_err(|why| {
            let command = is_package.then(|| install_command(&all, host)).flatten();
            command.map_or(why.to_string(), |it| format!("{why}; to go back by hand, run `{it}`"))
        })?;
        let all = Vec::from_iter(plan.effect_sentences().into_iter().chain(plan.place_sentence()));
        Ok((!all.is_empty()).then(|| all.join(". ")))
    }

    /// Whether it runs with neither version of this file.
    fn has_loaded_neither(&self, now: &ServiceNow, change: &Change) -> bool {
        let Record { history, services, host, .. } = self.record;
        let path = change.subject.path().filter(|_| !change.keeps_content());
        let loads =
            services.get(&now.name).zip(path).is_some_and(|(it, path)| !it.only_accesses(path));
        // Its edits may have canceled each other.
        let whole = history.change_since(&change.subject, now.loaded_at, host);
        let loaded = whole.as_ref().map_or(&change.after, |it| &it.before);
        loads
            && now.down_since.is_none()
            && now.loaded_at < change.began_at
            && !State::is_same(loaded.as_ref(), change.before.as_ref())
    }

    fn item(&self, change: &Change, undo: &Undo) -> UndoItem {
        let (host, is_package) = (self.record.host, undo.kind() == Some(Kind::Package));
        let all = [undo].into_iter().chain(&change.exceptions);
        let gains = BTreeSet::from_iter(all.flat_map(|it| it.who_gains_access(host)));
        let has_password = match &change.subject {
            Subject::Container(_) => change.has_new_credentials(),
            Subject::File(_) if change.keeps_content() => {
                !gains.is_empty() && change.is_of_secrets(host)
            }
            Subject::File(_) => {
                change.may_touch_credentials(true, host)
                    || (change.after.is_none() && change.lists_logins())
            }
            Subject::Packages | Subject::Firewall | Subject::Mounts => false,
        };
        let (effects, stays) = match self.plan(change, undo) {
            Ok(_) if has_password && !self.with_passwords => (
                None,
                Some(
                    "it may have got another password, key or list of users; add --passwords"
                        .to_owned(),
                ),
            ),
            Ok(effects) => (effects, None),
            Err(why) => (None, Some(why)),
        };
        let texts = match &change.subject {
            Subject::File(_) => change.texts.clone(),
            _ if is_package => None,
            Subject::Container(_) | Subject::Packages | Subject::Firewall | Subject::Mounts => {
                Some([&change.removed, &change.added].map(|it| it.join("\n") + "\n"))
            }
        };
        let diff =
            texts.map(|[good, now]| TextDiff::from_lines(&now, &good).unified_diff().to_string());
        let links = change.kinds().contains(&Some(Kind::Link));
        let summary = match &diff {
            _ if is_package => change.summary(Some(&undo.path)),
            Some(_) if !links => change.access.join(", "),
            Some(_) | None => change.summary(None),
        };
        let notes = [
            (!summary.is_empty()).then(|| format!("The change was: {summary}")),
            undo.is_recursive().then(|| {
                "All that is in it gets its owner back too, except perhaps its newest files"
                    .to_owned()
            }),
            (!gains.is_empty()).then(|| {
                format!("The undo gives {} access again", Vec::from_iter(gains).join(" and "))
            }),
            effects,
        ];
        UndoItem {
            subject: if is_package { format!("the package {}", undo.path) } else { change.name() },
            kind: change.verb().trim_start_matches("was ").to_owned(),
            at: change.at,
            author: change.author.as_ref().map(ToString::to_string),
            notes: notes.into_iter().flatten().collect(),
            diff: diff.unwrap_or_default(),
            has_password,
            stays,
        }
    }
}
