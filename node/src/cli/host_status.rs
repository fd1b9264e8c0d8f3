//! `hearten status HOST`: who has the disks and the memory of a host, and who grows.

use super::{
    arguments::common::Shown,
    format::{
        self,
        table::{self, cells},
    },
    session::Session,
};
use node_api::{
    Failure, client,
    host_requests::{HostRequest, HostUseView},
    views::envelope::read,
};
use node_changes::shortage::{OwnerRow, UseReport, rounded, size};
use std::time::Duration;

pub(super) fn show(session: &Session, host: &str, shown: Shown) -> Result<(), Failure> {
    let answer = client::call_host(session.data(), &HostRequest::Use { host: host.to_owned() })?;
    let view: HostUseView = read(&answer)?;
    format::show(shown, &answer, || {
        let parts = Vec::from_iter(view.resources.iter().map(text));
        format!(
            "{}\nFor its checks: `hearten host show {}`\n",
            parts.join("\n"),
            table::one_line(&view.host)
        )
    })
}

fn text(report: &UseReport) -> String {
    let (level, span) = (report.level, |seconds| rounded(Duration::from_secs(seconds)));
    let name = table::one_line(report.mount.as_deref().unwrap_or("memory")).to_string();
    let whole =
        if level.lacks_inodes() { "its inodes".to_owned() } else { size(level.capacity.bytes) };
    let end = report
        .full_in_seconds
        .map(|it| format!("; at this pace, it is full in about {}", span(it)));
    let row = |OwnerRow { owner, amount, earlier }: &OwnerRow| {
        let trend = earlier.zip(report.compared_seconds).map(|(earlier, seconds)| {
            let (more, less) = (*amount - earlier, earlier - *amount);
            let change = match (level.is_slight(more), level.is_slight(less)) {
                (true, true) => "steady".to_owned(),
                (false, _) => format!("+{}", level.text_of(more)),
                (true, false) => format!("-{}", level.text_of(less)),
            };
            format!("{change} in {}", span(seconds))
        });
        cells!(
            owner = owner,
            has = level.text_of(*amount),
            trend = trend.unwrap_or_else(|| "-".to_owned())
        )
    };
    let note = if report.is_partial {
        "It has too many files, so some folders are missing.\n"
    } else {
        ""
    };
    let rows = table::of(report.owners.iter().map(row), "");
    format!("{name}: {} % of {whole}{}\n{rows}{note}", level.percent(), end.unwrap_or_default())
}
