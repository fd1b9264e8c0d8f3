//! The index as a file, and the form in which the files before it are signed.

use super::{pieces::Pieces, tree::Hash};
use crate::source::Source;
use data_encoding::HEXLOWER;
use std::borrow::Cow;

/// No file of a user has this name.
pub const FILE: &str = "--host-index";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Index {
    /// The list of the other valid documents.
    pub(super) others: Hash,
    pub(super) valid_hosts: Hash,
    pub(super) texts: Hash,
}

impl Index {
    pub(crate) fn in_source(source: &Source) -> Option<Self> {
        let quoted = (source.file == FILE).then(|| source.text.split('"').skip(1).step_by(2))?;
        let hash = |text: &str| HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok();
        let hashes: Vec<Hash> = quoted.map(hash).collect::<Option<_>>()?;
        let [others, valid_hosts, texts] = hashes.try_into().ok()?;
        Some(Self { others, valid_hosts, texts }).filter(|index| index.to_source() == *source)
    }

    /// Older releases refuse its key. So they neither apply an index, nor sign one that they can't check.
    pub fn to_source(self) -> Source {
        let hashes = [self.others, self.valid_hosts, self.texts].map(|hash| HEXLOWER.encode(&hash));
        Source {
            file: FILE.to_owned(),
            text: format!("host_index = [\"{}\"]\n", hashes.join("\", \"")),
        }
    }
}

/// The files as they are signed. With an index, that is without their hosts.
pub fn abridge(sources: &[Source]) -> Cow<'_, [Source]> {
    let Some(index) = sources.last().and_then(Index::in_source) else {
        return Cow::Borrowed(sources);
    };
    let pieces = Pieces::of(&sources[..sources.len() - 1]);
    // Otherwise, anyone could add a host to a signed revision.
    let texts = if pieces.hosts.is_empty() { index.texts } else { pieces.tree().root() };
    pieces.others.into_iter().chain([Index { texts, ..index }.to_source()]).collect()
}
