//! Finds the long parts of passwords in a text. A parser cuts a value at a sign, and a trace after some letters.

use crate::values::{Guess, RARE_FROM_BYTES, VALUE_BYTES_MAX, is_huge_number};
use std::ops::Range;

/// A shorter part with only small letters can be a usual word.
const PLAIN_FROM_BYTES: usize = 12;

/// Each stretch of each value, sorted, with the strongest guess first.
#[derive(Debug, Clone, Default)]
pub(crate) struct PasswordParts(Vec<([u8; RARE_FROM_BYTES], Guess)>);

/// How often it changes between small letters, capitals and digits. A name such as `Django4` changes once.
pub(crate) fn changes_in(word: &[u8]) -> usize {
    let changes = |[a, b]: &&[u8; 2]| {
        a.is_ascii_digit() != b.is_ascii_digit()
            || (a.is_ascii_lowercase() && b.is_ascii_uppercase())
    };
    word.array_windows().filter(changes).count()
}

fn looks_random(part: &[u8]) -> bool {
    let mut words = part.split(|it| !it.is_ascii_alphanumeric());
    words.any(|it| it.len() >= RARE_FROM_BYTES && changes_in(it) > 1)
}

impl PasswordParts {
    pub(crate) fn of(values: &[(String, Guess)]) -> Self {
        let values = values.iter().map(|(value, guess)| (value.as_bytes(), *guess));
        let secret = values.filter(|(value, guess)| {
            *guess == Guess::Password || (!is_huge_number(value) && looks_random(value))
        });
        let mut all = Vec::from_iter(secret.flat_map(|(value, guess)| {
            value.array_windows().take(VALUE_BYTES_MAX).map(move |it| (*it, guess))
        }));
        all.sort_unstable_by_key(|(stretch, guess)| (*stretch, std::cmp::Reverse(*guess)));
        all.dedup_by_key(|it| it.0);
        all.shrink_to_fit();
        Self(all)
    }

    /// They are in order, and apart from each other.
    pub(crate) fn places_in(&self, text: &[u8]) -> Vec<Range<usize>> {
        let mut runs = Vec::<(Range<usize>, Guess)>::new();
        let text = if self.0.is_empty() { &[] } else { text };
        for (at, stretch) in text.array_windows().enumerate().filter(|(_, it)| it[0] != 0) {
            let Ok(place) = self.0.binary_search_by_key(stretch, |it| it.0) else { continue };
            let (end, guess) = (at + RARE_FROM_BYTES, self.0[place].1);
            match runs.last_mut().filter(|(run, _)| at <= run.end) {
                Some((run, known)) => (run.end, *known) = (end, guess.max(*known)),
                None => runs.push((at..end, guess)),
            }
        }
        let secret = runs.into_iter().filter(|(run, guess)| {
            let part = &text[run.clone()];
            let is_rare = part.len() >= PLAIN_FROM_BYTES || changes_in(part) > 0;
            looks_random(part) || (*guess == Guess::Password && is_rare)
        });
        secret.map(|(run, _)| run).collect()
    }
}
