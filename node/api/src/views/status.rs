//! The data of `hearten status`: the headline and the hosts.

use super::{MaintenanceRow, PeerRow, PeerState, peer::Health};
use crate::views::envelope::SCHEMA;
use protocol::{
    agent::{Agent, alarms::state::Alarm},
    document::Bounds,
    ledger::Ledger,
    text::counted,
    types::{incident_state::IncidentState, refusal::Refusal, time::Timestamp},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What `hearten status` and `hearten apply` say if there is no notifier.
pub(super) const NO_NOTIFIER: &str =
    "no notifier is configured: no one is notified of problems that remain";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FrozenView {
    #[schemars(with = "super::envelope::Time")]
    pub since: Timestamp,
    pub reason: String,
}

/// The storm brake: while it is on, neighbors don't act on silent hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BrakeView {
    #[schemars(with = "super::envelope::Time")]
    pub since: Timestamp,
    /// When the brake is released, unless another host falls silent.
    #[schemars(with = "super::envelope::Time")]
    pub until: Timestamp,
    pub silent: u32,
    /// The incident about the storm, once it is open.
    pub incident: Option<String>,
}

impl BrakeView {
    fn of(ledger: &Ledger) -> Option<Self> {
        let brake = ledger.whole()?.brake()?;
        let Refusal::StormBrake { since, silent, until } = ledger.braking(brake) else {
            return None;
        };
        let incident = brake.incident.map(|incident| incident.to_string());
        Some(Self { since, until, silent, incident })
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IncidentCounts {
    /// Incidents that are not over.
    pub open: usize,
    /// Open incidents that wait for a limit or a person.
    pub waiting: usize,
    /// Open incidents that were handed over to a person.
    pub handed_over: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StatusView {
    pub schema: u32,
    /// Empty before the mesh is created.
    pub mesh: String,
    #[serde(rename = "self")]
    pub own: String,
    pub leader: Option<String>,
    /// `initial`, or the ID that the last `hearten recover` has chosen.
    pub epoch: String,
    pub term: u64,
    /// Whether there is a leader with a majority, as far as this host knows.
    pub quorum: bool,
    pub revision: u64,
    /// If not empty, only these hosts have the newest revision.
    pub canary: Vec<String>,
    /// How many changes wait for `hearten review`.
    pub proposals: usize,
    /// The format of messages and stored data. It rises when all hosts support a newer one.
    pub format: u32,
    /// Only set while the mesh is frozen.
    pub frozen: Option<FrozenView>,
    pub maintenances: Vec<MaintenanceRow>,
    /// Only set while the storm brake is on.
    pub brake: Option<BrakeView>,
    /// Why the external dead-man's switch doesn't accept the leader's check-ins.
    pub check_in_problem: Option<String>,
    /// Why the HTTP server of this host isn't running, if it should be.
    pub http_problem: Option<String>,
    /// A conflict in the audit log of this host, or why it cannot be written.
    pub audit_problem: Option<String>,
    /// The messages of active alarms on this host: `two-epochs`, `data-lost`, `backup-fails`,
    /// `audit-conflict`, `cloned`, `stream-stuck`, `ledger-large` or `old-hosts`.
    pub alarms: BTreeMap<String, String>,
    /// Only set if there is no notifier.
    pub notifier_problem: Option<String>,
    /// The limits for repairs in the whole mesh, in words.
    pub limits: String,
    /// Incidents with failed notifications, and the reasons.
    pub failed_notifications: Vec<String>,
    /// Full disks, wrong clocks and other problems of agents, with the names of the hosts. Also what the mesh no
    /// longer survives.
    pub host_problems: Vec<String>,
    pub hosts: Vec<PeerRow>,
    pub incidents: IncidentCounts,
}

impl StatusView {
    /// The state of the mesh, as this host knows it. `at` is a time of the log.
    pub fn of(agent: &Agent, at: Timestamp) -> Self {
        let (ledger, raft_status) = (agent.ledger(), agent.raft_status());
        let epoch = ledger.mesh().map(|mesh| mesh.trust.newest().epoch.id);
        let alarms = agent.context().alarms().iter();
        let count =
            |state: IncidentState| ledger.open_incidents().filter(|i| i.state == state).count();
        Self {
            schema: SCHEMA,
            mesh: ledger.mesh().map_or_else(String::new, |mesh| mesh.name().to_string()),
            own: agent.info().name.to_string(),
            leader: agent.context().led_by().map(|leader| ledger.roster().name(leader)),
            // After a start, the log is available before Raft reports its term.
            term: raft_status.term.max(ledger.position().term),
            quorum: agent.context().has_quorum(),
            revision: ledger.documents().revision(),
            canary: ledger
                .documents()
                .canary()
                .iter()
                .flat_map(|one| &one.hosts)
                .map(ToString::to_string)
                .collect(),
            proposals: ledger
                .whole()
                .into_iter()
                .flat_map(|whole| whole.proposals())
                .filter(|open| ledger.check_open(open, at).is_ok())
                .count(),
            format: ledger.format().0,
            frozen: ledger
                .frozen()
                .map(|freeze| FrozenView { since: freeze.since, reason: freeze.reason.clone() }),
            maintenances: MaintenanceRow::all(agent, at)
                .into_iter()
                .filter(|maintenance| maintenance.until.is_some())
                .collect(),
            brake: BrakeView::of(ledger),
            check_in_problem: agent.context().check_in_problem().map(str::to_owned),
            epoch: epoch.unwrap_or_default().to_string(),
            alarms: alarms.map(|(alarm, text)| (alarm.as_str().to_owned(), text.clone())).collect(),
            http_problem: None,
            audit_problem: None,
            notifier_problem: (!ledger.documents().has_notifiers()).then(|| NO_NOTIFIER.to_owned()),
            limits: limits(ledger),
            failed_notifications: ledger
                .open_incidents()
                .filter_map(|incident| {
                    Some(format!("{}: {}", incident.id, agent.context().undelivered(incident)?))
                })
                .collect(),
            host_problems: host_problems(agent)
                .into_iter()
                .chain(agent.context().weaknesses(at).iter().map(ToString::to_string))
                .collect(),
            hosts: PeerRow::all(agent),
            incidents: IncidentCounts {
                open: ledger.open_incidents().count(),
                waiting: count(IncidentState::Waiting),
                handed_over: count(IncidentState::HandedOver),
            },
        }
    }

    pub fn headline(&self) -> String {
        let leader = match &self.leader {
            Some(leader) if self.quorum => format!("leader {leader} (term {})", self.term),
            Some(leader) => format!("NO QUORUM, last leader {leader} (term {})", self.term),
            None => format!("NO QUORUM, no leader (term {})", self.term),
        };
        let up = self.hosts.iter().filter(|peer| peer.state == PeerState::Up).count();
        let open = match self.incidents.open {
            1 => "1 open incident".to_owned(),
            open => format!("{open} open incidents"),
        };
        let mut parts = vec![
            // "mesh" is also the default name.
            if self.mesh == "mesh" { "mesh".to_owned() } else { format!("mesh {}", self.mesh) },
            leader,
            format!("{}, {up} up", counted(self.hosts.len(), "host")),
            format!("revision {}", self.revision),
            open,
        ];
        if let Some(frozen) = &self.frozen {
            parts.push(format!("FROZEN since {}: {}", frozen.since, frozen.reason));
        }
        if let Some(BrakeView { since, until, silent, .. }) = &self.brake {
            parts.push(format!(
                "STORM BRAKE since {since}: {silent} hosts silent, no neighbor acts before {until}"
            ));
        }
        parts.extend(self.concerns().into_iter().map(|it| it.headline));
        parts.join(" · ")
    }

    /// The exit code of a monitoring plugin: 0 (ok), 1 (warning) or 2 (critical).
    pub fn plugin_code(&self) -> u8 {
        let any_state = |state: PeerState| self.hosts.iter().any(|peer| peer.state == state);
        let any_health = |health: Health| self.hosts.iter().any(|peer| peer.health == health);
        let broken = !self.quorum
            || self.alarms.contains_key(Alarm::TwoEpochs.as_str())
            || any_state(PeerState::AgentDown)
            || any_state(PeerState::Unreachable)
            || any_health(Health::Failing)
            || self.incidents.waiting + self.incidents.handed_over > 0;
        let worth_a_look = self.frozen.is_some()
            || self.brake.is_some()
            || !self.concerns().is_empty()
            || self.incidents.open > 0
            || any_state(PeerState::Suspect)
            || any_health(Health::Warning);
        if broken { 2 } else { u8::from(worth_a_look) }
    }
}

fn host_problems(agent: &Agent) -> Vec<String> {
    let mut found = Vec::new();
    for (peer, member) in agent.ledger().roster().running() {
        for problem in agent.view().report(peer).into_iter().flat_map(|report| report.problems()) {
            // The text comes from another host, and ends up in a terminal.
            let text: String = problem.chars().filter(|c| !c.is_control()).take(300).collect();
            found.push(format!("{}: {text}", member.info().name));
        }
    }
    found
}

fn limits(ledger: &Ledger) -> String {
    let limits = ledger.documents().limits();
    let is_default = limits.mesh == Bounds::DEFAULT;
    let source = if is_default { " (default)" } else { "" };
    let labels: Vec<&str> = limits.per_label.keys().map(String::as_str).collect();
    let more = match labels.as_slice() {
        [] => String::new(),
        labels => format!("; more limits per {}", labels.join(", ")),
    };
    if !ledger.format().is_outdated() && !ledger.documents().has_limits() {
        return "one host or 10 % at once, one at a time below 51 % healthy (default)".to_owned();
    }
    format!("{}{source}{more}", limits.mesh)
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Role, members, test_fixtures::Sample},
        *,
    };
    use serde_json::{Value, json};

    fn status(sample: &Sample) -> StatusView {
        StatusView::of(&sample.agent, sample.now().wall)
    }

    fn host(sample: &Sample, name: &str) -> Option<PeerRow> {
        status(sample).hosts.into_iter().find(|row| row.name == name)
    }

    #[test]
    fn status_json_has_the_expected_fields() {
        let status = status(&Sample::with_failing_check());
        assert_eq!(
            status.headline(),
            "mesh prod · leader db-1 (term 1) · 3 hosts, 2 up · revision 1 · 1 open incident"
        );
        assert_eq!(status.plugin_code(), 2);
        let json = serde_json::to_value(&status).unwrap();
        assert_eq!((&json["schema"], &json["self"]), (&json!(1), &json!("db-1")));
        assert_eq!(json["frozen"], json!(null));
        assert_eq!(json["incidents"], json!({ "open": 1, "waiting": 0, "handed_over": 0 }));
        let hosts = json["hosts"].as_array().unwrap().iter();
        let states: Vec<Value> = hosts
            .map(|host| ["name", "state", "role", "health"].map(|key| host[key].clone()).into())
            .collect();
        assert_eq!(
            states,
            [
                json!(["db-1", "up", "leader", "unknown"]),
                json!(["web-1", "up", "voter", "failing"]),
                json!(["web-2", "suspect", "member", "unknown"]),
            ]
        );
        assert_eq!(json["hosts"][1]["labels"], json!({ "role": "web", "zone": "a" }));
        assert_eq!(json["hosts"][1]["address"], "10.0.0.2:4327");
        let back: StatusView = serde_json::from_value(json).unwrap();
        assert_eq!(back, status);
    }

    #[test]
    fn host_is_shown_as_invited_then_stopped_and_not_after_its_removal() {
        let mut sample = Sample::quiet();
        sample.join(4, "web-3");
        assert_eq!(host(&sample, "web-3").unwrap().state, PeerState::Invited);
        sample.stop("web-3");
        assert_eq!(host(&sample, "web-3").unwrap().state, PeerState::Stopped);
        sample.remove("web-3");
        assert_eq!(host(&sample, "web-3"), None);
    }

    #[test]
    fn active_maintenance_is_shown_with_the_hosts_it_covers() {
        let mut sample = Sample::quiet();
        assert!(status(&sample).maintenances.is_empty());
        sample.maintain("kernel", "web");
        let status = status(&sample);
        let reported = &status.maintenances[0];
        assert_eq!((reported.name.as_str(), reported.hosts), ("kernel", 2));
        assert_eq!(
            (reported.covers.as_str(), reported.reason.as_str()),
            ("web-1, web-2", "new kernel")
        );
        let until = reported.until.unwrap();
        assert!(StatusView::of(&sample.agent, until).maintenances.is_empty(), "it is over");
    }

    #[test]
    fn maintenance_holds_back_and_mutes_its_hosts_and_a_freeze_only_holds_back() {
        let mut sample = Sample::quiet();
        let web = sample.agent.ledger().roster().by_name("web-1").unwrap().0;
        let state = |sample: &Sample| {
            let (ledger, at) = (sample.agent.ledger(), sample.now().wall);
            let own = sample.agent.hold_backs(sample.now()).len();
            (own, ledger.hold_backs(web, at).count(), ledger.is_muted(web, at))
        };
        sample.freeze("storm");
        assert_eq!(state(&sample), (1, 1, false));
        sample.maintain("kernel", "web");
        assert_eq!(state(&sample), (1, 2, true));
        sample.maintain("disk", "db");
        assert_eq!(state(&sample).0, 2);
    }

    #[test]
    fn each_concern_has_a_command_and_a_place_in_the_headline() {
        let mut status = status(&Sample::quiet());
        status.hosts.clear();
        assert_eq!((status.concerns(), status.plugin_code()), (Vec::new(), 0));
        status.alarms.insert(Alarm::BackupFails.as_str().to_owned(), "no room".to_owned());
        status.host_problems.push("web-1: its clock is wrong".to_owned());
        let commands = Vec::from_iter(status.concerns().into_iter().map(|it| it.command));
        assert_eq!(commands, ["hearten help backup", "hearten doctor"]);
        assert!(status.headline().ends_with("ALARM: no room · web-1: its clock is wrong"));
        assert_eq!(status.plugin_code(), 1);
    }

    #[test]
    fn host_is_up_since_its_start_or_its_last_return() {
        let mut sample = Sample::quiet();
        let since = |sample: &Sample| host(sample, "web-1").unwrap().since;
        let started = sample.agent.ledger().roster().by_name("web-1").unwrap().1.since;
        assert_eq!(since(&sample), started);
        sample.hear(2, false);
        sample.hear(2, true);
        assert!(since(&sample) > started, "it was missed and is back");
    }

    #[test]
    fn headline_shows_the_reason_for_the_first_freeze() {
        let mut sample = Sample::quiet();
        assert_eq!(status(&sample).plugin_code(), 1, "web-2 was never heard of");
        sample.freeze("storm");
        let first = status(&sample);
        assert!(first.headline().ends_with(": storm"), "{}", first.headline());
        sample.freeze("another reason");
        assert_eq!(status(&sample).frozen, first.frozen);
    }

    #[test]
    fn headline_shows_storm_brake_and_failed_check_ins_and_notifications() {
        let mut sample = Sample::quiet();
        sample.storm();
        let status = status(&sample);
        let headline = status.headline();
        assert!(headline.contains("STORM BRAKE since"), "{headline}");
        assert!(headline.contains(": 2 hosts silent, no neighbor acts before"), "{headline}");
        let brake = status.brake.clone().unwrap();
        assert!(brake.incident.is_some() && brake.until > brake.since);
        assert_eq!(status.plugin_code(), 2, "a person has to look");
        let check_in_problem = Some("3 calls failed since yesterday: refused".to_owned());
        let failed_notifications = vec!["INC-7: notifier \"ops\": refused".to_owned()];
        let headline = StatusView { check_in_problem, failed_notifications, ..status }.headline();
        let end = "CHECK-IN FAILS: 3 calls failed since yesterday: refused · INC-7: notifier \"ops\": refused";
        assert!(headline.ends_with(end), "{headline}");
    }

    #[test]
    fn stopped_or_silent_host_is_not_shown_as_leader() {
        let reported = |sample: &Sample| {
            let status = status(sample);
            let leads = status.hosts.iter().any(|peer| peer.role == Role::Leader);
            let group = members(&sample.agent);
            assert_eq!(group["leader"], json!(status.leader));
            let mut rows = group["members"].as_array().unwrap().iter();
            let member = rows.any(|member| member["role"] == "leader");
            assert_eq!((leads, member), (status.leader.is_some(), status.leader.is_some()));
            (status.leader, status.quorum)
        };
        let mut sample = Sample::quiet();
        sample.stand(Some(2));
        assert_eq!(reported(&sample), (Some("web-1".to_owned()), true));
        sample.hear(2, false);
        assert_eq!(reported(&sample), (None, false), "gossip does not hear it");
        sample.hear(2, true);
        assert_eq!(reported(&sample), (Some("web-1".to_owned()), true));
        sample.stop("web-1");
        assert_eq!(reported(&sample), (None, false), "it was stopped");
        let status = status(&sample);
        assert!(status.headline().contains("no leader") && status.plugin_code() == 2);
    }

    #[test]
    fn limits_are_shown_in_words() {
        let default = "one host or 10 % at once, at least 51 % healthy (default)";
        assert_eq!(limits(&Ledger::default()), default);
        assert_eq!(status(&Sample::quiet()).limits, "2 repairs at once");
    }

    #[test]
    fn leader_has_no_quorum_when_half_of_the_voters_are_silent() {
        let mut sample = Sample::quiet();
        sample.vote(&[2, 3], Some(2));
        assert!(status(&sample).quorum, "nothing is known of web-2");
        sample.hear(3, false);
        let status = status(&sample);
        assert_eq!((status.leader.as_deref(), status.quorum), (Some("web-1"), false));
        assert!(status.headline().contains("NO QUORUM, last leader web-1 (term 1)"));
    }
}
