//! How full a disk or the memory is.

use protocol_types::text::counted;
use serde::{Deserialize, Serialize};
use std::{iter::Sum, ops};

/// A fill counts in hundredths of a percent.
pub(super) const PERCENT: u64 = 100;
pub(super) const FULL: u64 = 100 * PERCENT;

/// Memory has no files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amount {
    pub bytes: u64,
    pub files: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Level {
    pub used: Amount,
    /// What a service can get. It has no files if the file system creates inodes on demand.
    pub capacity: Amount,
}

pub fn size(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes >> 10),
        mib @ 1..10_240 => format!("{mib} MiB"),
        mib => format!("{} GiB", mib >> 10),
    }
}

fn share(part: u64, whole: u64) -> u64 {
    let share = (u128::from(part) * u128::from(FULL)).checked_div(whole.into());
    share.map_or(0, |it| it.try_into().unwrap_or(u64::MAX))
}

impl Amount {
    pub const fn of_bytes(bytes: u64) -> Self {
        Self { bytes, files: 0 }
    }
}

impl ops::Add for Amount {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_add(other.bytes),
            files: self.files.saturating_add(other.files),
        }
    }
}

impl ops::AddAssign for Amount {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

/// It ends at zero.
impl ops::Sub for Amount {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_sub(other.bytes),
            files: self.files.saturating_sub(other.files),
        }
    }
}

impl Sum for Amount {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), ops::Add::add)
    }
}

impl Level {
    pub fn lacks_inodes(self) -> bool {
        share(self.used.files, self.capacity.files) > share(self.used.bytes, self.capacity.bytes)
    }

    /// Of the space or the inodes, whichever is scarcer.
    pub(super) fn fill(self) -> u64 {
        self.share_of(self.used)
    }

    /// Rounded up, as in `df`.
    pub fn percent(self) -> u64 {
        self.fill().div_ceil(PERCENT)
    }

    /// The part of the capacity that this takes, in what is scarcer.
    pub(super) fn share_of(self, amount: Amount) -> u64 {
        match self.lacks_inodes() {
            true => share(amount.files, self.capacity.files),
            false => share(amount.bytes, self.capacity.bytes),
        }
    }

    /// Whether this takes so little of both that no list needs it.
    pub fn is_slight(self, amount: Amount) -> bool {
        share(amount.bytes, self.capacity.bytes).max(share(amount.files, self.capacity.files))
            < PERCENT / 2
    }

    /// So many percent of the capacity.
    pub(super) const fn part(self, percent: u64) -> Amount {
        Amount {
            bytes: self.capacity.bytes / 100 * percent,
            files: self.capacity.files.saturating_mul(percent) / 100,
        }
    }

    pub(super) fn without(self, freed: Amount) -> Self {
        Self { used: self.used - freed, ..self }
    }

    /// In what is scarcer.
    pub fn text_of(self, amount: Amount) -> String {
        if self.lacks_inodes() { counted(amount.files, "file") } else { size(amount.bytes) }
    }
}

#[cfg(test)]
impl Level {
    /// Of a disk with 100 GiB.
    pub(super) const fn at(percent: u64) -> Self {
        Self { used: Amount::of_bytes(percent << 30), capacity: Amount::of_bytes(100 << 30) }
    }
}
