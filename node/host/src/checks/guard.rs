//! Says whether a guard can work on this host. The agent does the work.

use super::CheckRun;
use protocol::{internal::Guard, types::verdict::Verdict};

pub(super) async fn probe(guard: Guard) -> CheckRun {
    match guard {
        Guard::Updates if crate::changes::updates::has_hooks() => {
            CheckRun::new(Verdict::Pass, "updates take turns, and leave out held versions")
        }
        Guard::Updates => CheckRun::new(
            Verdict::Pass,
            "this host reports bad packages, but its own updates need the hooks in Hearten's package for apt or dnf",
        ),
        Guard::Lockout => match crate::lockout::read().await {
            Ok(_) => CheckRun::new(Verdict::Pass, "a change that cuts this host off is taken back"),
            Err(why) => {
                CheckRun::new(Verdict::Unknown, format!("a lockout can't be taken back: {why}"))
            }
        },
    }
}
