//! Executes the events of a scenario: faults, their ends, and the actions of operators.

use super::{bootstrap, event_queue::Event, host::Daemon, state::World};
use crate::{
    coverage::CoverageGoal,
    scenario::{Disk, HostAction, ScenarioAction},
};
use protocol::{
    agent::{Input, PendingFact},
    document::{
        Selector,
        bundle::{Bundle, Source},
    },
    ledger::incident::Incident,
    record::{Entry, Record, operator_command::Action},
    types::{
        id::{Name, PeerId, RaftId},
        refusal::Refusal,
        verdict::Verdict,
    },
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// With random faults: the share of power failures in which a host loses unsynced data.
const UNSYNCED_PERCENT: u64 = 50;

/// The reason that simulated operators give.
const REASON: &str = "an operator said so";

/// The longest time until an agent repeats a notification that was not delivered.
const NOTIFIES_AGAIN: Duration = Duration::from_secs(300);

/// How long an operator waits before checking whether an order was executed.
const LOOKS_AGAIN: Duration = Duration::from_secs(1);

impl World<'_> {
    pub(super) fn action(&mut self, next_action: &ScenarioAction) {
        match next_action {
            ScenarioAction::Host(who, action) => {
                if let Some(peer) = self.who(*who) {
                    self.host_action(peer, action);
                }
            }
            ScenarioAction::Partition(groups) => self.partition(groups),
            ScenarioAction::Cut(from, to) => {
                if let (Some(from), Some(to)) = (self.who(*from), self.who(*to)) {
                    self.network.cuts.insert((from, to));
                    self.note(from, &format!("can no longer send to {}", self.name(to)));
                }
            }
            ScenarioAction::Heal => {
                self.network.parts = None;
                self.network.cuts.clear();
                self.note_world("the network is whole");
            }
            ScenarioAction::NetworkChange(conditions) => {
                self.network.conditions = *conditions;
                self.note_world(&format!("new network conditions: {conditions:?}"));
            }
            ScenarioAction::Freeze => {
                if self.raft.truth.frozen().is_none() && !self.healed {
                    self.order(Action::Freeze { reason: REASON.to_owned() });
                    self.after(LOOKS_AGAIN, Event::Action(Box::new(ScenarioAction::Freeze)));
                }
            }
            ScenarioAction::Unfreeze => {
                if self.raft.truth.frozen().is_some()
                    || self.raft.truth.whole().expect("not a slice").brake().is_some()
                    || self.raft.truth.cut_off().is_some()
                {
                    self.order(Action::Unfreeze);
                    self.after(LOOKS_AGAIN, Event::Action(Box::new(ScenarioAction::Unfreeze)));
                }
            }
            ScenarioAction::Job(name, every) => self.job(name, *every),
            ScenarioAction::JobCall(name, call) => self.job_calls(name, *call),
            ScenarioAction::Messages(stream, every) => self.messages(stream, *every),
            ScenarioAction::Maintenance(peers, lasts) => {
                let name = Name::parse("work").unwrap_or_else(|_| unreachable!("it is a name"));
                let until = self.scenario.model.epoch.plus(self.time).plus(*lasts);
                let peers = peers.iter().filter_map(|place| self.order.get(*place).copied());
                let (peers, selector) = (peers.collect(), Selector::default());
                let reason = REASON.to_owned();
                self.order(Action::StartMaintenance { name, peers, selector, until, reason });
            }
            ScenarioAction::Apply(source) => self.apply(source),
            ScenarioAction::ChannelDown => self.set_channel(false),
            ScenarioAction::ChannelUp => self.set_channel(true),
            ScenarioAction::Notifier(name, is_up) => {
                self.notifiers_down.retain(|down| down != name);
                self.notifiers_down.extend((!is_up).then(|| name.clone()));
                self.channel_works_at = self.time + NOTIFIES_AGAIN;
            }
        }
    }

    fn host_action(&mut self, peer: PeerId, action: &HostAction) {
        let for_all = matches!(
            action,
            HostAction::Alert(..) | HostAction::Close | HostAction::Run(_) | HostAction::Answer(_)
        );
        if !for_all && !self.hosts.contains_key(&peer) {
            // An agentless host has only surgeons.
            let start = matches!(action, HostAction::Start);
            if start || matches!(action, HostAction::Kill) {
                self.set_surgeons(peer, start);
            }
            return;
        }
        match action {
            HostAction::Alert(labels, fires) => self.alert(peer, labels, *fires),
            HostAction::Close => self.close_everything_about(peer),
            HostAction::Run(runbook) => {
                let (runbook, reason) = (runbook.clone(), REASON.to_owned());
                self.order(Action::RunRunbook { runbook, peer, reason });
            }
            HostAction::Answer(yes) => self.answer_questions_about(peer, *yes),
            HostAction::Tap => self.tap(peer),
            HostAction::ForgeTaps => self.forge_taps(peer),
            HostAction::Break(check, says) => {
                self.break_service((peer, check.clone()), *says);
                self.note(peer, &format!("{check} breaks"));
            }
            HostAction::BadChange(check, change) => {
                self.make_bad_change((peer, check.clone()), change)
            }
            HostAction::SetStatus(check, status) => {
                self.set_status((peer, check.clone()), *status);
                self.note(peer, &format!("the service of {check} is {}", status.as_str()));
            }
            HostAction::Mend(check) => {
                self.broken.remove(&(peer, check.clone()));
                self.note(peer, &format!("{check} works again by itself"));
            }
            HostAction::Flap(check, every) => {
                let is_broken = self.broken.contains_key(&(peer, check.clone()));
                self.host_action(
                    peer,
                    &match is_broken || self.healed {
                        true => HostAction::Mend(check.clone()),
                        false => HostAction::Break(check.clone(), Verdict::Fail),
                    },
                );
                if let Some(who) = self.whom(peer).filter(|_| !self.healed) {
                    let again = ScenarioAction::Host(who, action.clone());
                    self.after(*every, Event::Action(Box::new(again)));
                }
            }
            HostAction::Kill => {
                self.leave_alone(peer);
                self.kill(peer);
            }
            HostAction::Restore => self.restore_copy(peer),
            HostAction::PowerOff => {
                self.leave_alone(peer);
                self.power_off(peer);
            }
            HostAction::Start => {
                self.left_alone.remove(&peer);
                self.start(peer);
            }
            HostAction::Stop => {
                self.leave_alone(peer);
                self.stop(peer);
            }
            HostAction::Pause(lasting) => self.pause(peer, *lasting),
            HostAction::Clock(by, back) => self.move_clock(peer, *by, *back),
            HostAction::Disk(disk) => self.set_disk(peer, *disk),
            HostAction::LoseStore => self.lose_store(peer),
            HostAction::Executor(fails) => {
                if let Some(host) = self.hosts.get_mut(&peer) {
                    host.executor_fails = *fails;
                }
                let what = if *fails { "die half-way" } else { "run to their end" };
                self.tell(&self.name(peer), &format!("its programs {what}"));
            }
            HostAction::Isolate(cut) => self.isolate(peer, *cut),
            HostAction::Forge => self.forge(peer),
        }
    }

    fn set_channel(&mut self, up: bool) {
        if up == self.channel_up {
            return;
        }
        (self.channel_up, self.channel_works_at) = (up, self.time + NOTIFIES_AGAIN);
        let again = if up { "be delivered again" } else { "no longer be delivered" };
        self.tell("", &format!("notifications can {again}"));
    }

    fn move_clock(&mut self, peer: PeerId, by: Duration, back: bool) {
        self.clocks_jumped = true;
        let repairs = !self.executions.is_empty();
        self.saw_if(CoverageGoal::ClockBackInARepair, back && repairs);
        let millis = i64::try_from(by.as_millis()).unwrap_or(i64::MAX);
        if let Some(host) = self.hosts.get_mut(&peer) {
            let jump = if back { -millis } else { millis };
            host.clock_ahead_millis = host.clock_ahead_millis.saturating_add(jump);
        }
        let way = if back { "back" } else { "ahead" };
        self.note(peer, &format!("its wall clock jumps {by:?} {way}"));
    }

    /// Keeps the host in its state when the faults end, because the scenario wants it so. In
    /// scenarios with random faults, all hosts are restored instead.
    fn leave_alone(&mut self, peer: PeerId) {
        if self.scenario.chaos.is_none() {
            self.left_alone.insert(peer);
        }
    }

    pub(super) fn kill(&mut self, peer: PeerId) {
        self.end_process(peer);
        self.end_executions(peer, false);
    }

    /// Replaces the data directory by a copy. The log on the disk stays, because the model of the
    /// Raft group never loses committed entries.
    fn restore_copy(&mut self, peer: PeerId) {
        let Some(host) = self.hosts.get_mut(&peer).filter(|host| host.process.is_some()) else {
            return;
        };
        let (health, logged) = (host.disk.health, host.disk.logged);
        host.disk = host.copy.clone();
        (host.disk.health, host.disk.logged) = (health, logged);
        self.note(peer, "starts with an old copy of its data directory");
        self.kill(peer);
        self.start(peer);
    }

    /// A host has found out that its data is an old copy. It returns as a new member.
    pub(super) fn rejoin(&mut self, daemon: Daemon, newest: u64) {
        if !self.is_up(daemon) {
            return;
        }
        self.kill(daemon.peer);
        if let Some(host) = self.hosts.get_mut(&daemon.peer) {
            (host.disk.starts, host.disk.is_restored) = (newest, true);
        }
        self.start(daemon.peer);
    }

    pub(super) fn power_off(&mut self, peer: PeerId) {
        self.end_process(peer);
        self.end_executions(peer, true);
        self.lose_unsynced(peer);
        if let Some(host) = self.hosts.get_mut(&peer) {
            host.powered = false;
        }
        self.note(peer, "has no power");
    }

    /// A power failure destroys unsynced data: the latest snapshot, and the last log entries if a
    /// majority has them without this host.
    fn lose_unsynced(&mut self, peer: PeerId) {
        if self.scenario.chaos.is_none() || !self.random.percent(UNSYNCED_PERCENT) {
            return;
        }
        let committed = self.raft.committed();
        let voters = self.raft.voters.keys().filter(|voter| **voter != peer);
        let elsewhere = voters.filter(|voter| self.hosts[*voter].disk.logged >= committed).count();
        let spare = elsewhere > self.raft.voters.len() / 2;
        let lost = self.random.below(4);
        self.saw(CoverageGoal::UnsyncedLost);
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        host.disk.ledger = Arc::clone(&host.disk.ledger_before);
        if spare {
            let least = host.disk.ledger.position().index;
            host.disk.logged = host.disk.logged.saturating_sub(lost).max(least);
        }
        self.note(peer, "loses its unsynced data");
    }

    /// A host finds out at its start that its Raft store is damaged, and creates a new one.
    fn lose_store(&mut self, peer: PeerId) {
        self.kill(peer);
        if let Some(host) = self.hosts.get_mut(&peer) {
            host.info.raft_id = RaftId(host.info.raft_id.0.wrapping_add(1));
            host.disk.logged = 0;
        }
        self.note(peer, "loses its Raft store");
        self.start(peer);
    }

    pub(super) fn pause(&mut self, peer: PeerId, lasting: Duration) {
        let Some(host) = self.hosts.get_mut(&peer) else { return };
        if host.process.is_none() || host.paused {
            return;
        }
        host.paused = true;
        let daemon = host.daemon();
        self.note(peer, &format!("is paused for {lasting:?}"));
        self.after(lasting, Event::Resume(daemon));
    }

    /// Resumes an agent. It gets everything that arrived during the pause at once, in order.
    pub(super) fn resume(&mut self, daemon: Daemon) {
        if !self.is_up(daemon) {
            return;
        }
        let Some(host) = self.hosts.get_mut(&daemon.peer) else { return };
        host.paused = false;
        let Some(process) = &mut host.process else { return };
        let inbox = std::mem::take(&mut process.inbox);
        self.note(daemon.peer, "goes on");
        let led = self.hosts[&daemon.peer].process.as_ref().is_some_and(|p| p.raft_status.leads);
        self.saw_if(CoverageGoal::DeposedWhileHalted, led && self.raft.leader != Some(daemon.peer));
        for input in inbox {
            self.give(daemon, input);
        }
        self.give(daemon, Input::Tick);
    }

    fn set_disk(&mut self, peer: PeerId, disk: Disk) {
        if let Some(host) = self.hosts.get_mut(&peer) {
            host.disk.health = disk;
        }
        let what = match disk {
            Disk::Well => "its disk works normally again",
            Disk::Slow => "its disk is slow",
            Disk::Full => "its disk is full",
        };
        self.note(peer, what);
    }

    fn isolate(&mut self, peer: PeerId, cut: bool) {
        let (changed, what) = if cut {
            (self.network.isolated.insert(peer), "is cut off from all other hosts")
        } else {
            (self.network.isolated.remove(&peer), "is reached again")
        };
        if changed {
            self.note(peer, what);
        }
    }

    fn partition(&mut self, groups: &[Vec<usize>]) {
        let mut parts: BTreeMap<PeerId, usize> = BTreeMap::new();
        for (number, peer) in self.order.iter().enumerate() {
            // A host that is in no group is isolated.
            parts.insert(*peer, groups.len() + number);
        }
        for (number, group) in groups.iter().enumerate() {
            for peer in group.iter().filter_map(|place| self.order.get(*place)) {
                parts.insert(*peer, number);
            }
        }
        self.network.parts = Some(parts);
        let name = |place: &usize| self.order.get(*place).map(|peer| self.name(*peer));
        let side = |group: &Vec<usize>| group.iter().filter_map(name).collect::<Vec<_>>().join(" ");
        let sides: Vec<String> = groups.iter().map(side).collect();
        self.note_world(&format!("the network is partitioned: {}", sides.join(" | ")));
    }

    /// Sends an operator's order to the leader.
    fn order(&mut self, action: Action) {
        self.nonce += 1;
        self.tell("", &format!("an operator's order: {action:?}"));
        let order = bootstrap::order(self.mesh_id(), self.nonce, action);
        self.submit(Record::Ordered { order });
    }

    fn mesh_id(&self) -> [u8; 32] {
        self.raft.truth.mesh().map_or([0; 32], |mesh| mesh.id)
    }

    fn next_revision(&self, source: Source) -> Bundle {
        self.raft.truth.documents().next_bundle(self.mesh_id(), vec![source])
    }

    /// Sends an operator's next revision of documents to the leader.
    fn apply(&mut self, source: &Source) {
        let bundle = self.next_revision(source.clone()).sign(&bootstrap::operator());
        if !self.submit(Record::DocumentsApplied { bundle }) {
            // There is no leader with a majority, so the operator tries again later.
            self.after(LOOKS_AGAIN, Event::Action(Box::new(ScenarioAction::Apply(source.clone()))));
        }
    }

    fn close_everything_about(&mut self, peer: PeerId) {
        let open: Vec<_> = self.raft.truth.open_incidents().collect();
        let ids: Vec<_> = open.iter().filter(|open| open.peer == peer).map(|i| i.id).collect();
        for incident in ids {
            self.order(Action::Close { incident, reason: REASON.to_owned() });
        }
    }

    fn answer_questions_about(&mut self, peer: PeerId, yes: bool) {
        let waits = |incident: &&Incident| {
            incident.peer == peer && matches!(incident.held, Some(Refusal::AwaitingApproval { .. }))
        };
        let open = self.raft.truth.open_incidents().filter(waits);
        let ids: Vec<_> = open.map(|incident| incident.id).collect();
        for incident in ids {
            let (reason, ledger) = (REASON.to_owned(), &self.raft.truth);
            if let Some(shared) = ledger.undo_up_to(incident, ledger.last_at()).filter(|_| yes) {
                let hosts =
                    Vec::from_iter(shared.incidents().map(|it| ledger.roster().name(it.peer)));
                self.tell("", &format!("an operator approves the undo for {}", hosts.join(", ")));
            }
            self.order(match yes {
                true => self.approval_of_undo(incident).unwrap_or(Action::Approve { incident }),
                false => Action::Deny { incident, reason },
            });
        }
    }

    /// A host writes its own runbook to the log: once signed with its own key, and once with an
    /// operator's signature copied from other documents.
    fn forge(&mut self, peer: PeerId) {
        let text = "[[check]]\nname = \"forged\"\nevery = \"1s\"\ncommand = [\"/bin/false\"]\n\
                    [[runbook]]\nname = \"forged\"\non = { check = \"forged\" }\n\
                    [[runbook.step]]\nname = \"forged\"\nrun = \"forged\"\n";
        let source = Source { file: "forged.toml".to_owned(), text: text.to_owned() };
        let own = self.next_revision(source).sign(&self.hosts[&peer].key);
        let mut borrowed = own.clone();
        let signed = self.raft.truth.documents().revisions().last();
        borrowed.signatures = signed.map_or_else(Vec::new, |r| r.bundle.signatures.clone());
        let Some(leader) = self.raft.leader else { return };
        let daemon = self.hosts[&peer].daemon();
        let at = self.hosts[&peer].wall(self.time);
        for bundle in [own, borrowed] {
            let record = Record::DocumentsApplied { bundle };
            let entry = Box::new(Entry { at, by: peer, term: self.raft.term, record });
            let (from, by, forwarding) = (Some(daemon), peer, PendingFact::Leave);
            self.after(
                Duration::from_millis(1),
                Event::ForwardArrives { from, by, to: leader, forwarding, entry },
            );
        }
        self.note(peer, "forges documents");
    }

    fn mend_host(&mut self, peer: PeerId) {
        if self.hosts[&peer].disk.health != Disk::Well {
            self.set_disk(peer, Disk::Well);
        }
        if self.hosts[&peer].executor_fails {
            self.host_action(peer, &HostAction::Executor(false));
        }
        self.isolate(peer, false);
    }

    /// Ends all faults. From now on, the mesh must finish its repairs.
    pub(super) fn heal_all(&mut self) {
        self.healed = true;
        self.note_world("all faults end");
        self.action(&ScenarioAction::Heal);
        for peer in self.order.clone() {
            self.mend_host(peer);
        }
        self.network.conditions = self.scenario.conditions;
        self.set_channel(true);
        self.planned_interrupts.clear();
        if self.scenario.chaos.is_some() {
            self.action(&ScenarioAction::Unfreeze);
        }
        for peer in self.order.clone() {
            let host = &self.hosts[&peer];
            if host.paused {
                self.resume(host.daemon());
            } else if host.process.is_none() && !self.left_alone.contains(&peer) {
                self.start(peer);
            }
        }
    }
}
