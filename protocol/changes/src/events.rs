//! Groups changes into events: what one author did at one time.

use crate::{
    change::{Change, Host},
    history::History,
    service::Services,
    touch::{Author, TouchKind},
    version::{Kind, Subject},
};
use protocol_types::{
    numbered,
    text::counted,
    time::{Timestamp, format_span},
};
use serde::Serialize;
use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

/// A longer pause ends an event.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(5);

/// A timeline is made from so many changes, and has so many events.
const TIMELINE_CHANGES_MAX: usize = 500;
const TIMELINE_EVENTS_MAX: usize = 12;
const LOADS_SHOWN: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    Edit,
    Packages,
    Deploy,
}

#[derive(Debug, Clone)]
pub struct Event {
    /// The time of its last change.
    pub at: Timestamp,
    pub kind: EventKind,
    pub author: Option<String>,
    /// Such as `deploy, by the user anna: release 41 → 42`. It has no line of a file.
    pub title: String,
    /// The one that it is named after comes first.
    pub changes: Vec<Change>,
    /// Each service that has one of its files, and when it has loaded them.
    pub loads: BTreeMap<String, Option<Timestamp>>,
}

numbered! {
    /// An [`Event`] as it leaves its host.
    pub struct TimelineEvent {
        1 => at: Timestamp, since Releases;
        2 => title: String, since Releases;
        3 => loads: BTreeMap<String, Option<Timestamp>>, since Releases;
    }
}

/// Such as `live in shop.service 3s later, not loaded by mailer.service`.
pub fn loads_text(at: Timestamp, loads: &BTreeMap<String, Option<Timestamp>>) -> String {
    let text =
        |(name, load): (&String, &Option<Timestamp>)| match load.map(|it| it.since(at).as_secs()) {
            None => format!("not loaded by {name}"),
            Some(0) => format!("live in {name} at once"),
            Some(seconds) => {
                format!("live in {name} {} later", format_span(Duration::from_secs(seconds)))
            }
        };
    Vec::from_iter(loads.iter().take(LOADS_SHOWN).map(text)).join(", ")
}

fn kind_of(change: &Change, services: &Services) -> EventKind {
    if matches!(change.subject, Subject::Container(_))
        || services.values().any(|it| change.is_release_of(it))
    {
        EventKind::Deploy
    } else if change.subject == Subject::Packages || change.kinds() == [Some(Kind::Dependencies); 2]
    {
        EventKind::Packages
    } else {
        EventKind::Edit
    }
}

impl History {
    /// Newest first.
    pub fn events_since(
        &self,
        since: Timestamp,
        services: &Services,
        host: &dyn Host,
    ) -> Vec<Event> {
        let mut all = self.unrecorded_changes(since, host);
        all.retain(|it| it.author.is_some() && it.unrecorded != Some(TouchKind::Created));
        all.extend(self.changes_since(since, host));
        all.retain(|it| {
            it.undo().is_some_and(|it| it.is_of_same_file())
                || !services.values().any(|one| one.written.contains(&it.subject.to_string()))
        });
        all.sort_by_key(|change| Reverse(change.at));
        let mut groups: Vec<Vec<Change>> = Vec::new();
        for change in all {
            let fits = |group: &&mut Vec<Change>| {
                let author = group.iter().find_map(|it| it.author.as_ref());
                group.last().is_some_and(|last| last.at.since(change.at) <= PAUSE_MAX)
                    && author.zip(change.author.as_ref()).is_none_or(|(a, b)| a == b)
            };
            match groups.iter_mut().rfind(fits) {
                Some(group) => group.push(change),
                None => groups.push(vec![change]),
            }
        }
        groups.into_iter().filter_map(|group| self.event(group, services)).collect()
    }

    pub fn timeline(&self, services: &Services, host: &dyn Host) -> Vec<TimelineEvent> {
        let all = self.events_since(self.time_of_latest(TIMELINE_CHANGES_MAX), services, host);
        let shown = |Event { at, title, loads, .. }| TimelineEvent { at, title, loads };
        all.into_iter().take(TIMELINE_EVENTS_MAX).map(shown).collect()
    }

    fn event(&self, mut changes: Vec<Change>, services: &Services) -> Option<Event> {
        let at = changes.first()?.at;
        changes.sort_by_cached_key(|it| {
            Reverse((kind_of(it, services), it.is_significant(), it.before.is_some()))
        });
        let (first, others) = changes.split_first()?;
        let author = changes.iter().find_map(|it| it.author.as_ref()).map(ToString::to_string);
        let (kind, name) = (kind_of(first, services), first.name());
        // It may be an upload, whose name a visitor has chosen.
        let is_unknown =
            first.unrecorded.is_some() || (first.texts.is_none() && !name.starts_with("/etc/"));
        let (word, what) = match kind {
            EventKind::Deploy => {
                let summary = first.release_summary().unwrap_or_else(|| first.summary(None));
                ("deploy", format!("{summary} in {name}"))
            }
            EventKind::Packages => ("packages", first.summary(None)),
            EventKind::Edit if is_unknown && name.starts_with('/') => (
                "edit",
                format!("{} in {}", counted(changes.len(), "file"), name.rsplit_once('/')?.0),
            ),
            EventKind::Edit if others.is_empty() => ("edit", name),
            EventKind::Edit => {
                ("edit", format!("{name} and {}", counted(others.len(), "more file")))
            }
        };
        let is_undo =
            changes.iter().find_map(|it| it.author.as_ref()).is_some_and(Author::is_hearten);
        let word = if is_undo { "undo" } else { word };
        let by = author.as_ref().map(|author| format!(", by {author}")).unwrap_or_default();
        let load = |name: &str, service: &crate::Service, change: &Change| {
            let path = change.subject.path().filter(|path| service.role_of(path).is_some())?;
            let by_start = service
                .loads()
                .iter()
                .chain(&service.tries)
                .copied()
                .filter(|load| *load >= change.at)
                .min();
            let at_once = service.only_accesses(path).then_some(change.at);
            Some([at_once, by_start, self.read_at(change, name)].into_iter().flatten().min())
        };
        let loads = services.iter().filter_map(|(name, service)| {
            Some((name.clone(), changes.iter().find_map(|change| load(name, service, change))?))
        });
        let (title, loads) = (format!("{word}{by}: {what}"), loads.collect());
        Some(Event { at, kind, author, title, changes, loads })
    }
}
