//! Compares two releases, to find all that would change if their link went back. All calls here block.

use crate::{
    file_kinds::{SETTING_BYTES_MAX, has_other_secret, is_left_out},
    identity,
};
use node_disk::file_names::{path_of, text_of};
use node_system::{
    access::{self, Writer},
    services::{configuration::changed_at, open_logs::is_log_path},
};
use protocol_changes::{Operation, Plan, Undo, is_code};
use std::{
    collections::BTreeMap,
    fs::{self, Metadata},
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::Path,
};

const ENTRIES_MAX: usize = 50_000;

/// An application makes these anew.
const DISPOSABLE: [&str; 2] = ["cache", "tmp"];

fn text(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    access::open(path).ok()?.take(SETTING_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// Its files and links, by their paths in it.
fn files_of(release: &Path) -> io::Result<BTreeMap<String, Metadata>> {
    let (mut open, mut all, mut count) = (vec![String::new()], BTreeMap::new(), 0);
    while let Some(folder) = open.pop() {
        for entry in fs::read_dir(release.join(path_of(&folder)))? {
            let entry = entry?;
            let (path, name) = (entry.path(), format!("{folder}{}", text_of(entry.file_name())));
            let is_disposable =
                DISPOSABLE.iter().any(|it| path.ends_with(it)) || name.ends_with(".pid");
            count += 1;
            if count > ENTRIES_MAX {
                return Err(io::Error::other("it has too many files"));
            } else if is_disposable
                || is_log_path(&name)
                || is_left_out(&name)
                || identity::kind_of(&path).is_some()
            {
                continue;
            }
            match entry.metadata()? {
                file if file.is_dir() => open.push(format!("{name}/")),
                file if file.is_file() || file.is_symlink() => drop(all.insert(name, file)),
                _ => {}
            }
        }
    }
    Ok(all)
}

/// It is empty for any path but a link between two folders.
pub(super) fn plan(undo: &Undo) -> io::Result<Plan> {
    let link = &*path_of(&undo.path);
    let old = undo.good.as_ref().map(|it| link.with_file_name(path_of(&it.content)));
    let Some(old) = old.filter(|old| old.is_dir() && link.is_symlink() && link.is_dir()) else {
        return Ok(Plan::default());
    };
    let (deployed_at, made_at) =
        (link.symlink_metadata()?.modified()?, link.metadata()?.created().ok());
    let is_later = |file: &Metadata| file.modified().is_ok_and(|at| at > deployed_at);
    Writer::above(link).run(|| {
        let (mut earlier, mut plan) = (files_of(&old)?, Plan::in_folder(&link.canonicalize()?));
        if let Some((name, _)) = earlier.iter().find(|(name, it)| is_code(name) && is_later(it)) {
            return Err(io::Error::other(format!("{name} was edited in the earlier release")));
        }
        for (name, file) in files_of(link)? {
            let (paths, before) =
                ([old.join(path_of(&name)), link.join(path_of(&name))], earlier.remove(&name));
            let operation = if before.is_some() { Operation::Change } else { Operation::Remove };
            if file.is_symlink() {
                let [was, is] = paths.each_ref().map(|it| it.canonicalize().ok());
                if was != is && paths[0].read_link().ok() != paths[1].read_link().ok() {
                    plan.add(operation, &name, paths[1].metadata().is_ok_and(|it| is_later(&it)));
                }
                continue;
            }
            let [was, is] = paths.each_ref().map(|it| text(it));
            if was.as_ref().zip(is.as_ref()).is_some_and(|(a, b)| {
                file.len() <= SETTING_BYTES_MAX && has_other_secret(&name, [a, b])
            }) {
                plan.passwords.insert(name.clone());
            }
            // `mv` and `rsync` keep the time of the content. A deploy may have moved it from the earlier release.
            let has_moved_in = before.is_none()
                && file.nlink() == 1
                && (changed_at(&file) > deployed_at || file.created().ok() < made_at);
            let is_data = is_later(&file) || has_moved_in;
            if is_data || was != is || before.is_none_or(|it| it.len() != file.len()) {
                plan.add(operation, &name, is_data);
            }
        }
        earlier.keys().for_each(|name| plan.add(Operation::Add, name, false));
        Ok(plan)
    })
}
