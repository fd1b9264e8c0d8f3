//! A load has replaced a working site by one that has never answered. A typo in the address of a site does that.
//!
//! A site that is only removed has no successor. It causes no message, unless a check of the mesh asks for it.

use super::state::{Around, Service};
use crate::{
    ServiceId,
    deviation::Signal,
    health::{Effect, Health},
};
use std::{collections::BTreeMap, time::Duration};

/// The list of sites follows a load within this time. A new site gets its certificate within it too.
const SETTLES_WITHIN: Duration = Duration::from_secs(60);

/// A proxy that follows labels drops a site for a moment while its container is replaced.
const RETURNS_WITHIN: Duration = Duration::from_secs(20);

pub(crate) struct Successor<'a> {
    url: &'a str,
    is_new: bool,
}

/// A silent site that stands for the removed one: one with its name, or any if the server has no working one left.
pub(crate) fn find<'a>(
    removed: &str,
    others: &'a [String],
    all: &BTreeMap<ServiceId, Service>,
    now: Duration,
) -> Option<Successor<'a>> {
    let has_name = |url: &&String| url.split(':').nth(1) == removed.split(':').nth(1);
    let is_name_kept = others.iter().any(|it| has_name(&it));
    let mut found = Vec::new();
    for url in others.iter().filter(|it| has_name(it) || !is_name_kept) {
        let known = all.get(&ServiceId::site(url));
        if known.is_some_and(|it| it.good.site.normal.is_some()) {
            return None;
        }
        let since = known.and_then(|it| it.recent.watched_since);
        found.push(Successor { url, is_new: since.is_none_or(|at| now < at + SETTLES_WITHIN) });
    }
    found.into_iter().max_by_key(|it| it.is_new)
}

pub(crate) fn follow(
    site: &mut Service,
    loaded: Duration,
    is_wanted: bool,
    around: &Around<'_>,
) -> Health {
    let (now, is_known) = (around.now, site.deviations.get(&Signal::Successor).is_some());
    let has_served = site.good.site.normal.is_some();
    let is_on_trial = has_served && now.mono < loaded + SETTLES_WITHIN;
    // After an undo, the same mistake can return before the list of sites has shown its end.
    let is_back = |it: &Successor<'_>| site.recent.replaced_by.as_deref() == Some(it.url);
    let successor = around
        .successor
        .as_ref()
        .filter(|it| is_known || ((it.is_new || is_back(it)) && is_on_trial));
    site.recent.watched_since = None;
    let (text, lasts) = match successor {
        _ if is_wanted && has_served => {
            ("is no longer in the configuration of its server".to_owned(), RETURNS_WITHIN)
        }
        Some(Successor { url, .. }) => {
            site.recent.replaced_by = Some((*url).to_owned());
            (format!("was replaced by {url}, which has never answered"), SETTLES_WITHIN)
        }
        None => {
            site.deviations.end(&Signal::Successor);
            return Health::Absent("is no longer in the configuration".to_owned());
        }
    };
    let one = site.deviations.see(Signal::Successor, Effect::Errors, text.clone(), now);
    if !loaded.is_zero() && now.mono < loaded + SETTLES_WITHIN {
        one.proven_at = one.proven_at.min(around.date_of(loaded));
    }
    one.confirm_if(now.mono >= one.first + lasts);
    if one.is_confirmed { Health::Fails(one.fault()) } else { Health::Waits(text) }
}
