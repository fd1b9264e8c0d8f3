//! The chart of an incident: one line for the problem, one for each worker, and one for people.

use super::{
    view::View,
    widgets::{clock, duration, percent},
};
use maud::{Markup, html};
use protocol::{
    ledger::incident::{Incident, Subject},
    types::time::Timestamp,
};
use std::{collections::BTreeSet, time::Duration};

/// A pause is shortened if it is this many times longer than everything else.
const LONG: u32 = 6;

/// The width of a shortened pause.
const PAUSE_WIDTH: f64 = 0.22;

/// Converts times to positions. It is linear, except for one long pause.
struct Scale {
    start: Timestamp,
    end: Timestamp,
    pause: Option<(Timestamp, Timestamp)>,
}

impl Scale {
    /// `times` are the sorted times of all events, including the start and the end.
    fn new(times: &[Timestamp]) -> Self {
        let [start, end] =
            [times.first(), times.last()].map(|time| time.copied().unwrap_or_default());
        let longest = times
            .windows(2)
            .map(|pair| (pair[0], pair[1]))
            .max_by_key(|(from, to)| to.since(*from));
        let pause = longest.filter(|(from, to)| {
            let rest = end.since(start).saturating_sub(to.since(*from));
            !rest.is_zero() && to.since(*from) > (rest * LONG).max(Duration::from_secs(10))
        });
        Self { start, end, pause }
    }

    fn x(&self, time: Timestamp) -> f64 {
        let seconds = |to: Timestamp, from| to.since(from).as_secs_f64();
        let (passed, all) = (seconds(time, self.start), seconds(self.end, self.start).max(0.001));
        let Some((from, to)) = self.pause else { return passed / all };
        let (paused, pause) = (seconds(time.min(to), from), seconds(to, from));
        (passed - paused) / (all - pause) * (1.0 - PAUSE_WIDTH) + paused / pause * PAUSE_WIDTH
    }
}

pub(super) fn chart(view: &View<'_>, incident: &Incident) -> Markup {
    let end = incident.closed_at.unwrap_or(view.at);
    let times: Vec<_> =
        incident.timeline.iter().map(|line| line.at.min(end)).chain([end]).collect();
    let scale = Scale::new(&times);
    let lane = |name: &str, content: Markup| {
        html! {
            dt { (name) }
            dd { svg height="20" {
                @if let Some((from, _)) = scale.pause {
                    rect.cut x=(percent(scale.x(from))) width=(percent(PAUSE_WIDTH)) height="20" {}
                }
                (content)
            } }
        }
    };
    let subject = incident.trigger.check().map_or_else(
        || Subject::of(&incident.trigger).name().to_owned(),
        |check| view.subject(incident.peer, check),
    );
    let workers: BTreeSet<_> = incident.attempts.iter().map(|attempt| attempt.worker).collect();
    let calls: Vec<_> = incident.notices.iter().filter(|notice| notice.news.is_call()).collect();
    html! {
        figure.lanes {
            div role="img" aria-label="A chart of the incident. The list below has the same content." {
                dl {
                    (lane(&subject, html! {
                        rect.bad width="100%" y="8" height="4" rx="2" {}
                    }))
                    @for worker in workers {
                        (lane(&view.ledger.roster().name(worker), html! {
                            @for attempt in incident.attempts.iter().filter(|one| one.worker == worker) {
                                @let from = scale.x(attempt.assigned_at).min(0.99);
                                @let to = scale.x(attempt.ended_at.unwrap_or(end).min(end));
                                @let helped = incident.was_helped_by(attempt);
                                rect.run.good[helped].no[!helped && attempt.ended_at.is_some()]
                                    x=(percent(from)) width=(percent((to - from).max(0.01)))
                                    y="2.5" height="15" rx="2" {}
                                text.by x=(percent(from)) dx="-3" y="14" text-anchor="end" {
                                    (attempt.number)
                                }
                            }
                        }))
                    }
                    @if !calls.is_empty() {
                        (lane("People", html! { @for call in &calls {
                            svg.call x=(percent(scale.x(call.due_at))) y="10" {
                                path d="M0-7L7 0 0 7-7 0z" {}
                            }
                        } }))
                    }
                    dt {}
                    dd.axis.soft { (clock(scale.start)) span { "+" (duration(end.since(scale.start))) } }
                }
            }
            @if let Some((from, to)) = scale.pause {
                figcaption { "The gray part stands for " (duration(to.since(from))) " without events." }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scale_is_linear_except_for_a_long_pause() {
        let positions = |seconds: [u64; 4]| {
            let times = seconds.map(|seconds| Timestamp::from_millis(seconds * 1_000));
            times.map(|time| percent(Scale::new(&times).x(time)))
        };
        assert_eq!(positions([0, 10, 30, 40]), ["0.0%", "25.0%", "75.0%", "100.0%"]);
        assert_eq!(positions([0, 10, 900, 910]), ["0.0%", "39.0%", "61.0%", "100.0%"]);
        assert_eq!(positions([5; 4]), ["0.0%"; 4]);
    }
}
