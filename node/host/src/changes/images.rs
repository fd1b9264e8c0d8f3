//! Creates a container of Docker Compose anew from its earlier image. Its files and the tags of all images stay.

use super::{
    access::Writer,
    archives,
    file_kinds::{has_other_secret, is_volatile},
    store::{STOPPED, Store},
};
use crate::managers::engines::answers::{Details, IMAGE_OF_UNDO};
use protocol_changes::{
    State, Undo,
    internal::{Operation, Plan},
};
use serde_json::json;
use std::{collections::BTreeSet, io, path::Path};

const ASK_SECONDS: u32 = 20;
const CREATE_SECONDS: u32 = 300;

/// The temporary files of a container are kept in an image, up to this size.
const KEPT_BYTES_MAX: u64 = 256 << 20;

fn docker(words: &[&str]) -> io::Result<String> {
    Writer::Agent.output(ASK_SECONDS, &[&["docker"], words].concat())
}

fn container(undo: &Undo) -> io::Result<Details> {
    let [details]: [Details; 1] =
        serde_json::from_str(&docker(&["container", "inspect", &undo.path])?)?;
    Ok(details)
}

fn name_and_id(state: Option<&State>) -> io::Result<(&str, String)> {
    let (name, id) =
        state.and_then(|it| it.content.split_once(' ')).ok_or(io::ErrorKind::InvalidData)?;
    Ok((name, format!("sha256:{id}")))
}

/// Its name, or its ID if that name now stands for another one. Fails if it is not at hand.
fn reference(state: Option<&State>) -> io::Result<String> {
    let (name, id) = name_and_id(state)?;
    let id_of = |image: &str| docker(&["image", "inspect", "--format={{.Id}}", "--", image]);
    let whole = id_of(&id)?;
    Ok(if id_of(name).is_ok_and(|it| it == whole) { name } else { whole.trim() }.to_owned())
}

/// Runs Compose for the service of this container, as if its file had this image.
fn compose<T>(
    details: &Details,
    image: &str,
    action: &[&str],
    run: impl FnOnce(&[&str]) -> io::Result<T>,
) -> io::Result<T> {
    let (project, service) =
        details.compose().ok_or_else(|| io::Error::other("Compose has not created it"))?;
    let mut file = tempfile::NamedTempFile::with_suffix(IMAGE_OF_UNDO)?;
    serde_json::to_writer(&mut file, &json!({ "services": { service: { "image": image } } }))?;
    let path = file.path().to_string_lossy();
    run(&[&project[..], &["-f", &path], action, &[service]].concat())
}

/// Whether the container has the image that the undo replaces. This call blocks.
pub(super) fn is_unchanged(undo: &Undo) -> bool {
    let found = container(undo).ok().zip(name_and_id(undo.replaced.as_ref()).ok());
    found.is_some_and(|(details, (_, id))| details.image.starts_with(&id))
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

/// This call blocks.
pub(super) fn plan(undo: &Undo) -> io::Result<Plan> {
    let (details, refuse) = (container(undo)?, |why: &str| Err(io::Error::other(why)));
    let mut plan = written_by(undo, &details)?;
    if plan.effects.iter().any(|it| it.is_data) {
        return Ok(plan);
    }
    let label = |key: &str| details.label(&format!("com.docker.compose.{key}")).unwrap_or_default();
    let files = label("project.config_files").split(',').filter(|it| !it.ends_with(IMAGE_OF_UNDO));
    // A file of Compose can make its reader root. A user with access to Docker can do that anyway.
    let writer = files.fold(Writer::Agent, |all, file| all.and(Writer::of(file.as_ref())));
    if writer != Writer::Agent && writer.output(ASK_SECONDS, &["docker", "version"]).is_err() {
        return refuse("a user without access to Docker can change its files");
    }
    let hash = compose(&details, &details.config.image, &["config", "--hash"], |it| {
        Writer::Agent.output(ASK_SECONDS, it)
    })?;
    if hash.split_whitespace().nth(1) != Some(label("config-hash")) {
        return refuse("its definition has changed since it was created");
    }
    let [project, service] = ["project", "service"]
        .map(|key| format!("--filter=label=com.docker.compose.{key}={}", label(key)));
    if docker(&["ps", "--all", "--quiet", &project, &service])?.lines().count() != 1 {
        return refuse("its service has further containers");
    }
    let size =
        docker(&["container", "inspect", "--size", "--format={{json .SizeRw}}", &undo.path])?;
    if size.trim().parse().is_ok_and(|bytes: u64| bytes > KEPT_BYTES_MAX) {
        return refuse("its temporary files are too large to keep");
    }
    let settings = |image: &str| -> io::Result<serde_json::Value> {
        Ok(serde_json::from_str(&docker(&[
            "image",
            "inspect",
            "--format={{json .Config}}",
            "--",
            image,
        ])?)?)
    };
    let both = [settings(&reference(undo.good.as_ref())?)?, settings(&details.image)?];
    let [earlier, present] = both.each_ref().map(|it| {
        Vec::from_iter(it["Env"].as_array().into_iter().flatten().filter_map(|it| it.as_str()))
            .join("\n")
    });
    if has_other_secret(".env", [&earlier, &present]) {
        return refuse("the image has another password");
    }
    // Compose leaves a volume behind that only the present image asks for.
    let volumes = both[1]["Volumes"].as_object().into_iter().flat_map(|it| it.keys());
    for path in volumes.filter(|it| both[0]["Volumes"].get(it).is_none()) {
        plan.add(Operation::Remove, path, true);
    }
    Ok(plan)
}

/// This call blocks.
pub(super) fn compare_passwords(undo: &Undo) -> io::Result<()> {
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
    let runs = ["running", "restarting"].contains(&details.state.status.as_str());
    store.save(STOPPED, &runs.then_some(&details.id))?;
    let replaced = stop_and_keep(undo, &details).and_then(|()| {
        store.remove(STOPPED)?;
        let up = ["up", "--detach", "--no-deps", "--no-build", "--pull=never"];
        compose(&details, &image, &up, |it| Writer::Agent.run_to_its_end(CREATE_SECONDS, it))
    });
    if replaced.is_err() && runs && is_unchanged(undo) {
        docker(&["start", &details.id])?;
        store.save(STOPPED, &None::<String>)?;
    }
    replaced
}

/// A program can write until its end, and some save their data only then.
fn stop_and_keep(undo: &Undo, details: &Details) -> io::Result<()> {
    Writer::Agent.output(CREATE_SECONDS, &["docker", "stop", &details.id])?;
    let plan = written_by(undo, details)?.without_loss(&Default::default());
    if plan.map_err(|why| io::Error::other(why.to_string()))?.kept_in.is_some() {
        Writer::Agent
            .output(CREATE_SECONDS, &["docker", "commit", &details.id, &kept_as(details)])?;
    }
    Ok(())
}

/// Starts the container that an earlier agent has stopped for an undo. That stop may still be under way. This call blocks.
pub(super) fn start_again(store: &Store) -> io::Result<()> {
    let Some(id) = store.load::<Option<String>>(STOPPED) else { return Ok(()) };
    let started = docker(&["stop", &id]).and_then(|_| docker(&["start", &id]));
    started.and(store.remove(STOPPED))
}

#[cfg(test)]
mod tests {
    #[test]
    fn changed_file_is_data_but_a_mount_and_a_temporary_file_are_not() {
        let diff = "C /app\nC /app/orders.db\nA /app/cached-orders\nA /data\nA /database\nC /run\nA /run/a.pid\nD /old";
        let effects = super::written_in(diff, &["/database/files"]).effects;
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
