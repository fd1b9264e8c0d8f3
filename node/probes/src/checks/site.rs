//! The `site` check: asks a site of a local web server as a visitor would. The watcher judges the answer.

use super::{
    Judged,
    bound_probe::BoundRun,
    service,
    site_log::SiteLog,
    site_placeholder::Placeholder,
    site_turns::Turns,
    site_visit::{NeededFiles, visit},
    tools::Tools,
};
use node_system::{
    HostError, HostResult,
    environment::Environment,
    facts::Facts,
    managers::engines::{Container, ContainerError},
    services::{loads, serving, uptime},
    sites::{self, Routing, Site, Sites},
};
use parking_lot::Mutex;
use protocol::{
    document::{Check, Probe, Thresholds},
    types::{service_status::ServiceStatus, verdict::Verdict},
};
use protocol_watch::{
    Finding, Health, NextVisit, Reach, Sample, ServiceId, SiteSample, Visit, life::SiteAnswer,
};
use std::time::{Duration, Instant};

/// Answers that are expensive to get again.
#[derive(Default)]
struct Cache {
    files: NeededFiles,
    placeholder: Placeholder,
}

#[derive(Default)]
struct AskedUrls(Mutex<Vec<String>>);

/// A site must stay in its configuration while one of these checks of the mesh asks for it.
pub fn expect_sites_of<'a>(facts: &Facts, checks: impl Iterator<Item = &'a Check>) {
    let url = |it: &Check| {
        if let Probe::Http(http) = &it.probe { Some(http.url.clone()) } else { None }
    };
    *facts.shared::<AskedUrls>().0.lock() = checks.filter_map(url).collect();
}

pub(super) async fn probe(
    tools: &Tools,
    check: &Check,
    url: &str,
    environment: &Environment,
) -> HostResult<Judged> {
    let (facts, all) = (&tools.facts, sites::all(&tools.facts).await);
    let found = all.as_ref().as_ref()?;
    let (all, mut cache) = (&found.sites, facts.run_memory().lock::<Cache>(check).await);
    let id = &ServiceId::site(url);
    service::accept(facts, id, environment);
    let Some(site) = all.iter().find(|site| site.url == url) else {
        return match without_server(facts, check, url, found).await? {
            Some(judged) => Ok(judged),
            None => removed(facts, check, url, found).await,
        };
    };

    let loaded = loaded(facts, site).await?.unwrap_or_else(uptime);
    let [repaired, refreshed] = facts.changed_at();
    let (times, count) =
        ([check.every, loaded, repaired, refreshed], all.len().try_into().unwrap_or(u32::MAX));
    let next = facts.services().ask(|it| it.next_visit(url, times, count, uptime()));
    let turns = facts.shared::<Turns>();
    let request = Box::pin(turns.visit(site, ask(site, check, &next, &mut cache)));
    let visit = if next.is_due { Some(with_route(site, request.await?).await) } else { None };
    let took = visit.as_ref().map(|it| it.took);
    let mut sample = SiteSample {
        server: site.server_id(),
        has_name: site.name.is_some(),
        may_have_moved: site.name.is_none() && all.iter().any(|it| it.name.is_some()),
        errors: new_errors(facts, check, site).await?,
        ..SiteSample::default()
    };
    let answer = visit.as_ref().map(|it| it.answer);
    if let Some(SiteAnswer::Status(_)) = answer {
        serving::record_answer(facts, &sample.server);
    } else if answer == Some(SiteAnswer::None)
        && let Some(judged) = without_server(facts, check, url, found).await?
    {
        return Ok(judged);
    }
    if next.is_failing {
        let up = (answer == Some(SiteAnswer::Status(502))).then_some(&sample.server);
        sample.loads = loads::latest(facts, up).await;
    }
    if next.is_reach_due
        && site.stands_for_port
        && matches!(answer, None | Some(SiteAnswer::Status(..500)))
    {
        sample.reach = reach(tools, site.address.port(), next.neighbor.as_deref()).await;
    }
    let sample = Sample::Site(Box::new(SiteSample { visit, ..sample }));
    let mut judged = Judged::from(facts.services().sample(&check.name, id, sample).finding);
    if let Some(took) = took.filter(|_| judged.details.status == Some(ServiceStatus::Serving)) {
        judged.run = judged.run.timed(took, Thresholds::default());
    }
    Ok(judged)
}

/// The latest start or reload of its server. `None` if that is down.
async fn loaded(facts: &Facts, site: &Site) -> HostResult<Option<Duration>> {
    Ok(match &site.container {
        Some(container) => Some(container.loaded),
        None => facts.active_unit(&site.unit).await?.map(|it| it.state_change),
    })
}

/// A proxy that follows labels answers with 404 where others say 502: while the container is down, or not healthy.
async fn with_route(site: &Site, visit: Visit) -> Visit {
    let follows_labels = site.container.as_ref().is_some_and(|it| it.routing == Routing::ByLabels);
    if !follows_labels || !matches!(visit.answer, SiteAnswer::Status(404 | 503)) {
        return visit;
    }
    for name in site.backend_containers() {
        let is_ready = |it: Container| {
            let details = it.details;
            let health = details.state.health.as_ref().map_or("", |it| &it.status);
            details.runs() && !["starting", "unhealthy"].contains(&health)
        };
        if Container::find(name, None).await.is_ok_and(is_ready) {
            return visit;
        }
    }
    let has_backend = site.backend_containers().next().is_some();
    Visit { answer: if has_backend { SiteAnswer::Status(502) } else { visit.answer }, ..visit }
}

async fn ask(site: &Site, check: &Check, next: &NextVisit, cache: &mut Cache) -> HostResult<Visit> {
    if next.is_failing {
        cache.files.ask_again();
    }
    let began = Instant::now();
    let mut visit = visit(site, check.timeout, &mut cache.files, next.good_page.as_ref()).await?;
    visit.took = began.elapsed();
    if let Some(page) = &mut visit.landing {
        page.is_placeholder = cache.placeholder.has_title(&site.unit, &page.title).await?;
    }
    Ok(visit)
}

async fn removed(facts: &Facts, check: &Check, url: &str, found: &Sites) -> HostResult<Judged> {
    let all = &found.sites;
    let server = facts.services().ask(|it| it.server_of(url)).unwrap_or_default();
    let named =
        Vec::from_iter(all.iter().filter(|it| it.server_id() == server && it.name.is_some()));
    let others = Vec::from_iter(named.iter().map(|it| it.url.clone()));
    let loaded = match named.first() {
        Some(site) => loaded(facts, site).await?.unwrap_or_default(),
        None => Duration::ZERO,
    };
    let is_asked = facts.shared::<AskedUrls>().0.lock().iter().any(|it| is_same_site(it, url));
    let is_kept = all.iter().any(|it| is_same_site(&it.url, url));
    let is_wanted = found.units.contains(&server.name) && !is_kept && is_asked;
    let sample = Sample::RemovedSite { others, loaded, is_wanted };
    Ok(facts.services().sample(&check.name, &ServiceId::site(url), sample).finding.into())
}

/// Visitors may reach it on another port, or through a proxy that ends TLS. A site without a name has only its port.
fn is_same_site(asked: &str, site: &str) -> bool {
    let [asked, site] = [asked, site].map(|it| it.parse::<reqwest::Url>().ok());
    asked.zip(site).is_some_and(|(asked, site)| {
        asked.host() == site.host()
            && (site.host_str() != Some("localhost") || asked.origin() == site.origin())
    })
}

/// `None` if its server runs, was removed, or was never seen.
async fn without_server(
    facts: &Facts,
    check: &Check,
    url: &str,
    listed: &Sites,
) -> HostResult<Option<Judged>> {
    let Some(server) = facts.services().ask(|it| it.server_of(url)) else { return Ok(None) };
    let name = server.name.as_str();
    let failure = Judged::from(Finding::new(
        Verdict::Fail,
        format!("{url} is down, because {name} doesn't run"),
    ));
    if server.is_container() {
        return match Container::find(name, None).await {
            Ok(found) if found.details.runs() => {
                let waits = !listed.units.contains(name) && sites::is_starting(&found);
                let health = Health::Waits(format!("waits for the server in {name}"));
                Ok(waits.then(|| Finding::of_health(&health, url, name).into()))
            }
            Err(ContainerError::Missing(_)) => Ok(None),
            // The check of the engine's unit reports that.
            Err(error) => Err(error.to_string().into()),
            Ok(_) => {
                let environment = Environment::default();
                let judged = service::of_container(facts, (check, name), &environment, failure);
                Box::pin(judged).await.map(Some).map_err(HostError::from)
            }
        };
    } else if facts.systemd().unit(name).await?.is_active() {
        return Ok(None);
    }
    service::of_unit(facts, check, name, BoundRun { judged: failure, address: None })
        .await
        .map(Some)
}

async fn new_errors(facts: &Facts, check: &Check, site: &Site) -> HostResult<Vec<String>> {
    let (Some(path), name) = (site.error_log.clone(), site.name.clone()) else {
        return Ok(Vec::new());
    };
    let read = move |log: &mut SiteLog| {
        // The site itself may answer, so a log that can't be read is no failure.
        Ok(log.read(&path, name.as_deref()).unwrap_or_else(|error| {
            tracing::debug!(path = %path.display(), %error, "the error log of a site can't be read");
            Vec::new()
        }))
    };
    facts.run_memory().blocking(check, read).await
}

async fn reach(tools: &Tools, port: u16, known: Option<&str>) -> Option<Reach> {
    let neighbor = tools.own.as_ref()?.reach_from_neighbor(port, known).await;
    let is_blocked = match neighbor {
        Some((_, true)) => None,
        Some(_) | None => sites::firewall::blocks(&tools.facts.places().proc, port).await,
    };
    Some(Reach { port, neighbor, is_blocked })
}
