//! Decides what an undo takes back: one change, of settings or code only, that has caused the failure.
//!
//! `writers` tells them from data. A risk that a person can judge is named in the question. Any other leaves the file alone.

use crate::{
    change::{Change, Host},
    containers::Recreation,
    diagnosis::{Difference, Undo},
    history::History,
    installers::command_for,
    offer::{Offer, Risk},
    plan::{Obstacle, Plan, Planner},
    pointers::is_read_by_all,
    ranking::{Failure, ServiceNow},
    redaction::Privacy,
    service::{Services, is_below, is_quadlet_of},
    suspects::{Link, ONE_CHANGE_WITHIN, Ranked},
    version::{Kind, Subject},
    writers::{is_known_setting, is_written},
};
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WayBack {
    /// No change explains the failure.
    None,
    Offered(Offer),
    /// With the services that would be restarted. Only a package has further undos, for its siblings.
    Release(Vec<Undo>, Vec<String>, Box<Plan>),
    Containers(Box<Recreation>),
    /// With the advice for a person.
    ByHand(String),
    Left(String, Objection),
}

/// Why a file is left alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Objection {
    Data,
    /// Likewise, on a host without fanotify.
    UnknownWriter,
    /// It is no text, or has a key.
    NoCopy,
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
    /// Something else explains the failure as well.
    OtherCause,
    /// The firewall, the mounts, or packages that no failing service has.
    OfHost,
}

impl WayBack {
    pub(crate) fn listing(&self) -> Option<Difference> {
        match self {
            Self::Release(.., plan) => plan.listing(),
            Self::Containers(recreation) => recreation.plan.listing(),
            Self::None | Self::Offered(_) | Self::ByHand(_) | Self::Left(..) => None,
        }
    }

    /// A message that names a change always says why it offers no undo.
    pub(crate) fn with_reason(self, lead: Option<&Ranked>) -> Self {
        let Some(one) = lead.filter(|_| self == Self::None) else { return self };
        let is_file = one.change.subject.path().is_some();
        Self::Left(path_of(one), if is_file { Objection::OtherCause } else { Objection::OfHost })
    }

    /// The part that is tried alone, before the others.
    pub(crate) fn first(&self) -> Option<&String> {
        match self {
            Self::Offered(offer) => offer.first.as_ref(),
            Self::Containers(recreation) => recreation.first.as_ref(),
            Self::None | Self::Release(..) | Self::ByHand(_) | Self::Left(..) => None,
        }
    }

    pub(crate) fn has_risk(&self) -> bool {
        match self {
            Self::Offered(offer) => !offer.risks.is_empty(),
            Self::Containers(recreation) => !recreation.risks.is_empty(),
            Self::None | Self::Release(..) | Self::ByHand(_) | Self::Left(..) => false,
        }
    }

    pub(crate) fn undo(&self) -> Vec<Undo> {
        match self {
            Self::Offered(offer) => offer.all.clone(),
            Self::Containers(recreation) => recreation.all.clone(),
            Self::Release(all, ..) => all.clone(),
            Self::None | Self::ByHand(_) | Self::Left(..) => Vec::new(),
        }
    }
}

fn path_of(one: &Ranked) -> String {
    one.change.name()
}

fn installation_for(change: &Change) -> WayBack {
    command_for(change)
        .map_or_else(|| WayBack::Left(change.name(), Objection::Dependencies), WayBack::ByHand)
}

impl Failure<'_> {
    /// `ranked` has the strongest first. With `leads`, the failure points to each of them.
    pub(crate) fn way_back(&self, ranked: &[Ranked], leads: bool, planner: Planner<'_>) -> WayBack {
        let is_suspect = |one: &&Ranked| {
            one.link >= Link::Near && !one.has_worked && one.change.began_at <= self.failed_at
        };
        let nearby = Vec::from_iter(ranked.iter().filter(is_suspect));
        // The kernel doesn't report that a service misses a file. So time alone counts if nothing was loaded.
        let weakest = nearby.iter().map(|one| one.link.min(Link::Loaded)).max();
        let suspects = Vec::from_iter(nearby.iter().copied().filter(|it| Some(it.link) >= weakest));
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
        let way_back = match chosen {
            Ok(chosen) if chosen.iter().all(|one| one.change.subject.path().is_some()) => {
                self.way_back_of_files(&chosen, !leads, planner)
            }
            Ok(_) => WayBack::None,
            Err(left) => left,
        };
        let is_left = matches!(way_back, WayBack::Left(..));
        is_left.then(|| self.way_back_of_rename(&nearby, planner)).flatten().unwrap_or(way_back)
    }

    fn way_back_of_rename(&self, suspects: &[&Ranked], planner: Planner<'_>) -> Option<WayBack> {
        let (one, undo) = self.only_rename(suspects)?;
        let may_revoke = one.parts.iter().chain([&one.change]).any(|it| {
            it.privacy == Privacy::Secret || it.is_of_secrets(self.host) || it.lists_logins()
        });
        if is_read_by_all(&undo.path) || (may_revoke && one.link < Link::InLog) {
            return None;
        }
        let offer = Offer::of_rename(undo, may_revoke);
        Some(self.unless_declined(path_of(one), offer, planner))
    }

    fn unless_declined(&self, path: String, offer: Offer, planner: Planner<'_>) -> WayBack {
        match other_edit((self.history, self.services, self.host), self.involved, &offer.all) {
            Some(other) => WayBack::Left(path, Objection::OtherEdit(other)),
            None if !offer.fits_a_message() => WayBack::Left(path, Objection::TooMany),
            None => match planner(&offer.all) {
                Ok(_) => WayBack::Offered(offer),
                Err(why) => WayBack::Left(path, Objection::Declined(why)),
            },
        }
    }

    /// With `may_try`, no error tells which of them is wrong.
    fn way_back_of_files(
        &self,
        chosen: &[&Ranked],
        may_try: bool,
        planner: Planner<'_>,
    ) -> WayBack {
        let Some(first) = chosen.first().map(|one| path_of(one)) else { return WayBack::None };
        let mut risks = BTreeSet::new();
        for one in chosen {
            match self.objection(one) {
                None => {}
                Some(objection)
                    if (chosen.len() == 1 || self.is_one_removal(chosen))
                        && self.is_for_a_person(one, &objection) =>
                {
                    risks.insert(
                        if objection == Objection::Removal || one.change.after.is_none() {
                            Risk::Revoked
                        } else {
                            Risk::Keys
                        },
                    );
                }
                Some(Objection::Dependencies) => return installation_for(&one.change),
                Some(Objection::Data) if one.change.lacks_copy(self.host) => {
                    let was_read =
                        one.change.files[0].as_ref().is_some_and(|it| !it.content.is_empty());
                    return WayBack::Left(
                        path_of(one),
                        if was_read { Objection::NoCopy } else { Objection::NotRecorded },
                    );
                }
                Some(Objection::Data) if self.history.lacks_fanotify => {
                    return WayBack::Left(path_of(one), Objection::UnknownWriter);
                }
                Some(objection) => return WayBack::Left(path_of(one), objection),
            }
            if one.change.author.is_none() && self.is_only_likely_code(one) {
                risks.insert(Risk::UnknownWriter);
            }
        }
        let changes = chosen.iter().flat_map(|one| one.parts.iter().chain([&one.change]));
        let mut offer = Offer::of(changes, risks, self.host);
        if may_try
            && chosen.len() > 1
            && !self.is_one_removal(chosen)
            && chosen.iter().all(|one| self.stands_alone(one))
        {
            offer.first = chosen
                .iter()
                .max_by_key(|one| one.change.at)
                .map(|one| one.change.subject.to_string());
        }
        self.unless_declined(first, offer, planner)
    }

    /// Whether a question about this change alone may name the risk instead.
    fn is_for_a_person(&self, one: &Ranked, objection: &Objection) -> bool {
        let mut all = one.parts.iter().chain([&one.change]);
        if *objection == Objection::Removal {
            return !all.any(|it| it.after.is_none() && it.lists_logins());
        }
        let Some(undo) = one.change.undo().filter(|_| *objection == Objection::Credentials) else {
            return false;
        };
        // No one replaces a password by removing all the settings around it.
        let is_setting =
            |it: &Change| it.texts.is_some() && !it.is_of_secrets(self.host) && !it.lists_logins();
        let is_whole_folder = undo.replaced.is_none()
            && one.parts.iter().any(is_setting)
            && !self.may_be_data(one, &undo);
        !is_read_by_all(&undo.path)
            && (is_whole_folder || (one.link >= Link::InLog && undo.is_of_same_file()))
    }

    /// Whether one command has removed these settings, as when it disables a module.
    fn is_one_removal(&self, all: &[&Ranked]) -> bool {
        let is_with = |one: &Ranked, other: &Ranked| {
            one.change.author == other.change.author
                && other.change.at.since(one.change.at) <= ONE_CHANGE_WITHIN
        };
        all.iter().all(|one| {
            one.change.after.is_none()
                && self.stands_alone(one)
                && matches!(self.objection(one), None | Some(Objection::Removal))
                && all.iter().all(|other| is_with(one, other))
        })
    }

    /// Whether it can go back with or without other changes, and surely holds no data.
    fn stands_alone(&self, one: &Ranked) -> bool {
        let is_single = |undo: Undo| {
            let is_setting = self.owner(one).is_some_and(|it| is_known_setting(it, &undo.path));
            !undo.is_recursive() && (is_setting || undo.is_of_same_file() || self.is_program(one))
        };
        one.parts.is_empty() && one.change.undo().is_some_and(is_single)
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
            ) && !self.is_only_likely_code(one)
        };
        let is_likely = |one: &&Ranked| self.is_only_likely_code(one);
        let best =
            all.iter().copied().find(is_setting).or_else(|| all.iter().copied().find(is_likely));
        let Some(only) = best.or(all.first().copied()) else { return Ok(Vec::new()) };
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
            change.author.is_some()
                && change.author == only.change.author
                && change.began_at.plus(ONE_CHANGE_WITHIN) >= only.change.at
                && (self.is_program(other) || is_likely(other))
        };
        let rivals = all.iter().copied().filter(|one| best.is_some() && is_rival(one));
        let group = Vec::from_iter([only].into_iter().chain(rivals));
        let Some(rival) = group.get(1).map(|one| path_of(one)) else { return Ok(group) };
        if group.iter().all(is_copied_with_it) {
            Ok(all.iter().copied().filter(is_copied_with_it).collect())
        } else if self.is_one_removal(&group)
            || group.iter().all(|one| self.stands_alone(one) && self.objection(one).is_none())
        {
            Ok(group)
        } else {
            Err(WayBack::Left(path_of(only), Objection::Rival(rival)))
        }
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
        } else if self.may_be_data(one, &undo) {
            Some(Objection::Data)
        } else if parts.clone().any(has_credentials) {
            Some(Objection::Credentials)
        } else if change.is_loss()
            && !is_named
            && !(self.is_program(one)
                && change.after.is_some()
                && change.privacy != Privacy::Environment)
        {
            Some(Objection::Removal)
        } else {
            parts
                .any(|it| it.undo().is_none_or(|it| !self.host.can_undo(&it)))
                .then_some(Objection::CannotBeKept)
        }
    }
}

/// The latest change that the failure points to. A path in an error says more than a word.
fn named_change<'a>(suspects: &[&'a Ranked]) -> Vec<&'a Ranked> {
    let has_path = suspects.iter().any(|one| one.has_path);
    let named = Vec::from_iter(suspects.iter().copied().filter(|one| one.has_path == has_path));
    let latest = named.iter().map(|one| one.change.at).max().unwrap_or_default();
    named.into_iter().filter(|one| one.change.at.plus(ONE_CHANGE_WITHIN) >= latest).collect()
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
        let loads = |path: &str| !service.only_accesses(path) || is_quadlet_of(path, &now.name);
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
        let is_other =
            |path: &str| loads(path) && undo.iter().all(|one| one.path != path && !one.moves(path));
        let own = history.subjects().filter(|subject| subject.path().is_some_and(is_other));
        let mut changes = own.filter_map(|subject| history.change_since(subject, loaded_at, host));
        changes.find(is_edit).map(|change| change.subject.to_string())
    })
}
