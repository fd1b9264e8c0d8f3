//! Says whether a guard can work on this host. The agent does the work.

use super::CheckRun;
use protocol::{document::spec::guard::Guard, types::verdict::Verdict};
use protocol_changes::lockout::{Network, ipsets};

pub(super) async fn probe(guard: Guard) -> CheckRun {
    match guard {
        Guard::Updates if node_system::facts::installed::has_hooks() => {
            CheckRun::new(Verdict::Pass, "updates take turns, and leave out held versions")
        }
        Guard::Updates => CheckRun::new(
            Verdict::Pass,
            "this host reports bad packages, but doesn't leave them out: that needs Hearten's package, and apt or dnf 4",
        ),
        Guard::Lockout => match node_system::network::read().await {
            Ok(Network { tables, .. }) => {
                let unread = ipsets::names_in(&tables)
                    .into_iter()
                    .filter(|it| ipsets::members(&tables, it).is_none());
                let gaps = String::from_iter(
                    unread
                        .map(|it| format!(", but not one of the ipset {it}, which can't be read")),
                );
                CheckRun::new(
                    Verdict::Pass,
                    format!("a change that cuts this host off is taken back{gaps}"),
                )
            }
            Err(why) => {
                CheckRun::new(Verdict::Unknown, format!("a lockout can't be taken back: {why}"))
            }
        },
    }
}
