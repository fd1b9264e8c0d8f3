//! Strips of verdicts, and charts of metrics. One unit of their width is one slot of the period.

use super::widgets::{counted, duration};
use maud::{Markup, html};
use node_api::views::check_history::short;
use node_api::views::check_history::{Repair, Scale};
use protocol::{
    history::{Excerpt, MetricExcerpt, Period, Slot, Times},
    types::{time::Timestamp, verdict::Verdict},
};

const SLOTS_MIN: u32 = 10;

/// More slots are too narrow for gaps between them.
const SEPARATE_SLOTS_MAX: u32 = 61;

#[derive(Debug, Clone, Copy)]
pub(super) struct Window {
    pub(super) period: Period,
    pub(super) now: Timestamp,
    /// The slots before this one are left out.
    first: u32,
}

impl Window {
    /// The part of a period with data in any of these, but enough of it for a bar that can be read.
    pub(super) fn fitting<'a>(
        period: Period,
        now: Timestamp,
        all: impl IntoIterator<Item = &'a Excerpt>,
    ) -> Self {
        let whole = Self { period, now, first: 0 };
        let verdicts = all.into_iter().flat_map(|one| whole.placed(&one.verdicts));
        let first = verdicts.map(|(x, _)| x).min().unwrap_or(0);
        Self { first: first.min(whole.slots().saturating_sub(SLOTS_MIN)), ..whole }
    }

    /// How long it is.
    pub(super) fn in_words(self) -> String {
        let slots = self.slots();
        match (self.first, self.period) {
            (0, Period::Hour) => "1 hour".to_owned(),
            (0, period) => period.in_words().to_owned(),
            (first, period) => duration(period.span() * (slots - first) / (slots - 1)),
        }
    }

    fn placed<T: Copy>(self, slots: &[Slot<T>]) -> impl Iterator<Item = (u32, T)> {
        slots
            .iter()
            .filter_map(move |slot| Some((self.period.place(slot.at, self.now)?, slot.value)))
    }

    fn slots(self) -> u32 {
        self.period.slots().try_into().unwrap_or(u32::MAX)
    }

    fn plot(self, height: u32, label: &str, content: Markup) -> Markup {
        let first = self.first;
        html! {
            svg.plot viewBox={ (first) " 0 " (self.slots() - first) " 100" } preserveAspectRatio="none" height=(height)
                role="img" aria-label=(label) { (content) }
        }
    }

    pub(super) fn axis(self) -> Markup {
        html! { p.axis.soft { span { (self.in_words()) " ago" } span { "now" } } }
    }

    /// A short failure is a low bar, and a long one fills its slot.
    pub(super) fn strip(self, verdicts: &[Slot<Times>]) -> Markup {
        let bars = |verdict: Verdict| {
            let visible = self.placed(verdicts).filter(|(x, _)| *x >= self.first);
            let heights = visible.filter_map(|(x, times)| {
                let worst = times.worst()?;
                let own = if verdict == Verdict::Fail {
                    times.fail_ms
                } else if verdict == Verdict::Warn {
                    times.warn_ms
                } else {
                    times.unknown_ms
                };
                let height = if verdict == Verdict::Pass {
                    100
                } else {
                    (own.saturating_mul(100) / times.all_ms()).clamp(40, 100)
                };
                (verdict == Verdict::Pass || verdict == worst).then_some((x, height))
            });
            let mut runs: Vec<(u32, u32, u64)> = Vec::new();
            for (x, height) in heights {
                match runs.last_mut() {
                    Some((from, width, same)) if *from + *width == x && *same == height => {
                        *width += 1
                    }
                    Some(_) | None => runs.push((x, 1, height)),
                }
            }
            runs.iter()
                .map(|(x, width, height)| format!("M{x} 100v-{height}h{width}V100z"))
                .collect::<String>()
        };
        let failures = verdicts.iter().filter(|slot| slot.value.fail_ms > 0).count();
        let label = format!("Failures in {} of {}", failures, counted(verdicts.len(), "time slot"));
        self.plot(
            16,
            &label,
            html! {
                @let across = format!("M{} 50H{}", self.first, self.slots());
                path.track d=(across) {}
                @for verdict in [Verdict::Pass, Verdict::Unknown, Verdict::Warn, Verdict::Fail] {
                    @let bars = bars(verdict);
                    @if !bars.is_empty() { path.(verdict.as_str()) d=(bars) {} }
                }
                @if self.slots() - self.first <= SEPARATE_SLOTS_MAX { path.gaps d=(across) {} }
            },
        )
    }

    /// The means. A slot without a value interrupts the line.
    fn line(self, metric: &MetricExcerpt, scale: Scale) -> Markup {
        let (mut path, mut next) = (String::new(), None);
        for (x, sample) in self.placed(&metric.samples) {
            let y = y(scale, sample.mean);
            path += &if next == Some(x) { format!("L{x}.5 {y}") } else { format!("M{x}.5 {y}h0") };
            next = Some(x + 1);
        }
        html! { path.line d=(path) {} }
    }

    pub(super) fn small_chart(self, metric: &MetricExcerpt) -> Markup {
        self.line_chart(metric, 24)
    }

    pub(super) fn line_chart(self, metric: &MetricExcerpt, height: u32) -> Markup {
        let label = format!("Chart of {}", metric.latest.label);
        self.plot(height, &label, self.line(metric, Scale::of(metric)))
    }

    /// Marks the slots from the beginning of each event to its end. Also returns how many are in view.
    pub(super) fn events(
        self,
        title: &str,
        class: &str,
        all: &[(Timestamp, Timestamp)],
    ) -> (usize, Markup) {
        let place = |at| self.period.place(at, self.now);
        let shown = all.iter().filter_map(|(from, until)| {
            let last = place(*until).filter(|it| *it >= self.first)?;
            Some((place(*from).unwrap_or(0).clamp(self.first, last), last))
        });
        let bars = Vec::from_iter(shown.map(|(x, last)| format!("M{x} 0H{}V100H{x}z", last + 1)));
        let drawing = html! {
            path.grid d={ "M" (self.first) " 50H" (self.slots()) } {}
            path.(class) d=(bars.concat()) {}
        };
        (bars.len(), self.plot(12, &format!("{title}: {}", bars.len()), drawing))
    }

    pub(super) fn chart(self, title: &str, metric: &MetricExcerpt, repairs: &[&Repair]) -> Markup {
        let (scale, latest, width) = (Scale::of(metric), &metric.latest, self.period.slots());
        let samples = || self.placed(&metric.samples);
        let usual = samples().filter_map(|(x, sample)| {
            let (low, high) = sample.usual?;
            Some(format!("M{x} {}h1V{}h-1z", y(scale, low), y(scale, high)))
        });
        let spread = samples().filter(|(_, it)| y(scale, it.min) != y(scale, it.max));
        let spread =
            spread.map(|(x, it)| format!("M{x}.5 {}V{}", y(scale, it.min), y(scale, it.max)));
        let mut repairs: Vec<u32> =
            repairs.iter().filter_map(|repair| self.period.place(repair.at, self.now)).collect();
        repairs.dedup();
        let drawing = html! {
            path.usual d=(usual.collect::<String>()) {}
            path.grid d={ "M" (self.first) " 0H" (width) "M" (self.first) " 100H" (width) } {}
            @for (is_critical, limit) in scale.limits(latest) {
                path.limit.crit[is_critical] d={ "M" (self.first) " " (y(scale, limit)) "H" (width) } {}
            }
            path.repair d={ @for x in &repairs { "M" (x) ".5 0V100" } } {}
            path.spread d=(spread.collect::<String>()) {}
            (self.line(metric, scale))
        };
        html! {
            figure.chart {
                figcaption {
                    b { (title) } " " (with_unit(latest.value, &latest.unit))
                    span.soft { @for limit in Scale::limits_in_words(latest) { " · " (limit) } }
                }
                div.scale { span { (short(scale.high)) } span { (short(scale.low)) } }
                (self.plot(120, &format!("Chart of {title}"), drawing))
                (self.axis())
            }
        }
    }
}

pub(super) fn with_unit(value: f64, unit: &str) -> String {
    format!("{}\u{a0}{unit}", short(value)).trim_end().to_owned()
}

fn y(scale: Scale, value: f64) -> String {
    format!("{:.0}", 100.0 - scale.share(value) * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{
        history::CheckHistory,
        types::{
            id::Name,
            perfdata::{Datum, Range},
        },
    };

    #[test]
    fn gap_in_the_data_is_a_gap_in_the_line_and_in_the_strip() {
        let minute = |number: u64| Timestamp::from_millis((6_000 + number) * 60_000);
        let mut history = CheckHistory::new(Name::parse("web").unwrap());
        for (number, value, verdict) in
            [(0, 10.0, Verdict::Pass), (1, 20.0, Verdict::Pass), (5, 40.0, Verdict::Fail)]
        {
            let (label, unit, warn) = ("<b>".to_owned(), "ms".to_owned(), Range::parse("30"));
            let datum =
                Datum { label, value: Some(value), unit, warn, crit: None, min: None, max: None };
            history.add_value(&datum, Some((0.0, 20.0)), minute(number));
            history.add_verdict(verdict, minute(number), minute(number + 1));
        }
        let excerpt = history.excerpt(Period::Hour, minute(60), &[], false);
        let window = Window::fitting(Period::Hour, minute(60), [&excerpt]);
        let chart = window.chart("<b>", &excerpt.metrics[0], &[]).0;
        for part in [
            "M0.5 75h0L1.5 50M5.5 0h0",
            "M0 25H61",
            "M1 100h1V50h-1z",
            "&lt;b&gt;",
            "warns above 30",
        ] {
            assert!(chart.contains(part), "{part}: {chart}");
        }
        let young = Window::fitting(Period::Hour, minute(29), [&excerpt]);
        let fitted = young.chart("", &excerpt.metrics[0], &[]).0;
        assert!(fitted.contains("viewBox=\"31 0 30 100\"") && fitted.contains(">30"), "{fitted}");
        assert!(!fitted.contains("M0 "), "a line begins outside of the chart: {fitted}");
        let strip = window.strip(&excerpt.verdicts).0;
        assert!(strip.contains("\"M0 100v-100h2V100zM5 100v-100h1V100z\""), "{strip}");
        assert!(strip.contains("class=\"fail\" d=\"M5 100v-100h1V100z\""), "{strip}");
    }
}
