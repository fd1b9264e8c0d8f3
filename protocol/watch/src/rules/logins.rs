//! Notices a server that refuses all its former clients since an edit. To revoke some of its logins is ordinary work.
//!
//! The sign is a row of refusals without any success. For a server that logs neither, it is the end of its steady writes.

use super::{
    errors::LASTS,
    state::{Around, Service, TRIAL_MAX},
};
use crate::{
    deviation::{LOADS_WITHIN, RARE_GAP, Signal},
    good_state::KnownLogins,
    health::Effect,
    login::Login,
    sample::WorkSample,
};
use protocol_changes::{Revoked, earlier};
use protocol_types::time::Timestamp;
use std::time::Duration;

const CLIENTS_MAX: usize = 32;
/// A client with a wrong password, or a scanner, explains further refusals for this long.
const NOISE_COUNTS_FOR: Duration = Duration::from_hours(24);
/// The time of an edit and that of the load after it come from two clocks.
const CLOCKS_DIFFER_BY: Duration = Duration::from_secs(1);

/// The latest edit of a service.
#[derive(Debug, Clone, Copy)]
struct LoadedEdit {
    at: Timestamp,
    /// Many servers read their logins for each client, and need no load.
    loaded_at: Option<Timestamp>,
    revokes: Revoked,
}

impl LoadedEdit {
    fn of(service: &Service, loaded: Timestamp) -> Option<Self> {
        let files = service.files.as_ref()?;
        let edit = files.latest_edit?;
        let loads = files.loads().iter().copied().chain([loaded]);
        let loaded_at = loads.filter(|at| at.plus(CLOCKS_DIFFER_BY) >= edit.at).min();
        Some(Self { at: edit.at, loaded_at, revokes: edit.revokes })
    }

    /// The edit and its load, as far as they have come shortly before this time.
    fn before(self, time: Timestamp) -> impl Iterator<Item = Timestamp> {
        let all = [self.at].into_iter().chain(self.loaded_at);
        all.filter(move |at| (*at..at.plus(TRIAL_MAX)).contains(&time))
    }
}

/// Returns whether its refusals are ordinary, because others still log in, or because someone has revoked some logins.
pub(crate) fn follow(service: &mut Service, sample: &WorkSample, around: &Around<'_>) -> bool {
    let (now, loaded) = (around.now, sample.run.loaded);
    let edit = LoadedEdit::of(service, around.date_of(loaded));
    let revokes = edit.filter(|it| it.before(now.wall).next().is_some()).map(|it| it.revokes);
    let Service { good, deviations, recent, .. } = service;
    let (known, logins) = (&mut good.logins, &sample.logged.logins);
    known.learn(logins.iter().chain(&sample.logged_earlier.logins));
    let has_written = sample.written_at > recent.written_at;
    recent.written_at = sample.written_at.max(recent.written_at);
    if has_written {
        recent.writes.add(now.mono);
    }
    if logins.iter().any(|it| it.is_accepted) {
        recent.login_at = Some(now.mono);
    }
    // A mail server also writes what arrives without a login.
    let has_success = recent.login_at == Some(now.mono)
        || recent.success_at == Some(now.mono)
        || (has_written && known.clients.is_empty());
    let is_ordinary = revokes == Some(Revoked::Some)
        || recent.login_at.is_some_and(|at| at > loaded && now.mono < at + RARE_GAP);
    let is_over = deviations.get(&Signal::Logins).is_some_and(|it| match it.is_confirmed {
        true => it.has_ceased(recent.cure_of(it, loaded), now.mono),
        false => it.quiet_for(now.mono) > RARE_GAP,
    });
    if has_success || is_over || sample.listeners.is_empty() {
        deviations.end(&Signal::Logins);
        return is_ordinary;
    }

    let has_lost_all = revokes == Some(Revoked::All);
    let refusals = logins.iter().filter(|it| has_lost_all || known.may_have(it)).count();
    let has_stopped_writing = edit.is_some_and(|it| it.revokes == Revoked::All)
        && known.clients.is_empty()
        && sample.has_served
        && edit.and_then(|it| it.loaded_at).is_some_and(|at| {
            let load = now.mono.saturating_sub(now.wall.since(at));
            recent.writes.is_steady_at(load) && recent.writes.is_overdue(now.mono)
        });
    let text = match (refusals, has_stopped_writing) {
        (1.., _) => "refuses all logins since a change",
        (0, true) => "has stored nothing since all its logins have changed",
        (0, false) => return is_ordinary,
    };
    let one = deviations.of(Signal::Logins, now);
    one.add(refusals.max(1).try_into().unwrap_or(u32::MAX), now.mono);
    one.describe(Effect::Errors, text.to_owned());
    // The record can be late, so an earlier edit may seem to be the latest one.
    let began = around.date_of(one.first);
    let worked_at = recent.login_at.map(|at| earlier(around.date_of(at), LOADS_WITHIN));
    let cause = edit.and_then(|it| it.before(began).find(|at| Some(*at) >= worked_at));
    let is_noisy = known.noise_at.is_some_and(|at| now.wall.since(at) < NOISE_COUNTS_FOR);
    one.is_weak = !one.is_confirmed
        && (cause.is_none() || revokes == Some(Revoked::Some) || (is_noisy && !has_lost_all));
    if !one.is_confirmed {
        one.proven_at = earlier(cause.unwrap_or(began), CLOCKS_DIFFER_BY);
    }
    if around.explains(one.first) {
        one.excuse();
    } else if one.has_repeated_for(LASTS) && one.is_weak {
        known.noise_at = Some(now.wall);
    } else {
        one.confirm_if(one.has_repeated_for(LASTS));
    }
    is_ordinary
}

impl KnownLogins {
    fn learn<'a>(&mut self, all: impl Iterator<Item = &'a Login>) {
        for login in all.filter(|it| it.is_accepted) {
            self.clients.retain(|it| *it != login.client);
            self.clients.push(login.client);
        }
        self.clients.drain(..self.clients.len().saturating_sub(CLIENTS_MAX));
    }

    /// Whether this may be one of its former clients.
    fn may_have(&self, login: &Login) -> bool {
        match login.client {
            Some(_) if self.clients.iter().any(Option::is_some) => {
                self.clients.contains(&login.client)
            }
            Some(_) | None => !login.is_public,
        }
    }
}
