//! Small parts of pages: marks, times, sentences and bars.

use maud::{Markup, Render, html};
use protocol::{
    ledger::{incident::Incident, statistics::DAY},
    types::time::Timestamp,
};
use std::time::Duration;

/// A state, shown by a shape and a color. The most urgent one is first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mark {
    NeedsAction,
    Down,
    OnHold,
    Running,
    Acknowledged,
    Unreported,
    Off,
    Good,
    Healthy,
}

impl Mark {
    pub(super) const fn class(self) -> &'static str {
        match self {
            Self::NeedsAction => "person",
            Self::Down => "gone",
            Self::OnHold => "held",
            Self::Running => "work",
            Self::Acknowledged => "said",
            Self::Unreported => "lone",
            Self::Off => "off",
            Self::Good => "good",
            Self::Healthy => "well",
        }
    }
}

impl Render for Mark {
    fn render(&self) -> Markup {
        html! { i.mark.(self.class()) {} }
    }
}

/// A time of day in UTC. The script converts it to the time zone of the reader.
pub(super) fn clock(at: Timestamp) -> Markup {
    html! { time datetime=(at) data-as="second" { (at.to_string().get(11..19).unwrap_or_default()) } }
}

/// Like [`clock`], with the day.
pub(super) fn date(at: Timestamp) -> Markup {
    let moment =
        i64::try_from(at.millis()).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    let text = moment.map(|moment| moment.strftime("%b %-d %H:%M").to_string());
    html! { time datetime=(at) data-as="day" { (text.unwrap_or_default()) } }
}

pub(super) fn duration(span: Duration) -> String {
    match span.as_secs() {
        0..10 => format!("{:.1}\u{a0}s", span.as_secs_f64()),
        seconds @ 10..120 => format!("{seconds}\u{a0}s"),
        seconds @ 120..7_200 => format!("{}\u{a0}min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{}\u{a0}h", seconds / 3_600),
        seconds => format!("{}\u{a0}days", seconds / 86_400),
    }
}

pub(super) use protocol::text::counted;

/// The word that a value has in JSON.
pub(super) fn word(value: impl serde::Serialize) -> String {
    serde_json::json!(value).as_str().unwrap_or_default().to_owned()
}

/// Formats a message of the command line: commands as code, and times in the zone of the reader.
pub(super) fn sentence(text: &str) -> Markup {
    // The first word may be the name of a host, which must keep its spelling.
    let is_word =
        text.split([' ', ':']).next().is_some_and(|it| it.bytes().all(|c| c.is_ascii_lowercase()));
    let (first, rest) = text.split_at_checked(usize::from(is_word)).unwrap_or_default();
    html! { (first.to_uppercase()) (phrase(rest)) }
}

/// Like [`sentence`], for a text that can begin with a name.
pub(super) fn phrase(text: &str) -> Markup {
    html! {
        @for (place, part) in text.split('`').enumerate() {
            @if place % 2 == 1 { code { (part) } } @else { (with_local_times(part)) }
        }
    }
}

pub(super) fn with_local_times(text: &str) -> Markup {
    html! {
        @for (at, rest) in node_api::exact_times::pieces(text) {
            @if let Some(at) = at { (date(at)) }
            (rest)
        }
    }
}

/// A position in a chart, from 0 to 1.
pub(super) fn percent(share: f64) -> String {
    format!("{:.1}%", share.clamp(0.0, 1.0) * 100.0)
}

/// A bar that shows `part` of `whole`.
pub(super) fn share(part: u32, whole: u32) -> Markup {
    html! {
        svg height="6" aria-hidden="true" {
            rect.rest width="100%" height="6" rx="3" {}
            rect.good width=(percent(f64::from(part) / f64::from(whole.max(1)))) height="6" rx="3" {}
        }
        span { (part) " of " (whole) }
    }
}

/// The incidents of the last 24 hours on a line. Those that no runbook repaired are taller.
pub(super) fn day_strip<'a>(
    at: Timestamp,
    incidents: impl Iterator<Item = &'a Incident>,
) -> Markup {
    const SLOTS: u32 = 96;
    let slot = |time: Timestamp| {
        u32::try_from(at.since(time).as_secs() / (DAY / SLOTS).as_secs()).unwrap_or(SLOTS)
    };
    // One bit for each quarter of an hour, so that the size does not depend on the incidents.
    let (mut count, mut repaired, mut others) = (0, 0_u128, 0_u128);
    for incident in incidents {
        count += 1;
        let bits = if incident.was_repaired() { &mut repaired } else { &mut others };
        for slot in slot(incident.closed_at.unwrap_or(at))..=slot(incident.opened_at).min(SLOTS - 1)
        {
            *bits |= 1 << slot;
        }
    }
    html! {
        svg height="16" role="img" aria-label={ (counted(count, "incident")) " in 24 hours" } {
            rect.calm width="100%" y="7" height="2" {}
            @for (class, bits, top) in [("good", repaired, 4), ("bad", others, 0)] {
                @for slot in (0..SLOTS).filter(|slot| bits >> slot & 1 == 1) {
                    @let x = percent(1.0 - f64::from(slot + 1) / f64::from(SLOTS));
                    rect.(class) x=(x) width="1.1%" y=(top) height=(16 - 2 * top) {}
                }
            }
        }
    }
}

/// The legend of [`day_strip`], and of charts with the same colors.
pub(super) fn legend() -> Markup {
    html! { p.key { span { i.tick {} "repaired" } span { i.tick.bad {} "other incidents" } } }
}
