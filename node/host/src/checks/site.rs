//! The `site` check: asks a site of a local web server as a visitor would. It notifies, and has no repair.

use super::{
    bound_probe::BoundRun,
    certificates::Trust,
    result::CheckRun,
    service::{self, Judged},
    site_log::SiteLog,
    tls,
    tools::Tools,
};
use crate::{
    environment::Environment,
    http_client::{HttpClient, parse_url, root_cause},
    managers::systemd::ActiveState,
    services::{serving, uptime},
    sites::{self, Site},
    system::Facts,
};
use protocol::{
    agent::Observation,
    document::{Thresholds, spec::CheckSpec},
    internal::ServiceStatus,
    service::{SiteAnswer, SiteFinding},
    types::{time::format_span, verdict::Verdict},
};
use reqwest::{StatusCode, Url, header::LOCATION, tls::TlsInfo};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// A host sends at most one request in this time to all its sites that are well.
const BETWEEN_REQUESTS: Duration = Duration::from_secs(1);
const NEIGHBOR_EVERY: Duration = Duration::from_secs(30);
const REDIRECTS_MAX: usize = 3;

/// A service that has started this long before the first error may be its cause.
const STARTED_BEFORE: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Memory {
    /// It stays known while its server is down.
    site: Option<Site>,
    passed: Option<(Duration, CheckRun)>,
    wrong_since: Option<Duration>,
    neighbor_due: Duration,
    has_expired: bool,
}

/// The last answer to a request, after the redirects within the site.
struct Visit {
    answer: SiteAnswer,
    text: String,
    has_expired: bool,
}

pub(super) async fn probe(
    tools: &Tools,
    check: &CheckSpec,
    url: &str,
    environment: &Environment,
) -> Result<Judged, String> {
    let (facts, all) = (&tools.facts, sites::all(&tools.facts).await);
    let all = &all.as_ref().as_ref()?.sites;
    let mut memory = facts.run_memory().lock::<Memory>(check).await;
    let Some(site) = all.iter().find(|site| site.url == url) else {
        return without_site(facts, check, url, memory.site.as_ref()).await;
    };
    memory.site = Some(site.clone());
    let judged = |run: CheckRun, status: Option<ServiceStatus>| {
        let observation =
            (status == Some(ServiceStatus::Starting)).then_some(Observation::Starting);
        Ok(Judged::new((run, observation), &site.unit, status))
    };
    let pause = BETWEEN_REQUESTS.saturating_mul(all.len().try_into().unwrap_or(u32::MAX));
    if let Some((_, run)) = memory
        .passed
        .as_ref()
        .filter(|(at, _)| pause > check.every && uptime() < *at + pause && facts.changed_at() < *at)
        && broken_page(facts, check, site, false).await?.is_none()
    {
        return judged(CheckRun { data: Vec::new(), ..run.clone() }, Some(ServiceStatus::Serving));
    }
    let (began, is_accepted) = (Instant::now(), service::accept(facts, url, environment));
    let refusal = refusal(facts, site).await?;
    let Visit { answer, text, has_expired } = match refusal {
        Some((status, _)) => Visit {
            answer: SiteAnswer::Status(status),
            text: format!(
                "answers {}",
                StatusCode::from_u16(status).map_err(|error| error.to_string())?
            ),
            has_expired: memory.has_expired,
        },
        None => visit(site, check.timeout).await?,
    };
    memory.has_expired = has_expired;
    let took = began.elapsed();
    let (finding, history) = facts.services().update_site(url, |history| {
        if let (true, SiteAnswer::Status(status)) = (is_accepted, answer) {
            history.normal = Some(status);
        }
        let finding = history.judge(answer);
        if refusal.is_none() {
            history.record_request(answer, uptime());
        }
        finding
    });
    if refusal.is_none() && matches!(answer, SiteAnswer::Status(_)) {
        serving::record_answer(facts, &site.unit);
    }
    memory.passed = None;
    let (problem, may_pass) = match finding {
        SiteFinding::CannotBeAsked => {
            return Ok(Judged::absent(format!("{url} can't be asked: {text}"), &site.unit));
        }
        SiteFinding::Unclear => {
            return judged(
                CheckRun::new(Verdict::Unknown, format!("{url} {text}, and never has")),
                None,
            );
        }
        SiteFinding::Frozen => {
            return judged(
                CheckRun::new(Verdict::Fail, format!("{url} {text}")),
                Some(ServiceStatus::Frozen),
            );
        }
        SiteFinding::Wrong if answer == SiteAnswer::None && !runs(facts, &site.unit).await? => {
            return without_site(facts, check, url, Some(site)).await;
        }
        SiteFinding::Wrong => (Some(text.clone()), true),
        SiteFinding::Serves if has_expired && site.name.is_some() => {
            (Some("has a certificate that has expired".to_owned()), false)
        }
        SiteFinding::Serves => match broken_page(facts, check, site, is_accepted).await? {
            Some(error) => (Some(format!("has broken pages: {error}")), false),
            None => (unreachable(tools, site, &mut memory).await, true),
        },
    };
    let Some(problem) = problem else {
        let run = match refusal {
            Some((_, pause)) => CheckRun::new(
                Verdict::Pass,
                format!(
                    "{url} {text}; because of that, it is asked only every {}",
                    format_span(pause)
                ),
            ),
            None => CheckRun::new(Verdict::Pass, format!("{url} {text}"))
                .timed(took, Thresholds::default()),
        };
        (memory.passed, memory.wrong_since) = (Some((uptime(), run.clone())), None);
        return judged(run, Some(ServiceStatus::Serving));
    };
    let since = *memory.wrong_since.get_or_insert_with(uptime);
    let wrong_for = uptime().saturating_sub(since);
    let waits = may_pass
        && history.may_be_restarting(wrong_for, true)
        && history.may_be_restarting(wrong_for, is_starting(facts, since).await?);
    let status = if waits { ServiceStatus::Starting } else { ServiceStatus::AnswersWrongly };
    judged(CheckRun::new(status.verdict(), format!("{url} {problem}")), Some(status))
}

/// The status of a site that has refused us, and the pause until it is asked again.
async fn refusal(facts: &Facts, site: &Site) -> Result<Option<(u16, Duration)>, String> {
    let history = facts.services().get(&site.url).expected.site;
    let since = |loaded| history.refusal(uptime(), loaded, facts.changed_at());
    if since(Duration::ZERO).is_none() {
        return Ok(None);
    }
    let server = facts.active_unit(&site.unit).await?;
    Ok(server.and_then(|server| since(server.state_change)))
}

async fn runs(facts: &Facts, unit: &str) -> Result<bool, String> {
    Ok(facts.systemd().unit(unit).await?.is_active())
}

/// Either its server is down, or the site was removed.
async fn without_site(
    facts: &Facts,
    check: &CheckSpec,
    url: &str,
    known: Option<&Site>,
) -> Result<Judged, String> {
    if let Some(Site { unit, .. }) = known
        && !runs(facts, unit).await?
    {
        let probed = (
            CheckRun::new(Verdict::Fail, format!("{url} is down, because {unit} doesn't run")),
            None,
        );
        return service::of_unit(facts, check, unit, BoundRun::new(probed, None)).await;
    }
    Ok(Judged::absent(format!("{url} is no longer in the configuration"), ""))
}

/// Whether a service of the host has started around this time, or since.
async fn is_starting(facts: &Facts, since: Duration) -> Result<bool, String> {
    let all = facts.recent_unit_states().await;
    let mut wanted = all
        .as_ref()
        .as_ref()?
        .iter()
        .filter(|state| facts.services().get(&state.name).expected.should_run);
    Ok(wanted.any(|state| {
        state.name.ends_with(".service")
            && matches!(state.active_state, ActiveState::Active | ActiveState::Activating)
            && state.started() + STARTED_BEFORE >= since
    }))
}

/// After a repair, only new errors say that the pages of a site are still broken.
#[doc(hidden)]
pub async fn forget_page_errors(facts: &Facts, check: &CheckSpec) {
    facts.run_memory().lock::<SiteLog>(check).await.begin_anew();
}

async fn broken_page(
    facts: &Facts,
    check: &CheckSpec,
    site: &Site,
    is_accepted: bool,
) -> Result<Option<String>, String> {
    let (Some(path), name) = (site.error_log.clone(), site.name.clone()) else { return Ok(None) };
    let read = move |log: &mut SiteLog| {
        if is_accepted {
            log.accept();
        }
        // The site itself answers, so a log that can't be read is no failure.
        Ok(log.read(&path, name.as_deref()).unwrap_or_else(|error| {
            tracing::debug!(path = %path.display(), %error, "the error log of a site can't be read");
            None
        }))
    };
    facts.run_memory().blocking(check, read).await
}

/// Says so if visitors can no longer connect to the port. Without a neighbor that could, the firewall's rules decide.
async fn unreachable(tools: &Tools, site: &Site, memory: &mut Memory) -> Option<String> {
    let own =
        tools.own.as_ref().filter(|_| site.stands_for_port && uptime() >= memory.neighbor_due)?;
    let (services, port) = (tools.facts.services(), site.address.port());
    let known = services.get(&site.url).expected.site.reached_by;
    let answer = own.reach_from_neighbor(port, known.as_deref()).await;
    match answer {
        Some((neighbor, false)) if known.as_ref() == Some(&neighbor) => {
            return Some(format!(
                "answers here, but {neighbor} can no longer connect to port {port}: look at the firewall"
            ));
        }
        Some((neighbor, true)) => {
            drop(services.update_site(&site.url, |history| history.reached_by = Some(neighbor)))
        }
        Some(_) | None => {
            let blocks = sites::firewall::blocks(&tools.facts.places().proc, port).await;
            let ((), history) = services
                .update_site(&site.url, |history| history.was_open |= blocks == Some(false));
            if history.was_open && blocks == Some(true) {
                return Some(format!(
                    "answers here, but the firewall now blocks port {port}: see `nft list ruleset`"
                ));
            }
        }
    }
    memory.neighbor_due = uptime() + NEIGHBOR_EVERY;
    None
}

async fn visit(site: &Site, timeout: Duration) -> Result<Visit, String> {
    let start = parse_url(&site.url).map_err(|error| error.to_string())?;
    // Certificates from a private authority are common, so only their expiry counts.
    let client = HttpClient::for_check(Arc::new(Trust::anyone()), None)
        .map_err(|error| error.to_string())?;
    let client = client.resolve(start.host_str().unwrap_or_default(), site.address).build();
    let client = client.map_err(|error| root_cause(&error))?;
    let follow = async {
        let (mut url, mut redirects) = (start.clone(), 0);
        loop {
            let response = client.get(url.clone()).send().await?;
            let target =
                response.headers().get(LOCATION).and_then(|to| url.join(to.to_str().ok()?).ok());
            let is_own =
                |to: &Url| to.origin() == start.origin() && response.status().is_redirection();
            match target.filter(|to| is_own(to) && redirects < REDIRECTS_MAX) {
                Some(to) => (url, redirects) = (to, redirects + 1),
                None => return Ok::<_, reqwest::Error>(response),
            }
        }
    };
    let failed = |answer, text| Visit { answer, text, has_expired: false };
    Ok(match tokio::time::timeout(timeout, follow).await {
        Ok(Ok(response)) => Visit {
            answer: SiteAnswer::Status(response.status().as_u16()),
            text: format!("answers {}", response.status()),
            has_expired: response
                .extensions()
                .get()
                .and_then(TlsInfo::peer_certificate)
                .is_some_and(tls::has_expired),
        },
        Ok(Err(error)) => {
            failed(SiteAnswer::None, format!("gives no answer: {}", root_cause(&error)))
        }
        Err(_elapsed) => {
            failed(SiteAnswer::Timeout, format!("doesn't answer within {}", format_span(timeout)))
        }
    })
}
