//! Judges the answers of a site by how it has answered before, and decides when it is asked.

use super::{
    content,
    state::{Around, Service},
};
use crate::{
    deviation::{LOADS_WITHIN, RARE_EVENTS_MIN, SAMPLE_EVERY, Signal},
    health::{Effect, Health},
    life::{Landing, PageFlaw, SiteAnswer, SiteFinding, Titles},
    logged::is_of_error,
    sample::{Reach, SiteSample, Visit},
};
use protocol_types::time::{Now, format_span};
use std::time::Duration;

/// A host sends at most one request in this time to all its sites that are well.
const BETWEEN_REQUESTS: Duration = Duration::from_secs(1);
/// While its server serves all real visitors, a site is asked only this often.
const WITH_VISITORS_EVERY: Duration = Duration::from_secs(30);
/// A slow request holds a worker, also after we have given it up. Frequent ones would take all workers from the pages
/// that work. So a site that fails rests for so many times the length of its request, up to a limit.
const RESTS_TIMES: u32 = 20;
const RESTS_MAX: Duration = Duration::from_secs(60);
/// A service may need this long after a load or a repair, and is asked meanwhile.
const RETURNS_WITHIN: Duration = Duration::from_secs(60);
/// A service that refuses its visitors for so long after its start may have waited for a person.
const HELPED_AFTER: Duration = Duration::from_secs(20);
const NEIGHBOR_EVERY: Duration = Duration::from_secs(30);
/// Errors in the log must go on for this long, and then stay away for this long.
const ERRORS_LAST: Duration = Duration::from_secs(45);
const ERRORS_OVER_AFTER: Duration = Duration::from_secs(300);
const BROKEN_PAGES: &str = "has broken pages: ";

/// The parts of the next sample of a site.
#[derive(Debug, Clone, Default)]
pub struct NextVisit {
    pub is_due: bool,
    /// The files of its page must be asked for again.
    pub is_failing: bool,

    pub good_page: Option<Landing>,
    pub is_reach_due: bool,
    /// The neighbor that could connect to it.
    pub neighbor: Option<String>,
}

/// What the log of a web server has last shown about its real visitors.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Visitors {
    pub(crate) are_all_served: bool,
    pub(crate) are_partly_served: bool,
}

/// The times are the interval of the check, the latest load of the server, the latest repair on the host, and the
/// latest request for new facts.
pub(crate) fn next_visit(
    site: &Service,
    [every, loaded, repaired, refreshed]: [Duration; 4],
    sites: u32,
    visitors: Visitors,
    now: Duration,
) -> NextVisit {
    let (history, is_failing) = (
        &site.good.site,
        site.deviations
            .0
            .iter()
            .any(|it| it.is_confirmed || matches!(it.signal, Signal::Answer | Signal::Content)),
    );
    let is_proven = visitors.are_all_served && loaded + WITH_VISITORS_EVERY < now;
    let pause = BETWEEN_REQUESTS.saturating_mul(sites).max(if is_proven {
        WITH_VISITORS_EVERY
    } else {
        Duration::ZERO
    });
    let is_down = site.deviations.get(&Signal::Answer).is_some_and(|it| it.is_confirmed)
        && now >= loaded.max(repaired) + RETURNS_WITHIN;
    let rests = site.recent.visit.as_ref().is_some_and(|(at, visit)| {
        let took = if visit.answer == SiteAnswer::Timeout { RESTS_MAX } else { visit.took };
        // A second request could take the last worker from the pages that work.
        let may_hold_worker = visit.answer == SiteAnswer::Timeout
            && loaded.max(repaired) + visit.took < *at
            && now < *at + RESTS_MAX;
        history.refusal(now, loaded, repaired).is_some()
            || (may_hold_worker && visitors.are_partly_served)
            || (is_down
                && refreshed + visit.took < *at
                && now < *at + RESTS_MAX.min(took * RESTS_TIMES))
            || (!is_failing
                && history.normal.is_some()
                && pause > every
                && now < *at + pause
                && refreshed < *at)
    });
    NextVisit {
        is_due: !rests,
        is_failing,

        good_page: history.landing.clone(),
        is_reach_due: now >= site.recent.reach_due,
        neighbor: history.reached_by.clone(),
    }
}

/// Returns the health of the site, unless it has a confirmed deviation.
pub(crate) fn follow(
    site: &mut Service,
    (url, titles): (&str, &mut Titles),
    sample: &SiteSample,
    around: &Around<'_>,
) -> Health {
    let now = around.now;
    site.good.server.clone_from(&sample.server);
    site.recent.watched_since.get_or_insert(now.mono);
    site.deviations.end(&Signal::Successor);
    let visited = site.recent.visit.as_ref().map(|(at, _)| *at);
    if let Some(visit) = &sample.visit {
        site.recent.visit = Some((now.mono, visit.clone()));
        site.recent.tally.probes = site.recent.tally.probes.wrapping_add(1 + visit.redirects);
    }
    let Some((_, visit)) = site.recent.visit.clone() else {
        return Health::Waits("was not asked yet".to_owned());
    };
    if let (true, SiteAnswer::Status(status @ ..500)) =
        (std::mem::take(&mut site.recent.is_accepted), visit.answer)
    {
        site.good.site.normal = Some(status);
    }
    let (finding, flaw) =
        (site.good.site.judge(visit.answer), follow_page(site, (url, titles), sample, &visit, now));
    if sample.visit.is_some() {
        site.good.site.record_request(visit.answer, now.mono);
    }
    let problem = match finding {
        SiteFinding::CannotBeAsked => {
            return Health::Absent(format!("can't be asked: {}", visit.text));
        }
        SiteFinding::Unclear => return Health::Unclear(format!("{}, and never has", visit.text)),
        SiteFinding::Frozen => Some((Effect::Timeouts, visit.text.clone())),
        SiteFinding::Wrong => Some((Effect::Errors, visit.text.clone())),
        SiteFinding::Serves => flaw.as_ref().filter(|_| site.good.site.had_whole_page).map(|it| {
            (
                if matches!(it, PageFlaw::MissingFile { .. }) {
                    Effect::SomeErrors
                } else {
                    Effect::Errors
                },
                it.to_string(),
            )
        }),
    };
    if let Some((effect, text)) = problem {
        // A bare page may be one for maintenance.
        let answer =
            if flaw == Some(PageFlaw::Bare) { SiteAnswer::Status(503) } else { visit.answer };
        let (history, one) =
            (&site.good.site, site.deviations.see(Signal::Answer, effect, text.clone(), now));
        let is_tolerated = history.tolerates(
            answer,
            visit.is_announced,
            now.mono.saturating_sub(one.first),
            flaw.is_none() && around.has_start_since(one.first),
        );
        one.status = if let SiteAnswer::Status(status) = visit.answer { status } else { 0 };
        // Only the second sample of a failure has the loads.
        if one.events <= 2 {
            site.recent.has_failed_at_start = around.loads.started + LOADS_WITHIN >= one.first;
        }
        // One request can hang by chance. A second one must hang too, ours or those of visitors.
        let has_witness = visit.answer != SiteAnswer::Timeout
            || sample.visit.is_some()
            || around.visitors_hang_at >= Some(one.first + SAMPLE_EVERY);
        let is_short_stop = history.normal.is_some() && around.is_short_stop(one.first);
        one.confirm_if(has_witness && !is_tolerated && !is_short_stop);
        return Health::Confirming(text);
    }
    if sample.visit.is_some() {
        site.good.answered_at = now.wall;
    }
    // A page that was not read to its end may still have its flaw.
    let is_unread = visit.answer == SiteAnswer::Status(200) && !visit.is_whole;
    if let Some(one) =
        site.deviations.get(&Signal::Answer).filter(|_| site.recent.has_failed_at_start)
    {
        let is_same_run = around.loads.changed < one.first + LOADS_WITHIN;
        let is_own_answer = !matches!(one.status, 0 | 502 | 504);
        site.good.has_needed_help =
            is_same_run && is_own_answer && one.last >= one.first + HELPED_AFTER;
    }
    site.deviations.end_if(|it| it.signal == Signal::Answer && !(is_unread && it.status == 200));
    if visit.has_expired && sample.has_name {
        site.deviations
            .see(
                Signal::Certificate,
                Effect::SomeErrors,
                "has a certificate that has expired".to_owned(),
                now,
            )
            .confirm_if(true);
    } else {
        site.deviations.end(&Signal::Certificate);
    }
    // A page that was not read has no words either, and proves nothing.
    if sample.visit.is_some() && (visit.words.is_some() || !is_unread) {
        content::follow(site, visit.words, visited, around);
    }
    follow_errors(site, &sample.errors, now);
    let refusal = site
        .good
        .site
        .refusal(now.mono, Duration::ZERO, Duration::ZERO)
        .filter(|_| sample.visit.is_none());
    match (sample.reach.as_ref().and_then(|it| follow_reach(site, it, now)), refusal) {
        (Some(problem), _) => Health::Confirming(problem),
        (None, Some((_, pause))) => Health::Works(format!(
            "{}; because of that, it is asked only every {}",
            visit.text,
            format_span(pause)
        )),
        (None, None) => Health::Works(visit.text),
    }
}

/// Returns the flaw of the page. A page without one is the good one from now on.
fn follow_page(
    Service { good, .. }: &mut Service,
    (url, titles): (&str, &mut Titles),
    sample: &SiteSample,
    visit: &Visit,
    now: Now,
) -> Option<PageFlaw> {
    let Some(page) = &visit.landing else { return visit.flaw.clone() };
    // Without a name, it is whichever site comes first.
    let other = (!page.title.is_empty())
        .then(|| titles.record(url, &page.title, now.mono))
        .flatten()
        .filter(|_| sample.has_name);
    let before = good.site.landing.as_ref().filter(|_| !sample.may_have_moved);
    let flaw = before
        .is_some_and(|it| page.has_lost_content_of(it))
        .then_some(PageFlaw::Placeholder)
        .or(visit.flaw.clone())
        .or(other.map(PageFlaw::OtherSite))
        .or(before.is_some_and(|it| is_bare(page, it)).then_some(PageFlaw::Bare));
    good.site.had_whole_page |= visit.is_whole;
    if visit.is_whole && flaw.is_none() {
        // A title can change with each visit, and the page is stored at once.
        let same = good
            .site
            .landing
            .as_ref()
            .map(|it| Landing { title: page.title.clone(), ..it.clone() });
        if same.as_ref() != Some(page) {
            good.site.landing = Some(page.clone());
        }
        good.title.clone_from(&page.title);
    }
    flaw
}

/// An error page, a listing and source code have the status 200 too, but nothing of the earlier page.
fn is_bare(page: &Landing, before: &Landing) -> bool {
    let has_lost_title = page.title.is_empty() || is_of_error(&page.title);
    let has_lost_part = !before.files.is_empty() || (has_lost_title && !before.title.is_empty());
    let elsewhere = Landing { path: String::new(), ..page.clone() };
    page.files.is_empty()
        && has_lost_part
        && !before.is_placeholder
        && elsewhere.is_foreign_to(before)
}

fn follow_errors(
    Service { good, deviations, recent, .. }: &mut Service,
    errors: &[String],
    now: Now,
) {
    deviations.end_if(|it| {
        let is_repaired =
            recent.repaired_at.is_some_and(|at| at > it.first && it.last < at + LOADS_WITHIN);
        it.signal == Signal::Pages
            && it.quiet_for(now.mono) > if is_repaired { LOADS_WITHIN } else { ERRORS_OVER_AFTER }
    });
    for text in errors
        .iter()
        .map(|it| format!("{BROKEN_PAGES}{it}"))
        .filter(|it| *it != good.accepted_error)
    {
        let one = deviations.see(Signal::Pages, Effect::SideErrors, text, now);
        let may_be_old = recent.repaired_at.is_some_and(|at| now.mono < at + LOADS_WITHIN);
        one.confirm_if(
            !may_be_old && one.events >= RARE_EVENTS_MIN && one.last >= one.first + ERRORS_LAST,
        );
    }
}

/// Without a neighbor that could connect, the rules of the firewall decide.
fn follow_reach(
    Service { good, deviations, recent, .. }: &mut Service,
    reach: &Reach,
    now: Now,
) -> Option<String> {
    let (history, port) = (&mut good.site, reach.port);
    let problem = match &reach.neighbor {
        Some((neighbor, false)) if history.reached_by.as_ref() == Some(neighbor) => Some((
            Signal::Neighbor,
            format!("{neighbor} can no longer connect to port {port}: look at the firewall"),
        )),
        Some((neighbor, true)) => {
            history.reached_by = Some(neighbor.clone());
            deviations.end(&Signal::Neighbor);
            None
        }
        Some(_) | None => {
            history.was_open |= reach.is_blocked == Some(false);
            (history.was_open && reach.is_blocked == Some(true)).then(|| {
                (
                    Signal::Firewall,
                    format!("the firewall now blocks port {port}: see `nft list ruleset`"),
                )
            })
        }
    };
    let Some((signal, text)) = problem else {
        let is_open = matches!(reach.neighbor, Some((_, true))) || reach.is_blocked == Some(false);
        // The neighbor may have left the mesh, and a new rule may be one that we can't read.
        deviations.end_if(|it| {
            matches!(it.signal, Signal::Neighbor | Signal::Firewall)
                && ((it.signal == Signal::Firewall && is_open)
                    || !it.is_confirmed
                    || it.has_ceased(None, now.mono))
        });
        recent.reach_due = now.mono + NEIGHBOR_EVERY;
        return None;
    };
    let one = deviations.see(signal, Effect::Errors, format!("answers here, but {text}"), now);
    one.confirm_if(now.mono >= one.first + SiteAnswer::Status(200).tolerated_for(false));
    Some(one.text.clone())
}
