//! What an undo would bring back or open. Only a person can judge that, so no standing approval, chat or trial covers it.

use crate::change::shortened;
use std::collections::BTreeSet;

/// Other hosts cut a text at 800 bytes, and a risk must never be cut off.
const NAMED_MAX: usize = 3;
const NAME_CHARACTERS_MAX: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    /// With the file, the package or the container.
    Credentials(String),
    /// With who gains it, such as `the user anna`.
    Access(String),
    /// That access is to a file with a password or a key.
    AccessToKeys,
    /// That access is to all in a folder.
    AccessToTree,
    OpenPorts {
        container: String,
        ports: String,
    },
    Rights {
        container: String,
        rights: String,
    },
    /// The removal may have revoked someone's access.
    Removal,
    /// Someone may have moved data aside on purpose.
    Renamed,
    UnknownWriter,
    /// This file has changed at the same time, and only its writer says that it is no data.
    Rival(String),
    /// The service would load this edit with the undo, so it goes back too.
    OtherEdit(String),
    /// The newer code may have written to a database.
    Migration,
    /// It may have written to this file of SQLite, which is copied first.
    Database(String),
}

/// Such as `a, b, c and 2 more`.
pub(crate) fn listed<T: AsRef<str>>(all: impl IntoIterator<Item = T>) -> String {
    let mut all = all.into_iter();
    let named = all.by_ref().take(NAMED_MAX).map(|it| shortened(it.as_ref(), NAME_CHARACTERS_MAX));
    let named = Vec::from_iter(named).join(", ");
    match all.count() {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

impl Risk {
    pub const fn is_of_credentials(&self) -> bool {
        matches!(self, Self::Credentials(_) | Self::AccessToKeys)
    }

    /// Those that a question must show. Its action names a rename, and each undo of a deploy says that migrations stay.
    pub(crate) fn sentences(all: &BTreeSet<Self>) -> Vec<String> {
        let [mut secrets, mut users, mut rivals, mut edits, mut databases] =
            [const { Vec::new() }; 5];
        let (mut others, mut keys) = (Vec::new(), "");
        for risk in all {
            match risk {
                Self::Credentials(name) => secrets.push(name.as_str()),
                Self::Access(who) => users.push(who),
                Self::Rival(path) => rivals.push(path),
                Self::OtherEdit(path) => edits.push(path),
                Self::Database(path) => databases.push(path),
                Self::AccessToKeys | Self::AccessToTree => {
                    keys = ", also to any password or key in it";
                }
                Self::OpenPorts { container, ports } => others.push(format!(
                    "That would open port {ports} of {container} to the network again"
                )),
                Self::Rights { container, rights } => {
                    others
                        .push(format!("That would give {container} its earlier rights ({rights})"));
                }
                Self::Removal => others.push(
                    "If the removal has revoked someone's access, that access returns".to_owned(),
                ),
                Self::UnknownWriter => others.push(
                    "Its writer is not known, so approve only if the file holds no data".to_owned(),
                ),
                Self::Renamed | Self::Migration => {}
            }
        }
        let named = [
            (
                "That may bring back an old password, key or user in ",
                listed(secrets),
                String::new(),
            ),
            ("That gives ", users.join(" and "), format!(" access again{keys}")),
            ("That also takes back the edit of ", listed(edits), String::new()),
            ("Approve only if there is no data in ", listed(rivals), String::new()),
            (
                "The newer version may have migrated ",
                listed(databases),
                ", so that is copied first".to_owned(),
            ),
        ];
        let named = named.into_iter().filter(|(_, names, _)| !names.is_empty());
        named.map(|(begin, names, end)| format!("{begin}{names}{end}")).chain(others).collect()
    }
}
