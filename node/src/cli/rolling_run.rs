//! `hearten runbook run --where`: runs a runbook on many hosts in turn.
//!
//! Each host gets its own signed order, so all limits apply. The next hosts start only when every check passes again
//! that passed before. If this command ends early, no further host starts.

use super::{
    arguments::{RollingOptions, RunOptions},
    checks::signed_request,
    follow::{ASK_EVERY, has_ended, is_resolved, look},
    format::{
        self, summary,
        table::{self, cells},
    },
    host_choice::{self, scope_of},
    session::{Operator, Session},
    waves,
};
use node_api::{
    Exit, Failure, Query,
    views::{
        IncidentRow, IncidentView, OpenedView, PeerRow, PeerState, PeerView, Role as Vote, SCHEMA,
        check_history::is_recorded, checks::TrialView, envelope::read,
    },
};
use protocol::{
    document::{Document, Mode, Runbook, error_lines},
    record::operator_command::Action,
    text::counted,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{IncidentId, Name, PeerId},
        operators::Role,
        time::format_span,
    },
};
use serde::Serialize;
use serde_json::json;
use std::time::{Duration, Instant};

/// A check that fails is not run more often.
const RECHECK_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Ending {
    Done,
    Failed,
    /// The host was down or paused.
    Skipped,
    NotStarted,
}

#[derive(Debug, Serialize)]
struct HostRun {
    host: String,
    result: Ending,
    incident: Option<IncidentId>,
    seconds: Option<u64>,
    note: Option<String>,
}

impl HostRun {
    fn without_start(host: &PeerRow, result: Ending, note: Option<String>) -> Self {
        Self { host: host.name.clone(), result, incident: None, seconds: None, note }
    }
}

struct Run<'a> {
    session: &'a Session,
    operator: Operator,
    runbook: Runbook,
    reason: String,
    options: RollingOptions,
    hosts: usize,
}

const fn votes(host: &PeerRow) -> bool {
    matches!(host.role, Vote::Voter | Vote::Leader)
}

/// Members go first, and the leader last, so that there is only one election. A reboot of `own` ends this command.
fn batches(mut hosts: Vec<PeerRow>, at_once: usize, own: Option<PeerId>) -> Vec<Vec<PeerRow>> {
    hosts.sort_by_key(|host| (Some(host.id) == own, votes(host), host.role == Vote::Leader));
    let mut batches: Vec<Vec<PeerRow>> = Vec::new();
    for host in hosts {
        let fits = |batch: &&mut Vec<PeerRow>| {
            batch.len() < at_once && Some(host.id) != own && !batch.iter().any(votes)
        };
        match batches.last_mut().filter(fits) {
            Some(batch) => batch.push(host),
            None => batches.push(vec![host]),
        }
    }
    batches
}

/// Returns exit code 7 unless the runbook has ended well on all hosts.
pub(super) fn run(session: &Session, options: RunOptions) -> Result<u8, Failure> {
    let RunOptions { name, reason, dry_run, key, shown, rolling: options, .. } = options;
    let operator = (!dry_run).then(|| session.operator(key)).transpose()?;
    let key = DocumentKey { kind: DocumentKind::Runbook, name: name.clone() };
    let Document::Runbook(runbook) = host_choice::document(session, key.clone())?.document else {
        unreachable!("the key is that of a runbook")
    };
    if runbook.mode == Mode::Shadow {
        return Err(Failure::new(
            Exit::NotAllowed,
            format!("{key} is in shadow mode, so it runs nothing: change its `mode` first"),
        ));
    }
    let check =
        runbook.on.check().map(|name| DocumentKey { kind: DocumentKind::Check, name: name.base() });
    let check = check.map(|key| host_choice::document(session, key)).transpose()?;
    let mut selectors = vec![&runbook.selector];
    if let Some(Document::Check(check)) = check.as_ref().map(|it| &it.document) {
        selectors.push(&check.selector);
    }
    let hosts = host_choice::choose(session, &options.hosts, &key, &selectors)?;
    let own = if session.is_remote() {
        None
    } else {
        Some(session.ask_for::<node_api::views::MeshView>(Query::Mesh)?.host)
    };
    let (count, batches) = (hosts.len(), batches(hosts, options.at_once.into(), own));
    let Some(operator) = operator else {
        let names: Vec<Vec<&str>> = batches
            .iter()
            .map(|batch| batch.iter().map(|host| host.name.as_str()).collect())
            .collect();
        let lines = (1_usize..)
            .zip(&names)
            .map(|(number, names)| format!("{number}. {}\n", names.join(", ")));
        let text = format!(
            "runbook {name} would run on these hosts in turn:\n{}",
            lines.collect::<String>()
        );
        return format::show(
            shown,
            &json!({ "schema": SCHEMA, "runbook": name, "batches": names }),
            || text,
        )
        .map(|()| 0);
    };
    batches
        .iter()
        .flatten()
        .try_for_each(|host| operator.check_role(Role::Approver, &scope_of(host)))?;
    operator.key.prepare()?;
    let run = Run { session, operator, runbook, reason, options, hosts: count };
    if run.reboots() && batches.iter().flatten().any(|host| Some(host.id) == own) {
        format::message(
            "warning: this host comes last, and its reboot ends this command before the summary",
        );
    }
    let (mut results, mut has_failed) = (Vec::<HostRun>::new(), false);
    for batch in &batches {
        if has_failed {
            results.extend(
                batch.iter().map(|host| HostRun::without_start(host, Ending::NotStarted, None)),
            );
            continue;
        }
        let places = Vec::from_iter((results.len() + 1..).zip(batch));
        let ended = waves::each(&places, batch.len(), |(place, host)| run.on_host(*place, host));
        has_failed = ended.iter().any(|one| one.result == Ending::Failed);
        results.extend(ended);
    }
    let done = results.iter().filter(|one| one.result == Ending::Done).count();
    format::show(
        shown,
        &json!({ "schema": SCHEMA, "runbook": name, "done": done, "hosts": results }),
        || {
            let took = |one: &HostRun| {
                one.seconds.map(|seconds| format_span(Duration::from_secs(seconds)))
            };
            let (rows, rest) =
                summary::notable(Vec::from_iter(&results), |one| one.result == Ending::Done);
            let rows = rows.into_iter().map(|one| {
                (
                    cells!(one: host, result, incident, took = took(one)),
                    one.note.iter().map(|note| table::wrapped(note, "  ", "  ")).collect(),
                )
            });
            format!(
                "\n{}{rest}\n{name} is done on {done} of {}\n",
                table::with_notes(rows, |rows| table::of(rows, "")),
                counted(count, "host")
            )
        },
    )?;
    Ok(if done == count { Exit::Done } else { Exit::Degraded }.code())
}

impl Run<'_> {
    fn reboots(&self) -> bool {
        self.runbook.steps.iter().any(|step| step.reboot)
    }

    fn on_host(&self, place: usize, host: &PeerRow) -> HostRun {
        let (began, mut said, mut incident) = (Instant::now(), String::new(), None);
        let mut say = |text: &str| {
            if said != text {
                format::message(&format!(
                    "[{place}/{}] {}: {}",
                    self.hosts,
                    host.name,
                    table::one_line(text)
                ));
                text.clone_into(&mut said);
            }
        };
        let before = self.await_end_of_pause(host, &mut say);
        let reason_to_skip = |view: &PeerView| match view.paused_for.first() {
            _ if view.row.state != PeerState::Up => {
                Some(format!("it is {}", table::text(&view.row.state)))
            }
            reason => reason.map(|reason| format!("it is paused: {reason}")),
        };
        if let Some(note) = before.as_ref().ok().and_then(reason_to_skip) {
            say(&format!("skipped, because {note}"));
            return HostRun::without_start(host, Ending::Skipped, Some(note));
        }
        let ended = before.and_then(|before| {
            let passing = self.passing_checks(&before)?;
            let id = *incident.insert(self.open(host, &mut say)?);
            self.await_incident(id, &mut say)?;
            self.await_checks(host, &passing, &mut say)
        });
        let (result, note) = match ended {
            Ok(()) => (Ending::Done, None),
            Err(failure) => (Ending::Failed, Some(failure.message)),
        };
        say(&note.as_ref().map_or("done".to_owned(), |note| format!("failed: {note}")));
        HostRun {
            host: host.name.clone(),
            result,
            incident,
            seconds: Some(began.elapsed().as_secs()),
            note,
        }
    }

    /// A pause means that a person or a package manager works on the host.
    fn await_end_of_pause(
        &self,
        host: &PeerRow,
        say: &mut impl FnMut(&str),
    ) -> Result<PeerView, Failure> {
        let began = Instant::now();
        loop {
            let view: PeerView = self.session.ask_for(Query::Peer { name: host.id.to_string() })?;
            match view.paused_for.first().filter(|_| began.elapsed() < self.options.recover_within)
            {
                Some(reason) => say(&format!("waiting, because it is paused: {reason}")),
                None => return Ok(view),
            }
            std::thread::sleep(RECHECK_EVERY);
        }
    }

    /// Each with whether it can be run on request. An alert can't.
    fn passing_checks(&self, before: &PeerView) -> Result<Vec<(Name, bool)>, Failure> {
        let (mut passing, mut kinds) = (Vec::new(), std::collections::BTreeMap::new());
        for name in before
            .checks
            .iter()
            .filter(|it| it.verdict == "pass" && !it.name.is_remote())
            .map(|it| &it.name)
        {
            if let std::collections::btree_map::Entry::Vacant(kind) = kinds.entry(name.base()) {
                let key = DocumentKey { kind: DocumentKind::Check, name: name.base() };
                let check = host_choice::document(self.session, key)?.document;
                kind.insert(check.as_check().is_some_and(is_recorded));
            }
            passing.push((name.clone(), kinds[&name.base()]));
        }
        for name in before.pending_checks.iter().filter(|name| !kinds.contains_key(*name)) {
            let key = DocumentKey { kind: DocumentKind::Check, name: name.clone() };
            let check = host_choice::document(self.session, key)?.document;
            if check.as_check().is_some_and(|check| is_recorded(check) && check.from.is_none()) {
                let trial: TrialView =
                    self.session.ask_for(signed_request(&self.operator, name, before.row.id)?)?;
                passing.extend((trial.verdict == "pass").then(|| (name.clone(), true)));
            }
        }
        Ok(passing)
    }

    fn open(&self, host: &PeerRow, say: &mut impl FnMut(&str)) -> Result<IncidentId, Failure> {
        let query = Query::Incidents { open: false, peer: Some(host.id.to_string()), since: None };
        let newest = || {
            let all: Vec<IncidentRow> = self.session.rows(query.clone())?;
            let own = all.iter().find(|it| {
                it.runbook.as_ref() == Some(&self.runbook.name) && it.trigger.kind() == "operator"
            });
            Ok::<_, Failure>(own.map(|it| it.id))
        };
        let (before, began) = (newest()?, Instant::now());
        let action = Action::RunRunbook {
            runbook: self.runbook.name.clone(),
            peer: host.id,
            reason: self.reason.clone(),
        };
        match self.session.order(&self.operator, action).map(|answer| read(&answer)) {
            Ok(Ok(OpenedView { id, .. })) => return Ok(id),
            // The first answer was lost, so this one has no incident.
            Ok(Err(_)) => {}
            Err(pending) if pending.exit_code == Exit::Pending => say(&pending.message),
            Err(failure) => return Err(failure),
        }
        while began.elapsed() < self.options.timeout {
            if let Some(id) = newest()?.filter(|id| Some(*id) != before) {
                return Ok(id);
            }
            std::thread::sleep(RECHECK_EVERY);
        }
        Err(Failure::new(
            Exit::Failed,
            "its order was not carried out in time: see `hearten review`",
        ))
    }

    fn await_incident(&self, id: IncidentId, say: &mut impl FnMut(&str)) -> Result<(), Failure> {
        let (began, mut state) = (Instant::now(), None);
        loop {
            let IncidentView { row, timeline, .. } = look(self.session, id)?;
            let last = row.attempts.last();
            if is_resolved(&row) {
                return Ok(());
            } else if has_ended(&row) {
                let end = timeline.iter().rfind(|line| line.event == row.state);
                let cause = last
                    .and_then(|it| error_lines::lines(it.output.as_deref()?))
                    .map(|cause| format!(" ({cause})"));
                return Err(Failure::new(
                    Exit::Failed,
                    format!(
                        "{id}: {}{}",
                        end.map_or(&row.state, |line| &line.text),
                        cause.unwrap_or_default()
                    ),
                ));
            } else if began.elapsed() > self.options.timeout {
                let (limit, why) =
                    (format_span(self.options.timeout), row.waiting_for.unwrap_or_default());
                return Err(Failure::new(
                    Exit::Failed,
                    format!(
                        "{id} is still open after {limit} ({why}); `hearten incident close {id} --reason …` ends it"
                    ),
                ));
            }
            // The sentences contain times that change.
            let now = Some((row.attempts.len(), row.waiting.map(|it| it.code)));
            if std::mem::replace(&mut state, now.clone()) != now {
                match last.filter(|it| it.finished_at.is_none()) {
                    Some(running) => say(&format!("{id}: step \"{}\" runs", running.step)),
                    None if now
                        .is_some_and(|(_, code)| code.is_some_and(|code| code == "leader")) => {}
                    None => row.waiting_for.iter().for_each(|why| say(&format!("{id}: {why}"))),
                }
            }
            std::thread::sleep(ASK_EVERY);
        }
    }

    fn await_checks(
        &self,
        host: &PeerRow,
        passing: &[(Name, bool)],
        say: &mut impl FnMut(&str),
    ) -> Result<(), Failure> {
        let began = Instant::now();
        loop {
            let (what, details) = match self.obstacle(host, passing) {
                Ok(None) => return Ok(()),
                Ok(Some(obstacle)) => obstacle,
                Err(failure) if failure.exit_code == Exit::Unavailable => {
                    ("it does not answer".to_owned(), failure.message)
                }
                Err(failure) => return Err(failure),
            };
            if began.elapsed() > self.options.recover_within {
                return Err(Failure::new(
                    Exit::Failed,
                    format!(
                        "after {}, {what}: {details}",
                        format_span(self.options.recover_within)
                    ),
                ));
            }
            say(&format!("waiting, because {what}"));
            std::thread::sleep(RECHECK_EVERY);
        }
    }

    /// Why the host has not recovered. A reported verdict can be older than the step, so the checks run anew.
    fn obstacle(
        &self,
        host: &PeerRow,
        passing: &[(Name, bool)],
    ) -> Result<Option<(String, String)>, Failure> {
        let now: PeerView = self.session.ask_for(Query::Peer { name: host.id.to_string() })?;
        if now.row.state != PeerState::Up {
            return Ok(Some(("it is not up".to_owned(), table::text(&now.row.state))));
        }
        for (name, can_run) in passing {
            let reported = now.checks.iter().find(|it| it.name == *name);
            let summary = if *can_run {
                let trial: TrialView =
                    self.session.ask_for(signed_request(&self.operator, name, host.id)?)?;
                (trial.verdict != "pass").then_some(trial.summary)
            } else {
                reported.filter(|it| it.verdict != "pass").map(|it| it.summary.clone())
            };
            if let Some(summary) = summary {
                return Ok(Some((format!("check \"{name}\" does not pass again"), summary)));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_and_own_host_come_last_and_no_two_voters_share_a_batch() {
        let roles = [
            ("a", Vote::Leader),
            ("b", Vote::Voter),
            ("c", Vote::Member),
            ("d", Vote::Voter),
            ("e", Vote::Member),
            ("f", Vote::Spare),
        ];
        let hosts: Vec<PeerRow> = (1..)
            .zip(roles)
            .map(|(id, (name, role))| PeerRow {
                name: name.to_owned(),
                id: PeerId::from_random(id),
                ignored: Vec::new(),
                state: PeerState::Up,
                role,
                zone: String::new(),
                labels: Default::default(),
                address: String::new(),
                health: node_api::views::Health::Passing,
                since: Default::default(),
                version: String::new(),
            })
            .collect();
        let order = |at_once, own| {
            let names = batches(hosts.clone(), at_once, own)
                .into_iter()
                .map(|batch| batch.into_iter().map(|host| host.name).collect());
            names.collect::<Vec<String>>().join(" ")
        };
        assert_eq!(order(1, None), "c e f b d a");
        assert_eq!(order(2, None), "ce fb d a");
        assert_eq!(order(9, Some(hosts[2].id)), "efb d a c");
    }
}
