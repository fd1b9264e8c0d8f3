//! `hearten upgrade`: checks a binary, has admins approve it, and starts the rollout.

use super::{
    arguments::UpgradeOptions,
    format::{self, summary},
    rollout::{Rollout, state_of},
    session::{Operator, Session},
    waves,
};
use anyhow::{Context, Result, bail};
use data_encoding::HEXLOWER;
use node_api::{
    Exit, Failure, Query,
    views::{PeerRow, PeerState, Role, full_status::FullStatus},
};
use node_daemon::upgrade::binaries::{Binaries, digest, release_of};
use node_setup::release::Release;
use protocol::{
    ledger::topology::CELL_MAX,
    record::{
        operator_command::{Action, Binary, SignedOrder},
        upgrade::APPROVAL_HOLDS,
    },
    types::{
        format::Format,
        id::PeerId,
        operators::{self, Scope},
    },
};
use std::{cmp::Reverse, collections::BTreeSet, path::Path};

/// Refuses a command that the hosts of an old release would not follow.
pub(super) fn require_upgraded(format: u32) -> Result<(), Failure> {
    require_format(format, Format::PREVIOUS)
}

pub(super) fn require_format(format: u32, needed: Format) -> Result<(), Failure> {
    if Format(format) < needed {
        let why =
            "nothing was changed, because some hosts have an old release: upgrade all hosts first";
        return Err(Failure::new(Exit::Conflict, why));
    }
    Ok(())
}

/// How many hosts that are listed as down are asked. Each group without an answer takes two seconds.
const ASKED_MAX: usize = 4 * waves::AT_ONCE_MIN;

pub(super) fn upgrade(session: &Session, options: UpgradeOptions) -> Result<()> {
    let UpgradeOptions { binary: path, watch, timeout, key } = options;
    let operator = session.operator(key)?;
    operator.check_role(operators::Role::Admin, &Scope::MESH)?;
    let FullStatus { mesh: status, mut architectures, .. } = session.ask_for(Query::Status)?;
    let binary = describe(&path, Format(status.format))?;
    let (mut hosts, mut stopped) =
        order(&status.hosts, &status.own, |host| state_of(session, Some(host)).is_ok())?;
    architectures.remove(std::env::consts::ARCH);
    let foreign = BTreeSet::from_iter(architectures.values().flatten().map(String::as_str));
    hosts.retain(|host| !foreign.contains(host.name.as_str()));
    stopped.retain(|name| !foreign.contains(name));
    let approval = approval(session, &operator, &binary)?;

    let (binaries, name) = (Binaries::of(session.data()), HEXLOWER.encode(&binary.sha256));
    if binaries.verified(&name).is_err() {
        let file = binaries.new_file()?;
        std::fs::copy(&path, &file).context("copying the binary to the data directory")?;
        binaries.add(&name, file)?;
    }
    format::message(&format!("upgrading to {binary}"));
    let alone = hosts
        .iter()
        .filter(|host| host.role != Role::Member || host.name == status.own)
        .map(|host| host.id)
        .collect();
    let left_behind =
        Rollout { alone, session, operator, approval, name, watch, timeout }.run(&hosts)?;

    let exceptions = [("are down", stopped), ("were left behind", left_behind)];
    let exceptions = exceptions.iter().filter(|(_, names)| !names.is_empty());
    let exceptions =
        Vec::from_iter(exceptions.map(|(why, names)| {
            format!("those that {why} ({})", summary::names(names).join(", "))
        }));
    let version = binary.version;
    let all = match foreign.is_empty() {
        true => "all hosts".to_owned(),
        false => format!("all hosts with {}", std::env::consts::ARCH),
    };
    format::message(&if exceptions.is_empty() {
        format!("{all} run version {version}")
    } else {
        format!(
            "{all} run version {version}, except {}: run this command again when they are healthy",
            exceptions.join(" and ")
        )
    });
    for (kind, names) in &architectures {
        format::message(&format::table::one_line(&format!(
            "the hosts with {kind} are unchanged ({}): run this command on one of them, with the binary for {kind}",
            summary::names(names).join(", ")
        )));
    }
    Ok(())
}

/// Checks that the binary can run in a mesh of this format.
fn describe(path: &Path, format: Format) -> Result<Binary> {
    let (sha256, bytes) = digest(path)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let release = runtime.block_on(release_of(path))?;
    if release.newest_format > Release::own().newest_format {
        format::message(
            "note: this version has a newer format; also update the package, or `hearten restore` can't read new backups",
        );
    }
    if !release.supports(format) {
        let advice = if format < release.oldest_format {
            "upgrade to an earlier version first"
        } else {
            "use a newer version"
        };
        let message = format!(
            "version {} does not support format {format}, which the mesh uses: {advice}",
            release.version
        );
        bail!(Failure::new(Exit::Conflict, message));
    }
    Ok(Binary { sha256, bytes, version: release.version })
}

/// The hosts to upgrade, the least important one first, and the names of those that are down.
fn order<'a>(
    all: &'a [PeerRow],
    own: &str,
    answers: impl Fn(PeerId) -> bool + Sync,
) -> Result<(Vec<&'a PeerRow>, Vec<&'a str>)> {
    let votes = |host: &PeerRow| matches!(host.role, Role::Voter | Role::Leader);
    let is_up = |host: &PeerRow| matches!(host.state, PeerState::Up | PeerState::Suspect);
    // A host that has just started is still listed as down.
    let mut asked: Vec<_> = all.iter().filter(|host| !is_up(host)).collect();
    asked.sort_by_key(|host| Reverse(host.since));
    asked.truncate(ASKED_MAX);
    let back = waves::each(&asked, waves::AT_ONCE_MIN, |host| answers(host.id).then_some(host.id));
    let (mut hosts, down): (Vec<_>, Vec<_>) =
        all.iter().partition(|host| is_up(host) || back.contains(&Some(host.id)));
    let [up, missing] = [&hosts, &down].map(|some| some.iter().filter(|host| votes(host)).count());
    // The quorum has to outlast the restart of one more voter.
    if let Some(voter) = down.iter().find(|host| votes(host) && up <= missing + 2) {
        let message = format!(
            "nothing was changed, because the voter {} is not up: start or remove it first",
            voter.name
        );
        bail!(Failure::new(Exit::Conflict, message));
    }
    // IDs are hashes. So each wave has hosts of all kinds, and each cell soon has the binary.
    if hosts.len() > CELL_MAX {
        hosts.sort_by_key(|host| host.id.bits().reverse_bits());
    }
    // The agent of this host passes on a rollback, so it comes last.
    hosts.sort_by_key(|host| (host.name == own, votes(host), host.role == Role::Leader));
    Ok((hosts, down.iter().map(|host| host.name.as_str()).collect()))
}

/// Finds the approval of this binary in the log, or asks for it.
fn approval(
    session: &Session,
    operator: &Operator,
    binary: &Binary,
) -> Result<SignedOrder, Failure> {
    // It must not expire during the rollout.
    let (trust, end) = (&operator.verified.trust, operator.mesh.now.plus(APPROVAL_HOLDS / 2));
    let fits = |order: &SignedOrder| order.approved_binary(trust, end) == Some(binary);
    if let Some(order) = state_of(session, None)?.approval.filter(fits) {
        return Ok(order);
    }
    if let Err(mut failure) = session.order(operator, Action::Upgrade(binary.clone())) {
        if failure.exit_code == Exit::Pending {
            failure.message.push_str("\nand then run this command again");
        }
        return Err(failure);
    }
    let missing = || Failure::unavailable("the approval has not reached this host yet: try again");
    state_of(session, None)?.approval.filter(fits).ok_or_else(missing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_api::views::{StatusView, test_fixtures::Sample};

    #[test]
    fn host_that_is_listed_as_down_is_skipped_only_if_it_does_not_answer() {
        let mut sample = Sample::with_silence();
        sample.stop("web-1");
        sample.vote(&[1], Some(1));
        let all = StatusView::of(&sample.agent, sample.now().wall).hosts;
        for (back, gone) in [("web-1", "web-2"), ("web-2", "web-1")] {
            let answers = |id| all.iter().any(|host| host.id == id && host.name == back);
            let (hosts, down) = order(&all, "db-1", answers).unwrap();
            assert_eq!(Vec::from_iter(hosts.iter().map(|host| &host.name)), [back, "db-1"]);
            assert_eq!(down, [gone]);
        }
    }
}
