//! `hearten status --wait`: tells a rolling deploy whether this host has survived its change.

use super::{
    arguments::common::Shown,
    format::{self, summary::while_waiting, table},
    session::Session,
};
use node_api::{
    Exit, Failure, client,
    host_requests::{HostRequest, SettledView},
    views::envelope::{SCHEMA, read},
};
use protocol::{text::counted, types::time::format_span};
use std::time::{Duration, Instant};

/// The deploy may restart the agent too.
const TRIES: u32 = 15;
const BETWEEN_TRIES: Duration = Duration::from_secs(1);

pub(super) fn wait(
    session: &Session,
    (lasts, timeout): (Duration, Duration),
    except: &[String],
    shown: Shown,
) -> Result<u8, Failure> {
    if session.is_remote() {
        return Err(Failure::new(Exit::Usage, "--wait is about one host: run it there"));
    }
    let (began, mut tries) = (Instant::now(), 1);
    let mut answer = while_waiting("the services", || {
        loop {
            let left = timeout.saturating_sub(began.elapsed());
            let request = HostRequest::Settle {
                lasts,
                timeout: left.saturating_add(lasts),
                except: except.iter().cloned().collect(),
            };
            match client::call_host(session.data(), &request) {
                Err(failure)
                    if failure.exit_code == Exit::Unavailable
                        && tries < TRIES
                        && !left.is_zero() =>
                {
                    tries += 1
                }
                answer => return answer,
            }
            std::thread::sleep(BETWEEN_TRIES);
        }
    })?;
    let view: SettledView = read(&answer)?;
    answer["schema"] = SCHEMA.into();
    format::show(shown, &answer, || text(&view, &format_span(lasts)))?;
    Ok(if view.serves { Exit::Done } else { Exit::Degraded }.code())
}

fn text(
    SettledView { host, serves, checks, check, summary, cause }: &SettledView,
    lasts: &str,
) -> String {
    if *serves {
        return format!("{host} has served for {lasts} ({})\n", counted(*checks, "check"));
    }
    let check = check.as_ref().map(|it| format!("{it}: ")).unwrap_or_default();
    let cause =
        if cause.is_empty() { String::new() } else { table::wrapped(cause, "Cause: ", "  ") };
    table::wrapped(&format!("{host} has not served for {lasts}: {check}{summary}"), "", "  ")
        + &cause
}
