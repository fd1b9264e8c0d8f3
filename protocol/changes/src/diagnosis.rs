//! The cause of a failure, and the way to undo the change that it names.

use crate::version::State;
use protocol_types::{codec, numbered, shared_change::EditId};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// People type it on a phone. The host only compares it with what it has offered for the same incident.
const DIGEST_BYTES: usize = 5;

numbered! {
    /// It leaves the host, so all its texts are redacted.
    pub struct Diagnosis {
        /// The findings that the failure itself points to.
        1 => cause: String, since Changes;
        /// A change that nothing points to, or the statement that none was found. Then all that an undo would touch.
        2 => hint: String, since Changes;
        3 => differences: Vec<Difference>, since Changes;
        /// The digest of the differences that an approval would undo. Empty if there are none.
        4 => change: String, since Changes;
        /// The same change as other hosts know it. It is only sent, because release 0.3.0 could not read it from the disk.
        5 => edit: Option<EditId>, since SharedChanges;
    }
}

numbered! {
    pub struct Difference {
        1 => title: String, since Changes;
        /// Each begins with `-` or `+`.
        2 => lines: Vec<String>, since Changes;
        3 => is_undone: bool, since Changes;
    }
}

impl Diagnosis {
    pub fn text(&self) -> String {
        let parts = [self.cause.as_str(), &self.hint];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(". ")
    }
}

/// The way back for one path. `None` stands for a path that doesn't exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undo {
    pub path: String,
    pub good: Option<State>,
    pub replaced: Option<State>,
}

impl Undo {
    #[must_use]
    pub fn reversed(&self) -> Self {
        Self { path: self.path.clone(), good: self.replaced.clone(), replaced: self.good.clone() }
    }

    /// Whether only the owner, the mode or the attributes differ.
    pub fn keeps_content(&self) -> bool {
        self.good.as_ref().zip(self.replaced.as_ref()).is_some_and(|(a, b)| a.has_content_of(b))
    }

    pub(crate) fn digest(all: &[Self]) -> String {
        let side = |state: &Option<State>| {
            state.as_ref().map(|it| (it.kind, it.uid, it.gid, it.mode, it.content.clone()))
        };
        let paths =
            Vec::from_iter(all.iter().map(|it| (&it.path, side(&it.good), side(&it.replaced))));
        let mut hasher = Sha256::new_with_prefix(codec::encode(&paths));
        // The question of 0.3.0 named one file, and no attributes. Its approval must fit nothing more.
        let states = || all.iter().flat_map(|it| it.good.iter().chain(&it.replaced));
        if all.len() > 1 || states().zip(states().skip(1)).any(|(a, b)| !a.has_attributes_of(b)) {
            hasher.update(codec::encode(&Vec::from_iter(states().map(|it| &it.attributes))));
        }
        let hash = hasher.finalize();
        let digest = data_encoding::HEXLOWER.encode(&hash[..DIGEST_BYTES]);
        if all.is_empty() { String::new() } else { digest }
    }
}
