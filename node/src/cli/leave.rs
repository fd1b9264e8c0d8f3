//! `hearten leave`: takes this host out of its mesh, and names what stays behind.

use super::{format, host_changes, session::Session};
use node_api::{Failure, Query, Request, views::full_status::FullStatus};
use node_setup::operator_key;

pub(super) fn leave(session: &Session) -> Result<(), Failure> {
    // Afterward, no agent answers.
    let status: FullStatus = session.ask_for(Query::Status)?;
    let (own, others) = (&status.mesh.own, status.mesh.hosts.len().saturating_sub(1));
    let documents = host_changes::warnings_of_mentions(session, own);
    session.ask(Request::Leave)?;

    let mut left = vec![
        "Its services keep running, but nothing watches or repairs them.".to_owned(),
        "Jobs in `hearten job run` keep running, and warn that they are not reported.".to_owned(),
    ];
    let key = operator_key::path(None, session.data());
    if others > 0 {
        left.extend(key.exists().then(|| {
            format!("Your operator key is {}. Copy it to another machine: the mesh needs it for each change.", key.display())
        }));
        left.extend(documents);
        let lost = status
            .missing_secrets
            .iter()
            .filter(|one| one.hosts.len() == others && !one.hosts.contains(own));
        left.extend(lost.map(|one| {
            format!(
                "No other host has secret \"{0}\": run `hearten secret set {0}` there.",
                one.secret
            )
        }));
    }
    left.push(format!(
        "{} has the key of this host, and may be deleted.",
        session.data().display()
    ));
    format::message(&format!(
        "this host has left the mesh for good. What stays behind:\n- {}\nnext, run `systemctl disable --now hearten`, or uninstall it",
        left.join("\n- ")
    ));
    Ok(())
}
