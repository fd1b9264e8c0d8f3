//! Decides what an undo takes back: one change, of settings or code only, that has caused the failure.
//!
//! If it is unsure, it names the file and leaves it. A person can still restore that, but can't bring back lost data.

use crate::{
    change::{Change, Host, shortened},
    containers::Recreation,
    diagnosis::{Difference, Undo},
    history::History,
    plan::{Obstacle, Plan, Planner},
    ranking::{Failure, ServiceNow},
    redaction::Privacy,
    service::{Role, Scope, Service, Services, is_below},
    suspects::{Link, ONE_CHANGE_WITHIN, Ranked},
    values::is_code,
    version::{Kind, Subject},
};
use protocol_types::time::Timestamp;
use std::fmt;

/// People load their edits. A file that changes more often while its service keeps running is written by a program.
const UNLOADED_VERSIONS_MAX: usize = 2;

/// The list of all files must fit into a message.
const LIST_BYTES_MAX: usize = 400;
const PATH_CHARACTERS_MAX: usize = 120;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WayBack {
    /// No change explains the failure.
    None,
    Offered(Vec<Undo>),
    /// With the services that would be restarted.
    Release(Box<Undo>, Vec<String>, Plan),
    Containers(Box<Recreation>),
    /// With the advice for a person.
    ByHand(String),
    Left(String, Objection),
}

/// Why a file is left alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Objection {
    Data,
    Credentials,
    /// Another change may be the cause.
    Rival(String),
    /// Nothing points to a removal, which may have been meant.
    Removal,
    /// The service would load this edit too.
    OtherEdit(String),
    CannotBeKept,
    TooMany,
    NotRecorded,
    ReleaseIsGone,
    Declined(Obstacle),
    Dependencies,
}

impl WayBack {
    pub(crate) fn listing(&self) -> Option<Difference> {
        match self {
            Self::Release(.., plan) => plan.listing(),
            Self::Containers(recreation) => recreation.plan.listing(),
            Self::None | Self::Offered(_) | Self::ByHand(_) | Self::Left(..) => None,
        }
    }

    pub(crate) fn undo(&self) -> Vec<Undo> {
        match self {
            Self::Offered(all) => all.clone(),
            Self::Containers(recreation) => recreation.all.clone(),
            Self::Release(undo, ..) => vec![Undo::clone(undo)],
            Self::None | Self::ByHand(_) | Self::Left(..) => Vec::new(),
        }
    }
}

impl fmt::Display for WayBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |path: &str| shortened(path, PATH_CHARACTERS_MAX);
        let (path, objection) = match self {
            Self::None => return Ok(()),
            Self::Offered(all) => return write!(f, "An undo would {}", listed(all)),
            Self::Release(undo, services, plan) => {
                write!(f, "An undo would {}", undo.release_text().unwrap_or_default())?;
                if !services.is_empty() {
                    write!(f, ", and restart {}", short(&services.join(", ")))?;
                }
                return write!(f, "{}. Data and migrations stay as they are", plan.sentences());
            }
            Self::Containers(recreation) => return recreation.fmt(f),
            Self::ByHand(advice) => {
                return write!(f, "To go back, {advice}");
            }
            Self::Left(path, objection) => (short(path), objection),
        };
        f.write_str("No undo is offered, because ")?;
        match objection {
            Objection::Data => write!(f, "{path} may be data"),
            Objection::Credentials => {
                write!(f, "{path} may have got another password, key or list of users")
            }
            Objection::Rival(other) => write!(f, "both {path} and {} have changed", short(other)),
            Objection::Removal => write!(f, "no error asks for what was removed from {path}"),
            Objection::OtherEdit(other) => {
                write!(f, "it would also load the edit of {}", short(other))
            }
            Objection::CannotBeKept => write!(f, "{path} can't be put back exactly as it was"),
            Objection::NotRecorded => write!(f, "the host keeps no versions of {path}"),
            Objection::ReleaseIsGone => write!(f, "the earlier release of {path} is gone"),
            Objection::Declined(Obstacle::Inexact(why)) => {
                write!(f, "{path} can't go back safely: {}", short(why))
            }
            Objection::Declined(obstacle) => {
                f.write_str(&shortened(&obstacle.to_string(), LIST_BYTES_MAX))
            }
            Objection::Dependencies => {
                write!(f, "only their installer can bring back the dependencies in {path}")
            }
            Objection::TooMany => write!(f, "too many files have changed with {path}"),
        }
    }
}

/// Such as `restore /etc/a, /etc/b and remove /etc/c`.
fn listed(all: &[Undo]) -> String {
    let part = |verb: &str, is_restored: bool| {
        let paths = all.iter().filter(|undo| undo.good.is_some() == is_restored);
        let paths = Vec::from_iter(paths.map(|undo| shortened(&undo.path, usize::MAX)));
        (!paths.is_empty()).then(|| format!("{verb} {}", paths.join(", ")))
    };
    Vec::from_iter(part("restore", true).into_iter().chain(part("remove", false))).join(" and ")
}

fn path_of(one: &Ranked) -> String {
    one.change.name()
}

impl Failure<'_> {
    /// `ranked` has the strongest first. With `leads`, the failure points to each of them.
    pub(crate) fn way_back(&self, ranked: &[Ranked], leads: bool, planner: Planner<'_>) -> WayBack {
        let is_suspect = |one: &&Ranked| {
            one.link >= Link::Loaded && !one.has_worked && one.change.began_at <= self.failed_at
        };
        let suspects = Vec::from_iter(ranked.iter().filter(is_suspect));
        // The port of an application closes when its release fails.
        let release = suspects
            .first()
            .filter(|one| self.is_release(one) || one.change.subject.path().is_none());
        let has_other_cause =
            !self.shortages.is_empty() || (!self.closed_ports.is_empty() && release.is_none());
        if (has_other_cause && !leads) || self.known().next().is_none() {
            return WayBack::None;
        } else if let Some(release) = release {
            return self.way_back_of_release(release, &suspects, planner);
        }
        let chosen = if leads { Ok(named_change(&suspects)) } else { self.only_change(&suspects) };
        let chosen = match chosen {
            Ok(chosen) if chosen.iter().any(|one| one.change.subject.path().is_none()) => {
                return WayBack::None;
            }
            Ok(chosen) => chosen,
            Err(left) => return left,
        };
        let Some(first) = chosen.first().map(|one| path_of(one)) else { return WayBack::None };
        if let Some((one, objection)) =
            chosen.iter().find_map(|one| Some((one, self.objection(one)?)))
        {
            return WayBack::Left(path_of(one), objection);
        }
        let mut all = Vec::from_iter(
            chosen
                .iter()
                .flat_map(|one| one.parts.iter().chain([&one.change]))
                .filter_map(Change::undo),
        );
        all.sort_by(|a, b| a.path.cmp(&b.path));
        match other_edit((self.history, self.services, self.host), self.involved, &all) {
            Some(other) => WayBack::Left(first, Objection::OtherEdit(other)),
            None if listed(&all).len() > LIST_BYTES_MAX => WayBack::Left(first, Objection::TooMany),
            None => match planner(&all) {
                Ok(_) => WayBack::Offered(all),
                Err(why) => WayBack::Left(first, Objection::Declined(why)),
            },
        }
    }

    /// If no error names a change, only the lack of any other one points to it.
    fn only_change<'a>(&self, suspects: &[&'a Ranked]) -> Result<Vec<&'a Ranked>, WayBack> {
        // Removing the link to a new file is enough.
        let is_behind_new_link = |one: &Ranked| {
            let mut links = self.history.links_to(one.change.subject.path().unwrap_or_default());
            let is_new = |link| {
                suspects
                    .iter()
                    .any(|it| it.change.before.is_none() && it.change.subject.path() == Some(link))
            };
            one.change.before.is_none() && links.any(is_new)
        };
        let all = Vec::from_iter(suspects.iter().copied().filter(|one| !is_behind_new_link(one)));
        let is_setting = |one: &&Ranked| {
            !matches!(
                self.objection(one),
                Some(Objection::Data | Objection::Credentials | Objection::NotRecorded)
            )
        };
        let Some(only) = all.iter().copied().find(is_setting).or(all.first().copied()) else {
            return Ok(Vec::new());
        };
        // Data comes all the time. It only counts if it could be code that has come later.
        let is_rival = |other: &&Ranked| {
            let is_later = other.change.at.plus(ONE_CHANGE_WITHIN) >= only.change.at;
            let may_be_code = other.change.before.is_some() && !self.changes_by_itself(other);
            other.change.subject != only.change.subject
                && (is_setting(other) || (is_later && may_be_code))
        };
        // A deploy that copies its files.
        let is_copied_with_it = |other: &&Ranked| {
            let Ranked { change, .. } = other;
            change.is_by_hand
                && change.author == only.change.author
                && change.began_at.plus(ONE_CHANGE_WITHIN) >= only.change.at
                && self.is_program(other)
        };
        match all.iter().copied().find(is_rival).filter(|_| is_setting(&only)) {
            Some(_) if all.iter().all(is_copied_with_it) => Ok(all),
            Some(rival) => Err(WayBack::Left(path_of(only), Objection::Rival(path_of(rival)))),
            None => Ok(vec![only]),
        }
    }

    /// A file outside of the settings that is new, or keeps changing, although no one is known to have written it.
    pub(crate) fn is_new_data(&self, one: &Ranked) -> bool {
        let (change, path) = (&one.change, one.change.subject.path().unwrap_or_default());
        let is_new = change.before.is_none() && !self.is_program(one);
        let is_setting =
            path.is_empty() || self.owner(one).is_none_or(|it| is_known_setting(it, path));
        !is_setting && (is_new || (change.author.is_none() && self.changes_by_itself(one)))
    }

    /// Whether a person has changed the code of the application. Its own writes would have been seen.
    fn is_program(&self, one: &Ranked) -> bool {
        let (change, path) = (&one.change, one.change.subject.path().unwrap_or_default());
        let was_read =
            self.involved.iter().any(|now| self.history.read_at(change, &now.name).is_some());
        change.is_by_hand
            && !path.starts_with("/etc/")
            && (is_code(path) || change.privacy == Privacy::Environment)
            && (was_read || change.may_hide())
    }

    pub(crate) fn changes_by_itself(&self, one: &Ranked) -> bool {
        let (subject, owner) = (&one.change.subject, self.owner(one));
        let since = owner.and_then(|it| it.good_load(self.passed_at)).unwrap_or_default();
        let path = subject.path().unwrap_or_default();
        // A deploy of pages needs no reload.
        let is_deploy = (one.change.is_by_hand || self.is_release(one)) && self.is_served(subject);
        self.services.values().any(|it| it.written.contains(path))
            || (!is_deploy && is_written(self.history, owner, subject, [since, self.passed_at]))
    }

    fn objection(&self, one: &Ranked) -> Option<Objection> {
        let (change, is_named) = (&one.change, one.link >= Link::InLog);
        if change.unrecorded.is_some() {
            return Some(Objection::NotRecorded);
        }
        let (undo, mut parts) = (change.undo()?, one.parts.iter().chain([change]));
        // Settings without which the service can't start were not removed to replace a password.
        let is_down = one.owner.is_some_and(|place| self.involved[place].down_since.is_some());
        let is_missed =
            is_down && one.link == Link::InError && (change.after.is_none() || change.dangles);
        let has_credentials = |it: &Change| {
            if is_missed {
                it.is_of_secrets(self.host) || it.lists_logins()
            } else {
                it.may_touch_credentials(one.word.is_some(), self.host)
            }
        };
        if change.kinds().contains(&Some(Kind::Dependencies)) {
            Some(Objection::Dependencies)
        } else if change.privacy == Privacy::Secret {
            Some(Objection::Credentials)
        } else if self.changes_by_itself(one) || !self.is_setting(one, &undo) {
            Some(Objection::Data)
        } else if parts.clone().any(has_credentials) {
            Some(Objection::Credentials)
        } else if change.is_loss()
            && !is_named
            && !(self.is_program(one) && change.after.is_some() && is_code(&undo.path))
        {
            Some(Objection::Removal)
        } else {
            parts
                .any(|it| it.undo().is_none_or(|it| !self.host.can_undo(&it)))
                .then_some(Objection::CannotBeKept)
        }
    }

    /// Whether all that was in this removed folder is recorded, and is no data.
    fn is_whole_folder(&self, one: &Ranked, path: &str) -> bool {
        let is_written = |it: &Service| it.written.iter().any(|file| is_below(file, path));
        one.change.kinds() == [Some(Kind::Folder), None]
            && self.history.roots.iter().any(|root| root.scope == Scope::Tree && root.covers(path))
            && !self.history.incomplete.iter().any(|root| root == path || is_below(path, root))
            && !self.services.values().any(is_written)
    }

    /// Whether there is evidence that restoring it loses no data.
    fn is_setting(&self, one: &Ranked, undo: &Undo) -> bool {
        let (path, change) = (undo.path.as_str(), &one.change);
        let Some(service) = self.owner(one) else {
            let is_of_folder = undo.keeps_content() && undo.kind() == Some(Kind::Folder);
            return path.starts_with("/etc/")
                && undo.good.is_some()
                && (change.texts.is_some() || is_of_folder);
        };
        // Without the texts, a link may lead to a disk or a key.
        let is_readable = undo.keeps_content() || change.texts.is_some();
        if is_known_setting(service, path) {
            return is_readable
                || service.programs.contains(path)
                || self.is_whole_folder(one, path);
        } else if self.is_program(one) {
            return is_readable;
        }
        let Some(good) = &undo.good else { return false };
        if undo.keeps_content() {
            return good.kind == Kind::Folder
                || service.is_page(path)
                || self.is_read_only(service, undo);
        }
        let was_read =
            self.involved.iter().any(|now| self.history.read_at(change, &now.name).is_some());
        let mut orders = self.involved.iter().flat_map(|now| &now.orders);
        let is_deployed = change.author.is_none()
            && orders.any(|at| (change.at..change.at.plus(ONE_CHANGE_WITHIN)).contains(at));
        let is_named_root =
            service.roots.iter().any(|root| root.path == path) && !service.read.contains(path);
        let is_loaded = one.link >= Link::InLog
            || is_named_root
            || (was_read && (change.is_by_hand || is_deployed));
        let is_page = self.is_served(&change.subject) && change.is_by_hand;
        is_loaded
            && is_readable
            && (is_page || !service.only_accesses(path))
            && self.is_read_only(service, undo)
    }

    fn is_read_only(&self, service: &Service, undo: &Undo) -> bool {
        let mut states = undo.good.iter().chain(&undo.replaced);
        let mut users = service.users.clone();
        // The first process of a web server only starts its workers.
        if users.len() > 1 && self.is_served(&Subject::File(undo.path.clone())) {
            users.remove(&0);
        }
        !users.is_empty()
            && !states.any(|state| self.host.is_writable_by(&users, &undo.path, state))
    }
}

/// The latest change that the failure points to. A path in an error says more than a word.
fn named_change<'a>(suspects: &[&'a Ranked]) -> Vec<&'a Ranked> {
    let has_path = suspects.iter().any(|one| one.has_path);
    let named = Vec::from_iter(suspects.iter().copied().filter(|one| one.has_path == has_path));
    let latest = named.iter().map(|one| one.change.at).max().unwrap_or_default();
    named.into_iter().filter(|one| one.change.at.plus(ONE_CHANGE_WITHIN) >= latest).collect()
}

/// Its manager loads it, or it lies where settings belong.
fn is_known_setting(service: &Service, path: &str) -> bool {
    path.starts_with("/etc/")
        || service.programs.contains(path)
        || service.protected.iter().any(|root| root == path || is_below(path, root))
        || service.roots.iter().any(|root| root.role == Role::Environment && root.path == path)
}

fn is_written(
    history: &History,
    owner: Option<&Service>,
    subject: &Subject,
    time: [Timestamp; 2],
) -> bool {
    let is_open = owner.zip(subject.path()).is_some_and(|(it, path)| it.written.contains(path));
    is_open || history.versions_within(subject, time) > UNLOADED_VERSIONS_MAX
}

/// Whether the latest move of this checkout has made the change.
fn is_of_checkout(history: &History, undo: &Undo, change: &Change) -> bool {
    let folder = undo.path.strip_suffix("/.git").zip(change.subject.path());
    let moved_at = history.changed_at(&Subject::File(undo.path.clone()));
    folder.is_some_and(|(folder, path)| is_below(path, folder))
        && moved_at.is_some_and(|at| (change.at..=change.at.plus(ONE_CHANGE_WITHIN)).contains(&at))
}

/// A further file that would be loaded with this undo, although no one has asked for that.
pub fn other_edit(
    (history, services, host): (&History, &Services, &dyn Host),
    involved: &[ServiceNow],
    undo: &[Undo],
) -> Option<String> {
    involved.iter().find_map(|now| {
        let service = services.get(&now.name)?;
        let loads = |path: &str| !service.only_accesses(path);
        let is_restored = undo.iter().any(|one| match one.kind() {
            Some(Kind::Image) => one.path == now.name,
            Some(Kind::Package) => host.is_package_of(&one.path, service),
            _ => !one.keeps_content() && loads(&one.path),
        });
        let loaded_at = now.down_since.or(is_restored.then_some(now.loaded_at))?;
        let is_edit = |change: &Change| {
            let path = change.subject.path().unwrap_or_default();
            let is_data = !is_known_setting(service, path) && change.before.is_none();
            let since = service.loads().last().copied().unwrap_or_default();
            change.is_significant()
                && !change.keeps_content()
                && !is_data
                && !undo.iter().any(|one| is_of_checkout(history, one, change))
                && !service.written.contains(path)
                && (is_known_setting(service, path)
                    || !is_written(history, Some(service), &change.subject, [since, change.at]))
        };
        let is_other = |path: &str| loads(path) && undo.iter().all(|one| one.path != path);
        let own = history.subjects().filter(|subject| subject.path().is_some_and(is_other));
        let mut changes = own.filter_map(|subject| history.change_since(subject, loaded_at, host));
        changes.find(is_edit).map(|change| change.subject.to_string())
    })
}
