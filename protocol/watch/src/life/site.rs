//! Judges the answers of a site by how it has answered before.

use super::Landing;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A restart of the application behind a site causes errors for so long.
const RESTART_TAKES: Duration = Duration::from_secs(30);

/// The same while a service of the host is known to start.
const START_TAKES: Duration = Duration::from_secs(120);

/// An application that answers has started already. And a timeout has taken its own time.
const OWN_ERRORS_LAST: Duration = Duration::from_secs(20);
const TIMEOUTS_LAST: Duration = Duration::from_secs(8);

/// A maintenance page has the status 503. A planned one also has `Retry-After`.
const MAINTENANCE_TAKES: Duration = Duration::from_secs(90);
const PLANNED_TAKES: Duration = Duration::from_secs(600);

/// Each refused request can cause a mail or a ban. The pause doubles while the refusal is normal for the site.
const REFUSAL_PAUSE_MIN: Duration = Duration::from_secs(120);
const REFUSAL_PAUSE_MAX: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteAnswer {
    Status(u16),
    Timeout,
    /// The connection was refused or closed, or the handshake has failed.
    None,
}

impl SiteAnswer {
    /// How long planned work can cause this wrong answer.
    pub const fn tolerated_for(self, is_starting: bool) -> Duration {
        match self {
            Self::Status(502..=504) | Self::Timeout | Self::None if is_starting => START_TAKES,
            Self::Status(503) => MAINTENANCE_TAKES,
            Self::Status(502 | 504) | Self::None => RESTART_TAKES,
            Self::Status(_) => OWN_ERRORS_LAST,
            Self::Timeout => TIMEOUTS_LAST,
        }
    }
}

/// A defect of an answer with a good status. The text follows the address of the site.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum PageFlaw {
    #[error("redirects in a loop")]
    RedirectLoop,
    #[error("redirects its visitors to their own machine")]
    LocalRedirect,
    #[error("answers with the page of {0}")]
    OtherSite(String),
    #[error("now redirects its visitors from {from} to {to}, which is another page")]
    Diverted { from: String, to: String },
    #[error("answers with the default page of its web server")]
    Placeholder,
    #[error("answers with an empty page")]
    Empty,
    #[error("answers with a download instead of a page")]
    Download,
    #[error("has a page that needs {path}, which answers {status}")]
    MissingFile { path: String, status: u16 },
    #[error("answers with a page that has neither its title nor its scripts and styles")]
    Bare,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SiteFinding {
    Serves,
    /// It has never answered this way of asking. For example, it needs a client certificate.
    CannotBeAsked,
    /// It has never answered in time, so it may only be slow.
    Unclear,
    Frozen,
    Wrong,
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteHistory {
    /// The status with which it usually answers.
    pub normal: Option<u16>,
    /// The neighbor that could connect to it.
    pub reached_by: Option<String>,
    /// Whether the rules of the firewall have let visitors reach it.
    pub was_open: bool,
    /// Whether it has shown a page without a [`PageFlaw`].
    pub had_whole_page: bool,
    /// Where its redirects have ended while it was well.
    pub landing: Option<Landing>,
    #[serde(skip)]
    refused: Option<Refused>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Refused {
    status: u16,
    at: Duration,
    pause: Duration,
}

impl SiteHistory {
    /// Records the answer to a request, after [`Self::judge`] has seen it.
    pub fn record_request(&mut self, answer: SiteAnswer, now: Duration) {
        let earlier = self.refused.take();
        // A missing page is an everyday event.
        if let SiteAnswer::Status(status @ (400..=403 | 405..=409 | 411..=499)) = answer {
            let pause = match earlier.filter(|earlier| earlier.status == status) {
                _ if self.normal != Some(status) => REFUSAL_PAUSE_MIN / 2,
                Some(earlier) => REFUSAL_PAUSE_MAX.min(2 * earlier.pause),
                None => REFUSAL_PAUSE_MIN,
            };
            self.refused = Some(Refused { status, at: now, pause });
        }
    }

    /// The latest refusal and the pause after it, while no request is due. A reload of the server ends the pause. A
    /// repair does if the refusal is an outage.
    pub fn refusal(
        &self,
        now: Duration,
        loaded: Duration,
        repaired: Duration,
    ) -> Option<(u16, Duration)> {
        let Refused { status, at, pause } = self.refused?;
        let changed = if self.normal == Some(status) { loaded } else { loaded.max(repaired) };
        (changed <= at && now < at + pause).then_some((status, pause))
    }

    pub fn judge(&mut self, answer: SiteAnswer) -> SiteFinding {
        let had_page = self.normal.is_some_and(|normal| normal < 400);
        match (answer, self.normal) {
            (SiteAnswer::Timeout, Some(_)) => SiteFinding::Frozen,
            (SiteAnswer::Timeout, None) => SiteFinding::Unclear,
            (SiteAnswer::None, Some(_)) => SiteFinding::Wrong,
            (SiteAnswer::None, None) => SiteFinding::CannotBeAsked,
            (SiteAnswer::Status(500..), _) => SiteFinding::Wrong,
            (SiteAnswer::Status(status), Some(normal)) if status == normal => SiteFinding::Serves,
            // A new login or a rate limit is no outage.
            (SiteAnswer::Status(401 | 429), _) if had_page => SiteFinding::Serves,
            (SiteAnswer::Status(400..), _) if had_page => SiteFinding::Wrong,
            (SiteAnswer::Status(status), _) => {
                self.normal = Some(status);
                SiteFinding::Serves
            }
        }
    }

    /// Whether this wrong answer may still be part of planned work. `is_announced` means that it has `Retry-After`.
    pub fn tolerates(
        &self,
        answer: SiteAnswer,
        is_announced: bool,
        wrong_for: Duration,
        is_starting: bool,
    ) -> bool {
        let is_planned = is_announced && answer == SiteAnswer::Status(503);
        self.normal.is_some()
            && wrong_for
                < if is_planned { PLANNED_TAKES } else { answer.tolerated_for(is_starting) }
    }
}

#[cfg(test)]
mod tests {
    use super::{SiteAnswer::Status, SiteFinding::*, *};

    fn last_of(answers: &[SiteAnswer]) -> SiteFinding {
        let mut history = SiteHistory::default();
        answers.iter().map(|answer| history.judge(*answer)).fold(Serves, |_, last| last)
    }

    #[test]
    fn server_error_is_never_learned_and_a_refusal_only_from_the_start() {
        assert_eq!(last_of(&[Status(502), Status(502)]), Wrong);
        assert_eq!(last_of(&[Status(403), Status(403)]), Serves);
        assert_eq!(last_of(&[Status(403), Status(200), Status(403), Status(403)]), Wrong);
        assert_eq!(last_of(&[Status(200), Status(301)]), Serves);
        assert_eq!(last_of(&[Status(200), Status(429)]), Serves);
        assert_eq!(last_of(&[Status(200), Status(429), Status(404)]), Wrong);
    }

    #[test]
    fn site_that_refuses_is_asked_rarely_until_its_server_reloads() {
        let requests = |status, loaded| {
            let mut history = SiteHistory::default();
            let times = (0..8_640).map(|run| Duration::from_secs(10 * run));
            let asked = times.filter(|now| {
                let is_due = history.refusal(*now, (*now).min(loaded), *now).is_none();
                if is_due {
                    history.judge(Status(status));
                    history.record_request(Status(status), *now);
                }
                is_due
            });
            asked.count()
        };
        assert_eq!(requests(400, Duration::ZERO), 28);
        assert_eq!([requests(404, Duration::ZERO), requests(400, Duration::MAX)], [8_640; 2]);
    }

    #[test]
    fn silence_counts_only_after_an_answer() {
        assert_eq!(last_of(&[SiteAnswer::None]), CannotBeAsked);
        assert_eq!(last_of(&[SiteAnswer::Timeout]), Unclear);
        assert_eq!(last_of(&[Status(200), SiteAnswer::None]), Wrong);
        assert_eq!(last_of(&[Status(200), SiteAnswer::Timeout]), Frozen);
    }

    #[test]
    fn planned_work_gets_a_bounded_time() {
        let history = SiteHistory { normal: Some(200), ..SiteHistory::default() };
        let time = |answer, is_announced, starts| {
            (0..).find(|at| {
                !history.tolerates(answer, is_announced, Duration::from_secs(*at), starts)
            })
        };
        assert_eq!(
            [time(Status(503), true, false), time(Status(503), false, false)],
            [Some(600), Some(90)]
        );
        assert_eq!(
            [time(SiteAnswer::Timeout, false, true), time(Status(500), true, true)],
            [Some(120), Some(20)]
        );
    }
}
