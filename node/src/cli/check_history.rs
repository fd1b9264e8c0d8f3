//! `hearten check show`: draws the history of a check in the terminal.

use super::{
    arguments::common::Shown,
    format::{
        Color, Text,
        table::{one_line, padded},
    },
    session::Session,
};
use node_api::views::check_history::short;
use node_api::{
    Failure, Request,
    views::check_history::{CheckHistoryView, HostHistory, Scale, totals},
};
use protocol::{
    history::{MetricExcerpt, Period, Sample, Slot, Times},
    types::{
        id::{Labels, Name},
        time::Timestamp,
        verdict::Verdict,
    },
};
use unicode_width::UnicodeWidthStr;

/// With its margins, a strip fits into 80 columns.
const COLUMNS_MAX: u64 = 61;
const ROWS: u32 = 6;
const MARGIN: usize = 8;
pub(super) const EIGHTHS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

pub(super) fn show(
    session: &Session,
    name: Name,
    (host, labels): (Option<String>, Labels),
    period: Period,
    shown: Shown,
) -> Result<(), Failure> {
    let request = Request::CheckHistory { name, period, host, labels };
    session
        .show(request, shown, |view: &CheckHistoryView| {
            draw(view, Columns { period, now: view.until })
        })
        .map(drop)
}

/// Puts several slots into one column.
#[derive(Clone, Copy)]
pub(super) struct Columns {
    pub(super) period: Period,
    pub(super) now: Timestamp,
}

impl Columns {
    const fn slots_each(self) -> u64 {
        self.period.slots().div_ceil(COLUMNS_MAX)
    }

    pub(super) fn count(self) -> usize {
        usize::try_from(self.period.slots().div_ceil(self.slots_each())).unwrap_or_default()
    }

    pub(super) fn of_time(self, at: Timestamp) -> Option<usize> {
        usize::try_from(u64::from(self.period.place(at, self.now)?) / self.slots_each()).ok()
    }

    pub(super) fn group<T: Copy>(self, slots: &[Slot<T>]) -> Vec<Vec<T>> {
        let mut columns = vec![Vec::new(); self.count()];
        for (column, slot) in slots.iter().filter_map(|slot| Some((self.of_time(slot.at)?, slot))) {
            columns[column].push(slot.value);
        }
        columns
    }

    pub(super) fn draw_verdicts(self, text: &mut Text, verdicts: &[Slot<Times>]) {
        for column in self.group(verdicts) {
            match column.into_iter().sum::<Times>().worst() {
                None => text.push_str("·"),
                Some(Verdict::Pass) => text.push_str("▁"),
                Some(Verdict::Unknown) => text.push_colored(Color::Yellow, "?"),
                Some(Verdict::Warn) => text.push_colored(Color::Yellow, "▄"),
                Some(Verdict::Fail) => text.push_colored(Color::Red, "█"),
            }
        }
    }

    pub(super) fn axis(self, margin: usize) -> String {
        let start = format!(
            "{}{} ago",
            if self.period == Period::Hour { "1 " } else { "" },
            self.period.in_words()
        );
        format!("{:margin$} {start}{:>width$}\n", "", "now", width = self.count() - start.len())
    }
}

fn percent(times: Times) -> String {
    times.percent().unwrap_or_else(|| "no data".to_owned())
}

fn draw(view: &CheckHistoryView, columns: Columns) -> Text {
    let [day, week, month] = totals(view.hosts.iter().flat_map(|host| &host.results)).map(percent);
    let mut text = Text::from(format!(
        "Availability of {}: {day} in 24 hours, {week} in 7 days, {month} in 30 days\n\n",
        view.check
    ));
    for HostHistory { host, problem, results, .. } in &view.hosts {
        if results.is_empty() {
            text.push_str(&format!(
                "{host}: {}\n",
                one_line(problem.as_deref().unwrap_or("no data yet"))
            ));
        }
        for result in results {
            let name =
                result.name.item().map_or(host.clone(), |item| one_line(&format!("{host} {item}")));
            let before = if name.width() > MARGIN {
                format!("{name}\n{:MARGIN$}", "")
            } else {
                padded(&name, MARGIN)
            };
            text.push_str(&format!("{before} "));
            columns.draw_verdicts(&mut text, &result.verdicts);
            text.push_str(&format!(
                " {:>8}\n",
                percent(result.verdicts.iter().map(|slot| slot.value).sum())
            ));
        }
    }
    text.push_str(&format!(
        "{}{:MARGIN$} ▁ pass  ▄ warn  █ fail  ? unknown  · no data\n",
        columns.axis(MARGIN),
        ""
    ));
    if view.more_hosts > 0 {
        text.push_str(&format!(
            "\n{} more hosts are left out: use --where or --host\n",
            view.more_hosts
        ));
    }
    for host in &view.hosts {
        for (result, metric) in host
            .results
            .iter()
            .flat_map(|result| result.metrics.iter().map(move |metric| (result, metric)))
        {
            let repairs = host.repairs.iter().filter(|repair| repair.check == result.name);
            let title =
                [host.host.as_str(), result.name.item().unwrap_or_default(), &metric.latest.label]
                    .join(" ")
                    .replace("  ", " ");
            text.push_str(&chart(
                &title,
                metric,
                &Vec::from_iter(repairs.filter_map(|repair| columns.of_time(repair.at))),
                columns,
            ));
        }
    }
    text
}

/// A bar is the highest value of its column.
fn chart(title: &str, metric: &MetricExcerpt, repairs: &[usize], columns: Columns) -> String {
    let (scale, latest, grouped) =
        (Scale::of(metric), &metric.latest, columns.group(&metric.samples));
    let limits: String = Scale::limits_in_words(latest).map(|limit| format!(", {limit}")).collect();
    let value = format!("{} {}", short(latest.value), latest.unit);
    let mut text = format!("\n{}\n", one_line(&format!("{title}: {}{limits}", value.trim_end())));
    let height = |value: f64| scale.share(value) * f64::from(ROWS);
    for row in (0..ROWS).rev().map(f64::from) {
        let is_in_row = |value: f64| (height(value).ceil() - 1.0).max(0.0) == row;
        let limit = scale.limits(latest).filter(|(_, limit)| is_in_row(*limit)).last();
        let cell = |samples: &Vec<Sample>| {
            let top = samples
                .iter()
                .map(|sample| height(sample.max))
                .reduce(f64::max)
                .filter(|top| *top > row || row == 0.0);
            let usual = samples.iter().rev().find_map(|sample| sample.usual);
            match (top, limit) {
                (Some(top), _) => {
                    EIGHTHS[(1..8).filter(|eighth| (top - row) * 8.0 > f64::from(*eighth)).count()]
                }
                (None, Some((is_critical, _))) => {
                    if is_critical {
                        '═'
                    } else {
                        '╌'
                    }
                }
                (None, None)
                    if usual.is_some_and(|(low, high)| {
                        height(low) < row + 1.0 && height(high) > row
                    }) =>
                {
                    '░'
                }
                (None, None) => ' ',
            }
        };
        let label = if row == f64::from(ROWS - 1) {
            short(scale.high)
        } else if row == 0.0 {
            short(scale.low)
        } else {
            String::new()
        };
        let line = format!(
            "{label:>MARGIN$}│{} {}",
            grouped.iter().map(cell).collect::<String>(),
            limit.map(|(_, limit)| short(limit)).unwrap_or_default()
        );
        text += &format!("{}\n", line.trim_end());
    }
    if !repairs.is_empty() {
        let marks: String = (0..columns.count())
            .map(|column| if repairs.contains(&column) { '▲' } else { ' ' })
            .collect();
        text += &format!("{:>MARGIN$} {}\n", "repairs", marks.trim_end());
    }
    if let Some((low, high)) = metric.samples.last().and_then(|slot| slot.value.usual) {
        text += &format!("{:MARGIN$} ░ learned range, now {} to {}\n", "", short(low), short(high));
    }
    text + &columns.axis(MARGIN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{
        history::CheckHistory,
        types::perfdata::{Datum, Range},
    };

    #[test]
    fn chart_is_true_to_scale_and_shows_gaps_thresholds_and_repairs() {
        let minute = |number: u64| Timestamp::from_millis((6_000 + number) * 60_000);
        let mut history = CheckHistory::new(Name::parse("web").unwrap());
        for (number, value) in [(0, 0.0), (1, 15.0), (3, 60.0)] {
            let (label, unit, crit) = ("time".to_owned(), "ms".to_owned(), Range::parse("45"));
            history.add_value(
                &Datum { label, value: Some(value), unit, warn: None, crit, min: None, max: None },
                None,
                minute(number),
            );
        }
        let columns = Columns { period: Period::Hour, now: minute(60) };
        let drawn = chart(
            "time",
            &history.excerpt(columns.period, columns.now, &[], false).metrics[0],
            &[3],
            columns,
        );
        let left: Vec<String> = drawn
            .lines()
            .skip(2)
            .map(|line| line.chars().skip(MARGIN + 1).take(5).collect())
            .collect();
        assert_eq!(
            left,
            ["   █", "═══█═", "   █", "   █", " ▄ █", "▁█ █", "   ▲", "1 hou"],
            "{drawn}"
        );
        assert!(
            drawn.contains("ms, fails above 45")
                && drawn.lines().all(|line| line.chars().count() <= 80),
            "{drawn}"
        );
    }
}
