//! Chooses what a cleanup takes: as little as gives the disk room again, and first from the owner that has grown.

use super::{
    gauge::Marks,
    level::{Amount, Level, size},
    owners::Owner,
};
use protocol_types::text::counted;
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, time::Duration};

/// A runaway log fills the disk again within minutes. So its approval lasts until someone has had time to look.
pub const CUT_AGAIN_FOR: Duration = Duration::from_secs(86_400);

/// A question names each of them, except the images.
const LOGS_MAX: usize = 3;
const IMAGES_MAX: usize = 40;
const IMAGES_NAMED: usize = 3;

/// The least first. Stored on the host as JSON.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Loss {
    PackageCache,
    BuildCache,
    /// The oldest copies of this log.
    Rotated(Owner),
    Image {
        id: String,
        name: String,
    },
    /// Its oldest files.
    Journal,
    /// All of this log but its beginning and its end.
    Middle(Owner),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    pub loss: Loss,
    pub gain: Amount,
    /// It is an audit log, or an image that can't be pulled again.
    pub needs_person: bool,
}

/// The items that need an approval, in the order in which they go.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cleanup(pub Vec<Item>);

impl Loss {
    /// Whether it can be downloaded or built again. That needs no question.
    pub const fn is_cache(&self) -> bool {
        matches!(self, Self::PackageCache | Self::BuildCache)
    }

    pub fn owner(&self) -> Owner {
        match self {
            Self::PackageCache => Owner::PackageCache,
            Self::BuildCache => Owner::BuildCache,
            Self::Rotated(log) | Self::Middle(log) => log.clone(),
            Self::Image { .. } => Owner::Images,
            Self::Journal => Owner::Journal,
        }
    }

    const fn is_image(&self) -> bool {
        matches!(self, Self::Image { .. })
    }

    /// Such as `the oldest files of the journal`.
    pub fn text(&self) -> String {
        match self {
            Self::PackageCache | Self::BuildCache => self.owner().to_string(),
            Self::Rotated(log) => format!("the rotated copies of {log}"),
            Self::Image { name, .. } => format!("the unused image {name}"),
            Self::Journal => "the oldest files of the journal".to_owned(),
            Self::Middle(log) => format!("the middle of {log}"),
        }
    }
}

impl Cleanup {
    /// `None` if the loss would not end the shortage. It prefers a list that a standing approval covers.
    pub fn plan(
        all: &[Item],
        (level, marks): (Level, Marks),
        grower: Option<&Owner>,
    ) -> Option<Self> {
        let mut all =
            Vec::from_iter(all.iter().filter(|it| {
                !it.loss.is_cache() && (it.loss.is_image() || !level.is_slight(it.gain))
            }));
        let rank = |it: &Item| match it.loss {
            Loss::PackageCache | Loss::BuildCache | Loss::Rotated(_) => (0, Reverse(it.gain.bytes)),
            // They come oldest first.
            Loss::Image { .. } => (1, Reverse(0)),
            Loss::Journal | Loss::Middle(_) => (2, Reverse(it.gain.bytes)),
        };
        all.sort_by_key(|it| (Some(&it.loss.owner()) != grower, it.needs_person, rank(it)));
        let routine =
            Self::enough_of(all.iter().copied().filter(|it| !it.needs_person), level, marks);
        let helps = |it: &Self| marks.is_ended_by(level, it.0.iter().map(|it| it.gain).sum());
        // Other logs must not pay for a grower that only a person may cut.
        let spares_grower =
            all.first().is_some_and(|it| it.needs_person && Some(&it.loss.owner()) == grower);
        Some(routine)
            .filter(|it| helps(it) && !spares_grower)
            .or_else(|| Some(Self::enough_of(all.into_iter(), level, marks)).filter(helps))
    }

    fn enough_of<'a>(all: impl Iterator<Item = &'a Item>, mut level: Level, marks: Marks) -> Self {
        let mut chosen = Vec::<Item>::new();
        for item in all {
            let is_image = item.loss.is_image();
            let count = chosen.iter().filter(|it| it.loss.is_image() == is_image).count();
            let max = if is_image { IMAGES_MAX } else { LOGS_MAX };
            if !marks.has_room(level) && count < max && level.share_of(item.gain) > 0 {
                level = level.without(item.gain);
                chosen.push(item.clone());
            }
        }
        Self(chosen)
    }

    pub fn is_routine(&self) -> bool {
        self.0.iter().all(|it| !it.needs_person)
    }

    /// Such as `remove the middle of the log /a (9 MiB)`.
    pub(super) fn action(&self) -> String {
        let (images, logs): (Vec<_>, Vec<_>) = self.0.iter().partition(|it| it.loss.is_image());
        let with_size = |it: &&Item| format!("{} ({})", it.loss.text(), size(it.gain.bytes));
        let mut parts = Vec::from_iter(logs.iter().map(with_size));
        if images.len() <= IMAGES_NAMED {
            parts.extend(images.iter().map(with_size));
        } else {
            let bytes = images.iter().map(|it| it.gain.bytes).sum();
            parts.push(format!("{} ({})", counted(images.len(), "unused image"), size(bytes)));
        }
        format!("remove {}", parts.join(" and "))
    }

    pub(super) fn lines(&self) -> Vec<String> {
        self.0.iter().map(|it| format!("- {} ({})", it.loss.text(), size(it.gain.bytes))).collect()
    }

    pub(super) fn effects(&self) -> Vec<String> {
        let cuts = self.0.iter().any(|it| matches!(it.loss, Loss::Middle(_)));
        Vec::from_iter(cuts.then(|| "For a day, it is cut again if the disk fills up".to_owned()))
    }

    pub(super) fn risks(&self) -> Vec<String> {
        let has =
            |is_image| self.0.iter().any(|it| it.needs_person && it.loss.is_image() == is_image);
        let all = [
            (true, "Not all of these images can be pulled again"),
            (false, "That may be an audit log"),
        ];
        all.into_iter().filter(|it| has(it.0)).map(|it| it.1.to_owned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(name: &str) -> Owner {
        Owner::Log(name.to_owned())
    }

    fn items() -> Vec<Item> {
        let image = |name: &str| Loss::Image { id: name.to_owned(), name: name.to_owned() };
        let all = [
            (Loss::PackageCache, 50, false),
            (Loss::Middle(log("debug")), 30, false),
            (Loss::Middle(log("audit")), 30, true),
            (Loss::Rotated(log("web")), 8, false),
            (image("built"), 20, true),
            (image("pulled"), 4, false),
        ];
        let item = |(loss, gib, needs_person): (Loss, u64, bool)| Item {
            loss,
            gain: Amount::of_bytes(gib << 30),
            needs_person,
        };
        all.map(item).into()
    }

    fn planned(all: &[Item], percent: u64, grower: &Owner) -> Option<(String, bool)> {
        let plan = Cleanup::plan(all, (Level::at(percent), Marks::default()), Some(grower))?;
        Some((plan.action(), plan.is_routine()))
    }

    #[test]
    fn grower_goes_first_and_only_what_is_needed() {
        let cut = |name| format!("remove the middle of the log {name} (30 GiB)");
        assert_eq!(planned(&items(), 96, &log("debug")), Some((cut("debug"), true)));
        assert_eq!(planned(&items(), 96, &log("audit")), Some((cut("audit"), false)));
        let least = "remove the rotated copies of the log web (8192 MiB) and the unused image pulled (4096 MiB)";
        let uploads = Owner::Folder("/srv".to_owned());
        assert_eq!(planned(&items(), 86, &uploads), Some((least.to_owned(), true)));
    }

    #[test]
    fn nothing_goes_in_vain() {
        let uploads = Owner::Folder("/srv".to_owned());
        assert_eq!(planned(&items()[3..4], 100, &uploads), None);
        assert_eq!(planned(&items(), 70, &uploads), None);
        assert_eq!(planned(&items()[..1], 96, &uploads), None, "a cache needs no question");
    }
}
