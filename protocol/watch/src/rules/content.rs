//! Notices an error page that has a good status, by its first words and by the log of its server.
//!
//! A new text alone is a deploy, and a new log line alone a warning. Together, they are an application that catches its error.

use super::{
    errors::LASTS,
    state::{Around, Service},
};
use crate::{
    deviation::{RARE_GAP, Signal},
    good_state::PageWords,
    health::Effect,
    logged::Shape,
};
use std::time::Duration;

/// Other visitors can get the new page this long before we do.
const SEEN_WITHIN: Duration = Duration::from_secs(45);

/// Takes the words of a new page, if it has any. `visited` is the time of the visit before.
pub(super) fn follow(
    Service { good, deviations, recent, .. }: &mut Service,
    shape: Option<Shape>,
    visited: Option<Duration>,
    around: &Around<'_>,
) {
    let now = around.now.mono;
    let is_same = good.words.zip(shape).is_some_and(|(good, new)| good.shape.resembles(new));
    if !is_same && good.words.is_some_and(|it| it.is_steady) {
        let one = deviations.of(Signal::Content, around.now);
        one.proven_at = visited.map_or(one.proven_at, |at| one.proven_at.min(around.date_of(at)));
        let logs_since = around.server_logs_since;
        if let Some(at) = logs_since.filter(|at| one.is_confirmed || *at + SEEN_WITHIN >= one.first)
        {
            let text = "answers with another text than before, and its server now logs steadily";
            one.add(1, now).describe(Effect::Errors, text.to_owned());
            one.confirm_if(now >= at.max(one.first) + LASTS);
        }
        let is_over =
            if one.is_confirmed { one.has_ceased(None, now) } else { now > one.first + RARE_GAP };
        if !is_over {
            return;
        }
        if one.is_confirmed {
            let why = "still answers with another text, but its server no longer logs";
            recent.lapse = Some((why.to_owned(), now));
        }
    }
    deviations.end(&Signal::Content);
    let shape = good.words.filter(|_| is_same).map(|it| it.shape).or(shape);
    good.words = shape.map(|shape| PageWords { shape, is_steady: is_same });
}
