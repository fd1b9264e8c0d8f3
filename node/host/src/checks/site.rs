//! The `site` check: asks a site of a local web server as a visitor would. It notifies, and has no repair.

use super::{
    bound_probe::BoundRun,
    result::CheckRun,
    service::{self, Judged},
    site_log::SiteLog,
    site_placeholder::Placeholder,
    site_visit::{NeededFiles, Visit, visit},
    tools::Tools,
};
use crate::{
    environment::Environment,
    services::{loads::Loads, other_checks::Visits, serving, uptime, work},
    sites::{self, Site},
    system::Facts,
};
use parking_lot::Mutex;
use protocol::{
    agent::Observation,
    document::{Thresholds, spec::CheckSpec},
    internal::ServiceStatus,
    service::{PageFlaw, SiteAnswer, SiteFinding, Titles},
    types::{time::format_span, verdict::Verdict},
};
use reqwest::StatusCode;
use std::time::{Duration, Instant};

/// A host sends at most one request in this time to all its sites that are well.
const BETWEEN_REQUESTS: Duration = Duration::from_secs(1);
const NEIGHBOR_EVERY: Duration = Duration::from_secs(30);

/// While its server serves all real visitors, a site is asked only this often.
const WITH_VISITORS_EVERY: Duration = Duration::from_secs(30);
const VISITORS_SEEN_WITHIN: Duration = Duration::from_secs(15);

#[derive(Default)]
struct Memory {
    /// It stays known while its server is down.
    site: Option<Site>,
    passed: Option<(Duration, CheckRun)>,
    wrong_since: Option<Duration>,
    neighbor_due: Duration,
    has_expired: bool,
    files: NeededFiles,
    placeholder: Placeholder,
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
    let mut pause = BETWEEN_REQUESTS.saturating_mul(all.len().try_into().unwrap_or(u32::MAX));
    let visits = facts.shared::<Visits>();
    if visits.are_served_by(&site.unit)
        && facts
            .active_unit(&site.unit)
            .await?
            .is_some_and(|unit| unit.state_change + WITH_VISITORS_EVERY < uptime())
    {
        pause = pause.max(WITH_VISITORS_EVERY);
    }
    if let Some((asked_at, run)) = memory
        .passed
        .as_ref()
        .filter(|(at, _)| pause > check.every && uptime() < *at + pause && facts.changed_at() < *at)
        && broken_page(facts, check, site, false).await?.is_none()
    {
        let by_visitors =
            visits.are_served_by(&site.unit).then(|| uptime().saturating_sub(VISITORS_SEEN_WITHIN));
        let first_seen = by_visitors.max(Some(*asked_at));
        let repeated =
            judged(CheckRun { data: Vec::new(), ..run.clone() }, Some(ServiceStatus::Serving));
        return repeated.map(|it| Judged { first_seen, ..it });
    }
    let (began, is_accepted) = (Instant::now(), service::accept(facts, url, environment));
    let refusal = refusal(facts, site).await?;
    let before = facts.services().get(url).expected.site.landing.filter(|_| !is_accepted);
    let Visit { answer, text, has_expired, is_announced, flaw, is_whole, mut landing } =
        match refusal {
            Some((status, _)) => {
                let text = format!(
                    "answers {}",
                    StatusCode::from_u16(status).map_err(|error| error.to_string())?
                );
                Visit {
                    has_expired: memory.has_expired,
                    ..Visit::plain(SiteAnswer::Status(status), text)
                }
            }
            None => visit(site, check.timeout, &mut memory.files, before.as_ref()).await?,
        };
    let took = began.elapsed();
    memory.has_expired = has_expired;
    let titles = facts.shared::<Mutex<Titles>>();
    if is_accepted {
        titles.lock().forget(url);
    }
    // Without a name, it is whichever site comes first.
    let other = landing
        .as_ref()
        .filter(|page| !page.title.is_empty())
        .and_then(|page| titles.lock().record(url, &page.title, uptime()))
        .filter(|_| site.name.is_some());
    let mut flaw = flaw.or(other.map(PageFlaw::OtherSite));
    if let Some(page) = &mut landing {
        page.is_placeholder = memory.placeholder.has_title(&site.unit, &page.title).await?;
        // The content of a site without a name may have moved to one with a name.
        let may_have_moved = site.name.is_none() && all.iter().any(|it| it.name.is_some());
        if !may_have_moved && before.as_ref().is_some_and(|it| page.has_lost_content_of(it)) {
            flaw = Some(PageFlaw::Placeholder);
        }
    }
    let (finding, history) = facts.services().update_site(url, |history| {
        if let (true, SiteAnswer::Status(status)) = (is_accepted, answer) {
            history.normal = Some(status);
        }
        let finding = history.judge(answer);
        history.had_whole_page |= is_whole;
        // A title can change with each visit, and the history is written to the disk.
        let is_known = landing.as_ref().zip(before.as_ref()).is_some_and(|(a, b)| {
            a.path == b.path && a.files == b.files && a.is_placeholder == b.is_placeholder
        });
        if is_whole && flaw.is_none() && !is_known {
            history.landing = landing;
        }
        if refusal.is_none() {
            history.record_request(answer, uptime());
        }
        finding
    });
    if refusal.is_none() && matches!(answer, SiteAnswer::Status(_)) {
        serving::record_answer(facts, &site.unit);
    }
    memory.passed = None;
    let lacks_only_a_file = matches!(flaw, Some(PageFlaw::MissingFile { .. }));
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
        SiteFinding::Wrong if answer == SiteAnswer::None && !runs(facts, &site.unit).await? => {
            return without_site(facts, check, url, Some(site)).await;
        }
        SiteFinding::Wrong | SiteFinding::Frozen => (Some(text.clone()), true),
        SiteFinding::Serves if flaw.is_some() && history.had_whole_page => {
            (flaw.map(|flaw| flaw.to_string()), true)
        }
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
    // The next run must see whether a missing file is back.
    memory.files.ask_again();
    let since = *memory.wrong_since.get_or_insert_with(uptime);
    let wrong_for = uptime().saturating_sub(since);
    let tolerates = |is_starting| history.tolerates(answer, is_announced, wrong_for, is_starting);
    let loads =
        Loads::of(facts, matches!(answer, SiteAnswer::Status(502)).then_some(&site.unit)).await;
    let is_short_stop = history.normal.is_some() && loads.is_short_stop(since);
    let waits = may_pass && (is_short_stop || tolerates(loads.has_start_since(since)));
    if finding != SiteFinding::Serves && history.normal.is_some() {
        visits.record_site_failure(&site.unit, if waits { Duration::ZERO } else { wrong_for });
    }
    let status = match (waits, finding == SiteFinding::Frozen) {
        (true, _) => ServiceStatus::Starting,
        (false, true) => ServiceStatus::Frozen,
        (false, false) => ServiceStatus::AnswersWrongly,
    };
    let mut result =
        judged(CheckRun::new(status.verdict(), format!("{url} {problem}")), Some(status))?;
    result.details.has_page = !may_pass || lacks_only_a_file;
    Ok(result)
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

/// After a repair, only new errors say that the pages of a site are still broken.
#[doc(hidden)]
pub async fn forget_page_errors(facts: &Facts, check: &CheckSpec) {
    facts.run_memory().lock::<SiteLog>(check).await.begin_anew();
    work::record_repair(facts, check).await;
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
