//! The owner of each inode in the folders of services, so that the undo of a `chown -R` guesses none.
//!
//! Uploads are too many for the history. But their inodes mostly follow each other, so a list of ranges is short.

use protocol::types::time::Timestamp;
use protocol_changes::{RECURSION_TAKES, State};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, path::Path, time::Duration};

const RANGES_MAX: usize = 20_000;
const VERSIONS_MAX: usize = 5;
const KEPT_FOR: Duration = Duration::from_secs(30 * 86_400);

/// The times of inodes come from a clock that is behind by less than this.
const CLOCK_LAG: Duration = Duration::from_millis(20);

/// The user and the group.
pub(crate) type Owner = (u32, u32);

#[derive(Debug, Clone, Copy)]
pub(crate) struct OwnedInode {
    pub(crate) inode: u64,
    /// A new file can get the inode of a removed one.
    pub(crate) created_at: Timestamp,
    pub(crate) owner: Owner,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct OwnerList {
    /// The beginning of the first and of the latest search that has found these owners.
    since: Timestamp,
    searched_at: Timestamp,
    /// The first and the last inode, in ascending order.
    ranges: Vec<(u64, u64, Owner)>,
}

/// By the folder, oldest first. A new version begins when an inode has got another owner.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct OwnerLists(BTreeMap<String, Vec<OwnerList>>);

/// How a search has changed the lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum OwnerNews {
    #[default]
    None,
    Entries,
    Version,
}

impl OwnerList {
    fn of(mut all: Vec<OwnedInode>, at: Timestamp) -> Self {
        all.sort_unstable_by_key(|it| it.inode);
        let mut ranges: Vec<(u64, u64, Owner)> = Vec::new();
        for same in all.chunk_by(|a, b| a.inode == b.inode) {
            let OwnedInode { inode, owner, .. } = same[0];
            match ranges.last_mut() {
                // The layers of an overlay can have the same numbers.
                _ if same.iter().any(|it| it.owner != owner) => {}
                Some((_, last, known)) if *known == owner && *last + 1 == inode => *last = inode,
                Some(_) | None => ranges.push((inode, inode, owner)),
            }
        }
        ranges.truncate(RANGES_MAX);
        ranges.shrink_to_fit();
        Self { since: at, searched_at: at, ranges }
    }

    fn owner_of_inode(&self, inode: u64) -> Option<Owner> {
        let range = self.ranges.get(self.ranges.partition_point(|it| it.1 < inode))?;
        (range.0 <= inode).then_some(range.2)
    }

    pub(crate) fn owner_of(&self, entry: &OwnedInode) -> Option<Owner> {
        self.owner_of_inode(entry.inode).filter(|_| entry.created_at <= self.searched_at)
    }

    /// Whether the entry may have come after the latest search.
    pub(crate) fn is_older_than(&self, entry: &OwnedInode) -> bool {
        self.searched_at < entry.created_at.plus(CLOCK_LAG)
    }
}

impl OwnerLists {
    pub(crate) fn has(&self, folder: &str) -> bool {
        self.0.contains_key(folder)
    }

    /// Whether this entry has got another owner since the latest search of the folder.
    pub(crate) fn is_outdated(&self, folder: &str, entry: &OwnedInode) -> bool {
        let known = self.0.get(folder).and_then(|all| all.last()?.owner_of(entry));
        known.is_some_and(|it| it != entry.owner)
    }

    /// `at` is the beginning of the search.
    pub(crate) fn record(
        &mut self,
        folder: &str,
        found: Vec<OwnedInode>,
        at: Timestamp,
    ) -> OwnerNews {
        let is_outdated = found.iter().any(|it| self.is_outdated(folder, it));
        self.0.retain(|_, all| all.last().is_some_and(|it| at.since(it.searched_at) < KEPT_FOR));
        let (list, all) = (OwnerList::of(found, at), self.0.entry(folder.to_owned()).or_default());
        if let Some(last) = all.last_mut().filter(|_| !is_outdated) {
            let is_same = last.ranges == list.ranges;
            *last = OwnerList { since: last.since, ..list };
            return if is_same { OwnerNews::None } else { OwnerNews::Entries };
        }
        all.push(list);
        all.drain(..all.len().saturating_sub(VERSIONS_MAX));
        OwnerNews::Version
    }

    /// The owners of the entries when this folder last had the owner in `state`.
    pub(crate) fn while_owned(&self, path: &str, state: &State) -> Option<&OwnerList> {
        let fits = |it: &OwnerList| it.owner_of_inode(state.inode) == Some((state.uid, state.gid));
        let around = Path::new(path).ancestors().filter_map(|it| self.0.get(it.to_str()?));
        let found = around.filter_map(|all| {
            let mut place = all.iter().rposition(fits)?;
            let next = all.get(place + 1).map(|it| it.since);
            // `chown -R` changes the folder last, so a search can see a part of its work.
            while place > 0
                && fits(&all[place - 1])
                && next.is_some_and(|at| at.since(all[place].since) < RECURSION_TAKES)
            {
                place -= 1;
            }
            Some(&all[place])
        });
        found.max_by_key(|it| it.searched_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Timestamp {
        Timestamp::from_millis(second * 1_000)
    }

    fn entry(inode: u64, uid: u32) -> OwnedInode {
        OwnedInode { inode, created_at: at(0), owner: (uid, uid) }
    }

    /// Each search has its second, and the users of the inodes from 1 on. The first one is the folder.
    fn after(searches: &[(u64, [u32; 3])]) -> OwnerLists {
        let mut lists = OwnerLists::default();
        for (second, users) in searches {
            let found = (1..).zip(users).map(|(inode, uid)| entry(inode, *uid));
            lists.record("/srv", found.collect(), at(*second));
        }
        lists
    }

    fn list_of(lists: &OwnerLists, uid: u32) -> Option<&OwnerList> {
        lists.while_owned("/srv/shop", &State { inode: 1, uid, gid: uid, ..State::default() })
    }

    #[test]
    fn owners_are_those_right_before_the_command_also_if_a_search_has_run_beside_it() {
        let lists =
            after(&[(10, [33, 33, 7]), (500, [33, 33, 40]), (900, [33, 0, 40]), (920, [0, 0, 0])]);
        let users = |uid| {
            let list = list_of(&lists, uid)?;
            Some([2, 3, 4].map(|inode| list.owner_of(&entry(inode, 0)).map(|it| it.0)))
        };
        assert_eq!(users(33), Some([Some(33), Some(40), None]));
        assert_eq!(users(0), Some([Some(0), Some(0), None]));
        assert_eq!(users(40), None);
    }

    #[test]
    fn new_file_with_the_inode_of_a_removed_one_has_no_known_owner() {
        let mut lists = after(&[(10, [33, 33, 33])]);
        let new = OwnedInode { created_at: at(11), ..entry(2, 40) };
        let list = list_of(&lists, 33).unwrap();
        assert_eq!((list.owner_of(&new), list.is_older_than(&new)), (None, true));
        assert_eq!(lists.record("/srv", vec![entry(1, 33), new], at(12)), OwnerNews::Entries);
    }
}
