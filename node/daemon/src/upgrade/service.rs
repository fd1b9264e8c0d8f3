//! Carries out the steps of an upgrade in the agent, and passes them on to other hosts.

use super::{binaries::Binaries, download::fetch, launcher::Launch};
use crate::context::Daemon;
use anyhow::{Context, Result, bail, ensure};
use data_encoding::HEXLOWER;
use node_api::{
    Exit, Failure,
    peer_messages::{PeerRequest, PeerResponse},
    upgrade::{UpgradeRequest, UpgradeState},
};
use node_net::StreamKind;
use node_setup::release::Release;
use protocol::{
    codec,
    record::upgrade::{SignedInstruction, UpgradeStep},
    types::{id::PeerId, verdict::Verdict},
};
use std::time::Duration;

const STATE_WITHIN: Duration = Duration::from_secs(2);

/// Time limit for a step, which can include a download.
const STEP_WITHIN: Duration = Duration::from_secs(600);

/// The agent waits this long before it stops, so that its answer arrives.
const ANSWER_FIRST: Duration = Duration::from_millis(100);

/// Sends a request of the command line to a host.
pub(crate) async fn relay(
    daemon: &Daemon,
    host: Option<PeerId>,
    request: UpgradeRequest,
) -> Result<UpgradeState, Failure> {
    let response = if let Some(host) = host.filter(|host| *host != daemon.me) {
        let within = if request == UpgradeRequest::State { STATE_WITHIN } else { STEP_WITHIN };
        let response = ask(daemon, host, &PeerRequest::Upgrade(request), within).await;
        let name = daemon.agent().ledger().roster().name(host);
        response.map_err(|error| {
            Failure::unavailable(error.to_string().replace(&host.to_string(), &name))
        })?
    } else {
        answer(daemon, daemon.me, request).await
    };
    let PeerResponse::Upgrade(state) = response else {
        return Err(Failure::new(Exit::Failed, "it sent an unexpected answer"));
    };
    state.map_err(|reason| Failure::new(Exit::Failed, reason))
}

pub(super) async fn ask(
    daemon: &Daemon,
    host: PeerId,
    request: &PeerRequest,
    within: Duration,
) -> Result<PeerResponse> {
    let request = codec::encode(request);
    Ok(codec::decode(&daemon.net().request(host, StreamKind::Forward, &request, within).await?)?)
}

/// Answers a request. `from` has the binary.
pub(crate) async fn answer(daemon: &Daemon, from: PeerId, request: UpgradeRequest) -> PeerResponse {
    if let UpgradeRequest::Step(signed) = request
        && let Err(error) = carry_out(daemon, from, &signed).await
    {
        return PeerResponse::Upgrade(Box::new(Err(format!("{error:#}"))));
    }
    PeerResponse::Upgrade(Box::new(Ok(state(daemon))))
}

fn state(daemon: &Daemon) -> UpgradeState {
    let group = daemon.log.consensus.status().borrow().clone();
    let own_problem = daemon.monitoring.problems.current().values().next().cloned();
    let agent = daemon.agent();
    let (ledger, run) = (agent.ledger(), agent.info().run.id);
    let problem = if !agent.context().has_quorum() {
        Some("it knows no leader")
    } else if ledger.roster().member(daemon.me).is_none_or(|own| own.info().run.id != run) {
        Some("its start is not in the log")
    } else if agent.raft_status().voters.contains_key(&daemon.me)
        && !daemon.log.raft.takes_part(&group)
    {
        Some("it does not vote")
    } else {
        None
    };
    let checks = |wanted: &[Verdict]| {
        let all = agent.view().report(daemon.me).into_iter().flat_map(|report| &report.checks);
        all.filter(|(_, check)| wanted.contains(&check.verdict))
            .map(|(name, _)| name.clone())
            .collect()
    };
    UpgradeState {
        run,
        binary: daemon.upgrade.launch.binary.clone(),
        is_on_trial: daemon.upgrade.launch.fallback_format.is_some(),
        is_busy: !agent.has_reported(),
        problem: own_problem.or(problem.map(str::to_owned)),
        passing_checks: checks(&[Verdict::Pass]),
        failing_checks: checks(&[Verdict::Fail, Verdict::Unknown]),
        failed_trial: daemon.upgrade.launch.failed_trial.clone(),
        approval: ledger.approved_upgrade().cloned(),
    }
}

async fn carry_out(daemon: &Daemon, from: PeerId, signed: &SignedInstruction) -> Result<()> {
    let info = daemon.agent().info().clone();
    let binary = signed.verify(&daemon.trust.chain(), &info, daemon.log_now())?;
    let next = daemon
        .upgrade
        .next_launch
        .try_lock()
        .ok()
        .filter(|_| !daemon.upgrade.requested.is_cancelled());
    let mut next = next.context("another step of an upgrade is in progress: try again later")?;
    let (name, step) = (HEXLOWER.encode(&binary.sha256), signed.instruction.step);
    let (binaries, own) = (Binaries::of(&daemon.data), &daemon.upgrade.launch);
    let is_latest =
        daemon.agent().ledger().approved_upgrade() == Some(&signed.instruction.approval);
    ensure!(
        is_latest || step == UpgradeStep::RollBack,
        "admins have approved another upgrade since"
    );
    let on_trial = own.fallback_format.and(own.binary.as_ref());
    tracing::info!(?step, %binary, "an admin upgrades this host");
    *next = match (step, on_trial) {
        (UpgradeStep::Fetch, None) => return fetch(daemon, from, binary).await,
        (UpgradeStep::Try(limits), None) => {
            if own.binary.is_none() {
                // A binary that could not run must not become current by being downloaded again.
                if binaries.current().is_some() {
                    binaries.unset_current()?;
                }
                binaries.set_replaced_version(&Release::own().version)?;
            }
            Some(Launch { tries: Some((name, limits)), ..own.clone() })
        }
        (UpgradeStep::Keep, Some(tried)) if *tried == name => {
            binaries.set_current(&name)?;
            None
        }
        (UpgradeStep::RollBack, Some(_)) => None,
        (UpgradeStep::Keep | UpgradeStep::RollBack, None) => bail!("no binary is on trial"),
        (_, Some(_)) => bail!("another binary is on trial"),
    };
    daemon.upgrade.requested.cancel();
    Ok(())
}

/// Waits until a step needs the agent to stop. Returns the role in which this program restarts, or
/// `None` if its supervisor continues.
pub(crate) async fn stops(daemon: &Daemon) -> Option<Launch> {
    daemon.upgrade.requested.cancelled().await;
    tokio::time::sleep(ANSWER_FIRST).await;
    daemon.upgrade.next_launch.lock().await.take()
}
