//! Answers operators who call from outside the mesh. Each request is checked again, so a removal ends open connections too.

use crate::{
    context::Daemon,
    control::{commit, control_service},
};
use node_api::{
    Answer, Exit, Failure, Request, access::remote::RemoteOperator, remote::Welcome,
    server::REQUEST_BYTES_MAX, views::mesh_address,
};
use std::{sync::Arc, time::Duration};

/// Without a leader, the host answers with what it knows.
const CURRENT_WITHIN: Duration = Duration::from_secs(1);

/// A connected machine remembers this many hosts.
const HOSTS_NAMED: usize = 16;

/// An empty welcome tells the caller to try another host.
pub(crate) async fn admit(daemon: &Daemon, key: [u8; 32]) -> Result<Vec<u8>, String> {
    let identify =
        || RemoteOperator::identify(&daemon.trust.chain(), daemon.agent().ledger(), &key);
    // A stranger must cause no work for the leader. An operator may have been added or removed a moment ago.
    if daemon.trust.chain().owner(&key).is_none() {
        tokio::time::sleep(CURRENT_WITHIN / 4).await;
        identify().map_err(|failure| failure.message)?;
    }
    let is_current = daemon.agent().context().has_quorum()
        && matches!(
            tokio::time::timeout(CURRENT_WITHIN * 2, commit::catch_up(daemon, CURRENT_WITHIN))
                .await,
            Ok(Ok(()))
        );
    let RemoteOperator { name, operator } = identify().map_err(|failure| failure.message)?;
    let agent = daemon.agent();
    let (Some(mesh), Some(address)) = (agent.ledger().mesh(), mesh_address(&agent, HOSTS_NAMED))
    else {
        return Ok(Vec::new());
    };
    tracing::debug!(operator = %name, "an operator has connected from outside the mesh");
    let welcome = Welcome {
        mesh: mesh.name().clone(),
        host: agent.info().name.clone(),
        is_current,
        name,
        operator,
        address,
    };
    serde_json::to_vec(&welcome).map_err(|error| error.to_string())
}

pub(crate) async fn answer(daemon: &Arc<Daemon>, key: [u8; 32], request: &[u8]) -> Answer {
    let reject = |failure: &Failure| {
        daemon.reject("remote", daemon.trust.chain().owner(&key).unwrap_or("?"), &failure.message)
    };
    let identify = || {
        let caller = RemoteOperator::identify(&daemon.trust.chain(), daemon.agent().ledger(), &key);
        caller.inspect_err(reject)
    };
    let caller = identify()?;
    if request.len() > REQUEST_BYTES_MAX {
        return Err(Failure::new(
            Exit::Failed,
            format!("the request is larger than {REQUEST_BYTES_MAX} bytes"),
        ));
    }
    let mut request: Request = serde_json::from_slice(request).map_err(|error| {
        Failure::new(Exit::Failed, format!("the agent doesn't understand this request: this command may be of another version ({error})"))
    })?;
    // The rights of an operator depend on the labels of any host.
    daemon.need_whole_ledger().await?;
    let allowed = caller.authorize(&daemon.agent(), &mut request);
    allowed.inspect_err(reject)?;
    let answer = Box::pin(control_service::carry_out(daemon, request.clone())).await?;
    // A check or a search can outlast the access. But an admin who gives up their own must learn that it has worked.
    let may_end_access = matches!(
        request,
        Request::Order { .. } | Request::ChangeTrust { .. } | Request::ChangeOperators { .. }
    );
    let caller = if may_end_access { caller } else { identify()? };
    caller.narrow(&daemon.agent(), &request, answer)
}
