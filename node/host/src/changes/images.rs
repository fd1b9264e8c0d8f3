//! Decides whether a container can go back to its earlier definition. Its files, its volumes and the tags of all
//! images stay.

use super::{
    archives,
    file_kinds::{has_other_secret, is_volatile},
    replacement::{self, docker, wait_for},
    store::Store,
};
use crate::managers::engines::{answers::Details, definition::Definition, service::has_manager};
use protocol_changes::{
    State, Undo,
    internal::{ContainerVersion, Obstacle, Operation, Plan},
};
use serde_json::Value;
use std::{collections::BTreeSet, io, path::Path};

/// The temporary files of a container are kept in an image, up to this size.
const KEPT_BYTES_MAX: u64 = 256 << 20;

fn container(undo: &Undo) -> io::Result<Details> {
    let [details]: [Details; 1] =
        serde_json::from_str(&docker(&["container", "inspect", &undo.path])?)?;
    Ok(details)
}

fn version(state: Option<&State>) -> io::Result<ContainerVersion<'_>> {
    Ok(state.and_then(ContainerVersion::of).ok_or(io::ErrorKind::InvalidData)?)
}

fn id_of(image: &str) -> io::Result<String> {
    Ok(docker(&["image", "inspect", "--format={{.Id}}", "--", image])?.trim().to_owned())
}

/// The name of its image, or the ID if that name now stands for another one. Fails if it is not at hand.
fn reference(state: Option<&State>) -> io::Result<String> {
    let ContainerVersion { image, image_id, .. } = version(state)?;
    let whole = id_of(&format!("sha256:{image_id}"))
        .map_err(|_missing| io::Error::other(Obstacle::RemovedImage))?;
    Ok(if id_of(image).is_ok_and(|it| it == whole) { image.to_owned() } else { whole })
}

fn settings_of(image: &str) -> io::Result<Value> {
    Ok(serde_json::from_str(&docker(&[
        "image",
        "inspect",
        "--format={{json .Config}}",
        "--",
        image,
    ])?)?)
}

/// The present definition, and the one that the undo brings back. Release 0.4.0 has recorded only the image.
fn definitions(store: &Store, undo: &Undo) -> io::Result<[Definition; 2]> {
    let (present, good) = (wait_for(Definition::read(&undo.path))?, version(undo.good.as_ref())?);
    let earlier = match good.definition {
        Some((_, hash)) => {
            let text = store.copy(hash).and_then(|it| Definition::parse(str::from_utf8(&it).ok()?));
            text.ok_or_else(|| io::Error::other("its earlier definition is lost"))?
        }
        None => {
            let image = [good.image.to_owned(), id_of(&reference(undo.good.as_ref())?)?];
            present.clone().with_image(image, &settings_of(&present.image_id)?)
        }
    };
    Ok([present, earlier])
}

/// Whether the container has the definition that the undo replaces. This call blocks.
pub(super) fn is_unchanged(undo: &Undo) -> bool {
    let found =
        wait_for(Definition::read(&undo.path)).ok().zip(version(undo.replaced.as_ref()).ok());
    found.is_some_and(|(present, replaced)| replaced.is_described_by(&present.text()))
}

/// All that the container has written outside its volumes. A new one would lack it.
fn written_by(undo: &Undo, details: &Details) -> io::Result<Plan> {
    let mut plan =
        written_in(&docker(&["diff", &undo.path])?, &Vec::from_iter(details.mount_points()));
    plan.kept_in = (!plan.effects.is_empty()).then(|| format!("the image {}", kept_as(details)));
    Ok(plan)
}

fn kept_as(details: &Details) -> String {
    format!("hearten-undone:{:.12}", details.id)
}

fn written_in(diff: &str, mounts: &[&str]) -> Plan {
    let (mut plan, lines) = (Plan::default(), || diff.lines().filter_map(|it| it.split_once(' ')));
    // A folder is listed for each change below it.
    let above = lines().flat_map(|(_, path)| Path::new(path).ancestors().skip(1));
    let above =
        BTreeSet::from_iter(above.chain(mounts.iter().flat_map(|it| Path::new(it).ancestors())));
    for (kind, name) in lines().filter(|(kind, it)| *kind != "D" && !above.contains(Path::new(it)))
    {
        let path = Path::new(name);
        let is_temporary = is_volatile(path)
            || ["/var/cache", "/var/log"].iter().any(|it| path.starts_with(it))
            || path.iter().any(|part| part == "__pycache__" || part == ".cache");
        plan.add(
            if kind == "A" { Operation::Remove } else { Operation::Change },
            name,
            !is_temporary,
        );
    }
    plan
}

/// Data must stay where the service finds it. An empty folder has none.
fn add_mounts(plan: &mut Plan, [present, earlier]: &[Definition; 2]) -> io::Result<()> {
    let has_files = |path: &str| {
        Path::new(path).read_dir().map_or(Path::new(path).is_file(), |mut all| all.next().is_some())
    };
    for (path, mount) in
        present.mounts.iter().filter(|(_, it)| it.is_writable && has_files(&it.source))
    {
        if earlier.mounts.get(path).is_none_or(|it| it.source != mount.source) {
            plan.add(Operation::Remove, path, true);
        }
    }
    // The engine would create an empty one.
    match earlier
        .mounts
        .values()
        .find(|it| !it.source.is_empty() && !Path::new(&it.source).exists())
    {
        Some(gone) => Err(io::Error::other(format!("{} is gone", gone.source))),
        None => Ok(()),
    }
}

fn stopped_clients(details: &Details) -> io::Result<BTreeSet<String>> {
    let Some(project) = details.project() else { return Ok(BTreeSet::new()) };
    let filter = format!("--filter=label=com.docker.compose.project={project}");
    let names = docker(&["ps", "--all", "--format={{.Names}}", &filter])?;
    let words = Vec::from_iter(["container", "inspect"].into_iter().chain(names.lines()));
    let all: Vec<Details> = serde_json::from_str(&docker(&words)?)?;
    let stopped = names.lines().zip(all).filter(|(_, it)| it.was_stopped_for(details));
    Ok(stopped.map(|(name, _)| name.to_owned()).collect())
}

/// This call blocks.
pub(super) fn plan(store: &Store, undo: &Undo) -> io::Result<Plan> {
    let (details, refuse) = (container(undo)?, |why: &str| Err(io::Error::other(why)));
    if has_manager(&details) || details.host_config.auto_remove {
        return refuse("another program creates and removes it");
    }
    let (mut plan, both) = (written_by(undo, &details)?, definitions(store, undo)?);
    add_mounts(&mut plan, &both)?;
    if plan.effects.iter().any(|it| it.is_data) {
        return Ok(plan);
    }
    // They know it by its ID.
    let all = docker(&["ps", "--all", "--quiet"])?;
    let format =
        "--format={{.HostConfig.NetworkMode}} {{.HostConfig.PidMode}} {{.HostConfig.IpcMode}}";
    if docker(&Vec::from_iter(["container", "inspect", format].into_iter().chain(all.lines())))?
        .contains(&details.id)
    {
        return refuse("another container shares its network or its processes");
    }
    let size =
        docker(&["container", "inspect", "--size", "--format={{json .SizeRw}}", &undo.path])?;
    if size.trim().parse().is_ok_and(|bytes: u64| bytes > KEPT_BYTES_MAX) {
        return refuse("its temporary files are too large to keep");
    }
    let both = [settings_of(&reference(undo.good.as_ref())?)?, settings_of(&details.image)?];
    let [earlier, present] = both.each_ref().map(|it| {
        Vec::from_iter(it["Env"].as_array().into_iter().flatten().filter_map(|it| it.as_str()))
            .join("\n")
    });
    if has_other_secret(".env", [&earlier, &present]) {
        return refuse("the image has another password");
    }
    Ok(Plan { starts: stopped_clients(&details)?, ..plan })
}

/// This call blocks.
pub(super) fn compare_passwords(undo: &Undo) -> io::Result<()> {
    if version(undo.good.as_ref())?.image_id == version(undo.replaced.as_ref())?.image_id {
        return Ok(());
    }
    // The base image brings these. Its accounts have the day of its build.
    let is_own = |path: &str| {
        !["/usr/lib", "/usr/local/lib", "/usr/include", "/var/lib/dpkg", "/etc/shadow"]
            .iter()
            .any(|it| path.starts_with(it))
    };
    with_files_of(undo.good.as_ref(), |earlier| {
        with_files_of(undo.replaced.as_ref(), |present| {
            archives::compare([earlier, present], is_own)
        })
    })
}

/// `read` gets the command that prints the files. Docker needs a container for that, which is never started.
fn with_files_of(
    image: Option<&State>,
    read: impl FnOnce(&[&str]) -> io::Result<()>,
) -> io::Result<()> {
    let id =
        docker(&["create", "--rm", "--pull=never", "--network=none", &reference(image)?, "none"])?;
    let result = read(&["docker", "export", id.trim()]);
    result.and(docker(&["rm", "--volumes", id.trim()]).map(drop))
}

/// This call blocks.
pub(super) fn replace(store: &Store, undo: &Undo) -> io::Result<()> {
    let (details, image) = (container(undo)?, reference(undo.good.as_ref())?);
    let both = definitions(store, undo)?;
    // A program can write until its end, and some save their data only then.
    let keep = || {
        let mut plan = written_by(undo, &details)?;
        add_mounts(&mut plan, &both)?;
        let plan = plan
            .without_loss(&Default::default())
            .map_err(|why| io::Error::other(why.to_string()))?;
        plan.kept_in.map_or(Ok(()), |_| replacement::commit(&details.id, &kept_as(&details)))
    };
    let clients = stopped_clients(&details)?;
    replacement::replace(store, (&undo.path, &details), keep, (&both[1], &image))?;
    clients.iter().try_for_each(|name| replacement::act(&["start", name]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folder_that_only_the_present_container_fills_is_data() {
        let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let both = [&new, &old].map(|folder| {
            Definition::of(&serde_json::json!({ "Mounts": [{ "Source": folder.path(), "Destination": "/data" }] }))
        });
        let loses_data = || {
            let mut plan = Plan::default();
            add_mounts(&mut plan, &both).map(|()| plan.effects.iter().any(|it| it.is_data)).ok()
        };
        assert_eq!(loses_data(), Some(false));
        std::fs::write(new.path().join("orders"), "1").unwrap();
        assert_eq!(loses_data(), Some(true));
        drop(old);
        assert_eq!(loses_data(), None);
    }

    #[test]
    fn changed_file_is_data_but_a_mount_and_a_temporary_file_are_not() {
        let diff = "C /app\nC /app/orders.db\nA /app/cached-orders\nA /data\nA /database\nC /run\nA /run/a.pid\nD /old";
        let effects = written_in(diff, &["/database/files"]).effects;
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
}
