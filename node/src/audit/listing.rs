//! `hearten audit`: lists the signed actions in this host's file, and the rejections of all hosts.

use super::{
    archive::{ACTIONS, REJECTIONS},
    chain_file::Reader,
    checkpoints, repair, writer,
};
use crate::{
    cluster::messages::{PeerRequest, PeerResponse},
    control::{
        Answer, Failure,
        views::{PeerRow, PeerState, SCHEMA},
    },
    daemon::context::Daemon,
};
use futures::StreamExt;
use protocol::{
    audit::rejections::{Rejection, TEXT_BYTES_MAX},
    ledger::changes::Change,
    types::{hash_chain::Head, id::IncidentId, time::Timestamp},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// The maximum number of entries in each list. The files have all of them.
pub const LIMIT_MAX: u16 = 1_000;

/// How many hosts are asked at once.
const ASKED_AT_ONCE: usize = 32;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filter {
    pub since: Timestamp,
    pub until: Option<Timestamp>,
    pub host: Option<String>,
    pub operator: Option<String>,
    pub incident: Option<IncidentId>,
    pub limit: u16,
}

type ByHost = BTreeMap<String, VecDeque<Rejection>>;

impl Filter {
    fn covers(&self, at: Timestamp) -> bool {
        at >= self.since && self.until.is_none_or(|until| at <= until)
    }

    fn matches(&self, change: &Change) -> bool {
        let has_signed = |name: &String| change.signatures.iter().any(|one| one.name == *name);
        self.covers(change.at)
            && self.host.as_ref().is_none_or(|host| change.host == *host)
            && self.operator.as_ref().is_none_or(has_signed)
            && self.incident.is_none_or(|id| change.subject == id.to_string())
    }

    /// Adds the answer of a host. The hosts share the limit, so that none can displace the others.
    fn merge(&self, by_host: &mut ByHost, host: String, list: Vec<Rejection>) {
        let is_short = |one: &Rejection| {
            [&one.kind, &one.caller, &one.reason].iter().all(|text| text.len() <= TEXT_BYTES_MAX)
        };
        let valid = list.iter().filter(|one| self.covers(one.at) && is_short(one));
        by_host.insert(host, valid.take(LIMIT_MAX.into()).cloned().collect());
        let total: usize = by_host.values().map(VecDeque::len).sum();
        for _ in usize::from(self.limit.min(LIMIT_MAX))..total {
            by_host.values_mut().max_by_key(|list| list.len()).and_then(VecDeque::pop_front);
        }
        by_host.values_mut().for_each(VecDeque::shrink_to_fit);
    }

    fn keep_newest<T>(&self, list: &mut VecDeque<T>) {
        list.drain(..list.len().saturating_sub(self.limit.min(LIMIT_MAX).into()));
    }
}

pub(crate) async fn list(daemon: &Daemon, filter: Filter) -> Answer {
    // With a full disk, the older entries can still be shown.
    let written = writer::write_actions(daemon).await.and(repair::fill_gap(daemon).await);
    let problem = written.err().map(|failure| failure.message).or_else(|| daemon.audit.problem());
    let mut warnings = Vec::from_iter(problem);
    let (actions, matching, is_intact) = actions(daemon, filter.clone()).await?;
    if !is_intact {
        warnings.push("entries are changed or missing: run `hearten audit verify`".to_owned());
    }
    let mut answer = json!({ "schema": SCHEMA, "actions": actions, "matching_actions": matching });
    if filter.operator.is_none() && filter.incident.is_none() {
        answer["rejections"] = all_rejections(daemon, &filter, &mut warnings).await;
    }
    answer["warnings"] = warnings.into();
    Ok(answer)
}

/// The newest matching actions, the number of all matching ones, and whether the chain is intact.
async fn actions(daemon: &Daemon, filter: Filter) -> Result<(Value, u64, bool), Failure> {
    let opening = daemon.audit.with_archive(|archive| {
        Ok((Reader::open(&archive.folder.join(ACTIONS), 0)?, archive.state.actions))
    });
    let (mut reader, end) = opening.await?;
    let reading = daemon.audit.blocking(move || {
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
        let rows = newest.into_iter().map(|link| {
            let mut row = json!(link.entry);
            row["entry"] = link.number.into();
            row["kind"] = link.entry.kind.as_str().into();
            row["operator"] = link.entry.operators().into();
            row
        });
        Ok((rows.collect(), matching, is_intact && head == end))
    });
    reading.await
}

async fn all_rejections(daemon: &Daemon, filter: &Filter, warnings: &mut Vec<String>) -> Value {
    let mut hosts = PeerRow::all(&daemon.agent());
    hosts.retain(|host| filter.host.as_ref().is_none_or(|name| host.name == *name));
    if let Some(name) = filter.host.as_ref().filter(|_| hosts.is_empty()) {
        warnings.push(format!(
            "\"{name}\" is not in the mesh now: `hearten host list` names the hosts"
        ));
    }
    let asking = futures::stream::iter(hosts).map(|host| async move {
        let answer = if host.id == daemon.me {
            rejections(daemon, filter.clone()).await.map_err(|failure| failure.message)
        } else if matches!(host.state, PeerState::Up | PeerState::Suspect) {
            checkpoints::ask(daemon, host.id, &PeerRequest::AuditRejections(filter.clone())).await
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
        let mut row = json!(rejection);
        row["host"] = host.into();
        row
    });
    rows.collect()
}

/// The newest rejections of this host, including those that are not written yet.
pub(crate) async fn rejections(daemon: &Daemon, filter: Filter) -> Result<PeerResponse, Failure> {
    let _serving = daemon.audit.serving.lock().await;
    let recorder = Arc::clone(&daemon.audit);
    let reading = daemon.audit.with_archive(move |archive| {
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
