//! A Merkle tree: one hash stands for many entries, and a short path proves each of them.
//!
//! Operators sign its root, so its form can never change. It is that of RFC 6962.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub(super) type Hash = [u8; 32];

pub(super) fn leaf(bytes: &[u8]) -> Hash {
    Sha256::new().chain_update([0]).chain_update(bytes).finalize().into()
}

fn node(left: &Hash, right: &Hash) -> Hash {
    Sha256::new().chain_update([1]).chain_update(left).chain_update(right).finalize().into()
}

/// The levels, from the leaves up to the root.
#[derive(Debug)]
pub(super) struct Tree(Vec<Vec<Hash>>);

/// The siblings from a leaf up to the root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Path(Vec<Sibling>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Sibling {
    Left(Hash),
    Right(Hash),
}

impl Tree {
    pub(super) fn of(leaves: impl Iterator<Item = Hash>) -> Self {
        let mut levels = vec![Vec::from_iter(leaves)];
        while let Some(below) = levels.last().filter(|level| level.len() > 1) {
            let parent = |pair: &[Hash]| pair.get(1).map_or(pair[0], |right| node(&pair[0], right));
            levels.push(below.chunks(2).map(parent).collect());
        }
        Self(levels)
    }

    pub(super) fn root(&self) -> Hash {
        let top = self.0.last().and_then(|level| level.first());
        top.copied().unwrap_or_else(|| Sha256::digest([]).into())
    }

    pub(super) fn path(&self, place: usize) -> Path {
        let siblings = self.0.iter().enumerate().filter_map(|(height, level)| {
            let own = place >> height;
            let other = *level.get(own ^ 1)?;
            Some(if own.is_multiple_of(2) { Sibling::Right(other) } else { Sibling::Left(other) })
        });
        Path(siblings.collect())
    }
}

impl Path {
    pub(super) fn root_from(&self, leaf: Hash) -> Hash {
        self.0.iter().fold(leaf, |hash, sibling| match sibling {
            Sibling::Left(left) => node(left, &hash),
            Sibling::Right(right) => node(&hash, right),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_path_proves_its_own_leaf_and_no_other() {
        for size in 1..=17_u8 {
            let tree = Tree::of((0..size).map(|n| leaf(&[n])));
            for (place, n) in (0..size).flat_map(|place| (0..size).map(move |n| (place, n))) {
                let root = tree.path(place.into()).root_from(leaf(&[n]));
                assert_eq!(root == tree.root(), place == n, "{place} of {size}");
            }
        }
    }
}
