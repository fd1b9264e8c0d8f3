//! Decides which images get a tag of ours, so that `docker image prune` leaves the way back.
//!
//! An image usually gets it when it has lost its own name. The tag goes when the next version has worked for a while.
//! The next deploy comes before the next prune. So if it may lack room, we delete what a prune has spared for us.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// An outage that a new version causes shows within this time. The question about its undo lasts a week.
const TRIAL: Duration = Duration::from_secs(3_600);
const OUTAGE_MAX: Duration = Duration::from_secs(7 * 86_400);

/// For all images that no container uses any more. Shared layers count for each.
const BYTES_MAX: u64 = 5 << 30;
/// On a fuller disk, a prune must free all that it can.
const USED_PERCENT_MAX: u32 = 85;
/// A deploy may replace each image in use, and has it twice for a while: as a download, and unpacked.
const COPIES_IN_A_DEPLOY: u64 = 2;

#[derive(Debug, Clone, Default)]
pub struct Image {
    pub id: String,
    pub bytes: u64,
    pub has_name: bool,
    pub has_our_tag: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct ImageHost {
    pub now: Duration,
    pub has_outage: bool,
    /// Of the disk with the images.
    pub used_percent: u32,
    pub available_bytes: u64,
    /// Whether someone has pruned images since the last choice.
    pub was_pruned: bool,
    /// With containerd, a build or an import deletes the image whose name it takes. So our tag must come before that.
    pub loses_replaced_images: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImageChoice {
    /// These should have our tag.
    pub kept: BTreeSet<String>,
    /// These would be gone without our tag, and the next deploy needs their room.
    pub deleted: BTreeSet<String>,
}

/// A new agent knows no times, so it keeps the images with our tag for one more trial.
#[derive(Debug, Default)]
pub struct KeptImages {
    in_use: BTreeSet<String>,
    unused_since: BTreeMap<String, Duration>,
    /// The images that have outlasted a prune with our tag. They take room also after the tag has gone.
    spared: BTreeSet<String>,
}

impl KeptImages {
    /// `in_use` has the images of the containers that have a way back.
    pub fn record_use(&mut self, in_use: BTreeSet<String>, now: Duration) {
        self.unused_since.extend(self.in_use.difference(&in_use).map(|id| (id.clone(), now)));
        self.unused_since.retain(|id, _| !in_use.contains(id));
        self.in_use = in_use;
    }

    /// Whether time alone can change the choice.
    pub fn has_trial(&self) -> bool {
        !(self.unused_since.is_empty() && self.spared.is_empty())
    }

    pub fn choose(&mut self, all: &[Image], host: ImageHost) -> ImageChoice {
        let prunable = all.iter().filter(|it| !it.has_name && !self.in_use.contains(&it.id));
        let spared = prunable
            .filter(|it| self.spared.contains(&it.id) || (host.was_pruned && it.has_our_tag));
        self.spared = spared.map(|it| it.id.clone()).collect();
        for one in all.iter().filter(|it| it.has_our_tag && !self.in_use.contains(&it.id)) {
            self.unused_since.entry(one.id.clone()).or_insert(host.now);
        }
        let lasts = if host.has_outage { OUTAGE_MAX } else { TRIAL };
        self.unused_since
            .retain(|id, at| host.now < *at + lasts && all.iter().any(|it| it.id == *id));
        if !self.has_room(all, host) {
            return ImageChoice { kept: BTreeSet::new(), deleted: self.spared.clone() };
        }
        let at_risk = || all.iter().filter(|it| !it.has_name || host.loses_replaced_images);
        let mut unused =
            Vec::from_iter(at_risk().filter_map(|it| Some((self.unused_since.get(&it.id)?, it))));
        // During an outage, the oldest one is most likely the good one.
        unused.sort_by_key(|(at, _)| **at);
        if !host.has_outage {
            unused.reverse();
        }
        let mut room = BYTES_MAX;
        let fitting = unused
            .into_iter()
            .map(|(_, it)| it)
            .filter(|it| room.checked_sub(it.bytes).map(|left| room = left).is_some());
        let used = at_risk().filter(|it| self.in_use.contains(&it.id));
        let kept = fitting.chain(used).map(|it| it.id.clone()).collect();
        ImageChoice { kept, deleted: BTreeSet::new() }
    }

    /// Whether the next deploy fits beside all present images.
    fn has_room(&self, all: &[Image], host: ImageHost) -> bool {
        let used: u64 =
            all.iter().filter(|it| self.in_use.contains(&it.id)).map(|it| it.bytes).sum();
        // In the middle of a deploy, its container may not exist.
        let replaced = all.iter().filter(|it| self.unused_since.contains_key(&it.id));
        let deploy = replaced.map(|it| it.bytes).fold(used, u64::max);
        host.used_percent <= USED_PERCENT_MAX && host.available_bytes / COPIES_IN_A_DEPLOY >= deploy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOMY: ImageHost = ImageHost {
        now: Duration::ZERO,
        has_outage: false,
        used_percent: 50,
        available_bytes: 100 << 30,
        was_pruned: false,
        loses_replaced_images: false,
    };

    /// A deploy has replaced the image `old` with `new`. Each has 250 bytes.
    fn after_deploy(has_our_tag: bool) -> (KeptImages, [Image; 2]) {
        let (mut kept, image) = (KeptImages::default(), Image { bytes: 250, ..Image::default() });
        for id in ["old", "new"] {
            kept.record_use([id.to_owned()].into(), Duration::ZERO);
        }
        let old = Image { id: "old".to_owned(), has_our_tag, ..image };
        (kept, [old, Image { id: "new".to_owned(), has_name: true, ..image }])
    }

    #[test]
    fn image_is_only_kept_if_the_next_deploy_fits_beside_it() {
        for (available_bytes, count) in [(220, 0), (499, 0), (500, 1)] {
            let (mut kept, all) = after_deploy(false);
            let host = ImageHost { available_bytes, ..ROOMY };
            assert_eq!(kept.choose(&all, host).kept.len(), count);
            kept.record_use(BTreeSet::new(), Duration::ZERO);
            assert_eq!(kept.choose(&all, host).kept.len(), count, "without a container");
        }
    }

    #[test]
    fn image_in_use_is_tagged_in_advance_if_a_build_would_delete_it() {
        let (mut kept, all) = after_deploy(false);
        let host = ImageHost { loses_replaced_images: true, ..ROOMY };
        assert_eq!(Vec::from_iter(kept.choose(&all, host).kept), ["new", "old"]);
        kept.record_use(BTreeSet::new(), Duration::ZERO);
        assert!(kept.choose(&all, host).kept.contains("new"), "a build may follow a `down`");
        assert!(kept.choose(&all, ImageHost { available_bytes: 220, ..host }).kept.is_empty());
    }

    #[test]
    fn image_makes_room_only_if_a_prune_would_have_deleted_it() {
        for (was_pruned, deleted) in [(true, &["old"][..]), (false, &[])] {
            let (mut kept, mut all) = after_deploy(true);
            assert_eq!(kept.choose(&all, ImageHost { was_pruned, ..ROOMY }).kept.len(), 1);
            let later = ImageHost { now: TRIAL, ..ROOMY };
            assert_eq!(kept.choose(&all, later), ImageChoice::default());
            all[0].has_our_tag = false;
            let full = ImageHost { available_bytes: 220, ..later };
            assert_eq!(Vec::from_iter(kept.choose(&all, full).deleted), deleted);
            kept.record_use(["old".to_owned()].into(), TRIAL);
            assert_eq!(kept.choose(&all, full), ImageChoice::default(), "after an undo");
        }
    }

    /// Each image has so many GiB as its ID says. Only `9` has a name.
    fn choose(
        kept: &mut KeptImages,
        in_use: &str,
        minutes: u64,
        has_outage: bool,
        used_percent: u32,
    ) -> String {
        let now = Duration::from_secs(60 * minutes);
        let image = |gib: u64| Image {
            id: gib.to_string(),
            bytes: gib << 30,
            has_name: gib == 9,
            has_our_tag: false,
        };
        kept.record_use([in_use.to_owned()].into(), now);
        kept.choose(&[1, 2, 4, 9].map(image), ImageHost { now, has_outage, used_percent, ..ROOMY })
            .kept
            .into_iter()
            .collect()
    }

    #[test]
    fn image_is_kept_from_the_loss_of_its_name_until_the_next_one_has_worked() {
        for (has_outage, late) in [(false, ""), (true, "1")] {
            let kept = &mut KeptImages::default();
            assert_eq!(choose(kept, "1", 0, false, 50), "1");
            assert_eq!(choose(kept, "9", 1, false, 50), "1");
            assert_eq!(choose(kept, "9", 62, has_outage, 50), late);
        }
    }

    #[test]
    fn space_is_limited_and_a_full_disk_keeps_nothing() {
        let kept = &mut KeptImages::default();
        for (minute, image) in (0..).zip(["2", "4", "9"]) {
            choose(kept, image, minute, false, 50);
        }
        assert_eq!(choose(kept, "9", 3, false, 50), "4");
        assert_eq!(choose(kept, "9", 3, true, 50), "2");
        assert_eq!(choose(kept, "9", 3, true, 95), "");
    }

    #[test]
    fn new_agent_keeps_a_tagged_image_for_one_more_trial() {
        let (mut kept, all) =
            (KeptImages::default(), [Image { has_our_tag: true, ..Image::default() }]);
        let counts = [Duration::ZERO, TRIAL]
            .map(|now| kept.choose(&all, ImageHost { now, ..ROOMY }).kept.len());
        assert_eq!(counts, [1, 0]);
    }
}
