//! A file or a folder that has only got another name. It gets its name back even if it is data, because nothing is lost.

use crate::{
    change::{Change, shortened},
    diagnosis::Undo,
    record::Record,
    service::is_below,
    version::Kind,
};

pub fn other_path(undo: &Undo) -> Option<String> {
    undo.other_path()
}

impl Undo {
    /// The other path of a rename. A link that is in the way moves there.
    pub(crate) fn other_path(&self) -> Option<String> {
        let state = self.good.iter().chain(&self.replaced).find(|it| !it.other_name.is_empty())?;
        Some(format!("{}/{}", self.path.rsplit_once('/')?.0, state.other_name))
    }

    /// Whether it moves this path too.
    pub(crate) fn moves(&self, path: &str) -> bool {
        let mut tops = self.other_path().into_iter().flat_map(|other| [other, self.path.clone()]);
        tops.any(|top| path == top || is_below(path, &top))
    }

    pub(crate) fn rename_text(&self) -> Option<String> {
        let [path, other] =
            [self.path.clone(), self.other_path()?].map(|it| shortened(&it, usize::MAX));
        Some(match self.replaced {
            Some(_) => format!("swap the link {path} with {other}"),
            None => format!("rename {other} back to {path}"),
        })
    }
}

impl Record<'_> {
    pub(crate) fn undo_of_rename(&self, change: &Change) -> Option<Undo> {
        let is_gone =
            change.after.as_ref().is_none_or(|it| it.kind == Kind::Link && change.dangles);
        let (path, before) = (change.subject.path().filter(|_| is_gone)?, change.before.as_ref()?);
        let good = self.relations.renamed(path, before, change.at)?;
        Some(Undo { path: path.to_owned(), good: Some(good), replaced: change.after.clone() })
    }
}
