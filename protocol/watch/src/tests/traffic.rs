//! The requests that a failing service still answers are compared with the log of its proxy.

use crate::*;
use std::{net::SocketAddr, time::Duration};

/// How many looks lie between two requests of each kind. 0 means never.
#[derive(Clone, Copy, Default)]
struct Visitors {
    orders: u32,
    failures: u32,
    /// The proxy serves these itself, or for another site.
    others: u32,
    has_no_log: bool,
    keeps_alive: bool,
    has_unix_socket: bool,
}

fn connection(port: u32) -> (SocketAddr, SocketAddr) {
    [8000, port.try_into().unwrap()].map(|it| SocketAddr::from(([127, 0, 0, 1], it))).into()
}

/// Looks twice a second until the traffic is judged. A probe comes every five seconds, and a sample every ten.
fn judge(visitors: Visitors) -> (Traffic, usize) {
    let (mut looks, mut logged) = (Vec::<Look>::new(), Tally::default());
    let (mut ended, mut tally) = (Vec::from_iter(1..30), Tally { samples: 5, ..logged });
    for tick in 1..90_u32 {
        let comes = |every: u32| u32::from(every > 0 && tick % every == 0);
        let mut look = Look { has_unix_clients: visitors.has_unix_socket, ..Look::default() };
        for number in 0..comes(visitors.orders) + comes(visitors.failures) + comes(10) {
            match (visitors.has_unix_socket, visitors.keeps_alive) {
                (true, _) => {}
                (_, true) => drop(look.answered.insert(connection(100 + number))),
                (_, false) => ended.push(1_000 + 3 * tick + number),
            }
        }
        look.finished = ended.iter().copied().map(connection).collect();
        look.clients = &look.finished | &look.answered;
        if !visitors.has_no_log {
            logged.served += comes(visitors.orders) + comes(visitors.others);
            logged.errors += comes(visitors.failures);
        }
        tally.probes += comes(10);
        tally.has_new_success = !visitors.has_no_log && visitors.orders + visitors.others > 0;
        if tick % 20 == 7 {
            (tally.samples, tally.served, tally.errors) =
                (tally.samples + 1, logged.served, logged.errors);
        }
        looks.push(Look { tally, ..look });
        if looks.len() >= 16 && Traffic::of(&looks) != Traffic::Undecided {
            break;
        }
    }
    (Traffic::of(&looks), looks.len())
}

#[test]
fn orders_are_seen_beside_a_bad_page_and_another_site() {
    for keeps_alive in [false, true] {
        for (orders, failures, others) in [(2, 0, 0), (2, 1, 1), (24, 0, 1), (8, 1, 0)] {
            let visitors =
                Visitors { orders, failures, others, keeps_alive, ..Visitors::default() };
            assert_eq!(judge(visitors).0, Traffic::Unexplained, "{orders} {failures} {others}");
        }
    }
}

#[test]
fn stale_pool_fails_all_although_its_proxy_serves_others() {
    for keeps_alive in [false, true] {
        for (failures, others) in [(0, 1), (1, 0), (1, 1), (6, 2)] {
            let visitors = Visitors { failures, others, keeps_alive, ..Visitors::default() };
            assert_eq!(judge(visitors).0, Traffic::Fails, "{failures} {others}");
        }
    }
    assert_eq!(judge(Visitors::default()), (Traffic::Fails, 16), "a quiet night needs no wait");
}

#[test]
fn traffic_without_a_log_or_on_a_unix_socket_is_not_taken_for_errors() {
    let fails = Visitors { failures: 2, ..Visitors::default() };
    for (visitors, expected) in [
        (Visitors { has_no_log: true, ..fails }, Traffic::Unexplained),
        (Visitors { has_no_log: true, failures: 0, ..fails }, Traffic::Fails),
        (Visitors { has_unix_socket: true, orders: 4, ..fails }, Traffic::Unexplained),
        (Visitors { has_unix_socket: true, ..fails }, Traffic::Fails),
    ] {
        assert_eq!(judge(visitors).0, expected);
    }
}

#[test]
fn upload_is_work_but_requests_on_one_connection_are_not() {
    // Each letter is a look: `r` has only got data, and `a` has answered.
    let is_work = |letters: &str| {
        let look = |letter| {
            let with = |wanted| (letter == wanted).then(|| connection(9)).into_iter().collect();
            Look { receiving: with('r'), answered: with('a'), ..Look::default() }
        };
        let looks = Vec::from_iter(letters.chars().map(look));
        Progress::of(&looks, Duration::ZERO, &[].into()).signs.contains(&Sign::ReceivesFromClient)
    };
    assert_eq!(["rr.r.rr", ".rr....", "ra.rara"].map(is_work), [true, false, false]);
}
