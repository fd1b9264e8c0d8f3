//! The words of one statement. Reading removes them, so what is left was not understood.

use super::tokens::Token;
use std::cmp::Ordering;

/// Monit allows these words anywhere, and ignores them.
const NOISE: &str = "is as are on only with within without and has using use the sum program programs than for usage was but of over";

#[derive(Debug, Clone, Default)]
pub(super) struct Words(Vec<Token>);

/// `for 3 times within 5 cycles`
#[derive(Debug, Clone, Copy)]
pub(super) struct Cycles {
    pub(super) times: i64,
    pub(super) within: i64,
}

/// `> 80 %`. The order is `None` for "not equal".
#[derive(Debug, Clone)]
pub(super) struct Limit {
    pub(super) order: Option<Ordering>,
    /// `>=` or `<=`
    pub(super) is_inclusive: bool,
    pub(super) number: f64,
    /// In lower case.
    pub(super) unit: String,
}

impl Words {
    pub(super) fn new(tokens: &[Token]) -> Self {
        Self(tokens.iter().filter(|token| !token.is(NOISE)).cloned().collect())
    }

    /// Also reads the cycles, for which the noise matters.
    pub(super) fn with_cycles(tokens: &[Token]) -> (Self, Option<Cycles>) {
        let number = |at: Option<usize>| tokens.get(at?)?.text.parse::<i64>().ok();
        let is = |at: Option<usize>, words| {
            at.and_then(|at| tokens.get(at)).is_some_and(|one| one.is(words))
        };
        let end = tokens.iter().rposition(|token| token.is("cycle cycles"));
        let before = |distance| end?.checked_sub(distance);
        let (Some(end), Some(within)) = (end, number(before(1))) else {
            return (Self::new(tokens), None);
        };
        let counted = [
            (is(before(3), "time times"), 4),
            (is(before(2), "time times"), 3),
            (is(before(2), "within") && is(before(4), "for"), 3),
        ];
        let counted = counted.into_iter().find_map(|(fits, distance)| {
            Some((number(before(distance)).filter(|_| fits)?, distance))
        });
        let (times, length) = counted.unwrap_or((within, 1));
        (
            Self::new(&[&tokens[..end - length], &tokens[end + 1..]].concat()),
            Some(Cycles { times, within }),
        )
    }

    fn find(&self, keywords: &str) -> Option<usize> {
        self.0.iter().position(|token| token.is(keywords))
    }

    pub(super) fn has(&self, keywords: &str) -> bool {
        self.find(keywords).is_some()
    }

    /// Removes the first of these keywords, and returns it in lower case.
    pub(super) fn keyword(&mut self, keywords: &str) -> Option<String> {
        Some(self.0.remove(self.find(keywords)?).text.to_lowercase())
    }

    /// Removes all of these keywords.
    pub(super) fn flag(&mut self, keywords: &str) -> bool {
        let had = self.has(keywords);
        self.0.retain(|token| !token.is(keywords));
        had
    }

    /// Removes a keyword, and the value that follows it.
    pub(super) fn value(&mut self, keywords: &str) -> Option<String> {
        let at = self.find(keywords)?;
        let length = if self.0.get(at + 1)?.is("= ==") { 2 } else { 1 };
        let value = self.0.get(at + length)?.text.clone();
        self.0.drain(at..=at + length);
        Some(value)
    }

    /// Like [`Self::value`], for `KEYWORD != VALUE`.
    pub(super) fn excluded(&mut self, keywords: &str) -> Option<String> {
        let at = self.find(keywords)?;
        self.0.get(at + 1).filter(|operator| operator.is("!=") && at + 2 < self.0.len())?;
        self.0.drain(at..=at + 2).next_back().map(|token| token.text)
    }

    /// Removes the first word that is no operator.
    pub(super) fn next(&mut self) -> Option<String> {
        let at = self.0.iter().position(|token| !token.is("= =="))?;
        self.0.drain(..=at).next_back().map(|token| token.text)
    }

    /// Removes the first comparison.
    pub(super) fn limit(&mut self) -> Option<Limit> {
        self.limit_from(0)
    }

    /// Removes a keyword, and the comparison that follows it.
    pub(super) fn limit_of(&mut self, keywords: &str) -> Option<Limit> {
        let at = self.find(keywords)?;
        self.0.get(at + 1).and_then(order_of)?;
        let limit = self.limit_from(at)?;
        self.0.remove(at);
        Some(limit)
    }

    fn limit_from(&mut self, start: usize) -> Option<Limit> {
        const UNITS: &str = "% percent b byte bytes kb kilobyte kilobytes mb megabyte megabytes gb gigabyte gigabytes \
            second seconds minute minutes hour hours day days month months millisecond milliseconds";
        let mut after = self.0.iter().enumerate().skip(start);
        let (at, order) = after.find_map(|(at, token)| Some((at, order_of(token)?)))?;
        let text = &self.0.get(at + 1)?.text;
        let (number, attached) =
            text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
        let apart = self.0.get(at + 2).filter(|unit| attached.is_empty() && unit.is(UNITS));
        let unit = apart.map_or(attached, |unit| &unit.text).to_lowercase();
        let (number, length) = (number.parse().ok()?, 2 + usize::from(apart.is_some()));
        let is_inclusive = self.0[at].is(">= <= ge le");
        self.0.drain(at..at + length);
        Some(Limit { order, is_inclusive, number, unit })
    }

    /// `timeout 15 seconds`, as a duration of Hearten.
    pub(super) fn timeout(&mut self) -> Option<String> {
        let seconds = self.value("timeout")?;
        self.flag("second seconds");
        Some(format!("{}s", seconds.trim_end_matches('s')))
    }

    /// The words that were not read. Quoted ones are hidden, because they can be passwords.
    pub(super) fn rest(&self) -> Option<String> {
        let mut is_hidden = false;
        let shown = self.0.iter().map(|token| {
            let text = if token.is_quoted || is_hidden { "…" } else { &token.text };
            is_hidden = token.is("password secret");
            text
        });
        Some(shown.collect::<Vec<_>>().join(" ")).filter(|rest| !rest.is_empty())
    }
}

fn order_of(token: &Token) -> Option<Option<Ordering>> {
    const ORDERS: [(&str, Option<Ordering>); 4] = [
        ("> >= gt ge greater more older", Some(Ordering::Greater)),
        ("< <= lt le less newer", Some(Ordering::Less)),
        ("= == eq equal equals", Some(Ordering::Equal)),
        ("!= ne notequal", None),
    ];
    ORDERS.into_iter().find(|(words, _)| token.is(words)).map(|(_, order)| order)
}

impl Limit {
    /// For whole numbers: the limit that has the same effect with `>` or `<`.
    pub(super) fn exclusive(&self) -> i64 {
        let step = if self.order == Some(Ordering::Less) { 1 } else { -1 };
        self.times(1.0).saturating_add(if self.is_inclusive { step } else { 0 })
    }
    pub(super) fn above(self) -> Result<Self, String> {
        let why = "Hearten can only test for an upper limit here";
        if self.order == Some(Ordering::Greater) { Ok(self) } else { Err(why.to_owned()) }
    }

    pub(super) fn is_percent(&self) -> bool {
        matches!(self.unit.as_str(), "%" | "percent")
    }

    /// The number, multiplied and rounded.
    pub(super) fn times(&self, factor: f64) -> i64 {
        format!("{:.0}", self.number * factor).parse().unwrap_or(i64::MAX)
    }

    pub(super) fn bytes(&self) -> Option<i64> {
        let power = ["b", "k", "m", "g"].iter().position(|start| self.unit.starts_with(start));
        let power = power.or(self.unit.is_empty().then_some(0))?;
        Some(self.times(f64::from(1 << (10 * power))))
    }

    /// As a size of Hearten.
    pub(super) fn size(&self) -> Option<String> {
        let kibibytes = self.bytes()?.saturating_add(1_023) / 1_024;
        Some(if kibibytes % 1_024 == 0 {
            format!("{}MiB", kibibytes / 1_024)
        } else {
            format!("{kibibytes}KiB")
        })
    }

    /// As a duration of Hearten.
    pub(super) fn span(&self) -> String {
        match self.unit.trim_end_matches('s') {
            "month" => format!("{}d", self.times(31.0)),
            "millisecond" => format!("{}ms", self.times(1.0)),
            _ if self.unit == "ms" => format!("{}ms", self.times(1.0)),
            unit => format!("{}{}", self.times(1.0), unit.chars().next().unwrap_or('s')),
        }
    }
}
