//! Decides what `hearten undo` takes back. Root names a service or a path, so no failure has to point to the change.
//!
//! Its preview has the real lines of the files. It must never leave the host.

use crate::{
    change::Change,
    diagnosis::Undo,
    events::PAUSE_MAX,
    history::target_of,
    offer::{UndoPlan, in_order},
    plan::PlanOnHost,
    ranked::{Origin, Ranked},
    record::{Record, ServiceNow},
    refusal::{MustNot, Refusal},
    risk::Risk,
    service::{Service, is_below},
    suspects::earlier,
    touch::Author,
    version::{Kind, State, Subject},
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

struct Targets<'a> {
    record: Record<'a>,
    services: Vec<(&'a String, &'a Service)>,
    paths: Vec<String>,
}

impl Record<'_> {
    /// The involved services are those that would load it, as far as they are known.
    pub fn local_undo(
        self,
        request: &UndoRequest,
        on_host: PlanOnHost<'_>,
    ) -> Result<LocalUndo, NoWayBack> {
        let everyone = self.with_idle_services();
        let targets = Targets::of(Record { involved: &everyone, ..self }, request)?;
        let to =
            request.to.or_else(|| targets.before_latest_change()).ok_or(NoWayBack::Unchanged)?;
        let (mut all, mut items, mut spared) = (Vec::new(), Vec::new(), BTreeSet::new());
        let record = Record { passed_at: to, ..targets.record };
        let changes = record.changes_since(to, |it| targets.covers(it));
        for one in record.as_wholes(changes, |it| targets.candidates(it)) {
            let plan = record.plan(std::slice::from_ref(&one), on_host);
            let mut item = targets.item(&one, &plan, request.with_passwords);
            if let (Ok(plan), None) = (plan, &item.stays) {
                all.extend(plan.all);
                for now in
                    self.involved.iter().filter(|it| targets.has_loaded_neither(it, &one.change))
                {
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
        if items.is_empty() {
            return Err(NoWayBack::Unchanged);
        }
        let undo = in_order(all);
        let [loads, services] = [true, false].map(|loads| {
            Vec::from_iter(
                self.users_of(&undo, loads).into_iter().filter(|it| !spared.contains(it)),
            )
        });
        let preview = UndoPreview { change: Undo::digest(&undo), to, items, loads };
        Ok(LocalUndo { undo, services, preview, spared })
    }
}

fn is_by_hearten(change: &Change) -> bool {
    change.author.as_ref().is_some_and(Author::is_hearten)
}

impl<'a> Targets<'a> {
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
        Ok(Self { record, services, paths })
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
        all.retain(|it| self.covers(&it.subject) && !self.candidates(it).is_empty());
        let is_data =
            |one: &Ranked| one.change.undo().is_some_and(|it| self.record.may_be_data(one, &it));
        let is_setting = |it: &Change| !self.candidates(it).iter().any(is_data);
        if all.iter().any(is_setting) {
            all.retain(is_setting);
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

    fn candidates(&self, change: &Change) -> Vec<Ranked> {
        let is_named = self.paths.iter().any(|it| change.subject.path() == Some(it));
        let has_package = |name: &str| {
            self.services.iter().any(|(_, it)| self.record.host.is_package_of(name, it))
        };
        self.record.candidates(
            change,
            if is_named { Origin::Path } else { Origin::Target },
            has_package,
        )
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

    fn why_it_stays(&self, one: &Ranked, refusal: &Refusal) -> String {
        let path = one.change.subject.path().unwrap_or_default();
        if self.record.services.values().any(|it| it.written.contains(path)) {
            "a service writes it, so it is data".to_owned()
        } else if [MustNot::MayBeData.into(), MustNot::UnknownWriter.into()].contains(&refusal.why)
        {
            "it may be data; if it isn't, add its path to the command".to_owned()
        } else {
            refusal.with_advice()
        }
    }

    fn item(
        &self,
        one: &Ranked,
        plan: &Result<UndoPlan, Refusal>,
        with_passwords: bool,
    ) -> UndoItem {
        let (change, package) = (&one.change, one.word.as_deref());
        let has_password = plan.as_ref().is_ok_and(UndoPlan::has_credentials);
        let stays = match plan {
            Ok(_) => (has_password && !with_passwords).then(|| {
                "it may have got another password, key or list of users; add --passwords".to_owned()
            }),
            Err(refusal) => Some(self.why_it_stays(one, refusal)),
        };
        let texts = match &change.subject {
            Subject::File(_) => change.texts.clone(),
            Subject::Packages => None,
            Subject::Container(_) | Subject::Firewall | Subject::Mounts => {
                Some([&change.removed, &change.added].map(|it| it.join("\n") + "\n"))
            }
        };
        let diff =
            texts.map(|[good, now]| TextDiff::from_lines(&now, &good).unified_diff().to_string());
        let links = change.kinds().contains(&Some(Kind::Link));
        let summary = match &diff {
            _ if package.is_some() => change.summary(package),
            Some(_) if !links => change.access.join(", "),
            Some(_) | None => change.summary(None),
        };
        let mut notes =
            Vec::from_iter((!summary.is_empty()).then(|| format!("The change was: {summary}")));
        if let (Ok(plan), None) = (plan, &stays) {
            notes.extend(
                plan.all.iter().filter_map(Undo::rename_text).map(|it| format!("It would {it}")),
            );
            notes.extend(plan.all.iter().any(Undo::is_recursive).then(|| {
                "All that is in it gets its owner back too, except perhaps its newest files"
                    .to_owned()
            }));
            notes.extend(Risk::sentences(&plan.risks));
            notes.extend(
                plan.effects.effect_sentences().into_iter().chain(plan.effects.place_sentence()),
            );
        }
        UndoItem {
            subject: one.name(),
            kind: change.verb().trim_start_matches("was ").to_owned(),
            at: change.at,
            author: change.author.as_ref().map(ToString::to_string),
            notes,
            diff: diff.unwrap_or_default(),
            has_password,
            stays,
        }
    }
}
