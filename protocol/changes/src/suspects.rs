//! Finds the changes that may have caused a failure. Time is the first evidence.
//!
//! A change is a suspect if a service has loaded it between its last pass and the failure. Of several loads, the last
//! one counts. Errors only choose among such changes, or point to one whose load is not known.

use crate::{
    change::Change,
    history::FILES_COMPARED_MAX,
    owners::RECURSION_TAKES,
    pointers::{Naming, is_read_by_all},
    ranked::{Link, Origin, Ranked},
    ranking::Failure,
    record::ServiceNow,
    service::{Service, is_below},
    touch::{Author, Touch},
    version::{Kind, State, Subject},
};
use protocol_types::time::Timestamp;
use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

/// How old a change can be with which the service has worked: if an error names it, and if none does.
const NAMED_WITHIN: Duration = Duration::from_secs(7 * 86_400);
pub(crate) const UNNAMED_WITHIN: Duration = Duration::from_secs(600);

/// One command or one save of an editor changes its files within this time.
pub(crate) const ONE_CHANGE_WITHIN: Duration = Duration::from_secs(3);

/// A script restarts a service within this time after its change.
pub(crate) const RESTARTS_WITHIN: Duration = Duration::from_secs(10);

/// A package writes its files within this time before its installation ends.
pub(crate) const INSTALLS_WITHIN: Duration = Duration::from_secs(120);

/// A cache can serve the earlier page for a while, so the last pass can follow the fault.
const PAGES_FAIL_WITHIN: Duration = Duration::from_secs(15);

/// A service that has run for this long was able to start.
const STARTED_AFTER: Duration = Duration::from_secs(4);

pub fn earlier(at: Timestamp, by: Duration) -> Timestamp {
    let by = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
    Timestamp::from_millis(at.millis().saturating_sub(by))
}

/// Whether this update has written the file. Its settings may also have been edited shortly before.
fn has_installed(update: &Change, packaged: &BTreeSet<String>, file: &Change) -> bool {
    let path = file.subject.path().unwrap_or_default();
    let takes = if path.starts_with("/etc/") { RESTARTS_WITHIN } else { INSTALLS_WITHIN };
    update.subject == Subject::Packages
        && packaged.contains(path)
        && (earlier(update.began_at, takes)..=update.at).contains(&file.at)
}

impl ServiceNow {
    /// For a service that is down, the latest start after which it has run until someone restarted it.
    fn last_good_start(&self, failed_at: Timestamp) -> Option<Timestamp> {
        self.down_since?;
        self.orders.iter().rev().filter(|order| **order <= failed_at).find_map(|order| {
            let start = self.starts.iter().rfind(|start| *start < order)?;
            (start.plus(STARTED_AFTER) <= *order).then_some(*start)
        })
    }
}

impl Failure<'_> {
    /// Strongest first.
    pub(crate) fn ranked(&self, focus: Option<usize>) -> Vec<Ranked> {
        let recorded = self.changed_subjects().filter_map(|subject| self.of_subject(subject));
        let touched =
            self.history.unrecorded_changes(earlier(self.passed_at, UNNAMED_WITHIN), self.host);
        let touched = touched.into_iter().map(|change| {
            let has_worked = change.at <= self.good_at(&change.subject);
            (change, has_worked)
        });
        let all = recorded
            .chain(touched)
            .filter_map(|(change, has_worked)| self.rank(change, has_worked));
        let mut all = self.with_sources(self.joined(all.collect()));
        // A mount hides files, and changes none.
        let mounts = all.iter().flat_map(|one| one.change.mount_points());
        let mounts: Vec<String> = mounts.map(str::to_owned).collect();
        all.retain(|one| {
            let path = one.change.subject.path().unwrap_or_default();
            let is_hidden = mounts.iter().any(|point| path == point || is_below(path, point));
            !is_hidden && (one.link == Link::InError || self.can_explain(one, focus))
        });
        let suspects =
            all.iter().filter(|one| one.link > Link::Unproven && !self.record().is_new_data(one));
        let latest = suspects.map(|one| one.change.at).filter(|at| *at <= self.failed_at).max();
        all.retain(|one| {
            let next_work = self.loaded_at(one).map(|load| load.plus(ONE_CHANGE_WITHIN));
            one.link == Link::InError || next_work.is_none_or(|at| Some(at) > latest)
        });
        all.sort_by_cached_key(|one| {
            let is_whole = self.record().is_release(one) || one.change.subject.path().is_none();
            let last_work = latest.is_some_and(|at| one.change.at.plus(ONE_CHANGE_WITHIN) >= at);
            Reverse((
                one.link,
                !one.has_worked,
                one.has_path,
                !self.record().is_new_data(one),
                is_whole && last_work,
                one.change.at,
            ))
        });
        all
    }

    /// A deploy can change hundreds of files. Only the latest ones are compared, and those that a log names.
    fn changed_subjects(&self) -> impl Iterator<Item = &Subject> {
        let mut all = Vec::from_iter(
            self.history.subjects().filter_map(|it| Some((self.history.changed_at(it)?, it))),
        );
        all.sort_by_key(|(at, _)| Reverse(*at));
        let mut others = 0;
        all.into_iter().map(|(_, subject)| subject).filter(move |subject| {
            let Some(path) = subject.path().filter(|it| !it.starts_with("/etc/")) else {
                return true;
            };
            let name = path.rsplit('/').next().unwrap_or(path);
            let stands_out = self.history.current(subject).is_some_and(|it| it.kind != Kind::File)
                || self
                    .record()
                    .known()
                    .any(|(_, it)| it.roots.iter().any(|root| root.path == path))
                || self.involved.iter().flat_map(|it| &it.lines).any(|line| line.contains(name));
            others += usize::from(!stands_out && self.owner_of(subject).is_some());
            stands_out || others <= FILES_COMPARED_MAX
        })
    }

    /// A proxy doesn't make its backend fail. But a quiet backend can break its client, and a client can be refused.
    fn can_explain(&self, one: &Ranked, focus: Option<usize>) -> bool {
        let Some(focus) = focus else { return true };
        let Some(place) = one.owner else { return one.link == Link::Near };
        let is_up = self.involved[focus].down_since.is_none();
        let is_served = self.record().is_served(&one.change.subject);
        let failing = self.services.get(&self.involved[focus].name).into_iter();
        let mut bases = failing.flat_map(|it| it.manager.iter().chain(&it.network_of));
        place >= focus
            || bases.any(|it| *it == self.involved[place].name)
            || (is_up && (is_served || self.involved[place].quote.is_some()))
    }

    /// When its service has first loaded it, if that is known.
    fn loaded_at(&self, one: &Ranked) -> Option<Timestamp> {
        let (change, now, service) =
            (&one.change, &self.involved[one.owner?], self.record().owner(one)?);
        let is_live = self.record().is_served(&change.subject)
            || matches!(change.subject, Subject::Container(_));
        let loads = now.starts.iter().chain(&now.orders).chain(service.loads()).copied();
        let loads = loads
            .chain(self.history.read_at(change, &now.name))
            .chain(is_live.then_some(change.at));
        loads
            .chain(now.down_since.is_none().then_some(now.loaded_at))
            .filter(|at| *at >= change.at)
            .min()
    }

    /// Puts the files of a release, a package, a removed folder or a `chown -R` into one change. Leaves out the new name of a renamed file.
    fn joined(&self, mut all: Vec<Ranked>) -> Vec<Ranked> {
        let gone = all.iter().filter(|one| one.change.may_hide() && !one.change.keeps_content());
        let gone = Vec::from_iter(gone.filter_map(|one| one.change.before.clone()));
        all.retain(|Ranked { change, has_path, .. }| {
            let is_renamed = gone
                .iter()
                .any(|old| Some(&old.content) == change.after.as_ref().map(|it| &it.content));
            *has_path || change.before.is_some() || !is_renamed
        });
        let is_whole =
            |one: &Ranked| self.record().is_release(one) || one.change.subject == Subject::Packages;
        all.sort_by_key(|one| Reverse((is_whole(one), one.link)));
        let update = all.iter().find(|it| it.change.subject == Subject::Packages && !it.has_worked);
        let package = update.and_then(|it| self.package_in(&it.change));
        let packaged = package.iter().flat_map(|(_, name)| self.host.files_of(name));
        let packaged = BTreeSet::from_iter(packaged);
        let mut joined: Vec<Ranked> = Vec::new();
        for mut one in all {
            let is_known = |it: &Ranked| {
                let paths = one.change.subject.path().zip(it.change.subject.path());
                it.change.subject == one.change.subject
                    || it.change.has_given_away(&one.change)
                    || (!it.parts.is_empty()
                        && paths.is_some_and(|(path, top)| is_below(path, top)))
            };
            let has_brought = |it: &&mut Ranked| {
                self.has_brought(it, &one.change)
                    || has_installed(&it.change, &packaged, &one.change)
            };
            if let Some(release) = joined.iter_mut().find(has_brought) {
                if release.change.subject == Subject::Packages {
                    (release.owner, release.word) = package.clone().unzip();
                }
                release.link = release.link.max(one.link);
                release.has_path |= one.has_path;
                release.parts.push(one.change);
            } else if !joined.iter().any(is_known) {
                let since = earlier(one.change.at, RECURSION_TAKES);
                if let Some(mut parts) = self.history.removed_with(&one.change, self.host) {
                    (one.change, one.parts) = (parts.remove(0), parts);
                } else if let Some(top) =
                    self.history.given_away_with(&one.change, since, (self.host, self.relations))
                {
                    one.change = top;
                }
                joined.push(one);
            }
        }
        joined
    }

    fn has_brought(&self, release: &Ranked, file: &Change) -> bool {
        let (at, path) = (release.change.at, file.subject.path().unwrap_or_default());
        // Git writes the files first, and the branch last.
        let is_in_time = release.change.checkout().is_none()
            || release.change.began_at <= file.at.plus(ONE_CHANGE_WITHIN);
        self.record().is_release(release)
            && !release.has_worked
            && file.at
                <= at.plus(if file.kinds()[1] == Some(Kind::Dependencies) {
                    UNNAMED_WITHIN
                } else {
                    Duration::from_millis(200)
                })
            && is_in_time
            && release.change.release_folders().is_some_and(|[_, new]| is_below(path, &new))
    }

    /// One that loads it comes before one that only uses it.
    fn owner_of(&self, subject: &Subject) -> Option<(usize, &Service)> {
        let owns = |(place, service): &(usize, &Service)| {
            let name = &self.involved[*place].name;
            match subject {
                Subject::File(path) => {
                    let has_read = self
                        .history
                        .touches
                        .get(path)
                        .is_some_and(|it| it.read_by.contains_key(name));
                    service.role_of(path).is_some() || has_read
                }
                Subject::Container(container) => service.is_container && name == container,
                Subject::Firewall | Subject::Mounts | Subject::Packages => false,
            }
        };
        let (focus, path) = (self.focus(), subject.path().unwrap_or_default());
        self.record().known().filter(owns).max_by_key(|(place, it)| {
            (Some(*place) == focus, !it.only_accesses(path), self.involved[*place].loaded_at)
        })
    }

    /// The time of the version with which the service has last worked.
    pub(crate) fn good_at(&self, subject: &Subject) -> Timestamp {
        let proven_at = self.proven_at(subject);
        self.cured_at(subject, proven_at).map_or(proven_at, |at| at.max(proven_at))
    }

    /// When the version came that has ended the outage before, if it has replaced that of this time.
    ///
    /// A load only counts after a while. So right after a cure, the latest one that counts is that of the earlier fault.
    fn cured_at(&self, subject: &Subject, after: Timestamp) -> Option<Timestamp> {
        let [began, ended] = self.last_outage?;
        let ended = ended.min(self.passed_at);
        let is_loaded = |at: Timestamp| {
            self.owner_of(subject).is_none_or(|(place, service)| {
                let now = &self.involved[place];
                let mut loads = now.starts.iter().chain(&now.orders).chain(service.loads());
                subject.path().is_none_or(|path| service.only_accesses(path))
                    || loads.any(|load| (at..=ended).contains(load))
            })
        };
        let (all, place) = self.history.versions_at(subject, after);
        let is_cure = |place: &usize| {
            let one = &all[*place];
            // Not each reload is known, such as `nginx -s reload`.
            let is_return =
                *place > 1 && State::is_same(all[place - 2].state.as_ref(), one.state.as_ref());
            one.since <= ended
                && (one.author.as_ref().is_some_and(Author::is_hearten)
                    || (one.since >= began && (is_return || is_loaded(one.since))))
        };
        (place + 1..all.len()).take_while(is_cure).last().map(|place| all[place].since)
    }

    /// The latest time whose version has surely been in use while the check has passed.
    fn proven_at(&self, subject: &Subject) -> Timestamp {
        let (path, recently) =
            (subject.path().unwrap_or_default(), earlier(self.passed_at, PAGES_FAIL_WITHIN));
        let Some((place, service)) = self.owner_of(subject) else {
            return Self::began_at(self.passed_at);
        };
        let now = &self.involved[place];
        let loads = subject.path().is_none() || !service.only_accesses(path);
        let usual = match service.good_load(self.passed_at) {
            _ if self.record().is_served(subject) && !loads => recently,
            Some(load) if loads => load,
            Some(_) | None => Self::began_at(self.passed_at),
        };
        // A server may only read a page for its first visitor, long after its start.
        let is_untried = |touch: &&Touch| {
            let read = touch.read_by.get(&now.name).filter(|_| now.down_since.is_none());
            read.is_some_and(|at| {
                (recently..=self.failed_at).contains(at) && now.loaded_at.plus(STARTED_AFTER) < *at
            })
        };
        if let Some(touch) = self.history.touches.get(path).filter(is_untried) {
            return usual.min(earlier(touch.at, ONE_CHANGE_WITHIN));
        }
        // A service can read a file and reject it, so that only counts while it keeps running.
        let read = self.history.touches.get(path).and_then(|touch| touch.read_by.get(&now.name));
        let read =
            read.copied().filter(|at| *at < Self::began_at(self.passed_at) && now.loaded_at < *at);
        [Some(usual), read, now.last_good_start(self.failed_at)]
            .into_iter()
            .flatten()
            .max()
            .unwrap_or(usual)
    }

    /// Its change since the service has worked, or else its latest one. Also returns whether it is the latter.
    fn of_subject(&self, subject: &Subject) -> Option<(Change, bool)> {
        let is_recent = self.failed_at.since(self.history.changed_at(subject)?) < NAMED_WITHIN;
        if !is_recent && self.owner_of(subject).is_none() {
            return None;
        }
        let since_good = self.history.change_since(subject, self.good_at(subject), self.host);
        let latest = || self.history.latest_change(subject, self.host).filter(|_| is_recent);
        since_good.map(|change| (change, false)).or_else(|| Some((latest()?, true)))
    }

    fn rank(&self, change: Change, mut has_worked: bool) -> Option<Ranked> {
        let owner = self.owner_of(&change.subject).filter(|_| change.is_significant());
        let (mut place, service) = owner.unzip();
        let path = change.subject.path().unwrap_or_default();
        // A service creates files for its own state, and names them at its next start.
        let is_own_state = service.is_some_and(|it| {
            (it.only_accesses(path) && change.before.is_none()) || it.written.contains(path)
        });
        let named = change.is_significant().then(|| self.named(&change, service, has_worked))?;
        let is_weak = is_own_state || change.unrecorded.is_some();
        let naming = match (
            named.filter(|it| !is_weak || it.link == Link::InError),
            self.package_in(&change),
        ) {
            (Some(naming), _) => naming,
            (None, Some((owner, name))) => {
                let now = &self.involved[owner];
                let good = self.services.get(&now.name).and_then(|it| it.good_load(self.passed_at));
                has_worked = good.max(now.last_good_start(self.failed_at)) >= Some(change.at)
                    || (has_worked && good.is_none());
                place = Some(owner);
                // A package restarts its service before its installation ends.
                let is_loaded = now.loaded_at.plus(RESTARTS_WITHIN) >= change.at && !has_worked;
                Naming {
                    link: if is_loaded { Link::Loaded } else { Link::Unproven },
                    has_path: false,
                    word: Some(name),
                }
            }
            (None, None) => Naming {
                link: self.link_by_time(&change, owner, has_worked)?,
                has_path: false,
                word: None,
            },
        };
        let Naming { mut link, has_path, word } = naming;
        if link < Link::InError && owner.is_some_and(|it| self.has_rejected(it, &change)) {
            link = Link::Unproven;
        }
        let counts = link > Link::Unproven || self.failed_at.since(change.at) < UNNAMED_WITHIN;
        counts.then_some(Ranked {
            change,
            parts: Vec::new(),
            owner: place,
            link,
            word,
            has_path,
            has_worked,
            origin: Origin::Failure,
        })
    }

    /// Whether the service has refused to load it, and has logged another error since.
    fn has_rejected(&self, (place, service): (usize, &Service), change: &Change) -> bool {
        let now = &self.involved[place];
        let is_setting = change.subject.path().is_some_and(|it| !service.only_accesses(it))
            && !self.record().is_served(&change.subject);
        let tries = now.starts.iter().chain(&now.orders).filter(|at| **at >= change.at).count();
        now.has_rejected_reload && now.quote.is_some() && is_setting && tries <= 1
    }

    fn link_by_time(
        &self,
        change: &Change,
        owner: Option<(usize, &Service)>,
        has_worked: bool,
    ) -> Option<Link> {
        let path = change.subject.path().unwrap_or_default();
        if change.is_of_other_site(self.sites, self.summary)
            || self.is_page_of_other_site(path)
            || (is_read_by_all(path) && !change.may_hide())
        {
            return None;
        }
        let near = (!has_worked && self.is_near(change)).then_some(Link::Near);
        let Some((place, service)) = owner else { return near };
        let now = &self.involved[place];
        let was_read = self.history.read_at(change, &now.name).is_some();
        let is_code = change.unrecorded.is_none()
            && (change.texts.is_some() || change.kinds()[0].is_some_and(|it| it != Kind::File));
        // Logs, locks and uploads come and go.
        let is_loaded = if change.unrecorded.is_some() {
            return if was_read && !has_worked && change.before.is_some() && change.author.is_some()
            {
                Some(Link::Loaded)
            } else {
                near
            };
        } else if change.keeps_content() {
            true
        } else if service.written.contains(path) && change.author.is_none() {
            return near;
        } else if self.record().is_served(&change.subject) && is_code {
            true
        } else if change.subject.path().is_some() && service.only_accesses(path) {
            return near;
        } else {
            was_read || now.loaded_at.plus(Duration::from_millis(50)) >= change.at || near.is_some()
        };
        let is_in_time = !has_worked && change.began_at <= self.failed_at.plus(ONE_CHANGE_WITHIN);
        Some(if is_loaded && is_in_time { Link::Loaded } else { Link::Unproven })
    }

    /// Whether it has hidden a file right before a restart, or in a folder of a service right before its failure.
    fn is_near(&self, change: &Change) -> bool {
        let path = change.subject.path().unwrap_or_default();
        let folder = path.rsplit_once('/').unwrap_or_default().0;
        let is_needed = |(place, service): (usize, &Service)| {
            let now = &self.involved[place];
            let good = service.good_load(self.passed_at).max(now.last_good_start(self.failed_at));
            let follows =
                |order: &Timestamp| (change.at..change.at.plus(RESTARTS_WITHIN)).contains(order);
            let is_inside =
                service.role_of(path).is_some() || service.surroundings.contains(folder);
            (good < Some(change.at) && now.orders.iter().any(follows))
                || (is_inside && change.at.plus(RESTARTS_WITHIN) >= self.passed_at)
        };
        let is_log =
            self.services.values().flat_map(|it| &it.logs).any(|log| path.starts_with(log));
        change.may_hide()
            && !is_log
            && change.at <= self.failed_at
            && self.record().known().any(is_needed)
    }

    /// Whether only the files of other sites name the root of this page.
    fn is_page_of_other_site(&self, path: &str) -> bool {
        let is_other = |file: &String| {
            let text = self
                .history
                .current(&Subject::File(file.clone()))
                .and_then(|it| self.host.text(&it.content));
            text.is_some_and(|text| {
                crate::naming::is_of_other_site(&[text], self.sites, self.summary)
            })
        };
        let mut files =
            self.record().known().filter_map(|(_, it)| it.named_in.get(it.served_root(path)?));
        files.any(|files| files.iter().all(is_other))
    }

    /// The service whose package has changed, and the name of that package.
    pub(crate) fn package_in(&self, change: &Change) -> Option<(usize, String)> {
        let find = |is_its: &dyn Fn(&ServiceNow, &str) -> bool| {
            self.involved.iter().enumerate().rev().find_map(|(place, now)| {
                Some((place, change.packages().find(|name| is_its(now, name))?.to_owned()))
            })
        };
        let by_files = find(&|now, name| {
            self.services.get(&now.name).is_some_and(|it| self.host.is_package_of(name, it))
        });
        // The files of a removed package are not known any more.
        by_files.or_else(|| {
            find(&|now, name| {
                let stem =
                    now.name.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
                stem.len() > 2 && name.starts_with(stem) && !now.name.contains('/')
            })
        })
    }
}
