//! Keeps the addresses of one site, such as those with and without TLS, from taking a worker each.
//!
//! They are asked one after the other. A slow failure of their application stands for all of them.

use node_system::{HostResult, sites::Site};
use parking_lot::Mutex;
use protocol_watch::{Visit, life::SiteAnswer};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// A faster answer has cost its worker nothing.
const SLOW_FROM: Duration = Duration::from_secs(1);
/// Each address is due within this time.
const SHARED_FOR: Duration = Duration::from_secs(6);

struct SlowFailure {
    visit: Visit,
    at: Instant,
    /// The addresses that have it as their result.
    used_by: BTreeSet<String>,
}

type Turn = Arc<tokio::sync::Mutex<Option<SlowFailure>>>;

/// By the server and the name of a site, and by its backends.
#[derive(Default)]
pub(super) struct Turns(Mutex<BTreeMap<String, Turn>>);

impl Turns {
    /// Runs `request` unless another address has just had a slow failure.
    pub(super) async fn visit(
        &self,
        site: &Site,
        request: impl Future<Output = HostResult<Visit>>,
    ) -> HostResult<Visit> {
        if site.backends.is_empty() {
            return request.await;
        }
        let mut latest = self.of(site).lock_owned().await;
        if let Some(it) = latest.as_mut().filter(|it| it.at.elapsed() < SHARED_FOR)
            && it.used_by.insert(site.url.clone())
        {
            return Ok(it.visit.clone());
        }
        let visit = request.await?;
        let fails = matches!(visit.answer, SiteAnswer::Timeout | SiteAnswer::Status(500..));
        *latest = (fails && visit.took >= SLOW_FROM).then(|| SlowFailure {
            visit: visit.clone(),
            at: Instant::now(),
            used_by: [site.url.clone()].into(),
        });
        Ok(visit)
    }

    fn of(&self, site: &Site) -> Turn {
        let mut all = self.0.lock();
        let is_in_use = |turn: &Turn| {
            let is_fresh = |it: &SlowFailure| it.at.elapsed() < SHARED_FOR;
            Arc::strong_count(turn) > 1
                || turn.try_lock().is_ok_and(|it| it.as_ref().is_some_and(is_fresh))
        };
        all.retain(|_, turn| is_in_use(turn));
        Arc::clone(
            all.entry(format!("{} {:?} {:?}", site.unit, site.name, site.backends)).or_default(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_system::managers::systemd::activation::Target;
    use std::cell::Cell;

    #[tokio::test(start_paused = true)]
    async fn only_a_slow_failure_of_the_same_site_spares_a_request() {
        for (other, answer, seconds, expected) in [
            ("shop", SiteAnswer::Timeout, 9, 1),
            ("shop", SiteAnswer::Status(500), 3, 1),
            ("shop", SiteAnswer::Status(500), 0, 2),
            ("shop", SiteAnswer::Status(200), 3, 2),
            ("wiki", SiteAnswer::Timeout, 9, 2),
        ] {
            let site = |scheme: &str, name: &str| Site {
                url: format!("{scheme}://{name}"),
                name: Some(name.to_owned()),
                backends: Vec::from_iter(Target::parse("127.0.0.1:7000")),
                ..crate::checks::tests::site()
            };
            let (turns, requests, took) =
                (Turns::default(), Cell::new(0), Duration::from_secs(seconds));
            let request = || async {
                requests.set(requests.get() + 1);
                tokio::time::sleep(took).await;
                Ok(Visit { answer, took, ..Visit::default() })
            };
            let (plain, secure) = (site("http", "shop"), site("https", other));
            let (_, second) =
                tokio::join!(turns.visit(&plain, request()), turns.visit(&secure, request()));
            assert_eq!((requests.get(), second.unwrap().answer), (expected, answer));
            turns.visit(&secure, request()).await.unwrap();
            assert_eq!(requests.get(), expected + 1, "no address gets one failure twice");
        }
    }
}
