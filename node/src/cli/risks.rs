//! Shows the risks in `hearten doctor` and `discover`.

use super::{
    arguments::common::Shown,
    format::{
        self,
        concerns::describe,
        summary::{ROWS_MAX, rest},
        table,
    },
    session::Session,
};
use node_api::{
    Exit, Failure, Query, client,
    host_requests::HostRequest,
    views::{
        envelope::{SCHEMA, read},
        full_status::FullStatus,
        risks::RisksView,
    },
};
use serde_json::json;

fn of_this_host(session: &Session) -> Result<RisksView, Failure> {
    read(&client::call_host(session.data(), &HostRequest::Risks)?)
}

/// This host looks now. The others have reported theirs.
pub(super) fn of_mesh(session: &Session) -> Result<RisksView, Failure> {
    let FullStatus { mesh, risks: mut reported, .. } = session.ask_for(Query::Status)?;
    if session.is_remote() {
        return Ok(RisksView { risks: reported, unchecked: Vec::new() });
    }
    let mut view = of_this_host(session)?;
    reported.retain(|it| it.host != mesh.own);
    view.risks.append(&mut reported);
    Ok(view)
}

pub(super) fn before_reboot(session: &Session, shown: Shown) -> Result<u8, Failure> {
    if session.is_remote() {
        return Err(Failure::new(
            Exit::Usage,
            "run --before-reboot on the host that you want to reboot",
        ));
    }
    format::message("testing the next start of each service");
    let mut view = of_this_host(session)?;
    view.risks.retain(|it| it.at_reboot);
    let answer = json!({ "schema": SCHEMA, "risks": view.risks, "unchecked": view.unchecked });
    let all_clear =
        if view.risks.is_empty() { "No known risk stands in the way of a reboot.\n" } else { "" };
    format::show(shown, &answer, || text(&view) + all_clear)?;
    Ok(if view.risks.is_empty() { Exit::Done } else { Exit::Degraded }.code())
}

pub(super) fn text(RisksView { risks, unchecked }: &RisksView) -> String {
    let margin = " ".repeat(11);
    let unchecked =
        unchecked.iter().map(|it| table::wrapped(&table::one_line(it), "unchecked  ", &margin));
    let rest = rest(risks.len(), "risk", "`hearten doctor --json` lists all");
    risks
        .iter()
        .take(ROWS_MAX)
        .map(|it| describe(&it.concern()))
        .chain([rest])
        .chain(unchecked)
        .collect()
}
