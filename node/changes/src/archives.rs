//! Compares the files of two packages or images, so that going back brings no replaced password with it unasked.
//!
//! Searching them can take a minute. So that comes after the approval, and delays no message. A find leads to a second question.

use crate::{
    engine::Files,
    file_kinds::{SETTING_BYTES_MAX, has_other_secret, is_key_file, is_left_out},
    identity,
};
use node_disk::file_names::text_of;
use node_system::{access::Writer, checksum::sha256};
use protocol::types::text::of_raw_bytes;
use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, BufReader, Read},
};

const READ_SECONDS: u32 = 90;
const TEXT_BYTES_MAX: usize = 128 << 20;

/// Where a tar archive comes from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Archive<'a> {
    OfCommand(&'a [&'a str]),
    OfContainer(&'a str),
}

/// The files that have got another password. This call blocks.
pub(super) fn compare(
    [earlier, present]: [Archive<'_>; 2],
    is_own: fn(&str) -> bool,
) -> io::Result<BTreeSet<String>> {
    let (mut texts, mut bytes) = (BTreeMap::new(), 0);
    each_text(earlier, is_own, |path, text| {
        bytes += text.len();
        texts.insert(path, text);
        (bytes > TEXT_BYTES_MAX)
            .then(|| "it has too many files to compare their passwords".to_owned())
    })?;
    let mut found = BTreeSet::new();
    each_text(present, is_own, |path, text| {
        found.extend(has_other_secret(&path, [texts.get(&path)?, &text]).then_some(path));
        None
    })?;
    Ok(found)
}

/// The digest of each file and link. This call blocks.
pub(super) fn digests(command: &[&str]) -> io::Result<BTreeMap<String, Vec<u8>>> {
    let mut all = BTreeMap::new();
    each_entry(Archive::OfCommand(command), |path, entry| {
        let link = entry.link_name_bytes().unwrap_or_default().into_owned();
        let (digest, _) = sha256(link.chain(&mut *entry))?;
        all.extend((!entry.header().entry_type().is_dir()).then(|| (path, digest.to_vec())));
        Ok(())
    })?;
    Ok(all)
}

/// Ends with the first objection.
fn each_text(
    archive: Archive<'_>,
    is_own: fn(&str) -> bool,
    mut objection: impl FnMut(String, String) -> Option<String>,
) -> io::Result<()> {
    each_entry(archive, |path, entry| {
        let is_wanted = is_own(&path) && !is_left_out(&path) && identity::around(&path).is_none();
        if is_wanted && entry.header().entry_type().is_file() && entry.size() <= SETTING_BYTES_MAX {
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes)?;
            if (is_key_file(&path) || !bytes.contains(&0))
                && let Some(why) = objection(path, of_raw_bytes(&bytes))
            {
                return Err(io::Error::other(why));
            }
        }
        Ok(())
    })
}

fn each_entry(
    archive: Archive<'_>,
    mut read: impl FnMut(String, &mut tar::Entry<'_, &mut dyn Read>) -> io::Result<()>,
) -> io::Result<()> {
    let mut read_all = |bytes: &mut dyn Read| {
        let mut archive = tar::Archive::new(bytes);
        for entry in archive.entries()? {
            let mut entry = entry?;
            read(format!("/{}", text_of(&*entry.path()?).trim_start_matches("./")), &mut entry)?;
        }
        // A command fails unless it can write its padding.
        io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
    };
    match archive {
        Archive::OfCommand(words) => {
            Writer::Agent.pipe(READ_SECONDS, words, |it| read_all(&mut BufReader::new(it)))
        }
        Archive::OfContainer(id) => read_all(&mut Files::of(id)?),
    }
}
