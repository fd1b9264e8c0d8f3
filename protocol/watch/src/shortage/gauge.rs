//! Follows one disk or the memory over time, and says when to look closer, and when to act.

use super::{
    level::{Amount, Level, PERCENT},
    owners::{Grower, Owner, Survey, UseReport, rounded},
    trend::{Trend, thin},
};
use protocol_documents::Thresholds;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(86_400);
const KEPT_FOR: Duration = DAY.saturating_mul(14);
const SURVEYS_MAX: usize = 16;

/// The latest growth of this size is the one that needs an explanation.
const EXPLAINED: u64 = 10 * PERCENT;
/// No log goes for a shorter peak of data, as that of a backup.
const HIGH_FOR: Duration = MINUTE.saturating_mul(5);
/// At rest, a survey waits so many times as long as the last one has taken.
const REST_FACTOR: u32 = 5_000;

/// The paces that count: over how long each is measured, and how near its end must be.
const OF_LOG: [(Duration, Duration); 2] =
    [(MINUTE.checked_div(2).unwrap(), MINUTE.saturating_mul(10)), OF_DATA];
const OF_DATA: (Duration, Duration) = (MINUTE.saturating_mul(6), MINUTE.saturating_mul(15));
const OF_SLOW_LEAK: (Duration, Duration) = (MINUTE.saturating_mul(30), MINUTE.saturating_mul(240));

/// The fills at which something happens, in percent. They follow the thresholds of the check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// Its check warns from here on.
    high: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pressure {
    /// It has been high for a while.
    High,
    /// It will run out in about this time.
    Rising(Duration),
}

/// Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Gauge {
    pub marks: Marks,
    level: Level,
    at: Timestamp,
    trend: Trend,
    /// Oldest first.
    surveys: Vec<Survey>,
    survey_took: Duration,
    /// The most that the fill has differed from that of the latest survey. The same fill can return with other owners.
    drift: u64,
    /// The highest fill of each day, with the first time on that day.
    peaks: Vec<(Timestamp, u64)>,
    high_since: Option<Timestamp>,
    /// The latest forecast that has counted, with its time. It outlasts a pause of the growth.
    #[serde(skip)]
    rising: Option<(Timestamp, Duration)>,
}

impl Default for Marks {
    fn default() -> Self {
        Self { high: 90 }
    }
}

impl Marks {
    pub fn of(Thresholds { warn, fail }: Thresholds) -> Self {
        let high = warn.or(fail.map(|it| it.saturating_sub(5)));
        high.map_or_else(Self::default, |it| Self { high: it.into() })
    }

    const fn below(self, percent: u64) -> u64 {
        self.high.saturating_sub(percent)
    }

    pub fn is_high(self, level: Level) -> bool {
        level.percent() >= self.high
    }

    /// From here on, a fast growth matters.
    pub fn is_near(self, level: Level) -> bool {
        level.percent() >= self.below(10)
    }

    /// A cleanup ends here.
    pub fn has_room(self, level: Level) -> bool {
        level.percent() <= self.below(15)
    }

    /// What must go for that.
    pub fn excess(self, level: Level) -> Amount {
        level.used - level.part(self.below(15))
    }

    /// Whether the loss of this would be worth it.
    pub fn is_ended_by(self, level: Level, gain: Amount) -> bool {
        !self.is_high(level.without(gain)) && !level.is_slight(gain)
    }
}

/// The result of a check of the memory.
pub fn summary_of_leak(service: &str, level: Level, left: Duration) -> String {
    format!(
        "{} % are used, and {service} will take the rest in about {}",
        level.percent(),
        rounded(left)
    )
}

impl Pressure {
    /// The result of the check of this mount point.
    pub fn summary(self, mount: &str, level: Level) -> String {
        match (self, level.percent(), level.lacks_inodes()) {
            (Self::High, percent, false) => format!("{mount} is {percent} % full"),
            (Self::High, percent, true) => format!("{mount} has used {percent} % of its inodes"),
            (Self::Rising(left), percent, false) => {
                format!("{mount} is {percent} % full, and fills up in about {}", rounded(left))
            }
            (Self::Rising(left), _, true) => {
                format!("{mount} runs out of inodes in about {}", rounded(left))
            }
        }
    }
}

impl Gauge {
    pub fn note(&mut self, now: Timestamp, level: Level) {
        if level.capacity.bytes.abs_diff(self.level.capacity.bytes) > level.capacity.bytes / 10 {
            // A fill of another size says nothing about the growth.
            (self.trend, self.peaks) = Default::default();
        }
        (self.at, self.level) = (now, level);
        self.trend.note(now, level.fill(), KEPT_FOR);
        let change = self.surveys.last().map_or(0, |it| it.level.fill().abs_diff(level.fill()));
        self.drift = self.drift.max(change);
        self.surveys.retain(|it| it.at <= now && now.since(it.at) < KEPT_FOR);
        self.peaks.retain(|(at, _)| *at <= now && now.since(*at) < KEPT_FOR);
        match self.peaks.last_mut().filter(|(at, _)| now.since(*at) < DAY / 2) {
            Some((_, peak)) => *peak = level.fill().max(*peak),
            None => self.peaks.push((now, level.fill())),
        }
        self.high_since = self.marks.is_high(level).then(|| self.high_since.unwrap_or(now));
        self.rising.take_if(|(at, _)| !self.marks.is_near(level) || now.since(*at) > 3 * MINUTE);
    }

    /// After a repair of ours.
    pub fn note_relief(&mut self, now: Timestamp, level: Level) {
        self.trend.lower_by(self.level.fill().saturating_sub(level.fill()));
        self.note(now, level);
    }

    /// Whether its disk has not been seen for so long that nothing of it matters.
    pub fn is_forgotten(&self, now: Timestamp) -> bool {
        now.since(self.at) > KEPT_FOR
    }

    pub const fn level(&self) -> Level {
        self.level
    }

    pub fn add(&mut self, survey: Survey, took: Duration) {
        self.surveys.push(survey);
        (self.survey_took, self.drift) = (took, 0);
        thin(&mut self.surveys, SURVEYS_MAX, |it| it.at);
    }

    /// Whether the fill has changed by so many percent since the latest survey, or that is so old.
    pub fn is_outdated(&self, percent: u64, age: Duration) -> bool {
        self.drift >= percent * PERCENT
            || self.surveys.last().is_none_or(|it| self.at.since(it.at) >= age)
    }

    /// Whether a survey is due although nothing presses. A later one needs it for a comparison.
    pub fn needs_baseline(&self) -> bool {
        let Some(latest) = self.surveys.last() else {
            let has_settled = self.peaks.first().is_some_and(|it| self.at.since(it.0) > HIGH_FOR);
            return has_settled || self.level.percent() >= 50;
        };
        self.at.since(latest.at) >= self.survey_took.saturating_mul(REST_FACTOR)
            && self.is_outdated(5, DAY / 4)
    }

    /// When the growth has begun, and how large it is.
    fn growth(&self) -> Option<(Timestamp, u64)> {
        let (at, fill) = self.trend.before_growth(EXPLAINED)?;
        Some((at, self.level.fill().saturating_sub(fill))).filter(|it| it.1 >= PERCENT)
    }

    /// The files from this time on may have caused the growth.
    pub fn recent_since(&self) -> Timestamp {
        let day_ago = || protocol_changes::earlier(self.at, DAY);
        self.growth().map_or_else(day_ago, |(at, _)| at)
    }

    /// The latest survey from before the growth, with the growth since then.
    fn baseline(&self) -> Option<(&Survey, u64)> {
        let (latest, earlier) = self.surveys.split_last()?;
        let grown = |it: &Survey| latest.level.share_of(latest.level.used - it.level.used);
        let before = earlier.iter().rfind(|it| grown(it) >= EXPLAINED);
        let before = before.or_else(|| earlier.iter().max_by_key(|it| grown(it)))?;
        // One from the middle of the growth would miss most of it.
        let is_early = self.growth().is_none_or(|(_, all)| 2 * grown(before) >= all.min(EXPLAINED));
        Some((before, grown(before))).filter(|it| it.1 >= PERCENT && is_early)
    }

    pub fn grower(&self) -> Option<Grower> {
        let latest = self.surveys.last()?;
        match self.baseline() {
            Some((before, grown)) => latest.grower(Some(before), Some(grown)),
            None => latest.grower(None, self.growth().map(|it| it.1)),
        }
    }

    /// Who has the memory: the one that has grown, or else one with more than half of it.
    pub fn holder(&self) -> Option<Grower> {
        self.grower().or_else(|| self.surveys.last()?.majority())
    }

    /// The same for the latest survey with a high fill, unless that is older than this. A kill frees the memory.
    pub fn holder_at_peak(&self, age: Duration) -> Option<Grower> {
        let is_peak = |it: &Survey| self.marks.is_near(it.level) && self.at.since(it.at) < age;
        let place = self.surveys.iter().rposition(is_peak)?;
        let surveys = self.surveys[..=place].to_vec();
        let (peak, is_high) =
            (Self { surveys, ..Self::default() }, self.marks.is_high(self.surveys[place].level));
        if is_high { peak.holder() } else { peak.grower() }
    }

    fn time_left(&self, paces: &[(Duration, Duration)]) -> Option<Duration> {
        paces.iter().find_map(|(span, near)| self.trend.time_left(*span).filter(|it| it <= near))
    }

    /// Whether it matters now who grows.
    pub fn is_rising(&self) -> bool {
        self.level.percent() >= self.marks.below(25)
            && self.time_left(&[OF_LOG[0], OF_DATA, OF_SLOW_LEAK]).is_some()
    }

    fn latch(&mut self, left: Option<Duration>) -> Option<Pressure> {
        self.rising = left.map(|it| (self.at, it)).or(self.rising);
        self.rising.map(|(_, left)| Pressure::Rising(left))
    }

    /// `can_shrink` says whether a cleanup would take from the owner that grows.
    ///
    /// A backup grows fast too, and then stops. So data must have grown for longer, and beyond the peaks of earlier days.
    pub fn pressure_on_disk(&mut self, can_shrink: bool) -> Option<Pressure> {
        let (fill, percent) = (self.level.fill(), self.level.percent());
        let left = if can_shrink {
            self.time_left(&OF_LOG).filter(|_| self.marks.is_near(self.level))
        } else {
            let mut earlier = self.peaks.iter().rev().skip(1);
            let is_new = earlier.all(|(_, peak)| fill > peak + 2 * PERCENT);
            self.time_left(&[OF_DATA]).filter(|_| is_new && percent >= self.marks.below(5))
        };
        let has_lasted =
            self.high_since.is_some_and(|since| can_shrink || self.at.since(since) >= HIGH_FOR);
        self.latch(left).or(has_lasted.then_some(Pressure::High))
    }

    /// The service that keeps growing, if the kernel will soon have to end something.
    ///
    /// A cache stops at its limit, and an import ends. Only their last minutes tell them from a leak, so this waits for those.
    pub fn leak(&mut self) -> Option<(String, Duration)> {
        let Owner::Service(name) = self.grower()?.owner else { return None };
        let (owner, (before, _)) = (Owner::Service(name.clone()), self.baseline()?);
        let since = self.surveys.iter().filter(|it| it.at >= before.at);
        let sizes = Vec::from_iter(since.filter_map(|it| Some(it.amount_of(&owner)?.bytes)));
        let keeps_growing =
            matches!(sizes[..], [.., first, second, third] if first < second && second < third);
        let left = match self.level.percent() {
            percent if percent >= self.marks.high => {
                self.time_left(&[OF_LOG[0], OF_DATA, OF_SLOW_LEAK])
            }
            percent if percent >= self.marks.below(5) => self.time_left(&OF_LOG),
            _ => None,
        };
        match self.latch(left.filter(|_| keeps_growing))? {
            Pressure::Rising(left) => Some((name, left)),
            Pressure::High => None,
        }
    }

    /// It compares with the survey that is nearest to a day old.
    pub fn report(&self, mount: Option<String>) -> UseReport {
        let (latest, earlier) = self.surveys.split_last().unzip();
        let earlier = earlier.unwrap_or_default().iter().filter(|it| self.at.since(it.at) > MINUTE);
        let before = earlier.min_by_key(|it| self.at.since(it.at).abs_diff(DAY));
        let left = [DAY, OF_SLOW_LEAK.0, OF_DATA.0].map(|it| self.trend.time_left(it));
        UseReport {
            mount,
            level: self.level,
            full_in_seconds: left.into_iter().flatten().min().map(|it| it.as_secs()),
            compared_seconds: before.map(|it| self.at.since(it.at).as_secs()),
            is_partial: latest.is_some_and(|it| it.is_partial),
            owners: latest.map(|it| it.largest(before)).unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays these fills with a run every ten seconds. Returns the fill of the first run that `acts`.
    fn first_action(
        seconds: u64,
        owner: impl Fn(u64) -> Owner,
        percent: impl Fn(u64) -> u64,
        acts: impl Fn(&mut Gauge) -> bool,
    ) -> Option<u64> {
        let mut gauge = Gauge::default();
        (0..seconds).step_by(10).find_map(|second| {
            let percent = percent(second).min(100);
            gauge.note(Timestamp::from_millis(1_000 * second), Level::at(percent));
            if gauge.needs_baseline() || (gauge.is_rising() && gauge.is_outdated(1, DAY)) {
                let database = (Owner::Service("db".to_owned()), 30, 0);
                let own = (owner(second), percent.saturating_sub(30), 0);
                gauge.add(Survey::of(second, percent, &[database, own]), Duration::from_secs(1));
            }
            acts(&mut gauge).then_some(percent)
        })
    }

    fn on_disk(seconds: u64, can_shrink: bool, percent: impl Fn(u64) -> u64) -> Option<u64> {
        let acts =
            |it: &mut Gauge| matches!(it.pressure_on_disk(can_shrink), Some(Pressure::Rising(_)));
        first_action(seconds, |_| Owner::Journal, percent, acts)
    }

    fn in_memory(owner: &Owner, percent: impl Fn(u64) -> u64) -> Option<u64> {
        first_action(20_000, |_| owner.clone(), percent, |it| it.leak().is_some())
    }

    #[test]
    fn runaway_log_and_steady_data_press_before_the_disk_is_full() {
        assert_eq!(on_disk(900, true, |at| 50 + at / 5), Some(80));
        assert_eq!(on_disk(900, false, |at| 14 + at / 10), Some(85));
        assert_eq!(on_disk(900, false, |at| 50 + at.min(190) / 5), None, "a short backup");
    }

    #[test]
    fn high_disk_waits_only_if_data_has_filled_it() {
        for (can_shrink, runs) in [(true, 0), (false, 30)] {
            let mut gauge = Gauge::default();
            let first = (0..99).position(|run| {
                gauge.note(Timestamp::from_millis(10_000 * run), Level::at(92));
                gauge.pressure_on_disk(can_shrink) == Some(Pressure::High)
            });
            assert_eq!(first, Some(runs));
        }
    }

    #[test]
    fn long_backup_only_presses_in_its_first_night() {
        let backup =
            |at: u64| 40 + if at % 86_400 < 3_600 { (at % 86_400).min(960) / 20 } else { 0 };
        let later = |it: &mut Gauge| {
            it.pressure_on_disk(false).is_some() && it.at > Timestamp::from_millis(86_400_000)
        };
        assert_eq!(on_disk(3_600, false, backup), Some(85));
        assert_eq!(first_action(3 * 86_400, |_| Owner::Journal, backup, later), None);
    }

    #[test]
    fn growth_still_counts_after_a_cleanup_that_was_too_small() {
        let mut gauge = Gauge::default();
        let at = |second: u64| Timestamp::from_millis(1_000 * second);
        (0..10).for_each(|run| gauge.note(at(10 * run), Level::at(68 + 2 * run)));
        gauge.note_relief(at(91), Level::at(79));
        assert_eq!(gauge.pressure_on_disk(true), None);
        gauge.note(at(100), Level::at(81));
        assert!(matches!(gauge.pressure_on_disk(true), Some(Pressure::Rising(_))));
    }

    #[test]
    fn leak_is_found_before_the_kernel_acts_but_no_cache_and_no_build() {
        let (shop, build) = (Owner::Service("shop".to_owned()), Owner::Program("cc".to_owned()));
        assert_eq!(in_memory(&shop, |at| 40 + at / 10), Some(85));
        assert_eq!(in_memory(&shop, |at| 60 + at / 300), Some(90));
        assert_eq!(in_memory(&shop, |at| (40 + at / 10).min(83)), None, "it stops at its limit");
        assert_eq!(in_memory(&shop, |at| if at < 900 { 50 } else { 93 }), None, "it loads once");
        assert_eq!(in_memory(&build, |at| 40 + at / 10), None);
    }

    #[test]
    fn survey_is_outdated_even_if_its_fill_returns() {
        let mut gauge = Gauge::default();
        gauge.add(Survey::of(0, 98, &[]), MINUTE);
        let outdated = [(10, 98), (20, 40), (30, 98)].map(|(second, percent)| {
            gauge.note(Timestamp::from_millis(1_000 * second), Level::at(percent));
            gauge.is_outdated(1, DAY)
        });
        assert_eq!(outdated, [false, true, true]);
    }

    #[test]
    fn holder_of_the_memory_is_still_known_after_the_kill() {
        let (mut gauge, shop) = (Gauge::default(), Owner::Service("shop".to_owned()));
        for (second, percent) in [(0, 40), (100, 95), (110, 30)] {
            gauge.note(Timestamp::from_millis(1_000 * second), Level::at(percent));
            gauge.add(Survey::of(second, percent, &[(shop.clone(), percent - 30, 0)]), MINUTE);
        }
        assert_eq!(gauge.holder_at_peak(MINUTE).map(|it| it.owner), Some(shop));
        assert_eq!(gauge.holder_at_peak(MINUTE / 10), None);
    }
}
