//! The `cpu` and `swap` checks, which judge the average over a period.

use crate::checks::result::{CheckRun, limits_of};
use node_system::{
    HostResult,
    facts::{Facts, filesystems::percent, load::cpu_ticks},
};
use protocol::{
    document::{
        Check,
        host_probes::{Average, CpuTime},
    },
    types::{time::format_span, verdict::Verdict},
};
use std::{
    collections::VecDeque,
    fs,
    time::{Duration, Instant},
};

/// The shortest time between two samples of the processors.
const SAMPLE_MIN: Duration = Duration::from_millis(250);

/// Two growing counters: a part, and the whole.
#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    part: u64,
    whole: u64,
}

#[derive(Default)]
struct Samples(VecDeque<Sample>);

impl Samples {
    /// Adds a sample. Returns the share of the part in percent, and the time that it covers.
    fn add(&mut self, part: u64, whole: u64, period: Duration) -> (u32, Duration) {
        let last = Sample { at: Instant::now(), part, whole };
        while self.0.get(1).is_some_and(|second| last.at - second.at >= period) {
            self.0.pop_front();
        }
        let first = self.0.front().copied().unwrap_or(last);
        self.0.push_back(last);
        (
            percent(part.saturating_sub(first.part), whole.saturating_sub(first.whole)),
            last.at - first.at,
        )
    }
}

pub(super) async fn cpu(
    facts: &Facts,
    check: &Check,
    average: Average,
    of: CpuTime,
) -> HostResult<CheckRun> {
    let mut samples = facts.run_memory().lock::<Samples>(check).await;
    if samples.0.is_empty() {
        let (part, whole) = cpu_ticks(facts, of)?;
        samples.add(part, whole, average.over);
    }
    if let Some(last) = samples.0.back() {
        tokio::time::sleep(SAMPLE_MIN.saturating_sub(last.at.elapsed())).await;
    }
    let (part, whole) = cpu_ticks(facts, of)?;
    let measured = samples.add(part, whole, average.over);
    Ok(judge(
        average,
        measured,
        of.as_str(),
        &format!("the processors were {} % {}", measured.0, of.as_str()),
    ))
}

pub(super) async fn swap(facts: &Facts, check: &Check, average: Average) -> HostResult<CheckRun> {
    let path = facts.places().proc.join("meminfo");
    let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    let amount = |key| {
        node_system::facts::load::kilobytes(&text, key)
            .ok_or_else(|| format!("{} has no {key}", path.display()))
    };
    let (total, free) = (amount("SwapTotal")?, amount("SwapFree")?);
    if total == 0 {
        return Ok(CheckRun::new(Verdict::Pass, "this host has no swap space"));
    }
    let mut samples = facts.run_memory().lock::<Samples>(check).await;
    if samples.0.is_empty() {
        samples.add(0, 0, average.over);
    }
    let (used, all) = samples.0.back().map_or((0, 0), |last| (last.part, last.whole));
    let measured = samples.add(used + total.saturating_sub(free), all + total, average.over);
    Ok(judge(
        average,
        measured,
        "swap",
        &format!("{} % of {} MiB of swap were used", measured.0, total / 1_024),
    ))
}

fn judge(average: Average, (value, period): (u32, Duration), label: &str, what: &str) -> CheckRun {
    let (verdict, shown) =
        (average.percent.judge(value), format_span(Duration::from_secs(period.as_secs())));
    let run = if average.over.is_zero() {
        CheckRun::new(verdict, what)
    } else if period >= average.over {
        CheckRun::new(verdict, format!("{what} over {shown}"))
    } else {
        // A short peak must not fail the check, and a lasting one must not end its incident.
        let verdict = if verdict == Verdict::Pass { verdict } else { Verdict::Unknown };
        CheckRun::new(
            verdict,
            format!("{what} in the first {shown} of {}", format_span(average.over)),
        )
    };
    run.with(label, f64::from(value), "%", limits_of(average.percent))
}
