//! Changes of owners and modes. They go back also for data, because no content is lost.

use crate::{
    change::{Change, Host, Relations},
    diagnosis::Undo,
    history::History,
    service::is_below,
    version::{Kind, State, Subject},
};
use protocol_types::time::Timestamp;
use std::{collections::BTreeMap, time::Duration};

/// `chown -R` changes a folder and its entries within this time.
pub const RECURSION_TAKES: Duration = Duration::from_secs(60);

/// The user and the group.
type Owner = (u32, u32);

const fn owner_of(state: &State) -> Owner {
    (state.uid, state.gid)
}

pub fn is_of_same_file(undo: &Undo) -> bool {
    undo.is_of_same_file()
}

pub fn is_recursive(undo: &Undo) -> bool {
    undo.is_recursive()
}

impl Undo {
    /// Whether it only changes the access to one file or folder, which no other one has replaced.
    pub(crate) fn is_of_same_file(&self) -> bool {
        let is_same = |(good, replaced): (&State, &State)| {
            good.inode == replaced.inode && matches!(good.kind, Kind::File | Kind::Folder)
        };
        self.keeps_content() && self.good.as_ref().zip(self.replaced.as_ref()).is_some_and(is_same)
    }

    /// Whether the entries of its folder get their owner back too.
    pub(crate) fn is_recursive(&self) -> bool {
        self.good.as_ref().is_some_and(|it| it.with_entries)
    }

    /// The users and groups that gain access, such as `the user anna`.
    pub(crate) fn who_gains_access(&self, host: &dyn Host) -> Vec<String> {
        let entries = if self.is_recursive() { host.entries_given_back(self) } else { Vec::new() };
        entries.iter().chain([self]).flat_map(|it| it.who_gains_access_to_its_path(host)).collect()
    }

    fn who_gains_access_to_its_path(&self, host: &dyn Host) -> Vec<String> {
        let both = self.good.as_ref().zip(self.replaced.as_ref());
        let Some((good, now)) = both.filter(|(a, b)| a.kind == b.kind && a.kind != Kind::Link)
        else {
            return Vec::new();
        };
        let (gained, owner) = (good.mode & !now.mode, host.owner(good));
        let (user, group) = owner.split_once(':').unwrap_or((&owner, &owner));
        if gained & 0o007 != 0 {
            return vec!["every user".to_owned()];
        }
        let has_user = good.uid != 0 && (good.uid != now.uid || gained & 0o700 != 0);
        let has_group = good.gid != 0
            && (gained & 0o070 != 0 || (good.gid != now.gid && good.mode & 0o070 != 0));
        let has_acl = good.attributes.iter().flatten().any(|(name, _)| name.contains("_acl_"))
            && !good.has_attributes_of(now);
        let all = [
            has_user.then(|| format!("the user {user}")),
            has_group.then(|| format!("the group {group}")),
            has_acl.then(|| "the users in its ACL".to_owned()),
        ];
        all.into_iter().flatten().collect()
    }
}

impl Change {
    /// Its own undo, and those of its exceptions.
    pub(crate) fn undos(&self) -> impl Iterator<Item = Undo> {
        self.undo().into_iter().chain(self.exceptions.iter().cloned())
    }

    /// Whether its undo also takes back the `other` change.
    pub(crate) fn has_given_away(&self, other: &Self) -> bool {
        let paths = other.subject.path().zip(self.subject.path());
        self.before.as_ref().is_some_and(|it| it.with_entries)
            && other.keeps_content()
            && paths.is_some_and(|(path, top)| path == top || is_below(path, top))
    }
}

impl History {
    /// The owners that this inode has had at this path, oldest first.
    pub fn owners_of(&self, path: &str, inode: u64) -> Vec<Owner> {
        let subject = Subject::File(path.to_owned());
        self.states(&subject).filter(|it| it.inode == inode).map(owner_of).collect()
    }

    /// The change of the highest folder that one `chown -R` has given away together with this path, after this time.
    pub(crate) fn given_away_with(
        &self,
        change: &Change,
        since: Timestamp,
        (host, relations): (&dyn Host, &dyn Relations),
    ) -> Option<Change> {
        let path = change.subject.path().filter(|_| change.keeps_content())?;
        let now = change.after.as_ref()?;
        let is_top = |it: &Change| {
            let has_new_owner = it.before.as_ref().zip(it.after.as_ref()).is_some_and(|(a, b)| {
                a.kind == Kind::Folder
                    && owner_of(a) != owner_of(b)
                    && (b.uid == now.uid || b.gid == now.gid)
            });
            has_new_owner
                && it.at <= change.at.plus(RECURSION_TAKES)
                && it
                    .undo()
                    .is_some_and(|it| it.is_of_same_file() && relations.has_given_entries_away(&it))
        };
        let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
        let folders = ends.map(|end| Subject::File(path[..end].to_owned()));
        let mut top = folders.filter_map(|it| self.change_since(&it, since, host)).find(is_top)?;
        top.exceptions = self.exceptions_in(&top, since, host)?;
        top.before.iter_mut().chain(&mut top.after).for_each(|it| it.with_entries = true);
        Some(top)
    }

    /// An entry that the command has not changed is an exception too, so that it keeps its owner.
    fn exceptions_in(&self, top: &Change, since: Timestamp, host: &dyn Host) -> Option<Vec<Undo>> {
        let folder = top.subject.path()?;
        let mut owners = BTreeMap::from([(folder, owner_of(top.before.as_ref()?))]);
        let mut all = Vec::new();
        // A folder comes before its entries.
        for subject in self.subjects() {
            let path = subject.path().filter(|it| is_below(it, folder));
            let now =
                self.current(subject).filter(|it| matches!(it.kind, Kind::File | Kind::Folder));
            let Some((path, now)) = path.zip(now) else { continue };
            let was =
                self.change_since(subject, since, host).map_or(Some(now.clone()), |it| it.before);
            let Some(was) = was else { continue };
            let mut above =
                path.rmatch_indices('/').filter_map(|(end, _)| owners.get(&path[..end]));
            let mode = if was.has_content_of(now) { was.mode } else { now.mode };
            if above.next() != Some(&owner_of(&was)) || mode != now.mode {
                let replaced = State { with_entries: now.kind == Kind::Folder, ..now.clone() };
                let good = State { uid: was.uid, gid: was.gid, mode, ..replaced.clone() };
                all.push(Undo {
                    path: path.to_owned(),
                    good: Some(good),
                    replaced: Some(replaced),
                });
                owners.insert(path, owner_of(&was));
            }
        }
        Some(all)
    }
}
