//! Decides whether a container can go back to its earlier definition. Its files, its volumes and the tags of all
//! images stay.

use crate::{
    archives::{self, Archive},
    container_files,
    engine::{act, ask, inspect, order},
    file_kinds::has_other_secret,
    replacement::{self, Replacement},
    store::Store,
};
use node_system::managers::engines::{
    Container,
    answers::Details,
    definition::Definition,
    docker::{self, Image, Order},
    service::has_manager,
};
use protocol_changes::{ContainerVersion, Obstacle, Operation, Plan, State, Undo};
use std::{collections::BTreeSet, io, path::Path};

fn version(state: Option<&State>) -> io::Result<ContainerVersion<'_>> {
    Ok(state.and_then(ContainerVersion::of).ok_or(io::ErrorKind::InvalidData)?)
}

fn image(name: &str) -> io::Result<Image> {
    ask(docker::image(name))?.ok_or_else(|| io::Error::other(Obstacle::RemovedImage))
}

/// The name of its image, or the ID if that name now stands for another one. Fails if it is not at hand.
fn reference(state: Option<&State>) -> io::Result<String> {
    let ContainerVersion { image, image_id, .. } = version(state)?;
    name_or_id(image, &format!("sha256:{image_id}"))
}

fn name_or_id(name: &str, id: &str) -> io::Result<String> {
    let whole = image(id)?.id;
    Ok(if image(name).is_ok_and(|it| it.id == whole) { name.to_owned() } else { whole })
}

fn recorded(store: &Store, version: ContainerVersion<'_>) -> Option<Definition> {
    Definition::parse(str::from_utf8(&store.copy(version.definition?.1)?).ok()?)
}

/// The present definition, and the one that the undo brings back. Release 0.4.0 has recorded only the image.
fn definitions(store: &Store, undo: &Undo) -> io::Result<[Definition; 2]> {
    let (present, good) = (ask(Definition::read(&undo.path))?, version(undo.good.as_ref())?);
    let earlier = match good.definition {
        Some(_) => recorded(store, good)
            .ok_or_else(|| io::Error::other("its earlier definition is lost"))?,
        None => {
            let earlier = [good.image.to_owned(), image(&reference(undo.good.as_ref())?)?.id];
            present.clone().with_image(earlier, &image(&present.image_id)?.config)
        }
    };
    let earlier = earlier.in_place_of(&present, |id| inspect(id).is_ok());
    Ok([present, earlier])
}

/// Whether the container has the definition that the undo replaces. This call blocks.
pub(super) fn is_unchanged(store: &Store, undo: &Undo) -> bool {
    let found = ask(Definition::read(&undo.path)).ok().zip(version(undo.replaced.as_ref()).ok());
    found.is_some_and(|(present, replaced)| {
        replaced.is_described_by(&present.text())
            || recorded(store, replaced).is_some_and(|it| it.is_like(&present))
    })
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

fn other_containers(details: &Details) -> io::Result<Vec<Details>> {
    let mut all = ask(docker::containers())?;
    all.retain(|it| it.id != details.id);
    Ok(all)
}

/// Whether it must not be started: someone has stopped it, or it is a job that is done.
fn is_at_rest(details: &Details) -> io::Result<bool> {
    if details.state.status != "exited" || details.has_failed_start() {
        return Ok(details.is_left_stopped());
    }
    let container = ask(Container::find(details.name(), None))?;
    // The engine would have started it again after any other end.
    Ok(details.is_always_restarted()
        || ask(container.events(details.state.times()[0]))?.iter().any(|it| it.action == "stop")
        || (details.state.exit_code == 0 && ask(container.is_awaited())?))
}

/// The replacement of one container, and its plan.
fn prepare(
    store: &Store,
    old: &Details,
    (definition, image): (Definition, String),
    stays_stopped: bool,
) -> io::Result<(Replacement, Plan)> {
    if has_manager(old) || old.host_config.auto_remove {
        return Err(io::Error::other("another program creates and removes it"));
    } else if old.state.status == "paused" {
        return Err(io::Error::other("someone has paused it"));
    }
    let written = container_files::written_by(old)?;
    let injected = container_files::injected_into(old, &written)?;
    if let Some(path) = injected.iter().find(|it| !definition.can_take(it)) {
        return Err(io::Error::other(format!("the new container would have no place for {path}")));
    }
    let one = Replacement { old: old.clone(), definition, image, injected, stays_stopped };
    let (mut plan, folder) =
        (container_files::losses(old, written, &one.injected)?, store.folder_of_containers());
    plan.stopped.extend(stays_stopped.then(|| old.name().to_owned()));
    if !plan.effects.is_empty() && plan.effects.iter().all(|it| !it.is_data) {
        container_files::check_room(old, &folder)?;
        plan.kept_in = Some(folder.display().to_string());
    }
    Ok((one, plan))
}

/// The replacements of the container and of its guests, and the plan for all of them.
fn prepare_all(store: &Store, undo: &Undo) -> io::Result<(Replacement, Vec<Replacement>, Plan)> {
    let (details, both) = (inspect(&undo.path)?, definitions(store, undo)?);
    let earlier = (both[1].clone(), reference(undo.good.as_ref())?);
    let (owner, mut plan) = prepare(store, &details, earlier, is_at_rest(&details)?)?;
    add_mounts(&mut plan, &both)?;
    let (others, mut guests) = (other_containers(&details)?, Vec::new());
    for guest in others.iter().filter(|it| it.is_guest_of(&details)) {
        let prepared = || {
            if others.iter().any(|it| it.is_guest_of(guest)) {
                return Err(io::Error::other("others use its own"));
            }
            let present = ask(Definition::read(&guest.id))?;
            let image = name_or_id(&present.image, &present.image_id)?;
            // One that has ended may be a job, and has no change that an undo would cure.
            let has_ended = guest.state.status == "exited" && !guest.has_failed_start();
            let stays_stopped = owner.stays_stopped || has_ended || guest.is_left_stopped();
            prepare(
                store,
                guest,
                (present.clone().in_place_of(&present, |_| true), image),
                stays_stopped,
            )
        };
        let (one, part) = prepared().map_err(|why| {
            io::Error::other(format!("{} shares its network or processes, and {why}", guest.name()))
        })?;
        plan.merge(part);
        plan.guests.insert(guest.name().to_owned());
        guests.push(one);
    }
    let started = guests.iter().chain([&owner]).filter(|it| !it.stays_stopped);
    let clients = Details::waiting_for(started.map(|it| &it.old).collect(), &others);
    plan.starts = clients.into_iter().map(|it| it.name().to_owned()).collect();
    plan.stopped.retain(|it| !plan.starts.contains(it));
    Ok((owner, guests, plan))
}

/// This call blocks.
pub(super) fn plan(store: &Store, undo: &Undo) -> io::Result<Plan> {
    let (Replacement { old: details, .. }, _, mut plan) = prepare_all(store, undo)?;
    if plan.effects.iter().any(|it| it.is_data) {
        return Ok(plan);
    }
    // With containerd, a build can delete the image of a container that still runs.
    let present = ask(docker::image(&details.image))?.map(|it| it.config).unwrap_or_default();
    let both = [image(&reference(undo.good.as_ref())?)?.config, present];
    let [earlier, present] = both.each_ref().map(|it| {
        Vec::from_iter(it["Env"].as_array().into_iter().flatten().filter_map(|it| it.as_str()))
            .join("\n")
    });
    if has_other_secret(".env", [&earlier, &present]) {
        plan.passwords.insert(format!("the image of {}", undo.path));
    }
    Ok(plan)
}

/// This call blocks.
pub(super) fn compare_passwords(undo: &Undo) -> io::Result<BTreeSet<String>> {
    if version(undo.good.as_ref())?.image_id == version(undo.replaced.as_ref())?.image_id {
        return Ok(BTreeSet::new());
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

/// Docker only shows the files of a container. This one is never started.
fn with_files_of<T>(
    image: Option<&State>,
    read: impl FnOnce(Archive<'_>) -> io::Result<T>,
) -> io::Result<T> {
    let id = act(docker::create_for_export(&reference(image)?))?;
    let result = read(Archive::OfContainer(&id));
    order(&id, Order::RemoveWithVolumes).and(result)
}

/// This call blocks.
pub(super) fn replace(store: &Store, undo: &Undo) -> io::Result<()> {
    let ((owner, guests, plan), both) = (prepare_all(store, undo)?, definitions(store, undo)?);
    let without_loss = |plan: Plan| {
        plan.without_loss(&Default::default()).map_err(|why| io::Error::other(why.to_string()))
    };
    // A program can write until its end, and some save their data only then.
    let keep = || {
        let mut mounts = Plan::default();
        add_mounts(&mut mounts, &both)?;
        without_loss(mounts)?;
        for one in guests.iter().chain([&owner]) {
            let written = container_files::written_by(&one.old)?;
            let lost = without_loss(container_files::losses(&one.old, written, &one.injected)?)?;
            if !lost.effects.is_empty() {
                container_files::keep(&one.old, &lost, &store.folder_of_containers())?;
            }
        }
        Ok(())
    };
    replacement::replace(store, (&owner, &guests), keep)?;
    plan.starts.iter().try_for_each(|name| order(name, Order::Start))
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
}
