//! The cause of a failure, and the way to undo the change that it names.

use crate::version::State;
use protocol_story::{Cause, HostFindings};
use protocol_types::{codec, format::Format, numbered, numbered::Numbered, shared_change::EditId};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// People type it on a phone. The host only compares it with what it has offered for the same incident.
const DIGEST_BYTES: usize = 5;

/// It leaves the host, so all its texts are redacted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredDiagnosis", into = "StoredDiagnosis")]
pub struct Diagnosis {
    pub findings: HostFindings,
    pub differences: Vec<Difference>,
    /// The digest of the differences that an approval would undo. Empty if there are none.
    pub change: String,
    /// The same change as other hosts know it.
    pub edit: Option<EditId>,
}

numbered! {
    /// Up to format 9, the findings are two finished texts.
    struct StoredDiagnosis {
        1 => cause: String, since Changes;
        2 => hint: String, since Changes;
        3 => differences: Vec<Difference>, since Changes;
        4 => change: String, since Changes;
        5 => edit: Option<EditId>, since SharedChanges;
        6 => findings: HostFindings, since Stories;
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
        self.findings.text()
    }

    /// As a host of this format can read it.
    #[must_use]
    pub fn limited_to(self, format: Format) -> Self {
        let mut stored = StoredDiagnosis::from(self.clone()).limited_to(format);
        if stored.findings.is_empty() && stored.cause.is_empty() && stored.hint.is_empty() {
            (stored.cause, stored.hint) = (self.findings.cause_text(), self.findings.hint_text());
        }
        stored.into()
    }
}

impl From<StoredDiagnosis> for Diagnosis {
    fn from(stored: StoredDiagnosis) -> Self {
        let StoredDiagnosis { cause, hint, differences, change, edit, mut findings } = stored;
        findings.causes.extend((!cause.is_empty()).then_some(Cause::Text(cause)));
        findings.causes.extend((!hint.is_empty()).then_some(Cause::Hint(hint)));
        Self { findings, differences, change, edit }
    }
}

impl From<Diagnosis> for StoredDiagnosis {
    fn from(Diagnosis { findings, differences, change, edit }: Diagnosis) -> Self {
        let rest = Self { differences, change, edit, ..Self::default() };
        let (cause, hint) = match (&findings.causes[..], &findings.remedy) {
            ([Cause::Text(cause), Cause::Hint(hint)], None) => (cause.clone(), hint.clone()),
            ([Cause::Text(cause)], None) => (cause.clone(), String::new()),
            ([Cause::Hint(hint)], None) => (String::new(), hint.clone()),
            _ => return Self { findings, ..rest },
        };
        Self { cause, hint, ..rest }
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
