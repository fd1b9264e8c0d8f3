//! The facts about an incident that notifications contain, and the templates of operators.

use crate::{
    agent::{Notification, context::AgentContext},
    document::{
        Notifier, Severity, Template,
        template::{ALERT, Facts, JOB, LABEL, MESH_ID, PROBLEM, STORY, USUAL_TEXT, USUAL_TITLE},
    },
    ledger::incident::{Incident, Notice, NotificationKind, Subject},
    story::Lines,
    types::{
        id::{IncidentId, Name},
        outcome::Outcome,
        text_order::in_order,
        time::{Timestamp, format_span},
    },
};
use std::time::Duration;

/// The maximum number of attempts that a notification lists.
const RAN_MAX: usize = 5;

/// The number in notifications that belong to no incident. No incident has it.
pub(in crate::agent) const NO_INCIDENT: IncidentId = IncidentId(0);

/// The content of a notification that belongs to no incident.
#[derive(Debug, Clone)]
pub(in crate::agent) struct Content {
    /// Differs for each notification, so that the receiver does not take it for a duplicate.
    pub(in crate::agent) number: u32,
    pub(in crate::agent) news: NotificationKind,
    /// What it is about, instead of a check.
    pub(in crate::agent) about: &'static str,
    /// Identifies the problem in this mesh. Its end has the same value.
    pub(in crate::agent) problem: String,
    pub(in crate::agent) title: String,
    pub(in crate::agent) text: String,
    /// The parts of the text, if it tells of one problem.
    pub(in crate::agent) lines: Option<Lines>,
    /// The command that shows more.
    pub(in crate::agent) explain: String,
}

/// The lines of a story that are not empty, as facts.
pub(super) fn parts_of(lines: &Lines) -> impl Iterator<Item = (String, String)> {
    let parts = lines.parts().into_iter().filter(|(_, line)| !line.is_empty());
    parts.map(|(name, line)| (format!("{STORY}{name}"), line.to_owned()))
}

impl AgentContext {
    /// Creates a notification that belongs to no incident, but to this host.
    pub(in crate::agent) fn message_without_incident(
        &self,
        notifier: &Notifier,
        content: Content,
        at: Timestamp,
    ) -> Option<Notification> {
        self.message_of_severity(notifier, content, Severity::Critical, at)
    }

    pub(in crate::agent) fn message_of_severity(
        &self,
        notifier: &Notifier,
        content: Content,
        severity: Severity,
        at: Timestamp,
    ) -> Option<Notification> {
        let mesh = self.ledger.mesh()?.name().clone();
        let Content { number, news, about, problem, title, text, lines, explain } = content;
        let (host, seconds) = (self.info.name.to_string(), at.millis() / 1_000);
        let (verdict, state) = if news.is_call() { ("fail", "CRITICAL") } else { ("pass", "OK") };
        let mut facts: Facts = [
            ("mesh", mesh.to_string()),
            ("incident", NO_INCIDENT.to_string()),
            ("key", format!("{mesh}/{NO_INCIDENT}/{number}")),
            ("event", news.as_str().to_owned()),
            ("host", host.clone()),
            ("address", self.info.address.ip().to_string()),
            ("check", about.to_owned()),
            ("verdict", verdict.to_owned()),
            ("severity", severity.as_str().to_owned()),
            ("why", title.clone()),
            ("attempts", "0".to_owned()),
            ("explain", explain),
            ("jobid", about.to_owned()),
            ("notify", notifier.name.to_string()),
            ("last", at.to_string()),
            ("since", "0s".to_owned()),
            ("began", seconds.to_string()),
            ("state", state.to_owned()),
            ("checkins", "0".to_owned()),
            ("srv", host.clone()),
            (MESH_ID, self.mesh_id()),
            (PROBLEM, format!("{mesh}/{}/{problem}", self.mesh_id())),
        ]
        .map(|(fact, value)| (fact.to_owned(), value))
        .into();
        let labels = self.labels().into_iter();
        facts.extend(labels.map(|(label, value)| (format!("{LABEL}{label}"), value)));
        facts.extend(lines.iter().flat_map(parts_of));
        let (title, text) = fill_templates(notifier, &mut facts, title, text);
        Some(Notification {
            incident: NO_INCIDENT,
            notice: number,
            news,
            notifier: notifier.name.clone(),
            mesh,
            peer: host,
            runbook: None,
            title,
            text,
            story: None,
            facts,
            others: Vec::new(),
            job_addresses: String::new(),
        })
    }

    /// Tells apart two meshes with the same name.
    fn mesh_id(&self) -> String {
        let id = self.ledger.mesh().map(|mesh| mesh.id).unwrap_or_default();
        data_encoding::HEXLOWER.encode(&id[..4])
    }

    /// Lists the latest attempts of an incident, the newest last.
    fn ran(&self, incident: &Incident) -> String {
        let latest = incident.attempts.len().saturating_sub(RAN_MAX);
        let ran = incident.attempts.iter().skip(latest).map(|attempt| {
            let step = incident.step(attempt.step).map_or("", |step| &step.name);
            let worker = self.ledger.roster().name(attempt.worker);
            let end = attempt.outcome().map_or("under way", Outcome::as_str);
            format!("{step} on {worker}: {end}")
        });
        ran.collect::<Vec<_>>().join("; ")
    }

    /// The facts that a template can use; see [`crate::document::template::PLACES`].
    pub(super) fn facts_of(
        &self,
        incident: &Incident,
        notice: &Notice,
        mesh: &Name,
        at: Timestamp,
    ) -> Facts {
        let mut facts = Facts::new();
        let mut set = |name: &str, value: String| {
            facts.insert(name.to_owned(), value);
        };
        let id = incident.id;
        let since = incident.trigger.since();
        set("mesh", mesh.to_string());
        set("incident", id.to_string());
        set("key", format!("{mesh}/{id}/{}", notice.number));
        set("event", notice.news.as_str().to_owned());
        set(MESH_ID, self.mesh_id());
        let problem = if !self.ledger.has_unique_key(id) {
            format!("{mesh}/{id}")
        } else if notice.news == NotificationKind::Recurring {
            // The end of its incident must not end this warning.
            format!("{mesh}/{}/{id}/recurring", self.mesh_id())
        } else {
            format!("{mesh}/{}/{id}", self.mesh_id())
        };
        set(PROBLEM, problem);
        set("notify", notice.notifier.to_string());
        set("severity", notice.severity(incident.severity).as_str().to_owned());
        set("attempts", incident.attempts.len().to_string());
        set("ran", self.ran(incident));
        set("explain", format!("hearten incident explain {id}"));
        set("last", since.to_string());
        set("since", format_span(Duration::from_secs(at.since(since).as_secs())));
        set("began", (since.millis() / 1_000).to_string());
        let over = match notice.news {
            NotificationKind::Resolved | NotificationKind::Repaired => "OK",
            NotificationKind::Called | NotificationKind::Asked => "CRITICAL",
            NotificationKind::Closed if self.persists(incident) => "CRITICAL",
            NotificationKind::Closed => "OK",
            NotificationKind::Recurring => "WARNING",
        };
        set("state", over.to_owned());
        set("srv", self.info.name.to_string());
        if let Some(member) = self.ledger.roster().current_or_former(incident.peer) {
            set("host", member.info().name.to_string());
            set("address", member.info().address.ip().to_string());
            for (label, value) in &member.labels {
                set(&format!("{LABEL}{label}"), value.clone());
                // GoTel identifies a job by these labels.
                if ["app", "component", "owner"].contains(&label.as_str()) {
                    set(label, value.clone());
                }
            }
        }
        if let Some(plan) = &incident.plan {
            set("runbook", plan.name.to_string());
            let reached = match notice.news {
                NotificationKind::Asked => incident.next_step(),
                NotificationKind::Called
                | NotificationKind::Resolved
                | NotificationKind::Closed => {
                    incident.step(incident.next_step_index.saturating_sub(1))
                }
                NotificationKind::Repaired | NotificationKind::Recurring => {
                    incident.repaired_by().and_then(|by| incident.step(by.step))
                }
            };
            if let Some(step) = reached {
                set("step", step.name.clone());
            }
        }
        set("jobid", Subject::of(&incident.trigger).name().to_owned());
        let is_job = incident.trigger.is_about_job();
        let verdict = incident.trigger.properties().verdict.filter(|_| !is_job);
        set("verdict", verdict.unwrap_or_default().to_owned());
        if let Some(check) = incident.trigger.check() {
            set("check", check.to_string());
            if let Some(known) = self.ledger.check_for(incident.peer, check) {
                set("frequency", format_span(known.every));
            }
        }
        let kind = if incident.trigger.job().is_some() { JOB } else { ALERT };
        for (label, value) in &incident.source_labels {
            set(&format!("{kind}{label}"), value.clone());
        }
        if let Some(job) = incident.trigger.job()
            && let Some(job) = self.ledger.whole().and_then(|whole| whole.job_store().named(job))
        {
            for (name, value) in job.facts(at) {
                set(name, value);
            }
            for (label, value) in &job.labels {
                set(&format!("{JOB}{label}"), value.clone());
            }
            set("tags", job.labels.get("tags").cloned().unwrap_or_default());
        }
        if let Some(owner) = &incident.owner {
            set("owner", owner.clone());
        }
        facts
    }
}

/// Returns the title and the text of a notification: the notifier's own templates, or the usual
/// ones. Adds both to the facts.
pub(super) fn fill_templates(
    notifier: &Notifier,
    facts: &mut Facts,
    usual_title: String,
    usual_text: String,
) -> (String, String) {
    let (usual_title, usual_text) = (in_order(&usual_title), in_order(&usual_text));
    facts.values_mut().for_each(|fact| *fact = in_order(fact));
    facts.insert("title".to_owned(), usual_title.clone());
    facts.insert("text".to_owned(), usual_text.clone());
    facts.insert(USUAL_TITLE.to_owned(), usual_title.clone());
    facts.insert(USUAL_TEXT.to_owned(), usual_text.clone());
    let own = |template: &Option<Template>, usual: String| match template {
        // Use the default text if the filled template is empty, because receivers reject empty
        // texts.
        Some(template) => Some(template.fill(facts, str::to_owned))
            .filter(|filled| !filled.trim().is_empty())
            .unwrap_or(usual),
        None => usual,
    };
    let title = own(&notifier.title, usual_title);
    let text = own(&notifier.text, usual_text);
    facts.insert("title".to_owned(), title.clone());
    facts.insert("text".to_owned(), text.clone());
    (title, text)
}
