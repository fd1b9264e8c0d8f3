//! Describes one service for its page: its version, its links to others, its loads and changes, and its log.

use crate::{Changes, TimelineEvent, coverage::recorded_coverage, logs, package_files};
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{Facts, service_memory::wall_clock},
    managers::{engines::Container, systemd::journal},
    services::members,
};
use parking_lot::Mutex;
use protocol::types::{numbered, report::Server, time::Timestamp};
use protocol_changes::Service;
use protocol_watch::Links;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::IpAddr,
    path::Path,
};

pub use protocol_watch::KnownOutage;

const LOG_FILES_MAX: usize = 3;
const OUTAGES_MAX: usize = 100;

/// A key of many lines must be whole to be recognized.
const READ_LINES: u32 = 200;

numbered! {
    pub struct ServiceDescription {
        /// An image, a release, or a package. Empty if it is not known.
        1 => version: String, since ServicePages;
        2 => sites: BTreeSet<String>, since ServicePages;
        3 => uses: BTreeSet<String>, since ServicePages;
        4 => used_by: BTreeSet<String>, since ServicePages;
        /// Those on other hosts.
        5 => servers: BTreeSet<Server>, since ServicePages;
        /// Its starts and reloads, oldest first.
        6 => loads: Vec<Timestamp>, since ServicePages;
        /// Newest first.
        7 => changes: Vec<TimelineEvent>, since ServicePages;
        /// What an undo could not take back. `None` if the service is not recorded.
        8 => gaps: Option<Vec<String>>, since ServicePages;
        /// Those that it has suffered or caused, newest first.
        9 => outages: Vec<KnownOutage>, since OneVerdict;
    }
}

/// For each service, its run and the version of that. dpkg takes long to find the package of a file.
#[derive(Default)]
struct Versions(Mutex<BTreeMap<String, (String, String)>>);

/// This call blocks.
fn version_of(proc: &Path, service: &Service, is_custom: bool) -> Option<String> {
    if let Some(target) = service.releases.iter().find_map(|it| fs::read_link(it).ok()) {
        return Some(format!("release {}", target.file_name()?.display()));
    }
    // A program shares the cgroup of its manager.
    let own = service.manager.is_none().then(|| members::in_cgroup(&service.cgroup))?;
    let program = proc.join(format!("{}/exe", own.into_iter().min()?)).read_link().ok()?;
    let package = package_files::package_of(program.to_str()?)?;
    // The package of an interpreter says little about the application.
    Some(if is_custom { format!("runs on {package}") } else { package })
}

async fn version(facts: &Facts, name: &str, service: &Service) -> HostResult<String> {
    if service.is_container {
        // A container that was removed has no version.
        let found = Container::find(name, None).await;
        return Ok(found.map(|it| it.details.config.image).unwrap_or_default());
    }
    let known = facts.shared::<Versions>();
    if let Some((_, version)) = known.0.lock().get(name).filter(|(run, _)| *run == service.run) {
        return Ok(version.clone());
    }
    let is_unit = !protocol_watch::is_program(name);
    let is_custom = is_unit && facts.active_unit(name).await?.is_some_and(|it| it.is_custom());
    let (proc, own) = (facts.places().proc.clone(), service.clone());
    let found = run_blocking(move || version_of(&proc, &own, is_custom)).await?;
    let found = found.unwrap_or_default();
    known.0.lock().insert(name.to_owned(), (service.run.clone(), found.clone()));
    Ok(found)
}

/// `name` is that of a service, or the address of a site.
pub async fn describe_service(
    changes: &Changes,
    facts: &Facts,
    name: &str,
) -> HostResult<ServiceDescription> {
    let (services, sites) = (changes.services(), node_system::sites::all(facts).await);
    let routes = run_blocking(move || {
        Vec::from_iter(
            sites.as_ref().iter().flat_map(|it| &it.sites).map(node_system::sites::route::route_of),
        )
    });
    let Links { sites, uses, used_by } = Links::of(name, &services, &routes.await?);
    let mut events = changes.timeline().await?;
    let mut outages = facts.services().ask(|it| it.outages_of(name, wall_clock()));
    outages.truncate(OUTAGES_MAX);
    let Some(own) = services.get(name) else {
        events.retain(|it| it.loads.keys().any(|service| uses.contains(service)));
        return Ok(ServiceDescription { uses, outages, changes: events, ..Default::default() });
    };
    events.retain(|it| it.loads.contains_key(name));
    let mut servers = own.servers();
    // An address without a port is only named in its files, and may be any.
    let is_remote = |ip: IpAddr| !ip.to_canonical().is_loopback();
    servers.retain(|it| it.port.is_some() && it.host.parse().is_ok_and(is_remote));
    let coverage = recorded_coverage(changes).await?.into_iter().find(|it| it.service == name);
    Ok(ServiceDescription {
        version: version(facts, name, own).await?,
        sites,
        uses,
        used_by,
        servers,
        loads: own.loads().to_vec(),
        changes: events,
        outages,
        gaps: coverage.map(|it| it.gaps),
    })
}

/// The end of each log of a service, with its name. **It is not redacted.**
pub async fn logs_of_service(changes: &Changes, name: &str) -> HostResult<Vec<(String, String)>> {
    let service = changes.services().remove(name).unwrap_or_default();
    let own = if protocol_watch::is_program(name) {
        let has_journal = name.starts_with("systemd/") && !service.cgroup.is_empty();
        let source = has_journal.then(|| format!("_SYSTEMD_CGROUP={}", service.cgroup));
        match source {
            Some(source) => Some(("journal", journal::end(&source, READ_LINES).await)),
            None => None,
        }
    } else if name.ends_with(".service") && !service.is_container {
        Some(("journal", journal::end(&format!("--unit={name}"), READ_LINES).await))
    } else {
        let container = Container::find(name, None).await?;
        Some(("output", container.log(READ_LINES).await?))
    };
    let files = run_blocking(move || {
        let read = |path: String| {
            let text = logs::part(&path, 0, None);
            (path, text.unwrap_or_else(|error| format!("(it can't be read: {error})")))
        };
        Vec::from_iter(service.logs.into_iter().take(LOG_FILES_MAX).map(read))
    });
    let files = files.await?;
    Ok(own.map(|(name, text)| (name.to_owned(), text)).into_iter().chain(files).collect())
}
