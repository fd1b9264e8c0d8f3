//! Fuzz targets for jobs, in the formats of GoTel, Healthchecks and PaceHB, and for reports of
//! surgeons.

use super::fixture::{Fixture, SURGEON};
use crate::intakes::input::{says_why, text};
use node_http::integrations::{ParseError, gotel, healthchecks, hospital::report_format, pacehb};
use protocol::{
    anomaly::{
        Arrivals, FalseAlarmRate, Metric,
        metric_model::{Question, Side},
    },
    ledger::{
        jobs::{HISTORY_MAX, Job, TroubleKind},
        outcome::Effect,
        record_limits::OUTPUT_BYTES_MAX,
    },
    record::{Missing, Record, Trigger},
    types::{
        job::{
            BODY_BYTES_MAX, Due, JobEvent, JobRef, JobRegistration, JobSchedule, Ping, shortened,
        },
        refusal::Refusal,
        time::Timestamp,
    },
};
use std::time::Duration;

/// The UUID of new jobs, which is otherwise random.
const UUID: u128 = 0x0123_4567_89ab_4def_8123_4567_89ab_cdef;

/// A sequence of requests. The first byte of each selects the format. Any other first byte advances
/// the clock and lets the leader look for late jobs.
pub(super) fn requests(bytes: &[u8]) -> bool {
    let mut fixture = Fixture::new();
    let mut taken = false;
    for request in crate::intakes::input::requests(bytes) {
        let Some((kind, body)) = request.split_first() else { continue };
        let now = fixture.now;
        let gotel = |answer: gotel::format::ParsedRequest| vec![answer.word];
        let read = match kind {
            b'r' => gotel::format::reservation(body, UUID).map(gotel),
            b'f' => gotel::format::form(body, UUID).map(gotel),
            b'c' => gotel::format::check_in(body, now, str::to_owned).map(gotel),
            b's' => gotel::format::snooze(body).map(gotel),
            b'o' => gotel::format::check_out(body).map(gotel),
            b'p' => ping(body, now),
            b'b' => beat(&fixture, body, None),
            b'h' => beat(&fixture, body, Some("http")),
            b'v' => vote(&fixture, body),
            b'q' => asked(&fixture, body),
            digit => {
                let power = u32::from(digit % 8);
                fixture.wait(Duration::from_secs(10_u64.saturating_pow(power)));
                look_for_late_ones(&mut fixture);
                continue;
            }
        };
        match read {
            Ok(words) => taken |= take(&mut fixture, words),
            Err(why) => says_why(&why),
        }
    }
    fixture
        .ledger
        .whole()
        .expect("it is not a slice")
        .job_store()
        .jobs()
        .for_each(|job| can_be_described(job, fixture.now));
    fixture.reads_back();
    taken
}

/// Writes events to the log. Asserts that each is within its size limit, because a larger one would
/// block the events of other jobs in the same record.
fn take(fixture: &mut Fixture, words: Vec<JobEvent>) -> bool {
    let before = fixture.ledger.whole().expect("it is not a slice").job_store().len();
    for word in &words {
        assert_eq!(word.check(), Ok(()), "what an intake has read can be kept: {word:?}");
    }
    let count = words.len();
    let refused = match fixture.tell(Record::JobEventsReceived { words, nonce: None }) {
        Ok(Effect::PassedOver(refused)) => {
            refused.into_iter().map(|(_, refusal)| refusal).collect()
        }
        Ok(_) => Vec::new(),
        Err(refusal) => vec![refusal],
    };
    for refusal in &refused {
        let known = matches!(refusal, Refusal::NoSuchJob { .. } | Refusal::JobDeclared { .. });
        assert!(known, "what an intake has read is taken: {refusal}");
    }
    assert!(fixture.ledger.whole().expect("it is not a slice").job_store().len() <= before + count);
    count > refused.len()
}

/// The URL of a ping on the first line, and its body on the next lines.
fn ping(request: &[u8], at: Timestamp) -> Result<Vec<JobEvent>, ParseError> {
    let mut parts = request.splitn(2, |byte| *byte == b'\n');
    let address = parts.next().and_then(text).unwrap_or_default();
    let body = parts.next().unwrap_or_default();
    let (path, query) = match address.split_once('?') {
        Some((path, query)) => (path, Some(query)),
        None => (address, None),
    };
    let call = healthchecks::format::call(path, query)?;
    if let Some(run) = call.run {
        assert_eq!(healthchecks::format::uuid(&healthchecks::format::uuid_text(run)), Ok(run));
    }
    let name = match call.whose {
        healthchecks::format::Whose::Uuid(uuid) => format!("u-{uuid:x}"),
        healthchecks::format::Whose::Slug { slug, .. } => slug,
    };
    let body = shortened(&String::from_utf8_lossy(body));
    assert!(body.len() <= BODY_BYTES_MAX);
    let word =
        Ping { job: JobRef::Name(name.clone()), at, signal: call.signal, run: call.run, body };
    let mut words = vec![JobEvent::Ping(word)];
    if call.create {
        words.insert(0, JobEvent::Reserve(JobRegistration::new(&name, JobSchedule::USUAL)));
    }
    Ok(words)
}

fn beat(fixture: &Fixture, body: &[u8], kind: Option<&str>) -> Result<Vec<JobEvent>, ParseError> {
    let answer = pacehb::format::heartbeat(body, kind, str::to_owned)?;
    let known = fixture.ledger.whole().expect("it is not a slice").job_store().named(&answer.name);
    Ok(answer.words(known, fixture.now, UUID))
}

fn vote(fixture: &Fixture, body: &[u8]) -> Result<Vec<JobEvent>, ParseError> {
    let (check, up) = pacehb::format::vote(body)?;
    let job = fixture.ledger.whole().expect("it is not a slice").job_store().named(&check);
    Ok(job.map(|job| JobEvent::Vote { job: JobRef::Id(job.id), up }).into_iter().collect())
}

/// Returns events that remove the requested jobs from the mesh.
fn asked(fixture: &Fixture, body: &[u8]) -> Result<Vec<JobEvent>, ParseError> {
    let asked = pacehb::format::asked(text(body))?;
    let jobs = fixture
        .ledger
        .whole()
        .expect("it is not a slice")
        .job_store()
        .jobs()
        .filter(|job| asked.is_for(job));
    Ok(jobs.map(|job| JobEvent::Checkout { job: JobRef::Id(job.id) }).collect())
}

/// Records late jobs as missed and opens incidents about them, as the leader does.
fn look_for_late_ones(fixture: &mut Fixture) {
    let listens = fixture.tell(Record::LogKeepalive);
    assert!(listens.is_ok());
    let late = |job: &Job| {
        let due = Due::read(&job.pace.schedule).expect("a schedule that was taken");
        let deadline = job.deadline(&due)?;
        (deadline.at <= fixture.now).then_some(Missing {
            job: job.id,
            version: job.version,
            deadline: deadline.at,
            of_run: deadline.of_run,
        })
    };
    let jobs: Vec<Missing> = fixture
        .ledger
        .whole()
        .expect("it is not a slice")
        .job_store()
        .jobs()
        .filter_map(late)
        .collect();
    let missed = fixture.tell(Record::Missed { jobs });
    let waits =
        fixture.now < fixture.ledger.whole().expect("it is not a slice").job_store().not_before();
    assert!(missed.is_ok() || waits, "a job that is late is missed: {missed:?}");
    let in_trouble = |job: &Job| {
        let trouble = job.trouble.as_ref()?;
        Some(Trigger::Job {
            check: protocol::types::id::Name::parse("jobs").expect("a name"),
            job: job.name.clone(),
            since: trouble.since,
            summary: job.notification_text(fixture.now, "http://127.0.0.1:4328", "UTC"),
        })
    };
    let signals: Vec<Trigger> = fixture
        .ledger
        .whole()
        .expect("it is not a slice")
        .job_store()
        .troubled()
        .filter_map(in_trouble)
        .collect();
    for trigger in signals {
        // This may be refused, for example because an incident is already open.
        drop(fixture.tell(Record::Opened { peer: super::fixture::id(1), trigger }));
    }
}

/// Asserts that any job can be listed and described in messages.
fn can_be_described(job: &Job, now: Timestamp) {
    let asked = pacehb::format::asked(Some("api_key=key")).expect("it has a key");
    for at in [now, now.plus(Duration::from_secs(86_400)), Timestamp::from_millis(u64::MAX)] {
        assert!(!job.in_words(at).is_empty());
        assert!(job.notification_text(at, "here", "UTC").len() < 64 << 10);
        let due = Due::read(&job.pace.schedule).expect("a schedule that was taken");
        let deadline = job.deadline(&due).map(|deadline| deadline.at);
        assert_eq!(pacehb::format::listed(job, &asked, deadline, at).is_some(), job.feed.is_some());
        assert_eq!(job.health(at).is_some(), job.feed.is_some());
    }
    assert!(pacehb::format::history(job).len() <= HISTORY_MAX);
    if let Some(TroubleKind::Missed { deadline } | TroubleKind::Overran { deadline }) =
        job.trouble.as_ref().map(|trouble| trouble.kind)
    {
        assert!(deadline <= now, "nobody is missed before it was to check in");
    }
}

/// Samples of a metric with ten bytes each: the seconds since the previous one and the bits of a
/// float. The learned values must stay plausible.
pub(super) fn numbers(bytes: &[u8]) -> bool {
    let (mut metric, mut arrivals) = (Metric::default(), Arrivals::default());
    let question = Question {
        one_in: FalseAlarmRate::new(10_000),
        learn: Duration::ZERO,
        by_percent: 10,
        side: Side::Both,
    };
    let mut at = Timestamp::from_millis(1_767_226_200_000);
    for &[high, low, value @ ..] in bytes.as_chunks::<10>().0.iter().take(2_000) {
        let (seconds, value) = (u16::from_be_bytes([high, low]), f64::from_be_bytes(value));
        at = at.plus(Duration::from_secs(seconds.into()));
        if let Some(expected) = metric.observe(at, value, &question) {
            assert!(expected.low.is_finite() && expected.high.is_finite());
            assert!(expected.low <= expected.value && expected.value <= expected.high);
        }
        arrivals.observe(at);
        if let (Some(deadline), Some(latest)) =
            (arrivals.deadline(question.one_in), arrivals.latest())
        {
            assert!(deadline > latest);
        }
    }
    metric.seen().0 > 1
}

/// A surgeon's request for an operation, or its report about the outcome.
pub(super) fn surgeons(bytes: &[u8]) -> bool {
    let mut fixture = Fixture::new();
    let known = match report_format::asking(bytes) {
        Ok(id) => fixture.ledger.documents().agentless_host_of(&id).is_some() == (id == SURGEON),
        Err(why) => {
            says_why(&why);
            false
        }
    };
    match report_format::report(bytes, fixture.now) {
        Ok((operation, report)) => {
            assert!(report.output.len() <= OUTPUT_BYTES_MAX);
            let outcome = fixture.tell(Record::Operated { operation, report });
            assert!(outcome.is_err(), "nobody was handed an operation");
            true
        }
        Err(why) => {
            says_why(&why);
            known
        }
    }
}
