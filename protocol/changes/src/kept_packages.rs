//! Decides which files of packages a host keeps, because apt deletes them and archives drop old versions.

use std::{collections::BTreeMap, time::Duration};

const BYTES_MAX: u64 = 512 << 20;
const USED_PERCENT_MAX: u64 = 85;

/// All that is only kept for an undo takes at most this part of the free space. So it shrinks while a deploy fills the disk.
const PARTS_OF_FREE_SPACE: u64 = 20;

/// Beside the installed one. A bad version is often followed by a bad fix.
const OTHER_VERSIONS_MAX: usize = 2;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptPackage {
    pub name: String,
    pub version: String,
    pub bytes: u64,
    pub age: Duration,
}

/// The disk with the kept files.
#[derive(Debug, Clone, Copy)]
pub struct PackageDisk {
    pub used_bytes: u64,
    pub available_bytes: u64,
}

impl PackageDisk {
    /// The space for what is only kept for an undo.
    pub const fn spare_bytes(self) -> u64 {
        self.available_bytes / PARTS_OF_FREE_SPACE
    }

    /// The files to delete, so that the others fit. The largest come first.
    pub fn surplus(self, kept: &[KeptPackage]) -> Vec<&KeptPackage> {
        let (mut staying, mut all) = (kept.to_vec(), Vec::from_iter(kept));
        staying.sort_by_key(|it| it.bytes);
        all.sort_by_key(|it| it.bytes);
        while !self.has_room(&staying, 0) && staying.pop().is_some() {}
        all.drain(staying.len()..).rev().collect()
    }

    pub fn has_room(self, kept: &[KeptPackage], bytes: u64) -> bool {
        let size = u128::from(self.used_bytes) + u128::from(self.available_bytes);
        let used = u128::from(self.used_bytes) + u128::from(bytes);
        kept.iter().map(|it| it.bytes).fold(bytes, u64::saturating_add)
            <= BYTES_MAX.min(self.spare_bytes())
            && used * 100 <= size * u128::from(USED_PERCENT_MAX)
    }

    /// The files to delete. `wanted` has the installed versions of the packages of services.
    pub fn outdated<'a>(
        kept: &'a [KeptPackage],
        wanted: &BTreeMap<String, String>,
    ) -> Vec<&'a KeptPackage> {
        let is_outdated = |one: &&KeptPackage| {
            let Some(installed) = wanted.get(&one.name) else { return true };
            let is_later = |it: &&KeptPackage| {
                it.name == one.name && it.version != *installed && it.age < one.age
            };
            one.version != *installed && kept.iter().filter(is_later).count() >= OTHER_VERSIONS_MAX
        };
        kept.iter().filter(is_outdated).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn disk(used_percent: u64) -> PackageDisk {
        PackageDisk { used_bytes: used_percent * GIB, available_bytes: (100 - used_percent) * GIB }
    }

    fn kept(name: &str, version: u64) -> KeptPackage {
        let age = Duration::from_secs(100 - version);
        KeptPackage { name: name.to_owned(), version: version.to_string(), bytes: 100 << 20, age }
    }

    #[test]
    fn installed_version_stays_with_the_two_latest_others() {
        let all =
            [kept("shop", 1), kept("shop", 2), kept("shop", 3), kept("shop", 4), kept("gone", 1)];
        let wanted = BTreeMap::from([("shop".to_owned(), "1".to_owned())]);
        assert_eq!(PackageDisk::outdated(&all, &wanted), [&all[1], &all[4]]);
    }

    #[test]
    fn kept_files_give_way_while_a_deploy_fills_a_small_disk() {
        let all = [KeptPackage { bytes: 2 << 20, ..kept("proxy", 1) }, kept("shop", 1)];
        let with_free =
            |mib: u64| PackageDisk { used_bytes: 100 << 20, available_bytes: mib << 20 };
        assert!(with_free(3_000).surplus(&all).is_empty());
        assert_eq!(with_free(1_000).surplus(&all), [&all[1]]);
        assert!(!with_free(1_000).has_room(&all[..1], all[1].bytes));
        assert_eq!(with_free(30).surplus(&all), [&all[1], &all[0]]);
        assert_eq!(disk(86).surplus(&all).len(), all.len());
    }

    #[test]
    fn new_file_must_fit_the_limit_and_the_disk() {
        let all = [1, 2, 3, 4, 5].map(|it| kept("shop", it));
        assert!(disk(50).has_room(&all, 12 << 20));
        assert!(!disk(50).has_room(&all, 13 << 20));
        assert!(disk(84).has_room(&[], 100 << 20));
        assert!(!disk(85).has_room(&[], 100 << 20));
    }
}
