//! Decides what one host does.
//!
//! [`Agent::handle`] takes one input and returns what the driver has to do. The agent recomputes its
//! duties from its replica of the ledger, the reports of other hosts and the time after every input,
//! so a lost message delays an action by one tick only.
//!
//! - [`context`]: what an agent knows: its ledger, the other hosts, the log's time.
//! - [`checks`]: which checks run here and when, and what their results mean.
//! - [`failure_detector`]: whether a silent host is down.
//! - [`executor`]: runs the attempts that the log assigns to this host, at most once each.
//! - [`confirmation`]: a majority of the voters has to confirm each attempt.
//! - [`leader`]: opens incidents, chooses steps and workers, and notifies people.
//! - `local_repair`: repairs this host while the mesh has no quorum. `local_pause` holds its repairs.
//! - `local_starts`: starts the crashed services of this host without a quorum, and without a budget.
//! - [`quorum_watch`]: notifies people if there is no leader that could do it.
//! - [`alarms`]: notifies people of problems with the data of the mesh itself.
//! - `paths`: who reaches whom, and at which addresses.
//! - `protection`: what the mesh no longer survives, and which hosts can deliver a message.
//! - [`clock_check`]: whether the clock of this host is good enough to lead.
//! - [`voters`]: which hosts vote in the Raft group.

pub mod alarms;
mod announcements;
pub mod chat_answers;
pub mod checks;
pub mod clock_check;
mod clock_correction;
pub mod confirmation;
pub mod context;
mod delivery_error;
mod document_signatures;
pub mod environment;
pub mod evidence_replicas;
pub mod executor;
pub mod failure_detector;
mod forwarding;
mod guards;
mod narrator;
mod notes;
pub mod protection;
mod restart_rules;
pub mod risks;
mod service_health;
mod service_rules;
pub mod service_steps;
pub mod standing_approvals;

mod input;
mod job_reporters;
mod known_leader;
mod last_probe;
pub mod leader;
pub mod local_pause;
mod local_repair;
mod local_starts;
pub mod log_clock;
pub mod mesh_secrets;
pub mod output;
pub mod paths;
pub mod peer_view;
pub mod quorum_watch;
mod replica;
mod report_size;
pub mod shared_replica;
mod signed_documents;
pub mod simulation;
mod start_rules;
pub mod surgeon_script;
mod undo_rules;
pub mod voters;
mod work_orders;
mod worker_checks;

pub use delivery_error::{DeliveryError, RetryAfter};
pub use input::{AgentConfig, Input, LocalPolicy, RaftStatus};
pub use output::{
    Assignment, Notification, OtherNotice, Output, PendingFact, Proposal, Work, WorkOrder,
};
pub use protocol_types::health_report::Observation;

use crate::{
    ledger::{Ledger, clock_correction::Correction},
    record::Position,
    types::{
        id::PeerId,
        peer_info::PeerInfo,
        time::{Now, Timestamp},
    },
};
use checks::CheckScheduler;
use context::AgentContext;
use executor::state::Worker;
use failure_detector::{self_health::SelfHealth, watched_peers::WatchedPeers};
use leader::{Leader, notification_facts::NO_INCIDENT};
use log_clock::LogClock;
use peer_view::View;
use quorum_watch::state::QuorumWatch;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
    time::Duration,
};

/// The name of the fact that contains the host's boot id.
pub const BOOT_ID: &str = "boot_id";

/// The longest time that the agent sleeps.
pub const TICK: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub struct Agent {
    pub(crate) context: AgentContext,
    pub(crate) checks: CheckScheduler,
    pub(crate) worker: Worker,
    pub(crate) leader: Leader,
    quorum: QuorumWatch,
    local: local_repair::LocalRepairs,
    local_starts: local_starts::LocalStarts,
    alarm_notices: alarms::state::AlarmNotices,
    /// When to look for hosts of an old release next. `None` while the mesh has none.
    old_hosts_due: Option<Duration>,
    notes: notes::Notes,
    protection: protection::watch::ProtectionWatch,
    facts: BTreeMap<String, String>,
    reported_facts: BTreeMap<String, String>,
    sequence: u64,
    /// When the latest report was published, and whether a newer result waits for the next one.
    published: (Duration, bool),
    /// Facts that were forwarded to the leader, and when each is sent again.
    forwarded: BTreeMap<PendingFact, forwarding::Forwarded>,
    stopping: Option<bool>,
    /// The log position at which this agent's start was last found in the log. `announced_boot` is
    /// the same for the host's boot id.
    announced: Option<Position>,
    /// Whether the log has ever contained this agent's start.
    was_announced: bool,
    announced_boot: Option<Position>,
    /// Whether this agent is the first one since its host has booted.
    has_booted: bool,
    /// The revision of the documents that the checks come from.
    /// The flag says whether this host had its name as a label.
    checks_of: Option<(u64, bool)>,
    suspended: checks::suspended::SuspendedChecks,
    items: checks::items::KnownItems,
    /// The checks with `from` that this host runs, and the log index at which they were chosen.
    viewpoints: (u64, BTreeSet<crate::types::id::Name>),
    /// Whether a majority of the voters has the same time as this host.
    is_clock_confirmed: bool,
    /// The latest correction of the log's time that this agent has followed.
    correction: Option<Correction>,
}

impl Agent {
    pub fn new(origin: AgentConfig) -> Self {
        let AgentConfig { card: info, trust, policy, ledger, started } = origin;
        let context = AgentContext {
            info,
            trust,
            may_vote: None,
            browsers: BTreeMap::new(),
            policy,
            ledger: Arc::default(),
            clock: LogClock::default(),
            raft_status: RaftStatus::default(),
            view: View::default(),
            self_health: SelfHealth::default(),
            watched: WatchedPeers::default(),
            paths: Default::default(),
            travel_time: Duration::ZERO,
            expected: OnceLock::new(),
            authorised: BTreeMap::new(),
            finishing: BTreeSet::new(),
            newest_revision: 0,
            alarms: BTreeMap::new(),
            risks: None,
            changed_at: None,
            pauses: local_pause::state::LocalPauses::default(),
        };
        let mut agent = Self {
            context,
            checks: CheckScheduler::default(),
            worker: Worker::new(started),
            leader: Leader::default(),
            quorum: QuorumWatch::default(),
            local: local_repair::LocalRepairs::default(),
            local_starts: local_starts::LocalStarts::default(),
            alarm_notices: BTreeMap::new(),
            old_hosts_due: None,
            notes: notes::Notes::default(),
            protection: Default::default(),
            facts: BTreeMap::new(),
            reported_facts: BTreeMap::new(),
            sequence: 0,
            published: (Duration::ZERO, false),
            forwarded: BTreeMap::new(),
            stopping: None,
            announced: None,
            was_announced: false,
            announced_boot: None,
            has_booted: false,
            checks_of: None,
            suspended: Default::default(),
            items: Default::default(),
            viewpoints: Default::default(),
            is_clock_confirmed: false,
            correction: ledger.correction(),
        };
        agent.restore(Arc::new(ledger));
        agent.context.let_incidents_finish();
        agent
    }

    pub const fn context(&self) -> &AgentContext {
        &self.context
    }

    pub fn ledger(&self) -> &Ledger {
        &self.context.ledger
    }

    /// The other hosts as gossip and their reports show them.
    pub const fn view(&self) -> &View {
        &self.context.view
    }

    /// The state of the Raft group as seen from here.
    pub const fn raft_status(&self) -> &RaftStatus {
        &self.context.raft_status
    }

    pub const fn info(&self) -> &PeerInfo {
        &self.context.info
    }

    pub fn log_now(&self, now: Now) -> Timestamp {
        self.context.clock.now(now)
    }

    /// Whether the ledger knows this start. It then has all entries from before the start.
    pub fn is_start_in_ledger(&self) -> bool {
        let own = self.ledger().roster().member(self.info().id);
        own.is_some_and(|own| own.info().run.id == self.info().run.id)
    }

    /// Whether no attempt is running and all outcomes are in the log.
    pub fn has_reported(&self) -> bool {
        self.worker.is_idle()
    }

    /// Whether this agent suspects that a host is silent.
    pub fn is_suspected(&self, peer: PeerId) -> bool {
        self.leader.suspicions.is_suspected(&self.context, peer)
    }

    /// How long the driver may sleep if no input arrives.
    pub fn sleep(&self, now: Now) -> Duration {
        let check = self.checks.next_due().filter(|_| self.stopping.is_none());
        let forwarded = self.forwarded.values().map(|it| it.due).min();
        let watched = self.context.watched.next_due().filter(|_| self.stopping.is_none());
        let starts = self.worker.next_due().filter(|_| self.stopping.is_none());
        let self_health = self.context.self_health.until();
        let dues = [check, self.leader.next_due(), forwarded, watched, starts, self_health];
        let next = dues.into_iter().flatten().min();
        next.map_or(TICK, |due| due.saturating_sub(now.mono).min(TICK))
    }

    /// Handles one input and returns what the driver has to do.
    pub fn handle(&mut self, now: Now, input: Input) -> Vec<Output> {
        let (mut out, is_newly_degraded) = self.take_in(now, input);
        self.after_input(now, is_newly_degraded, &mut out);
        out
    }

    /// Like [`Self::handle`], but leaves the duties to the next call of that method, which must follow within a [`TICK`].
    pub fn handle_one_of_many(&mut self, now: Now, input: Input) -> Vec<Output> {
        let (mut out, is_newly_degraded) = self.take_in(now, input);
        self.update_self_health(now, is_newly_degraded, &mut out);
        self.context.self_health.sleeps(now.mono + TICK);
        out
    }

    /// Gives probes time for this distance: a handshake and an answer, of the witness and of the suspect.
    pub fn set_round_trip(&mut self, longest: Duration) {
        self.context.travel_time = longest * 4;
    }

    /// Drops what this host knows about the hosts that are [out of view](AgentContext::is_out_of_view).
    pub fn forget_hosts_out_of_view(&mut self) {
        let stale: Vec<PeerId> =
            self.view().peers().filter(|peer| self.context.is_out_of_view(*peer)).collect();
        stale.into_iter().for_each(|peer| self.context.view.forget(peer));
    }

    /// Also returns whether this agent has begun to distrust itself.
    fn take_in(&mut self, now: Now, input: Input) -> (Vec<Output>, bool) {
        let mut out = Vec::new();
        let mut is_newly_degraded = self.context.before_input(now);
        match input {
            Input::Tick => {}
            Input::Standing(raft_status) => {
                self.leader.set_raft_status(&mut self.context, raft_status)
            }
            Input::Committed { position, entry } => self.commit(now, position, entry.as_ref()),
            Input::Restored(ledger) => self.restored(now, (*ledger).into()),
            Input::CheckRan { check, verdict, summary, details } => {
                if self.check_ran(now, &check, verdict, &summary, details) {
                    self.publish_result(now, verdict, &mut out);
                }
            }
            Input::ChecksDue(names) => {
                self.checks.make_due(now.mono, |it| names.contains(&it.name))
            }
            Input::LocalStartsSaved(result) => self.local_starts.saved(now, &result),
            Input::CheckObserved { check, observation } => {
                self.check_observed(now, &check, observation)
            }
            Input::ServiceEnded { check, is_crash } => {
                self.checks.service_ended(&check, is_crash, now.mono);
            }
            Input::ReportReceived(report) => self.context.view.hear(&self.context.ledger, report),
            Input::Liveness { peer, alive } => {
                let at = self.context.clock.now(now);
                self.context.view.set_liveness(peer, alive, at);
            }
            Input::PeerWatchChanged { peer, seen } => {
                self.context.watched.saw(peer, seen, now.mono);
                if self.context.watched.is_isolated() {
                    let why = "it hears none of the hosts that it monitors".to_owned();
                    self.context.self_health.begin(now.mono, why);
                    is_newly_degraded = true;
                }
                if seen.is_life() && self.context.raft_status.leads {
                    self.leader.suspicions.suspect(&self.context, now, peer, seen);
                } else if seen.is_life() {
                    out.push(Output::Suspect { peer, seen });
                }
            }
            Input::Suspected { peer, seen } => {
                if self.context.raft_status.leads {
                    self.leader.suspicions.suspect(&self.context, now, peer, seen);
                }
            }
            Input::TaskDelayed { what } => {
                self.context.self_health.begin(now.mono, what);
                is_newly_degraded = true;
            }
            Input::Probed { peer, seen } => {
                let seen = self.context.witness_answer(now, seen);
                let at = self.context.clock.now(now);
                self.leader.suspicions.testify(peer, self.context.info.id, Some(seen), at);
                self.leader.storms.probed(peer, seen);
                self.worker.probed(peer, seen, now.mono);
            }
            Input::WitnessAnswered { witness, peer, seen } => {
                let at = self.context.clock.now(now);
                self.leader.suspicions.testify(peer, witness, seen, at);
            }
            Input::Proposed { proposal, result } => {
                self.leader.proposals.proposed(now, &proposal, &result)
            }
            Input::Forwarded { forwarding, result } => {
                self.forwarded_back(now, &forwarding, &result)
            }
            Input::StartRecorded { incident, attempt } => {
                self.start_recorded(incident, attempt);
            }
            Input::Confirmed { voter, incident, attempt, answer } => {
                self.voter_answered(now, (incident, attempt), voter, answer);
            }
            Input::Finished { incident, attempt, report } => {
                let report =
                    crate::formats::attempts::written_for(report, self.context.ledger.format());
                self.finished(now, incident, attempt, report);
            }
            Input::EvidenceTaken { incident, evidence } => {
                self.worker.evidence_taken(incident, evidence);
            }
            Input::NoticeSent { incident: NO_INCIDENT, notice, result } => {
                self.alarm_sent(now, notice, &result);
                self.notes.sent(&self.context, now, notice, &result);
                self.quorum_notice_sent(now, notice, result, &mut out);
            }
            Input::NoticeSent { incident, notice, result } => {
                let at = self.context.clock.now(now);
                self.leader.notification_queue.sent((now, at), (incident, notice), &result);
            }
            Input::CheckedIn(result) => {
                let at = self.context.clock.now(now);
                self.leader.dead_man_switch.answered(now, at, result);
                if self.leader.dead_man_switch.has_news_of_check_in(&self.context) {
                    self.tell(now, &mut out);
                }
            }
            Input::MembersChanged(result) => {
                self.leader.voter_changes.members_changed(now, result.is_ok())
            }
            Input::Facts(facts) => {
                if facts != self.facts {
                    self.facts = facts;
                    self.announced_boot = None;
                    self.tell(now, &mut out);
                }
            }
            Input::Configured { labels, policy } => {
                self.context.info.labels = labels;
                self.context.policy = policy;
                self.announced = None;
                self.checks_of = None;
            }
            Input::Stopping { for_good } => self.stopping = Some(for_good),
        }
        (out, is_newly_degraded)
    }

    /// Must run after each input. Performs all duties that are due.
    fn after_input(&mut self, now: Now, is_newly_degraded: bool, out: &mut Vec<Output>) {
        self.update_self_health(now, is_newly_degraded, out);
        self.duties(now, out);
        // Facts that are due but were not sent again are no longer needed. If they stayed, the
        // driver would wake up in a busy loop.
        self.forwarded.retain(|_, it| it.due > now.mono);
        self.context.self_health.sleeps(now.mono + self.sleep(now));
    }

    /// Publishes a health report when this agent starts or stops distrusting itself.
    fn update_self_health(&mut self, now: Now, is_newly_degraded: bool, out: &mut Vec<Output>) {
        let text = self.reported_facts.contains_key(failure_detector::self_health::FACT);
        let passed = self.context.self_health.pass(now.mono);
        if (is_newly_degraded && !text && !self.saves_reports()) || (passed && text) {
            self.tell(now, out);
        }
    }

    /// Performs the duties that are due, whatever the input was.
    fn duties(&mut self, now: Now, out: &mut Vec<Output>) {
        self.follow_clock_correction(now, out);
        self.follow_pauses(now, out);
        self.repair_locally(now, out);
        self.start_locally(now, out);
        self.manage_budgets(now, out);
        self.announce(now, out);
        if self.stopping.is_some() {
            // No new work starts while the agent stops, but outcomes are still reported.
            self.worker.refuse_starts(&self.context, now);
            self.send_reports(now, out);
            self.leader.reset();
            return self.record_local_starts(now, out);
        }
        self.leader.suspicions.watch_peers(&mut self.context, now, out);
        self.publish_waiting_results(now, out);
        self.watch_quorum(now, out);
        self.send_alarms(now, out);
        if self.is_start_in_ledger() {
            self.protection.look(&self.context, now, &mut self.notes);
        }
        self.notes.send(&self.context, now, out);
        self.announce_boot(now, out);
        self.run_checks(now, out);
        self.verify_repairs(now);
        self.outlive_incidents(now, out);
        self.work(now, out);
        let brake = self.context.ledger.whole().and_then(|whole| whole.brake());
        self.leader.storms.watch(brake, now.mono);
        if self.context.raft_status.leads && !self.context.ledger.is_slice() {
            self.lead(now, out);
        } else {
            self.leader.reset();
        }
        self.record_local_starts(now, out);
    }
}

impl Leader {
    fn set_raft_status(&mut self, context: &mut AgentContext, raft_status: RaftStatus) {
        if raft_status.term != context.raft_status.term || !raft_status.leads {
            self.reset();
        }
        context.raft_status = raft_status;
    }
}
