//! The files that an undo would restore, and all that its question has to say about them.

use crate::{
    change::{Change, Host, shortened},
    diagnosis::Undo,
    history::ENTRIES_MAX,
    service::is_below,
    version::Kind,
};
use protocol_story::{Remedy, UndoOffer};
use std::collections::BTreeSet;

/// The list of all files must fit into a message.
pub(crate) const LIST_BYTES_MAX: usize = 400;

/// Other hosts cut a text at 800 bytes, and a risk must never be cut off.
const BYTES_MAX: usize = 700;

/// Only a person can judge it, so no standing approval covers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Risk {
    /// Wider access may be access to a password.
    Keys,
    /// The removal may have revoked someone's access.
    Revoked,
    UnknownWriter,
    /// Someone may have moved data aside on purpose.
    Renamed,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Offer {
    /// A folder comes before its entries.
    pub(crate) all: Vec<Undo>,
    /// The path that is tried alone, before the others.
    pub(crate) first: Option<String>,
    pub(crate) risks: BTreeSet<Risk>,
    /// The users and groups that gain access.
    gains: BTreeSet<String>,
}

impl Offer {
    pub(crate) fn of<'a>(
        changes: impl Iterator<Item = &'a Change>,
        mut risks: BTreeSet<Risk>,
        host: &dyn Host,
    ) -> Self {
        let all = in_order(changes.flat_map(Change::undos).collect());
        let gains = BTreeSet::from_iter(all.iter().flat_map(|it| it.who_gains_access(host)));
        risks.extend(all.iter().any(Undo::is_recursive).then_some(Risk::Keys));
        Self { all, first: None, risks, gains }
    }

    pub(crate) fn of_rename(undo: Undo, may_revoke: bool) -> Self {
        let risks = [Risk::Renamed].into_iter().chain(may_revoke.then_some(Risk::Revoked));
        Self { all: vec![undo], first: None, risks: risks.collect(), gains: BTreeSet::new() }
    }

    pub(crate) fn fits_a_message(&self) -> bool {
        self.all.len() <= ENTRIES_MAX
            && self.list().len() <= LIST_BYTES_MAX
            && Remedy::Undo(self.into()).to_string().len() <= BYTES_MAX
    }

    /// Such as `restore /etc/a, /etc/b and remove /etc/c`. A long list names a removed folder instead of its entries.
    fn list(&self) -> String {
        let is_removed = |it: &Undo| it.kind() == Some(Kind::Folder) && it.replaced.is_none();
        if let Some(text) = self.all.iter().find_map(Undo::rename_text) {
            return text;
        }
        Some(self.list_with(Undo::is_recursive))
            .filter(|it| it.len() <= LIST_BYTES_MAX)
            .unwrap_or_else(|| self.list_with(|it| it.is_recursive() || is_removed(it)))
    }

    fn list_with(&self, is_whole: impl Fn(&Undo) -> bool) -> String {
        let is_inside = |undo: &Undo| {
            self.all.iter().any(|top| {
                is_whole(top)
                    && is_below(&undo.path, &top.path)
                    && undo.keeps_content() == top.keeps_content()
            })
        };
        let name = |undo: &Undo| {
            let path = shortened(&undo.path, usize::MAX);
            match (is_whole(undo), undo.is_recursive()) {
                (_, true) => format!("the owner of {path} and of all in it"),
                (true, false) => format!("{path} with all in it"),
                (false, false) => path,
            }
        };
        let part = |verb: &str, is_restored: bool| {
            let all =
                self.all.iter().filter(|it| it.good.is_some() == is_restored && !is_inside(it));
            let paths = Vec::from_iter(all.map(name));
            (!paths.is_empty()).then(|| format!("{verb} {}", paths.join(", ")))
        };
        Vec::from_iter(part("restore", true).into_iter().chain(part("remove", false))).join(" and ")
    }
}

/// One undo for each path. That of its content also restores its owner.
pub(crate) fn in_order(mut all: Vec<Undo>) -> Vec<Undo> {
    all.sort_by_cached_key(|it| (it.path.clone(), it.keeps_content()));
    all.dedup_by(|a, b| a.path == b.path);
    all
}

impl From<&Offer> for UndoOffer {
    fn from(offer: &Offer) -> Self {
        let has = |risk: Risk| offer.risks.contains(&risk);
        let gains = Vec::from_iter(offer.gains.iter().cloned()).join(" and ");
        let keys = if has(Risk::Keys) { ", also to any password or key in it" } else { "" };
        let risks = [
            (!gains.is_empty(), &*format!("That gives {gains} access again{keys}")),
            (
                has(Risk::Revoked),
                "If the removal has revoked someone's access, that access returns",
            ),
            (
                has(Risk::UnknownWriter),
                "Its writer is not known, so approve only if the file holds no data",
            ),
        ]
        .map(|(applies, text)| applies.then(|| text.to_owned()));
        let first = offer.first.iter();
        let first = first.map(|it| format!("It first tries {} alone", shortened(it, usize::MAX)));
        let owners = offer.all.iter().any(Undo::is_recursive);
        let owners = owners.then(|| "Its newest files may keep their present owner".to_owned());
        // The question says so if it removes a file, or walks a folder.
        let only = match &offer.all[..] {
            [one] if one.good.is_some() && !one.is_recursive() && !has(Risk::Renamed) => {
                Some(one.path.clone())
            }
            _ => None,
        };
        Self {
            action: offer.list(),
            only,
            risks: risks.into_iter().flatten().collect(),
            effects: Vec::new(),
            details: first.chain(owners).collect(),
        }
    }
}
