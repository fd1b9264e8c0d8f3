//! Incidents as JSON, and why nothing is done.

use super::incident_row::{IncidentRow, failed_notification};
use crate::{
    Failure,
    views::envelope::{SCHEMA, list},
};
use node_actions::evidence::attachment::Attachment;
use protocol::{
    agent::Agent,
    explain::{
        self,
        why_not::{Reason, WhyNot},
    },
    ledger::incident::{Incident, Notice},
    record::{DeliveryStatus, attempt_report::EvidenceSummary},
    types::{
        id::{IncidentId, Name, PeerId},
        time::{Now, Timestamp},
    },
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The evidence that was collected before the first step, as text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvidenceTextView {
    pub schema: u32,
    pub id: String,
    /// SHA-256 of the compressed bundle.
    pub hash: String,
    /// The compressed size.
    pub bytes: u64,
    pub taken_by: String,
    pub keepers: Vec<String>,
    pub read_from: String,
    pub text: String,
    /// The files that are stored completely.
    pub files: Vec<Attachment>,
}

/// What the running step has printed so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepOutputView {
    /// 0 if no step runs.
    pub attempt: u32,
    pub output: String,
}

/// The same data as in a list, plus the output of the attempts, the timeline and so on.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct IncidentView {
    pub schema: u32,
    #[serde(flatten)]
    pub row: IncidentRow,
    pub revision: u64,
    pub evidence: Option<EvidenceView>,
    pub notifications: Vec<NotificationRow>,
    pub timeline: Vec<TimelineRow>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EvidenceView {
    /// SHA-256 of the compressed bundle.
    pub hash: String,
    pub bytes: u64,
    pub taken_by: String,
    pub keepers: Vec<String>,
    pub items_failed: u32,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NotificationRow {
    pub number: u32,
    pub notifier: Name,
    pub kind: String,
    pub due_at: Timestamp,
    /// When it was delivered or given up.
    pub done_at: Option<Timestamp>,
    pub delivered: Option<bool>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TimelineRow {
    pub at: Timestamp,
    pub event: String,
    pub by: String,
    pub text: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ExplanationView {
    pub schema: u32,
    pub id: IncidentId,
    pub state: String,
    pub waiting_for: Option<String>,
    pub until: Option<Timestamp>,
    pub failed_notification: Option<String>,
    /// The first line of its message.
    #[serde(default)]
    pub effect: String,
    /// The findings of the affected host. Only a running agent adds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<super::cause::CauseView>,
    #[serde(rename = "story")]
    pub sentences: Vec<Sentence>,
    /// The shorter story that people get for the incident of a recipe.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub account: Vec<Sentence>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Sentence {
    /// A sentence without a time is about the present.
    pub at: Option<Timestamp>,
    pub text: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WhyNotView {
    pub schema: u32,
    pub check: Name,
    pub host: String,
    /// One of a fixed list, such as `passing`, `cooldown` or `no-runbook`.
    pub reason: String,
    pub text: String,
    pub until: Option<Timestamp>,
    pub incident: Option<IncidentId>,
}

/// Newest first. `open` selects incidents that are not over, `peer` those of one host, and `since`
/// those that were opened since then.
pub(crate) fn incidents(
    agent: &Agent,
    now: Now,
    open: bool,
    peer: Option<PeerId>,
    since: Option<Timestamp>,
) -> Value {
    let at = agent.log_now(now);
    let fits = |incident: &&Incident| {
        (!open || !incident.state.is_over())
            && peer.is_none_or(|peer| peer == incident.peer)
            && since.is_none_or(|since| incident.opened_at >= since)
    };
    let incidents = agent.ledger().incidents().values().rev().filter(fits);
    list(incidents.map(|incident| IncidentRow::of(agent, incident, at)))
}

pub(crate) fn incident(agent: &Agent, now: Now, incident: &Incident) -> Value {
    let ledger = agent.ledger();
    let timeline = incident.timeline.iter().map(|line| TimelineRow {
        at: line.at,
        event: explain::fact_name(&line.fact).to_owned(),
        by: ledger.roster().name(line.by),
        text: explain::line(ledger, incident, line),
    });
    let mut row = IncidentRow::of(agent, incident, agent.log_now(now));
    for (shown, attempt) in row.attempts.iter_mut().zip(&incident.attempts) {
        shown.output = attempt.report.as_ref().map(|report| report.output.clone());
    }
    json!(IncidentView {
        schema: SCHEMA,
        row,
        revision: incident.revision,
        evidence: incident.evidence.as_ref().map(|taken| evidence(agent, taken)),
        notifications: incident.notices.iter().map(notice).collect(),
        timeline: timeline.collect()
    })
}

fn evidence(agent: &Agent, taken: &EvidenceSummary) -> EvidenceView {
    let name = |peer: &PeerId| agent.ledger().roster().name(*peer);
    EvidenceView {
        hash: data_encoding::HEXLOWER.encode(&taken.hash),
        bytes: taken.bytes,
        taken_by: name(&taken.taken_by),
        keepers: taken.keepers.iter().map(name).collect(),
        items_failed: taken.items_failed,
    }
}

fn notice(notice: &Notice) -> NotificationRow {
    let done = notice.done.as_ref();
    NotificationRow {
        number: notice.number,
        notifier: notice.notifier.clone(),
        kind: notice.news.as_str().to_owned(),
        due_at: notice.due_at,
        done_at: done.map(|(at, _, _)| *at),
        delivered: done.map(|(_, delivered, _)| *delivered == DeliveryStatus::Yes),
    }
}

/// The story of an incident, up to the reason why nothing is happening now.
pub(crate) fn explain(agent: &Agent, now: Now, incident: &Incident) -> Value {
    let (ledger, leader, at) =
        (agent.ledger(), agent.context().acting_leader(), agent.log_now(now));
    let waiting = explain::waiting(ledger, incident, leader, at);
    let failed = failed_notification(agent, incident);
    let shown = |all: Vec<explain::Sentence>| {
        let now = failed.iter().filter(|_| !all.is_empty());
        let now = Vec::from_iter(now.map(|why| Sentence { at: None, text: format!("now: {why}") }));
        Vec::from_iter(all.into_iter().map(|it| Sentence { at: it.at, text: it.text }).chain(now))
    };
    let sentences = shown(explain::narrative(ledger, incident, leader, at));
    let account = shown(explain::account::account(agent.context(), incident, at));
    json!(ExplanationView {
        effect: agent.context().story_of(incident, at).lines().effect,
        schema: SCHEMA,
        id: incident.id,
        state: incident.state.as_str().to_owned(),
        until: waiting.as_ref().and_then(|waiting| waiting.until),
        waiting_for: waiting.map(|waiting| waiting.text),
        failed_notification: failed,
        cause: None,
        sentences,
        account
    })
}

/// Why a check on a host doesn't lead to a repair.
pub(crate) fn why_not(
    agent: &Agent,
    now: Now,
    check: &Name,
    peer: PeerId,
) -> Result<Value, Failure> {
    let WhyNot { reason, text, until, incident } = agent.why_not(now, check, peer);
    if reason == Reason::UnknownCheck {
        return Err(Failure::not_found(text));
    }
    let host = agent.ledger().roster().name(peer);
    let (check, reason) = (check.clone(), reason.as_str().to_owned());
    Ok(json!(WhyNotView { schema: SCHEMA, check, host, reason, text, until, incident }))
}

#[cfg(test)]
mod tests {
    use super::{
        super::test_fixtures::{Sample, at},
        *,
    };
    use crate::Exit;
    use protocol::types::outcome::Outcome;

    fn show(sample: &Sample) -> Value {
        let incident = &sample.agent.ledger().incidents()[&sample.incident()];
        super::incident(&sample.agent, sample.now(), incident)
    }

    fn narrative(sample: &Sample) -> Vec<String> {
        let incident = &sample.agent.ledger().incidents()[&sample.incident()];
        let view = explain(&sample.agent, sample.now(), incident);
        let sentences = view["story"].as_array().unwrap().iter();
        sentences.map(|sentence| sentence["text"].as_str().unwrap().to_owned()).collect()
    }

    #[test]
    fn incident_json_has_the_expected_fields() {
        let mut sample = Sample::with_failing_check();
        sample.take_evidence();
        sample.assign();
        sample.finish(Outcome::Succeeded, 0, "restarted\n");
        sample.resolve();
        let json = show(&sample);
        assert_eq!(json["schema"], 1);
        assert_eq!(json["id"], sample.incident().to_string());
        assert_eq!(json["state"], "resolved");
        assert_eq!(json["host"], "web-1");
        assert_eq!(json["runbook"], "restart-web");
        let trigger = &json["trigger"];
        assert_eq!(trigger["kind"], "check");
        assert_eq!(trigger["check"], "web-alive");
        assert_eq!(trigger["verdict"], "fail");
        assert!(json["closed_at"].is_string());
        let attempt = &json["attempts"][0];
        assert_eq!(attempt["number"], 1);
        assert_eq!(attempt["step"], "restart");
        assert_eq!(attempt["worker"], "web-1");
        assert_eq!(attempt["outcome"], "succeeded");
        assert_eq!(attempt["exit_code"], 0);
        assert_eq!(attempt["output"], "restarted\n");
        assert!(attempt["started_at"].is_string() && attempt["finished_at"].is_string());
        let facts: Vec<&str> = json["timeline"]
            .as_array()
            .unwrap()
            .iter()
            .map(|line| line["event"].as_str().unwrap())
            .collect();
        assert_eq!(facts, ["opened", "evidence-taken", "assigned", "reported", "resolved"]);
        assert_eq!(json["timeline"][0]["by"], "db-1");
        assert_eq!(json["timeline"][3]["by"], "web-1");
        assert_eq!(json["timeline"][3]["text"], "step \"restart\" succeeded on web-1 after 1s");
        assert_eq!(json["waiting_for"], json!(null));
    }

    #[test]
    fn incident_list_omits_output_and_timeline_and_can_be_filtered() {
        let mut sample = Sample::with_failing_check();
        sample.take_evidence();
        sample.assign();
        sample.finish(Outcome::Succeeded, 0, "restarted\n");
        let list = |sample: &Sample, open: bool, peer: Option<PeerId>, since: Option<Timestamp>| {
            incidents(&sample.agent, sample.now(), open, peer, since)["incidents"].take()
        };
        let row = &list(&sample, false, None, None)[0];
        assert!(row.get("timeline").is_none() && row["attempts"][0].get("output").is_none());
        assert_eq!(list(&sample, true, None, None).as_array().unwrap().len(), 1);
        sample.resolve();
        assert_eq!(list(&sample, true, None, None), json!([]));
        assert_eq!(list(&sample, false, None, Some(at(3_000))), json!([]));
        assert_eq!(list(&sample, false, Some(PeerId::from_random(1)), None), json!([]));
    }

    #[test]
    fn open_incident_shows_what_it_is_waiting_for() {
        let mut sample = Sample::with_failing_check();
        let json = show(&sample);
        assert_eq!(json["state"], "open");
        let waits = json["waiting_for"].as_str().unwrap();
        assert!(waits.starts_with("evidence is being taken"), "{waits}");
        let last = narrative(&sample).pop().unwrap();
        assert!(last.starts_with("now: evidence") && last.ends_with("s left)"), "{last}");

        sample.take_evidence();
        let last = narrative(&sample).pop().unwrap();
        assert_eq!(last, "now: nothing holds it back: the leader acts at its next look");

        sample.freeze("storm");
        let last = narrative(&sample).pop().unwrap();
        assert!(last.contains("frozen since") && last.contains("hearten unfreeze"), "{last}");

        sample.stand(None);
        let last = narrative(&sample).pop().unwrap();
        assert!(last.starts_with("now: the mesh has no quorum"), "{last}");
    }

    #[test]
    fn incident_held_back_by_a_rule_is_counted_as_waiting() {
        let mut sample = Sample::with_failing_check();
        sample.take_evidence();
        let why = "the affected host does not respond".to_owned();
        sample.hold(protocol::types::refusal::Refusal::NoWorker { why });
        let json = show(&sample);
        assert_eq!(json["state"], "waiting");
        assert_eq!(
            json["waiting_for"],
            "no host can run the step: the affected host does not respond"
        );
        assert_eq!(
            super::super::StatusView::of(&sample.agent, sample.now().wall).incidents.waiting,
            1
        );
    }

    #[test]
    fn explanation_covers_the_incident_from_trigger_to_outcome() {
        let mut sample = Sample::with_failing_check();
        sample.take_evidence();
        sample.assign();
        let reported = narrative(&sample);
        assert!(
            reported.last().unwrap().contains("attempt 1 is assigned to web-1"),
            "{reported:?}"
        );
        sample.finish(Outcome::Failed, 3, "unit not found\nmore\n");
        sample.resolve();
        let reported = narrative(&sample);
        assert!(
            reported[0].starts_with("check \"web-alive\" fails on web-1 since ")
                && reported[0].contains(": no file; db-1 opened INC-"),
            "{}",
            reported[0]
        );
        assert!(reported[1].starts_with("runbook \"restart-web\" of revision 1 answers with"));
        assert_eq!(
            reported[4],
            "step \"restart\" failed on web-1 with code 3 after 1s: unit not found"
        );
        assert_eq!(reported.len(), 6, "nothing is waited for any more: {reported:?}");
    }

    #[test]
    fn incident_of_a_silent_host_shows_the_witnesses() {
        let sample = Sample::with_silence();
        let json = show(&sample);
        assert_eq!(json["trigger"]["kind"], "silent");
        assert_eq!(json["trigger"]["silence"], "unreachable");
        assert_eq!(json["trigger"]["witnesses"][1]["witness"], "web-1");
        assert_eq!(json["waiting_for"], "no runbook answers this trigger");
        let reported = narrative(&sample);
        assert!(reported[0].starts_with("web-2 is unreachable since"), "{}", reported[0]);
        assert_eq!(reported[1], "db-1 probed it directly: nothing answered");
    }

    #[test]
    fn reason_is_given_as_a_keyword_and_as_a_sentence() {
        let sample = Sample::with_failing_check();
        let (peer, _) = sample.agent.ledger().roster().by_name("web-1").unwrap();
        let of =
            |check: &str| why_not(&sample.agent, sample.now(), &Name::parse(check).unwrap(), peer);
        let view = of("web-alive").unwrap();
        assert_eq!((&view["reason"], &view["host"]), (&json!("open-incident"), &json!("web-1")));
        assert_eq!(view["incident"], sample.incident().to_string());
        assert!(view["text"].as_str().unwrap().starts_with("INC-"), "{view}");
        let failure = of("web-alvie").unwrap_err();
        assert_eq!(failure.exit_code, Exit::NotFound);
        assert!(failure.message.contains("did you mean \"web-alive\"?"), "{failure}");
    }
}
