//! The things whose versions are kept, and one version of them.

use crate::touch::Author;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// All but files are kept as a text with one fact in each line.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", from = "String")]
pub enum Subject {
    /// An absolute path.
    File(String),
    Firewall,
    Mounts,
    Packages,
    Container(String),
}

impl Subject {
    pub fn path(&self) -> Option<&str> {
        if let Self::File(path) = self { Some(path) } else { None }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => f.write_str(path),
            Self::Firewall => f.write_str("the firewall"),
            Self::Mounts => f.write_str("the mounts"),
            Self::Packages => f.write_str("the packages"),
            Self::Container(name) => write!(f, "the container {name}"),
        }
    }
}

impl From<Subject> for String {
    fn from(subject: Subject) -> Self {
        match subject {
            Subject::File(path) => path,
            Subject::Firewall => "firewall".to_owned(),
            Subject::Mounts => "mounts".to_owned(),
            Subject::Packages => "packages".to_owned(),
            Subject::Container(name) => format!("container:{name}"),
        }
    }
}

impl From<String> for Subject {
    fn from(key: String) -> Self {
        match (key.as_str(), key.strip_prefix("container:")) {
            ("firewall", _) => Self::Firewall,
            ("mounts", _) => Self::Mounts,
            ("packages", _) => Self::Packages,
            (_, Some(name)) => Self::Container(name.to_owned()),
            (_, None) => Self::File(key),
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Kind {
    #[default]
    File,
    Folder,
    Link,
    /// The folder `.git` of a checkout. Its content is the commit, and then the branch if it is on one.
    Commit,
    /// A folder such as `node_modules`. Its content is the hash of a text with the name and the version of each.
    Dependencies,
    /// Only in an undo, whose path is then the name of the package. Its content is the version.
    Package,
    /// Likewise for the name of a container. See `ContainerVersion`.
    Image,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub kind: Kind,
    pub uid: u32,
    pub gid: u32,
    pub mode: u32,
    /// The SHA-256 of a file, or the target of a link. Empty if it is not watched.
    pub content: String,
    /// The extended attributes in hexadecimal, such as the ACL and the SELinux label. `None` if they are not watched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attributes: Option<BTreeMap<String, String>>,
    /// Tells an edit in place from a file that was replaced. 0 if it is not known.
    #[serde(default)]
    pub inode: u64,
    /// The first line of the message of a commit.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub title: String,
    /// Only in an undo: the entries of this folder get its owner too, as with `chown -R`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_entries: bool,
    /// Only in an undo: while the path lacks this version, it has this other name in the same folder.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub other_name: String,
}

impl State {
    pub fn has_content_of(&self, other: &Self) -> bool {
        let is_unknown = self.content.is_empty() || other.content.is_empty();
        self.kind == other.kind && (is_unknown || self.content == other.content)
    }

    pub(crate) fn short_commit(&self) -> &str {
        self.content.get(..7).unwrap_or(&self.content)
    }

    pub(crate) fn has_attributes_of(&self, other: &Self) -> bool {
        self.attributes.as_ref().zip(other.attributes.as_ref()).is_none_or(|(a, b)| a == b)
    }

    /// `None` stands for a path that doesn't exist.
    pub fn is_same(one: Option<&Self>, other: Option<&Self>) -> bool {
        match (one, other) {
            (Some(a), Some(b)) => {
                a.has_content_of(b)
                    && a.has_attributes_of(b)
                    && (a.uid, a.gid, a.mode) == (b.uid, b.gid, b.mode)
            }
            _ => one.is_none() && other.is_none(),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "StoredVersion", from = "StoredVersion")]
pub(crate) struct Version {
    /// The first version has been there at all times.
    pub(crate) since: Timestamp,
    pub(crate) state: Option<State>,
    pub(crate) author: Option<Author>,
}

/// A failed upgrade returns to release 0.3.0. That ignores a new field, but drops the whole record for a new kind.
#[derive(Serialize, Deserialize)]
struct StoredVersion {
    since: Timestamp,
    state: Option<State>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    author: Option<Author>,
    /// The real kind of a folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    identity: Option<Kind>,
}

impl From<Version> for StoredVersion {
    fn from(Version { since, mut state, author }: Version) -> Self {
        let folder =
            state.as_mut().filter(|it| matches!(it.kind, Kind::Commit | Kind::Dependencies));
        let identity = folder.map(|it| std::mem::replace(&mut it.kind, Kind::Folder));
        Self { since, state, author, identity }
    }
}

impl From<StoredVersion> for Version {
    fn from(StoredVersion { since, state, author, identity }: StoredVersion) -> Self {
        let state = state.map(|it| State { kind: identity.unwrap_or(it.kind), ..it });
        Self { since, state, author }
    }
}
