//! `hearten status --wait` and the turns of updates only accept the health that the pages show as green.

use crate::common::driver::Driver;
use protocol::{
    agent::checks::settling::{Settled, Settling},
    types::{report::CheckDetails, service_status::ServiceStatus},
};
use std::time::Duration;

const CHECK: &str = "[[check]]\nname = 'shop'\nevery = '1s'\nhttp = 'http://localhost/'\n";

#[test]
fn host_has_not_settled_while_a_failure_is_being_confirmed() {
    let settles = |is_confirming| {
        let mut driver = Driver::with(1, CHECK);
        let (status, service) = (Some(ServiceStatus::Serving), "shop".to_owned());
        let details = CheckDetails { status, service, is_confirming, ..Default::default() };
        driver.host(1).details.insert("shop".to_owned(), details);
        let mut settling = Settling::new(Duration::from_secs(3), Default::default());
        (0..30).any(|_| {
            driver.pass(1_000);
            let now = driver.clock(1);
            driver.host(1).agent.settle(now, &mut settling) == Settled::Yes(1)
        })
    };
    assert!(settles(false) && !settles(true));
}
