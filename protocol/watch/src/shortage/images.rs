//! Finds the images that no container needs, not even for a rollback.

use protocol_types::time::Timestamp;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredImage {
    pub id: String,
    pub tags: Vec<String>,
    /// Those of its tags and its digests.
    pub repositories: BTreeSet<String>,
    pub created: Timestamp,
    /// Without the layers that it shares.
    pub bytes: u64,
    /// A container has it, even one that is stopped.
    pub is_used: bool,
    /// The record of a service needs it for an undo.
    pub is_way_back: bool,
    pub can_be_pulled: bool,
}

impl StoredImage {
    pub fn name(&self) -> String {
        let short = || format!("{:.12}", self.id.trim_start_matches("sha256:"));
        self.tags.first().cloned().unwrap_or_else(short)
    }
}

/// Oldest first. The image before each one in use stays, and so does the one that has lost its name to it.
pub fn unused_images(all: &[StoredImage]) -> Vec<&StoredImage> {
    let previous = all.iter().filter(|it| it.is_used).flat_map(|used| {
        let earlier = || all.iter().filter(|it| !it.is_used && it.created <= used.created);
        let is_related = |it: &&StoredImage| !it.repositories.is_disjoint(&used.repositories);
        let nameless = earlier().filter(|it| it.repositories.is_empty());
        [
            earlier().filter(is_related).max_by_key(|it| it.created),
            nameless.max_by_key(|it| it.created),
        ]
    });
    let kept = BTreeSet::from_iter(previous.flatten().map(|it| &it.id));
    let mut unused = Vec::from_iter(
        all.iter().filter(|it| !it.is_used && !it.is_way_back && !kept.contains(&it.id)),
    );
    unused.sort_by_key(|it| it.created);
    unused
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_for_a_rollback_stays() {
        let all =
            ["shop:1", "shop:2", "shop:3", "wiki:1", ":4", ":5", "blog:6", "tools:7", "shop:8"];
        let image = |id: &str| {
            let (repository, age) = id.split_once(':').unwrap();
            StoredImage {
                id: id.to_owned(),
                repositories: repository.split_terminator(' ').map(str::to_owned).collect(),
                created: Timestamp::from_millis(age.parse().unwrap()),
                is_used: ["shop:3", "blog:6"].contains(&id),
                is_way_back: id == "tools:7",
                ..StoredImage::default()
            }
        };
        let all = all.map(image);
        let unused = Vec::from_iter(unused_images(&all).iter().map(|it| it.id.as_str()));
        assert_eq!(unused, ["shop:1", "wiki:1", ":4", "shop:8"]);
    }
}
