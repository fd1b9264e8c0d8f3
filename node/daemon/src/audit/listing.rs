//! `hearten audit`: lists the signed actions in this host's file, and the rejections of all hosts.

use super::{
    archive::{ACTIONS, REJECTIONS},
    chain_file::Reader,
    checkpoints, repair, writer,
};
use crate::audit::checkpoints::AuditLog;
use futures::StreamExt;
use node_api::{
    Answer, Failure,
    audit::{ByHost, Filter},
    peer_messages::{PeerRequest, PeerResponse},
    views::{
        PeerRow, PeerState,
        audit::{ActionRow, AuditView, RejectionRow},
        envelope::SCHEMA,
    },
};
use protocol::{audit::rejections::Rejection, ledger::changes::Change, types::hash_chain::Head};
use serde_json::json;
use std::{collections::VecDeque, sync::Arc};

/// How many hosts are asked at once.
const ASKED_AT_ONCE: usize = 32;

/// If more hosts are down, one warning counts them.
const NAMED_MAX: usize = 10;

pub(crate) async fn list(log: &AuditLog, filter: Filter) -> Answer {
    // With a full disk, the older entries can still be shown.
    let written = writer::write_actions(log).await.and(repair::fill_gap(log).await);
    let problem = written.err().map(|failure| failure.message).or_else(|| log.audit.problem());
    let mut warnings = Vec::from_iter(problem);
    let (actions, matching, is_intact) = actions(log, filter.clone()).await?;
    if !is_intact {
        warnings.push("entries are changed or missing: run `hearten audit verify`".to_owned());
    }
    let mut rejections = None;
    if filter.operator.is_none() && filter.incident.is_none() {
        rejections = Some(all_rejections(log, &filter, &mut warnings).await);
    }
    Ok(json!(AuditView {
        schema: SCHEMA,
        actions,
        matching_actions: matching,
        rejections,
        warnings
    }))
}

/// The newest matching actions, the number of all matching ones, and whether the chain is intact.
async fn actions(log: &AuditLog, filter: Filter) -> Result<(Vec<ActionRow>, u64, bool), Failure> {
    let opening = log.audit.with_archive(|archive| {
        Ok((Reader::open(&archive.folder.join(ACTIONS), 0)?, archive.state.actions))
    });
    let (mut reader, end) = opening.await?;
    let reading = log.audit.blocking(move || {
        let (mut newest, mut matching, mut head, mut is_intact) =
            (VecDeque::new(), 0, Head::default(), true);
        while let Some(line) = reader.line::<Change>()? {
            is_intact &= line.as_ref().is_some_and(|link| link.follows(head) && link.is_intact());
            let Some(link) = line else { continue };
            head = link.head();
            if filter.matches(&link.entry) {
                matching += 1;
                newest.push_back(link);
                filter.keep_newest(&mut newest);
            }
        }
        let rows = newest.into_iter().map(|link| ActionRow::of(link.number, link.entry));
        Ok((rows.collect(), matching, is_intact && head == end))
    });
    reading.await
}

async fn all_rejections(
    log: &AuditLog,
    filter: &Filter,
    warnings: &mut Vec<String>,
) -> Vec<RejectionRow> {
    let mut hosts = PeerRow::all(&log.agent.lock());
    hosts.retain(|host| filter.host.as_ref().is_none_or(|name| host.name == *name));
    if let Some(name) = filter.host.as_ref().filter(|_| hosts.is_empty()) {
        warnings.push(format!(
            "\"{name}\" is not in the mesh now: `hearten host list` names the hosts"
        ));
    }
    let is_up = |id, state| id == log.me || matches!(state, PeerState::Up | PeerState::Suspect);
    let down = hosts.iter().filter(|host| !is_up(host.id, host.state)).count();
    if down > NAMED_MAX {
        warnings.push(format!("the rejections of {down} hosts are not shown: their agents are not up; see `hearten host list`"));
        hosts.retain(|host| is_up(host.id, host.state));
    }
    let asking = futures::stream::iter(hosts).map(|host| async move {
        let answer = if host.id == log.me {
            rejections(log, filter.clone()).await.map_err(|failure| failure.message)
        } else if is_up(host.id, host.state) {
            checkpoints::ask(log, host.id, &PeerRequest::AuditRejections(filter.clone())).await
        } else {
            Err("its agent is not up".to_owned())
        };
        (host.name, answer)
    });
    let (mut asking, mut by_host) = (asking.buffer_unordered(ASKED_AT_ONCE), ByHost::new());
    while let Some((host, answer)) = asking.next().await {
        if let Ok(PeerResponse::AuditRejections(list)) = answer {
            filter.merge(&mut by_host, host, list);
        } else {
            let why = answer.err().unwrap_or_else(|| "it sent an unexpected answer".to_owned());
            warnings.push(format!("the rejections of {host} are not shown: {why}"));
        }
    }
    let mut newest: Vec<_> = by_host
        .iter()
        .flat_map(|(host, list)| list.iter().map(move |one| (host.as_str(), one)))
        .collect();
    newest.sort_by_key(|(_, one)| one.at);
    let rows = newest.into_iter().map(|(host, rejection)| {
        let Rejection { at, count, kind, caller, reason } = rejection.clone();
        RejectionRow { at, host: host.to_owned(), kind, caller, count, reason }
    });
    rows.collect()
}

/// The newest rejections of this host, including those that are not written yet.
pub(crate) async fn rejections(log: &AuditLog, filter: Filter) -> Result<PeerResponse, Failure> {
    let _serving = log.audit.serving.lock().await;
    let recorder = Arc::clone(&log.audit);
    let reading = log.audit.with_archive(move |archive| {
        let mut newest = VecDeque::new();
        let mut add = |rejection: Rejection| {
            newest.extend(filter.covers(rejection.at).then_some(rejection));
            filter.keep_newest(&mut newest);
        };
        for name in REJECTIONS {
            let mut reader = Reader::open(&archive.folder.join(name), 0)?;
            while let Some(line) = reader.line()? {
                line.into_iter().for_each(|link| add(link.entry));
            }
        }
        recorder.pending().rejections.oldest_first().into_iter().for_each(add);
        Ok(PeerResponse::AuditRejections(newest.into()))
    });
    reading.await
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::types::time::Timestamp;

    #[test]
    fn one_host_cannot_displace_the_rejections_of_another() {
        let at = |millis| {
            let [kind, caller, reason] = ["http", "10.0.0.9", "no token"].map(str::to_owned);
            Rejection { at: Timestamp::from_millis(millis), count: 1, kind, caller, reason }
        };
        let (filter, mut by_host) = (Filter { limit: 10, ..Filter::default() }, ByHost::new());
        filter.merge(&mut by_host, "honest".to_owned(), vec![at(1); 3]);
        filter.merge(&mut by_host, "liar".to_owned(), vec![at(9); 1_000]);
        assert_eq!((by_host["honest"].len(), by_host["liar"].len()), (3, 7));
    }
}
