//! A service keeps running although it has rejected a new configuration.

use super::state::{Around, Service};
use crate::{
    deviation::{LOADS_WITHIN, Signal},
    health::Effect,
    life::Rejection,
    sample::{Complaint, Run, WorkSample},
};
use std::time::Duration;

const EDITED_WITHIN: Duration = Duration::from_secs(600);

pub(crate) fn rejected_file(service: &Service) -> Option<&str> {
    service.deviations.0.iter().find_map(|it| {
        if let Signal::File(path, _) = &it.signal { Some(path.as_str()) } else { None }
    })
}

pub(crate) fn follow(service: &mut Service, sample: &WorkSample, around: &Around<'_>) {
    let (Run { started, loaded, has_failed_reload, has_test, .. }, now) =
        (sample.run.clone(), around.now);
    // Earlier edits and reloads don't count. The service may always have complained about them.
    let watched_since = service.recent.watched_since.unwrap_or(now.mono);
    service.deviations.end_if(|it| {
        matches!(it.signal, Signal::File(_, edited) if sample.edited != Some(edited))
            || (it.signal == Signal::Reload && !has_failed_reload)
    });
    for Complaint { path, edited, at } in
        sample.complaints.iter().filter(|it| it.at >= started && !has_test)
    {
        let signal = Signal::File(path.clone(), *edited);
        let recent = around.date_of(watched_since.max(at.saturating_sub(EDITED_WITHIN)))
            ..=around.date_of(*at);
        if service.deviations.get(&signal).is_some()
            || (recent.contains(edited) && rejected_file(service).is_none())
        {
            let one = service.deviations.see(
                signal,
                Effect::Errors,
                format!("runs, but has rejected {path}"),
                now,
            );
            (one.first, one.last) =
                (if one.first < started { *at } else { one.first.min(*at) }, *at);
        }
    }
    let Service { deviations, recent, .. } = service;
    if has_failed_reload && loaded > watched_since && !has_test {
        let one = deviations.see(
            Signal::Reload,
            Effect::Errors,
            "runs, but has rejected its latest reload".to_owned(),
            now,
        );
        (one.first, one.last) = (loaded, loaded);
    }
    deviations.0.retain_mut(|one| {
        if !matches!(one.signal, Signal::File(..) | Signal::Reload) {
            return true;
        }
        // It has started with that file, and serves its visitors. So it has only skipped a line.
        one.is_weak |= one.first < started + LOADS_WITHIN
            && now.mono > started + LOADS_WITHIN / 3
            && recent.served_at.is_some();
        let is_due =
            Rejection { first: one.first, last: one.last }.is_due(started, loaded, now.mono);
        one.confirm_if(is_due && !one.is_weak && !around.explains(one.first));
        // A later load only proves something if its lines were read.
        let is_later = started > one.last || loaded >= one.last + LOADS_WITHIN;
        !(is_later && loaded > watched_since && now.mono >= loaded + LOADS_WITHIN)
    });
}
