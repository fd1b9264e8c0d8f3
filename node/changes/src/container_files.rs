//! The files that a container has outside its image and its volumes. A new container would lack them.
//!
//! Each is data, temporary, or injected by Compose. The temporary ones are kept in an archive for root. An image would
//! show the secrets and variables to each user of Docker, and would keep the layers below it from a prune.

use crate::{
    engine::{Files, ask},
    file_kinds::is_volatile,
    store::remove_old,
};
use node_disk::durable_file::create_private_dir;
use node_system::{
    facts::filesystems,
    managers::engines::{
        answers::Details,
        docker::{self, Difference, DifferenceKind},
        injected,
    },
};
use protocol_changes::{Operation, Plan};
use std::{
    collections::BTreeSet,
    fs,
    io::{self, BufWriter, Read, Write},
    path::Path,
};

const KEPT_BYTES_MAX: u64 = 256 << 20;
/// They take at most one part in so many of the free space.
const FREE_PARTS: u64 = 10;

/// Each look mounts the container, and a program can have thousands of temporary files.
const LOOKS_MAX: usize = 100;

fn is_cache_or_log(path: &Path) -> bool {
    ["/var/cache", "/var/log"].iter().any(|it| path.starts_with(it))
        || path.iter().any(|part| part == "__pycache__" || part == ".cache")
}

/// All that it has created or changed, also the injected files. This call blocks.
pub(super) fn written_by(details: &Details) -> io::Result<Plan> {
    Ok(written_in(&ask(docker::differences(&details.id))?, &Vec::from_iter(details.mount_points())))
}

fn written_in(all: &[Difference], mounts: &[&str]) -> Plan {
    let mut plan = Plan::default();
    // A folder is listed for each change below it.
    let above = all.iter().flat_map(|it| Path::new(&it.path).ancestors().skip(1));
    let above =
        BTreeSet::from_iter(above.chain(mounts.iter().flat_map(|it| Path::new(it).ancestors())));
    for Difference { path: name, kind } in
        all.iter().filter(|it| !above.contains(Path::new(&it.path)))
    {
        let is_temporary = is_volatile(Path::new(name)) || is_cache_or_log(Path::new(name));
        match kind {
            DifferenceKind::Added => plan.add(Operation::Remove, name, !is_temporary),
            DifferenceKind::Changed => plan.add(Operation::Change, name, !is_temporary),
            DifferenceKind::Removed => {}
        }
    }
    plan
}

/// This call blocks.
pub(super) fn injected_into(details: &Details, written: &Plan) -> io::Result<BTreeSet<String>> {
    injected_among(written, |path| ask(injected::is_injected(details, path)))
}

fn injected_among(
    written: &Plan,
    is_injected: impl Fn(&str) -> io::Result<bool>,
) -> io::Result<BTreeSet<String>> {
    let (secrets, mut others): (Vec<_>, Vec<_>) =
        written.effects.iter().partition(|it| injected::is_secret(&it.path));
    let mut found = BTreeSet::from_iter(secrets.into_iter().map(|it| it.path.clone()));
    others.retain(|it| !is_cache_or_log(Path::new(&it.path)));
    others.sort_by_key(|it| (!it.is_data, it.path.starts_with("/tmp/")));
    for one in others.into_iter().take(LOOKS_MAX) {
        if is_injected(&one.path)? {
            found.insert(one.path.clone());
        }
    }
    Ok(found)
}

/// All that a new container would lack, apart from the `injected` files. What its entry point has written is no data.
/// This call blocks.
pub(super) fn losses(
    details: &Details,
    written: Plan,
    injected: &BTreeSet<String>,
) -> io::Result<Plan> {
    let (mut lost, mut looks_left) = (Plan::default(), LOOKS_MAX.saturating_sub(injected.len()));
    for one in written.effects.into_iter().filter(|it| !injected.contains(&it.path)) {
        let is_data = one.is_data
            && (looks_left == 0 || !ask(injected::is_of_entry_point(details, &one.path))?);
        // One file with data declines the undo.
        looks_left = if is_data { 0 } else { looks_left.saturating_sub(one.is_data.into()) };
        lost.add(one.operation, &one.path, is_data);
    }
    Ok(lost)
}

/// Fails if the files of this container are too large for the `folder`. This call blocks.
pub(super) fn check_room(details: &Details, folder: &Path) -> io::Result<()> {
    let bytes = ask(docker::written_bytes(&details.id))?;
    let space = filesystems::space(folder.parent().unwrap_or(folder));
    let room = space.map_err(|it| io::Error::other(it.to_string()))?.available_bytes / FREE_PARTS;
    if bytes > room.min(KEPT_BYTES_MAX) {
        return Err(io::Error::other("its temporary files are too large to keep"));
    }
    Ok(())
}

/// Writes the files of the plan to an archive in the `folder`, and deletes old archives. This call blocks.
pub(super) fn keep(details: &Details, plan: &Plan, folder: &Path) -> io::Result<()> {
    create_private_dir(folder)?;
    remove_old(folder)?;
    let paths = BTreeSet::from_iter(plan.effects.iter().map(|it| Path::new(&it.path)));
    let file = tempfile::NamedTempFile::new_in(folder)?;
    copy_entries(Files::of(&details.id)?, BufWriter::new(file.as_file()), &paths)?;
    file.as_file().sync_all()?;
    file.persist(folder.join(format!("{}-{:.12}.tar", details.name(), details.id)))?;
    fs::File::open(folder)?.sync_all()
}

fn copy_entries(from: impl Read, to: impl Write, paths: &BTreeSet<&Path>) -> io::Result<()> {
    let (mut archive, mut builder) = (tar::Archive::new(from), tar::Builder::new(to));
    for entry in archive.entries()? {
        let mut entry = entry?;
        let (mut header, path) = (entry.header().clone(), entry.path()?.into_owned());
        if !paths.contains(Path::new("/").join(&path).as_path()) {
            continue;
        }
        match entry.link_name()?.map(|it| it.into_owned()) {
            Some(target) => builder.append_link(&mut header, path, target)?,
            None => builder.append_data(&mut header, path, &mut entry)?,
        }
    }
    builder.into_inner()?.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line is as `docker diff` prints it.
    fn differences(text: &str) -> Vec<Difference> {
        let all = text.lines().filter_map(|it| it.split_once(' '));
        let all =
            all.map(|(kind, path)| serde_json::json!({ "Path": path, "Kind": "CAD".find(kind) }));
        serde_json::from_value(all.collect()).unwrap()
    }

    #[test]
    fn changed_file_is_data_but_a_mount_and_a_temporary_file_are_not() {
        let diff = "C /app\nC /app/orders.db\nA /app/cached-orders\nA /data\nA /database\nC /run\nA /run/a.pid\nD /old";
        let effects = written_in(&differences(diff), &["/database/files"]).effects;
        assert_eq!(
            Vec::from_iter(effects.iter().map(|it| (it.path.as_str(), it.is_data))),
            [
                ("/app/cached-orders", true),
                ("/data", true),
                ("/run/a.pid", false),
                ("/app/orders.db", true)
            ]
        );
    }

    #[test]
    fn secrets_and_configs_are_found_among_many_temporary_files() {
        let sessions = String::from_iter((0..500).map(|it| format!("A /tmp/a{it}\n")));
        let diff = sessions
            + "A /run/secrets\nA /run/secrets/db\nA /run/a.pid\nA /var/run/a.key\nC /etc/a.key";
        let found =
            injected_among(
                &written_in(&differences(&diff), &[]),
                |path| Ok(path.ends_with(".key")),
            );
        assert_eq!(
            Vec::from_iter(found.unwrap()),
            ["/etc/a.key", "/run/secrets/db", "/var/run/a.key"]
        );
    }

    #[test]
    fn archive_has_only_the_wanted_files() {
        let (mut builder, mut kept) = (tar::Builder::new(Vec::new()), Vec::new());
        for path in ["bin/sh", "run/secrets/db", "tmp/session"] {
            let mut header = tar::Header::new_gnu();
            header.set_size(3);
            builder.append_data(&mut header, path, &path.as_bytes()[..3]).unwrap();
        }
        let wanted = [Path::new("/tmp/session")].into();
        copy_entries(&builder.into_inner().unwrap()[..], &mut kept, &wanted).unwrap();
        let mut archive = tar::Archive::new(&kept[..]);
        let found = archive.entries().unwrap().map(|it| io::read_to_string(it.unwrap()).unwrap());
        assert_eq!(Vec::from_iter(found), ["tmp"]);
    }
}
