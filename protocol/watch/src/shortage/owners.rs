//! Adds up the use of a disk or of the memory by owner, and finds the one that has grown.

use super::level::{Amount, Level, PERCENT};
use protocol_types::time::{Timestamp, format_span};
use serde::{Deserialize, Serialize};
use std::{fmt, path::Path, time::Duration};

const ROWS_MAX: usize = 6;

/// Stored on the host, and sent to others: add variants only at the end.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Owner {
    /// All below it that has no other owner. No single file is named, because that may be one of a database.
    Folder(String),
    /// With its rotated copies.
    Log(String),
    ContainerLog(String),
    /// A program still has it open.
    DeletedFile(String),
    Journal,
    Images,
    BuildCache,
    PackageCache,
    /// The files that it has written outside its volumes.
    ContainerFiles(String),
    /// A unit or a container.
    Service(String),
    /// The processes of this name that belong to no service.
    Program(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    pub owner: Owner,
    pub amount: Amount,
    /// The part that was written since the growth began. It stands in for an earlier survey.
    #[serde(skip)]
    pub recent: Amount,
    /// The survey has not reached all of this folder.
    #[serde(default)]
    pub is_partial: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Survey {
    pub at: Timestamp,
    pub level: Level,
    /// Without the slight ones.
    pub shares: Vec<Share>,
    /// It has not reached all folders in its time.
    pub is_partial: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grower {
    pub owner: Owner,
    pub(super) amount: Amount,
    /// With the time that it has taken. `None` without an earlier survey.
    pub(super) growth: Option<(Amount, Duration)>,
    pub(super) level: Level,
}

/// A disk or the memory, as `hearten status HOST` shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UseReport {
    /// `None` for the memory.
    pub mount: Option<String>,
    pub level: Level,
    /// At the pace of the last minutes or hours.
    pub full_in_seconds: Option<u64>,
    /// The age of the survey that each `earlier` comes from.
    pub compared_seconds: Option<u64>,
    pub is_partial: bool,
    /// Largest first.
    pub owners: Vec<OwnerRow>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerRow {
    pub owner: String,
    pub amount: Amount,
    pub earlier: Option<Amount>,
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(name) | Self::Service(name) => f.write_str(name),
            Self::Log(path) => write!(f, "the log {path}"),
            Self::ContainerLog(name) => write!(f, "the log of the container {name}"),
            Self::DeletedFile(path) => write!(f, "the deleted file {path}"),
            Self::Journal => f.write_str("the journal"),
            Self::Images => f.write_str("Docker's store of images"),
            Self::BuildCache => f.write_str("Docker's build cache"),
            Self::PackageCache => f.write_str("the cache of packages"),
            Self::ContainerFiles(name) => write!(f, "the container {name}"),
            Self::Program(name) => write!(f, "the program {name}"),
        }
    }
}

impl Grower {
    pub fn size(&self) -> String {
        self.level.text_of(self.amount)
    }
}

impl fmt::Display for Grower {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (owner, amount) = (&self.owner, self.size());
        let Some((growth, span)) = self.growth else { return write!(f, "{owner} has {amount}") };
        let growth = self.level.text_of(growth);
        write!(f, "{owner} has {amount}, and has grown by {growth} in {}", rounded(span))
    }
}

/// Such as `3m`.
pub fn rounded(span: Duration) -> String {
    let unit = [86_400, 3_600, 60].into_iter().find(|it| span.as_secs() >= 2 * it).unwrap_or(10);
    format_span(Duration::from_secs(((span.as_secs() + unit / 2) / unit).max(1) * unit))
}

impl Owner {
    /// Whether this folder has that one in it.
    fn contains(&self, other: &Self) -> bool {
        matches!((self, other), (Self::Folder(outer), Self::Folder(inner))
            if outer != inner && Path::new(inner).starts_with(outer))
    }
}

impl Survey {
    /// `None` if that is not known.
    pub(super) fn amount_of(&self, owner: &Owner) -> Option<Amount> {
        match self.shares.iter().find(|it| it.owner == *owner) {
            Some(share) => (!share.is_partial).then_some(share.amount),
            None => (!self.is_partial).then(Amount::default),
        }
    }

    /// The owner that explains most of the growth. `grown` is that of the whole fill, as far as it was observed.
    pub(super) fn grower(&self, before: Option<&Self>, grown: Option<u64>) -> Option<Grower> {
        let level = self.level;
        let growth_of = |share: &Share| {
            let known = before.and_then(|it| Some((it.amount_of(&share.owner)?, it.at)));
            known.map(|(earlier, at)| (share.amount - earlier, self.at.since(at)))
        };
        let weight = |it: &Share| level.share_of(growth_of(it).map_or(it.recent, |it| it.0));
        // A large file that was only touched counts as recent too. Others may have shrunk, but not without end.
        let is_possible = |it: &&Share| {
            let halves = if growth_of(it).is_some() { 6 } else { 3 };
            grown.is_none_or(|all| 2 * weight(it) <= halves * all)
        };
        let all = || self.shares.iter().filter(is_possible);
        let most = all().max_by_key(|it| weight(it))?;
        let inner = all()
            .filter(|it| most.owner.contains(&it.owner) && 10 * weight(it) >= 7 * weight(most));
        let found = inner.max_by_key(|it| it.owner.to_string().len()).unwrap_or(most);
        let explains = match grown {
            Some(all) => 2 * weight(found) >= all,
            None => weight(found) >= 5 * PERCENT,
        };
        (explains && found.owner != Owner::Folder("/".to_owned())).then(|| Grower {
            owner: found.owner.clone(),
            amount: found.amount,
            growth: growth_of(found),
            level,
        })
    }

    /// The owner that has more than half of all that is used.
    pub(super) fn majority(&self) -> Option<Grower> {
        let level = self.level;
        let most = self.shares.iter().find(|it| 2 * level.share_of(it.amount) > level.fill())?;
        Some(Grower { owner: most.owner.clone(), amount: most.amount, growth: None, level })
    }

    /// A folder is left out if most of it lies in a few others. So no row is a part of another one.
    pub(super) fn largest(&self, before: Option<&Self>) -> Vec<OwnerRow> {
        let weight = |it: &Share| self.level.share_of(it.amount);
        let is_split = |outer: &Share| {
            let mut inner = self.shares.iter().filter(|it| outer.owner.contains(&it.owner));
            inner.any(|it| 3 * weight(it) >= weight(outer))
                || outer.owner == Owner::Folder("/".to_owned())
        };
        let whole = Vec::from_iter(self.shares.iter().filter(|it| !is_split(it)));
        let mut rows = whole.clone();
        rows.retain(|one| !whole.iter().any(|it| it.owner.contains(&one.owner)));
        rows.sort_by_key(|it| std::cmp::Reverse(weight(it)));
        let row = |it: &Share| OwnerRow {
            owner: it.owner.to_string(),
            amount: it.amount,
            earlier: before
                .filter(|_| !it.is_partial)
                .and_then(|before| before.amount_of(&it.owner)),
        };
        rows.into_iter().take(ROWS_MAX).map(row).collect()
    }
}

#[cfg(test)]
impl Survey {
    /// Each owner has its GiB, and those of them that are recent.
    pub(super) fn of(second: u64, percent: u64, all: &[(Owner, u64, u64)]) -> Self {
        let share = |(owner, amount, recent): &(Owner, u64, u64)| Share {
            owner: owner.clone(),
            amount: Amount::of_bytes(amount << 30),
            recent: Amount::of_bytes(recent << 30),
            is_partial: false,
        };
        let (at, shares) = (Timestamp::from_millis(1_000 * second), all.iter().map(share));
        Self { at, level: Level::at(percent), shares: shares.collect(), is_partial: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(path: &str) -> Owner {
        Owner::Folder(path.to_owned())
    }

    /// The database has 20 GiB of tables that it writes all the time, and an old archive has 40.
    fn with_wal(second: u64, wal: u64) -> Survey {
        let all = [
            (folder("/"), 60 + wal, 20 + wal),
            (folder("/srv"), 40, 0),
            (folder("/db"), 20 + wal, 20 + wal),
            (folder("/db/base"), 20, 20),
            (folder("/db/pg_wal"), wal, wal),
        ];
        Survey::of(second, 60 + wal, &all)
    }

    #[test]
    fn folder_that_has_grown_is_named_and_not_the_largest_one() {
        let (before, now) = (with_wal(0, 1), with_wal(600, 11));
        let text = |before| now.grower(before, Some(1_000)).map(|it| it.to_string());
        assert_eq!(
            text(Some(&before)).unwrap(),
            "/db/pg_wal has 11 GiB, and has grown by 10 GiB in 10m"
        );
        assert_eq!(text(None).unwrap(), "/db/pg_wal has 11 GiB", "the tables were only touched");
    }

    #[test]
    fn no_one_is_named_for_growth_that_the_survey_has_not_found() {
        assert_eq!(with_wal(600, 3).grower(Some(&with_wal(0, 1)), Some(3_000)), None);
        let unreached = Survey { is_partial: true, ..Survey::of(0, 50, &[]) };
        let old = Survey::of(600, 90, &[(folder("/srv"), 40, 0)]);
        assert_eq!(old.grower(Some(&unreached), Some(4_000)), None);
        let mut half = Survey { is_partial: true, ..Survey::of(0, 50, &[(folder("/srv"), 5, 0)]) };
        half.shares[0].is_partial = true;
        assert_eq!(old.grower(Some(&half), Some(4_000)), None, "it has only got further");
    }

    #[test]
    fn rows_do_not_overlap() {
        let rows = with_wal(600, 11).largest(Some(&with_wal(0, 1)));
        let rows = rows.iter().map(|it| (it.owner.as_str(), it.earlier.unwrap().bytes >> 30));
        assert_eq!(Vec::from_iter(rows), [("/srv", 40), ("/db/base", 20), ("/db/pg_wal", 1)]);
    }
}
