//! The next step: one question, one command, or that nothing can be done from here.

use crate::{
    Cause, Story,
    attempts::StepName,
    remedy::Remedy,
    words::{capitalized, is_plain, listed, sentences, short_name},
};
use protocol_types::{
    shared_change::EditId,
    time::{Timestamp, format_span},
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Next {
    /// It is over, or its cause says what to do.
    #[default]
    Nothing,
    Question(Box<Question>),
    Continues(StepName),
    /// With the rule, and the way out.
    OnHold(String),
    Stopped(String),
    RolloutStopped(String),
    EndedHalfWay,
    StartIsRetried,
    /// Hearten does no more.
    Person(Advice),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    /// The place of the step, and the end of the request. `None` if it was answered meanwhile.
    pub request: Option<(u32, Timestamp)>,
    pub step: StepName,
    /// Whether it undoes a change, whatever its name is.
    pub is_undo: bool,
    /// The service that it would start or restart. It can be empty.
    pub service: String,
    /// Whether that is another one than the failing service.
    pub is_for_backend: bool,
    /// The file from before the boot that it would move aside.
    pub leftover: Option<String>,
    /// Why Hearten has not done it unasked.
    pub reason: Option<String>,
    /// The digest of the change. It is empty until the host has said what it would undo.
    pub change: String,
    pub shared: Option<SharedQuestion>,
    /// The incidents of the same message that need their own approvals.
    pub others: Vec<String>,
    pub standing_approval: Option<StandingApprovalNote>,
}

/// One approval undoes this change on these hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedQuestion {
    pub edit: EditId,
    pub hosts: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum StandingApprovalNote {
    /// The same repair has cured the last outage.
    WouldSpare,
    Suspended(String),
    RunsAfter(Duration),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Advice {
    NoRepair,
    NoStepLeft,
    Unclear,
    Service(String),
    Job(String),
    FreeSpace,
    Machine,
    Agent,
    ShutDown,
    ShortGaps,
    SilentHost,
    /// With the name of the ladder.
    Ladder(String),
    /// Neighbors wait this long. Without a time, they wait for a person.
    Storm(Option<Duration>),
    Promote,
    CheckDisk,
    Notifier(String),
    /// With the name of the program whose manager doesn't run.
    Manager(String),
    /// With the name of a check that no runbook covers.
    Check(String),
    Flood,
}

impl Advice {
    fn sentence(&self) -> String {
        match self {
            Self::Service(name) if is_plain(name) => {
                return format!("For its state and its log: `hearten status {name}`");
            }
            Self::Check(name) if is_plain(name) => {
                return format!("Hearten has no repair for this. For its results: `hearten check show {name}`");
            }
            Self::Job(name) if is_plain(name) => {
                return format!("For its last runs: `hearten job show {name}`");
            }
            Self::Manager(name)
                if is_plain(name) && let ["systemd", user, _] = Vec::from_iter(name.split('/'))[..] =>
            {
                return format!("To see why, run `systemctl status user@$(id -u {user})` there");
            }
            Self::Ladder(name) => {
                return format!("Ladder \"{name}\" waits for a person because of an earlier failure");
            }
            Self::Storm(Some(calm)) => {
                return format!(
                    "Neighbors do not act on these hosts until no other host has fallen silent for {}; `hearten unfreeze` lets them act at once",
                    format_span(*calm)
                );
            }
            Self::Notifier(name) => return format!("To try it: `hearten notifier test {name}`"),
            Self::NoRepair | Self::Service(_) | Self::Job(_) | Self::Check(_) => "Hearten has no repair for this",
            Self::Manager(_) => "Start that manager, because Hearten can't",
            Self::NoStepLeft => "No step is left",
            Self::Unclear => "Nothing is repaired without a clear result",
            Self::FreeSpace => "Free some space there, because Hearten deletes no data",
            Self::Flood => "No restart helps: limit that traffic in front of the host, or add capacity",
            Self::Machine => "Nothing can be done from here: check its power and its network",
            Self::Agent => "Run `systemctl status hearten` there",
            Self::ShutDown => "Hearten does not start a host that was shut down",
            Self::ShortGaps => {
                "It was silent for a moment several times within an hour: look at its network and its load"
            }
            Self::SilentHost => "Its host is silent",
            Self::Storm(None) => {
                "If a whole site or zone is unreachable, only its line may be broken, so neighbors wait for you. `hearten unfreeze` lets them act"
            }
            Self::Promote => "Let another host vote: `hearten host promote NAME`",
            Self::CheckDisk => "Check its disk, then close the incident",
        }
        .to_owned()
    }
}

impl Story {
    /// The question, without the command that answers it.
    pub fn question(&self) -> Option<String> {
        self.question_after(None)
    }

    /// `shown` is the change that the cause has named.
    fn question_after(&self, shown: Option<&str>) -> Option<String> {
        let Next::Question(question) = &self.next else { return None };
        let service =
            Some(short_name(&question.service)).filter(|it| !it.is_empty()).unwrap_or("it");
        let is_down =
            |it: &Cause| matches!(it, Cause::Down { service, .. } if *service == question.service);
        let action = match (&question.step, &self.findings.remedy) {
            (_, Some(Remedy::Undo(offer))) if question.is_undo => match &offer.only {
                Some(only) if shown == Some(only) => "undo that change".to_owned(),
                Some(_) | None => offer.action.clone(),
            },
            (StepName::Cleanup | StepName::Block, Some(Remedy::Relief(offer))) => {
                offer.action.clone()
            }
            (StepName::Cleanup, _) => "remove logs or images".to_owned(),
            (StepName::Block, _) => "block the flood".to_owned(),
            (StepName::Undo, _) => "undo the change".to_owned(),
            (StepName::Start, _) => format!("start {service}"),
            (StepName::Restart, _) if self.findings.causes.iter().any(is_down) => {
                format!("start {service}")
            }
            (StepName::Restart, _) => format!("restart {service}"),
            (own, _) if question.is_for_backend => format!("run {own} for {service}"),
            (own, _) => format!("run {own}"),
        };
        let first = question.leftover.as_ref().map(|it| format!("move {it} aside, and "));
        let hosts = question.shared().map(|it| format!(" on {}", listed(&it.hosts)));
        let [first, hosts] = [first, hosts].map(Option::unwrap_or_default);
        Some(capitalized(&format!("{first}{action}{hosts}?")))
    }

    pub(crate) fn next_line(&self, shown: Option<&str>) -> String {
        let step = match &self.findings.remedy {
            Some(Remedy::Manual { step, .. }) => step.as_ref(),
            Some(Remedy::Undo(_) | Remedy::Relief(_)) | None => None,
        };
        let manual = step.and_then(|it| it.sentence(&self.effect.host));
        sentences([match &self.next {
            Next::Nothing => String::new(),
            Next::Question(question) => {
                let text = self.question_after(shown).unwrap_or_default();
                let asked = format!("{text} {}", question.command(self));
                // A start doesn't cure a bad release, so its way back must not get lost.
                let has_command =
                    matches!(step, Some(crate::ManualStep::GoBack(_))) && !question.is_undo;
                let way_back = manual.filter(|_| has_command).map(|it| sentences([it]));
                return Vec::from_iter([asked].into_iter().chain(way_back)).join(" ");
            }
            Next::Continues(step) => format!("Next: {step}"),
            Next::OnHold(reason) => format!("The repair is on hold: {reason}"),
            Next::Stopped(reason) => format!("The repair has stopped: {reason}"),
            Next::RolloutStopped(reason) => format!("The rollout has stopped: {reason}"),
            Next::EndedHalfWay => "The sequence has ended half-way".to_owned(),
            Next::StartIsRetried => {
                "The start is tried again for six hours, unless you stop the service".to_owned()
            }
            Next::Person(advice) => manual.unwrap_or_else(|| advice.sentence()),
        }])
    }

    /// What an approval would bring back, open or lose.
    pub fn risks(&self) -> Vec<String> {
        let Next::Question(question) = &self.next else { return Vec::new() };
        let reason = question.reason.iter().map(|it| format!("Hearten asks first, because {it}"));
        let of_offer = match &self.findings.remedy {
            Some(Remedy::Relief(offer)) => [&offer.risks[..], &offer.effects].concat(),
            _ if !question.is_undo => Vec::new(),
            Some(Remedy::Undo(offer)) => [&offer.risks[..], &offer.effects].concat(),
            Some(Remedy::Manual { .. }) | None => {
                let hints = self.findings.causes.iter().filter(|it| matches!(it, Cause::Hint(_)));
                hints.map(Cause::to_string).collect()
            }
        };
        reason.chain(of_offer).collect()
    }
}

impl Question {
    /// Whether its approval must name what the host has offered.
    pub const fn names_offer(&self) -> bool {
        self.is_undo || matches!(self.step, StepName::Cleanup | StepName::Block)
    }

    /// What `hearten approve --change` must name. `None` if the host has not said what it would undo.
    pub fn change_to_approve(&self) -> Option<String> {
        let own = Some(self.change.clone()).filter(|it| !it.is_empty());
        self.shared().map(|it| it.edit.to_string()).or(own)
    }

    /// Whether its approval also covers the other hosts of its message.
    pub fn is_shared(&self) -> bool {
        self.shared().is_some()
    }

    fn shared(&self) -> Option<&SharedQuestion> {
        self.shared.as_ref().filter(|_| !self.change.is_empty())
    }

    fn command(&self, story: &Story) -> String {
        let id = story.incident;
        match self.change_to_approve() {
            _ if !self.names_offer() => format!("`hearten approve {id}`"),
            Some(change) => format!("`hearten approve {id} --change {change}`"),
            None => format!("See `hearten incident explain {id}`."),
        }
    }

    pub(crate) fn remarks(&self) -> impl Iterator<Item = String> {
        let others = match (self.shared(), &self.others[..]) {
            (Some(_), _) => {
                Some("It goes to one host first, and stops if it doesn't help".to_owned())
            }
            (None, []) => None,
            (None, all) => Some(format!("The others need their own approvals: {}", listed(all))),
        };
        others.into_iter().chain(self.standing_approval.as_ref().map(|note| match note {
            StandingApprovalNote::WouldSpare => "Add `--always` to approve it for good".to_owned(),
            StandingApprovalNote::Suspended(why) => format!("Its standing approval {why}"),
            StandingApprovalNote::RunsAfter(wait) => {
                format!("Without an answer, it runs after {}", format_span(*wait))
            }
        }))
    }
}
