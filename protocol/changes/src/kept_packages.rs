//! Decides which files of packages a host keeps, because apt deletes them and archives drop old versions.

use std::{collections::BTreeMap, time::Duration};

const BYTES_MAX: u64 = 512 << 20;
const USED_PERCENT_MAX: u64 = 85;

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
    pub fn has_room(self, kept: &[KeptPackage], bytes: u64) -> bool {
        let size = u128::from(self.used_bytes) + u128::from(self.available_bytes);
        let used = u128::from(self.used_bytes) + u128::from(bytes);
        kept.iter().map(|it| it.bytes).fold(bytes, u64::saturating_add) <= BYTES_MAX
            && used * 100 <= size * u128::from(USED_PERCENT_MAX)
    }

    /// The files to delete. `wanted` has the installed versions of the packages of services.
    pub fn outdated<'a>(
        self,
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
        let is_full = !self.has_room(&[], 0);
        kept.iter().filter(|it| is_full || is_outdated(it)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn disk(used_percent: u64) -> PackageDisk {
        PackageDisk {
            used_bytes: used_percent * GIB / 10,
            available_bytes: (100 - used_percent) * GIB / 10,
        }
    }

    fn kept(name: &str, version: u64) -> KeptPackage {
        let age = Duration::from_secs(100 - version);
        KeptPackage { name: name.to_owned(), version: version.to_string(), bytes: 100 << 20, age }
    }

    #[test]
    fn installed_version_stays_with_the_two_latest_others_unless_the_disk_is_full() {
        let all =
            [kept("shop", 1), kept("shop", 2), kept("shop", 3), kept("shop", 4), kept("gone", 1)];
        let wanted = BTreeMap::from([("shop".to_owned(), "1".to_owned())]);
        assert_eq!(disk(50).outdated(&all, &wanted), [&all[1], &all[4]]);
        assert_eq!(disk(86).outdated(&all, &wanted).len(), all.len());
    }

    #[test]
    fn new_file_must_fit_the_limit_and_the_disk() {
        let all = [1, 2, 3, 4, 5].map(|it| kept("shop", it));
        assert!(disk(50).has_room(&all, 12 << 20));
        assert!(!disk(50).has_room(&all, 13 << 20));
        assert!(disk(84).has_room(&[], 100 << 20));
        assert!(!disk(84).has_room(&[], 200 << 20));
    }
}
