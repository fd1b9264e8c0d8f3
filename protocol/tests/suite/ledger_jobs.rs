//! Forgetting jobs: only if a document asks for it, and only if the job has sent nothing for the
//! configured time.

use crate::common::{Mesh, at};
use proptest::prelude::*;
use protocol::{
    ledger::{
        jobs::RETRIES_WITHIN,
        outcome::{Effect, Outcome},
    },
    record::{Record, Silence},
    types::{
        job::{
            JobEvent, JobId, JobRef, JobRegistration, JobSchedule, NAMESPACE, Ping, Schedule,
            Signal,
        },
        refusal::Refusal,
        time::Timestamp,
    },
};
use std::time::Duration;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;

const DOCUMENTS: &str = r#"
[[check]]
name         = "shop"
job          = { app = "shop" }
forget_after = "2h"

[[check]]
name      = "all"
job       = {}

[[check]]
name      = "declared"
job       = "declared"
"#;

fn mesh() -> Mesh {
    let mut mesh = Mesh::of(2);
    mesh.documents(DOCUMENTS).expect("valid documents");
    pass(&mut mesh, 2);
    mesh
}

/// Minutes pass while the mesh has a leader and receives check-ins.
fn pass(mesh: &mut Mesh, minutes: u64) {
    for _ in 0..minutes {
        mesh.now += MINUTE;
        mesh.done(1, Record::LogKeepalive);
    }
}

fn tell(mesh: &mut Mesh, word: JobEvent) {
    mesh.done(2, Record::JobEventsReceived { words: vec![word], nonce: None });
}

fn reserve(mesh: &mut Mesh, name: &str, app: &str) -> JobId {
    let schedule = Schedule::Every { period: Duration::from_secs(600) };
    let pace = JobSchedule { schedule, grace: Duration::ZERO };
    let mut reservation = JobRegistration::new(name, pace);
    reservation.labels.insert("app".to_owned(), app.to_owned());
    tell(mesh, JobEvent::Reserve(reservation));
    mesh.ledger.whole().expect("it is whole").job_store().named(name).expect("it is reserved").id
}

fn ping(mesh: &mut Mesh, job: JobId, signal: Signal) {
    let at = at(mesh.now);
    let body = String::new();
    tell(mesh, JobEvent::Ping(Ping { job: JobRef::Id(job), at, signal, run: None, body }));
}

fn forget_since(mesh: &mut Mesh, job: JobId, since: Timestamp) -> Outcome {
    mesh.apply(1, Record::Forgotten { jobs: vec![Silence { job, since }] })
}

/// Writes the record with which a leader forgets the job now.
fn forget(mesh: &mut Mesh, job: JobId) -> Outcome {
    let known = mesh.ledger.whole().expect("it is whole").job_store().job(job);
    let since = known.and_then(|job| job.silent_since()).unwrap_or_default();
    forget_since(mesh, job, since)
}

fn why_not(outcome: Outcome) -> String {
    match outcome {
        Err(Refusal::NotForgotten { why }) => why,
        other => panic!("it is refused: {other:?}"),
    }
}

fn is_known(mesh: &Mesh, job: JobId) -> bool {
    mesh.ledger.whole().expect("it is whole").job_store().job(job).is_some()
}

#[test]
fn silent_job_is_forgotten_after_the_configured_time() {
    let mut mesh = mesh();
    let job = reserve(&mut mesh, "shop/orders", "shop");
    pass(&mut mesh, 119);
    assert!(
        why_not(forget(&mut mesh, job))
            .contains("silent for 1h59m, but is only forgotten after 2h")
    );
    // A log message also counts as a sign of life.
    ping(&mut mesh, job, Signal::Log);
    pass(&mut mesh, 119);
    assert!(is_known(&mesh, job) && forget(&mut mesh, job).is_err());
    let since = mesh
        .ledger
        .whole()
        .expect("it is whole")
        .job_store()
        .job(job)
        .and_then(|job| job.silent_since());
    pass(&mut mesh, 1);
    ping(&mut mesh, job, Signal::Log);
    let late = forget_since(&mut mesh, job, since.expect("it is silent"));
    assert!(why_not(late).contains("job \"shop/orders\" was heard of in the meantime"));
    pass(&mut mesh, 120);
    assert!(forget(&mut mesh, job).is_ok() && !is_known(&mesh, job));
    assert!(why_not(forget(&mut mesh, job)).contains("no such job"));
}

#[test]
fn infrequent_job_is_not_forgotten_before_it_is_late() {
    let mut mesh = mesh();
    let schedule = Schedule::Every { period: Duration::from_millis(5 * HOUR) };
    let pace = JobSchedule { schedule, grace: Duration::from_millis(HOUR) };
    let mut reservation = JobRegistration::new("shop/seldom", pace);
    reservation.labels.insert("app".to_owned(), "shop".to_owned());
    tell(&mut mesh, JobEvent::Reserve(reservation));
    let job = mesh
        .ledger
        .whole()
        .expect("it is whole")
        .job_store()
        .named("shop/seldom")
        .expect("it is reserved")
        .id;
    for signal in [Signal::Success, Signal::Fail(Some(1))] {
        ping(&mut mesh, job, signal);
        pass(&mut mesh, 6 * 60 - 1);
        assert!(why_not(forget(&mut mesh, job)).contains("is not due to check in yet"));
    }
    pass(&mut mesh, 1);
    assert!(forget(&mut mesh, job).is_ok());
}

#[test]
fn jobs_are_kept_while_paused_or_snoozed_or_without_forget_after() {
    let mut mesh = mesh();
    let other = reserve(&mut mesh, "other", "billing");
    let paused = reserve(&mut mesh, "paused", "shop");
    let snoozed = reserve(&mut mesh, "snoozed", "shop");
    let baking = {
        let mut reservation = JobRegistration::new("baking", JobSchedule::USUAL);
        reservation.labels.insert("app".to_owned(), "shop".to_owned());
        reservation.bakes_for = Duration::from_secs(86_400);
        tell(&mut mesh, JobEvent::Reserve(reservation));
        mesh.ledger.whole().expect("it is whole").job_store().named("baking").expect("reserved").id
    };
    let declared = mesh
        .ledger
        .whole()
        .expect("it is whole")
        .job_store()
        .named("declared")
        .expect("declared")
        .id;
    tell(&mut mesh, JobEvent::Pause { job: JobRef::Id(paused), pauses: true });
    let lasts = Duration::from_millis(3 * HOUR);
    tell(&mut mesh, JobEvent::Snooze { job: JobRef::Id(snoozed), lasts });
    pass(&mut mesh, 180);
    assert!(
        why_not(forget(&mut mesh, other))
            .contains("no document allows job \"other\" to be forgotten")
    );
    for job in [paused, snoozed, baking, declared] {
        assert!(forget(&mut mesh, job).is_err(), "{job}");
    }
    // The two hours start at the end of the snooze.
    pass(&mut mesh, 119);
    assert!(forget(&mut mesh, snoozed).is_err());
    pass(&mut mesh, 1);
    assert!(forget(&mut mesh, snoozed).is_ok());
    mesh.documents("[[remove]]\nkind = \"check\"\nname = \"shop\"").expect("it is removed");
    tell(&mut mesh, JobEvent::Pause { job: JobRef::Id(paused), pauses: false });
    pass(&mut mesh, 180);
    assert!(why_not(forget(&mut mesh, paused)).contains("no document"), "nobody asks any more");
}

#[test]
fn time_without_a_leader_does_not_count_as_job_silence() {
    let mut mesh = mesh();
    let job = reserve(&mut mesh, "shop/orders", "shop");
    pass(&mut mesh, 100);
    // The mesh has no leader for a day.
    mesh.now += 24 * HOUR;
    mesh.term += 1;
    assert!(why_not(forget(&mut mesh, job)).contains("no job is forgotten before"));
    pass(&mut mesh, 119);
    assert!(forget(&mut mesh, job).is_err(), "it counts from when the mesh hears again");
    pass(&mut mesh, 1);
    // After a change of the leader, jobs get time to retry before any is forgotten.
    mesh.term += 1;
    assert!(why_not(forget(&mut mesh, job)).contains("no job is forgotten before"));
    mesh.now += u64::try_from(RETRIES_WITHIN.as_millis()).expect("short");
    assert!(forget(&mut mesh, job).is_ok());
}

#[test]
fn log_keepalive_continues_while_jobs_can_be_forgotten() {
    let mut mesh = mesh();
    let job = reserve(&mut mesh, "shop/orders", "shop");
    let alone = |mesh: &mut Mesh| {
        tell(
            mesh,
            JobEvent::Ping(Ping {
                job: JobRef::Id(job),
                at: at(mesh.now),
                signal: Signal::Fail(None),
                run: None,
                body: String::new(),
            }),
        );
        mesh.documents("[[remove]]\nkind = \"check\"\nname = \"declared\"").expect("removed");
    };
    alone(&mut mesh);
    assert_eq!(
        mesh.ledger.whole().expect("it is whole").job_store().listens_every(),
        Some(Duration::from_secs(60))
    );
    mesh.documents("[[remove]]\nkind = \"check\"\nname = \"shop\"").expect("it is removed");
    assert_eq!(
        mesh.ledger.whole().expect("it is whole").job_store().listens_every(),
        None,
        "a quiet mesh is quiet"
    );
}

/// An event in the life of a job, or a time that passes.
#[derive(Debug, Clone)]
enum Step {
    Listens(u64),
    Deaf(u64),
    Term,
    Pings(Signal),
    Snooze(u64),
    Pause(bool),
    Reserve,
    Vote,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let signal = prop_oneof![
        Just(Signal::Success),
        Just(Signal::Start),
        Just(Signal::Log),
        Just(Signal::Fail(None)),
    ];
    let step = prop_oneof![
        4 => (0..150_u64).prop_map(Step::Listens),
        1 => (1..300_u64).prop_map(Step::Deaf),
        1 => Just(Step::Term),
        3 => signal.prop_map(Step::Pings),
        1 => (1..300_u64).prop_map(Step::Snooze),
        1 => any::<bool>().prop_map(Step::Pause),
        1 => Just(Step::Reserve),
        1 => Just(Step::Vote),
    ];
    proptest::collection::vec(step, 1..40)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn job_is_forgotten_if_and_only_if_it_was_silent_long_enough(
        steps in steps(),
    ) {
        let mut mesh = mesh();
        let mut job = reserve(&mut mesh, "job", "shop");
        let (mut output, mut snoozed, mut paused, mut deaf) = (mesh.now, 0, false, 0);
        for step in steps {
            match step {
                Step::Listens(minutes) => pass(&mut mesh, minutes),
                Step::Deaf(minutes) => {
                    mesh.now += minutes * MINUTE + 2 * MINUTE;
                    mesh.done(1, Record::LogKeepalive);
                    output = mesh.now;
                    deaf = mesh.now + 40_000;
                }
                Step::Term => {
                    mesh.term += 1;
                    mesh.done(1, Record::LogKeepalive);
                    deaf = mesh.now + 40_000;
                }
                Step::Pings(signal) => {
                    ping(&mut mesh, job, signal);
                    output = mesh.now;
                    // A log message does not end a pause.
                    paused &= signal == Signal::Log;
                }
                Step::Snooze(minutes) => {
                    let lasts = Duration::from_secs(60 * minutes);
                    tell(&mut mesh, JobEvent::Snooze { job: JobRef::Id(job), lasts });
                    (output, snoozed) = (mesh.now, mesh.now + minutes * MINUTE);
                }
                Step::Pause(pauses) => {
                    tell(&mut mesh, JobEvent::Pause { job: JobRef::Id(job), pauses });
                    (output, paused) = (mesh.now, pauses);
                }
                Step::Reserve => {
                    reserve(&mut mesh, "job", "shop");
                    output = mesh.now;
                }
                Step::Vote => {
                    tell(&mut mesh, JobEvent::Vote { job: JobRef::Id(job), up: true });
                    output = mesh.now;
                }
            }
            let silent = mesh.now.saturating_sub(output.max(snoozed));
            let due = !paused && silent >= 2 * HOUR && mesh.now >= deaf;
            let forgotten = forget(&mut mesh, job);
            prop_assert_eq!(forgotten.is_ok(), due, "{:?} {:?}", silent, forgotten);
            prop_assert_eq!(is_known(&mesh, job), !due);
            if due {
                job = reserve(&mut mesh, "job", "shop");
                (output, snoozed) = (mesh.now, 0);
            }
        }
    }
}

#[test]
fn job_events_in_a_batch_are_accepted_or_refused_individually() {
    let mut mesh = mesh();
    let job = reserve(&mut mesh, "job", "shop");
    let ping = |job: JobRef| {
        let at = at(7);
        JobEvent::Ping(Ping { job, at, signal: Signal::Success, run: None, body: String::new() })
    };
    let unknown = || ping(JobRef::Name("nobody".to_owned()));
    let mut output =
        |words: Vec<JobEvent>| mesh.apply(2, Record::JobEventsReceived { words, nonce: None });
    let refused = Refusal::NoSuchJob { job: "nobody".to_owned() };
    assert_eq!(output(vec![unknown()]), Err(refused.clone()));
    assert_eq!(output(vec![ping(JobRef::Id(job))]), Ok(Effect::Done));
    assert_eq!(
        output(vec![unknown(), ping(JobRef::Id(job)), unknown()]),
        Ok(Effect::PassedOver(vec![(0, refused.clone()), (2, refused.clone())]))
    );
    assert_eq!(
        output(vec![unknown(), unknown()]),
        Ok(Effect::PassedOver(vec![(0, refused.clone()), (1, refused)]))
    );
    assert_eq!(
        mesh.ledger
            .whole()
            .expect("it is whole")
            .job_store()
            .job(job)
            .expect("it is there")
            .checkins,
        2
    );
}

#[test]
fn resent_job_events_count_only_once() {
    let mut mesh = mesh();
    let job = reserve(&mut mesh, "job", "shop");
    let gone = reserve(&mut mesh, "gone", "shop");
    let ping = |signal: Signal| {
        let (job, at) = (JobRef::Id(job), at(7));
        JobEvent::Ping(Ping { job, at, signal, run: None, body: String::new() })
    };
    let unknown = JobRef::Name("nobody".to_owned());
    let words = vec![
        ping(Signal::Success),
        ping(Signal::Fail(None)),
        JobEvent::Checkout { job: unknown },
        JobEvent::Checkout { job: JobRef::Id(gone) },
    ];
    let mut output = |by: u64, words: &[JobEvent], nonce: Option<u64>| {
        mesh.now += 1_000;
        let outcome = mesh.apply(by, Record::JobEventsReceived { words: words.to_vec(), nonce });
        let job =
            mesh.ledger.whole().expect("it is whole").job_store().job(job).expect("it is there");
        let version = job.version;
        (outcome, (job.checkins, job.failures, job.recent.len()), version)
    };
    let refused = Refusal::NoSuchJob { job: "nobody".to_owned() };
    let answer = Ok(Effect::PassedOver(vec![(2, refused)]));
    let (outcome, counts, version) = output(2, &words, Some(1));
    assert_eq!((&outcome, counts), (&answer, (1, 1, 2)));
    // The next leader receives the same events again, after other events.
    for other in 2..9 {
        let vote = [JobEvent::Vote { job: JobRef::Id(job), up: true }];
        assert_eq!(output(2, &vote, Some(other)).0, Ok(Effect::Done));
    }
    let (outcome, counts, again) = output(2, &words, Some(1));
    assert_eq!((&outcome, counts), (&answer, (1, 1, 2)));
    assert_eq!(again, version);
    // The same events from another peer or with another nonce count as new.
    let (_, counts, _) = output(1, &words[..2], Some(1));
    assert_eq!(counts, (2, 2, 4));
    let (_, counts, _) = output(2, &words[..2], Some(9));
    assert_eq!(counts, (3, 3, 6));
    let (_, counts, _) = output(2, &words[..2], None);
    assert_eq!(counts, (4, 4, 8));
    let alone = [JobEvent::Checkout { job: JobRef::Id(job) }];
    for _ in 0..2 {
        let record = Record::JobEventsReceived { words: alone.to_vec(), nonce: Some(10) };
        assert_eq!(mesh.apply(2, record), Ok(Effect::Done));
    }
}

#[test]
fn pings_after_a_refused_job_registration_are_refused() {
    let mut mesh = mesh();
    let of = |namespace: &str| {
        let mut reservation = JobRegistration::new("a/x", JobSchedule::USUAL);
        reservation.labels.insert(NAMESPACE.to_owned(), namespace.to_owned());
        reservation.only_new = true;
        JobEvent::Reserve(reservation)
    };
    let ping = |signal: Signal| {
        let (job, at) = (JobRef::Name("a/x".to_owned()), at(7));
        JobEvent::Ping(Ping { job, at, signal, run: None, body: String::new() })
    };
    tell(&mut mesh, of("a"));
    // Both namespaces send events in one batch. Pings after a refused registration are refused,
    // too.
    let (fails, does) = (|| ping(Signal::Fail(None)), || ping(Signal::Success));
    let words = vec![of("b"), fails(), of("a"), does(), of("b"), fails(), fails()];
    let outcome = mesh.apply(2, Record::JobEventsReceived { words, nonce: None });
    let namespace = Some("a".to_owned());
    let refused = Refusal::JobOfAnother { job: "a/x".to_owned(), namespace };
    let places = [0, 1, 4, 5, 6].map(|place| (place, refused.clone()));
    assert_eq!(outcome, Ok(Effect::PassedOver(places.to_vec())));
    let job =
        mesh.ledger.whole().expect("it is whole").job_store().named("a/x").expect("it is there");
    assert_eq!((job.checkins, job.failures), (1, 0));
}

#[test]
fn declared_job_is_found_by_its_hashed_uuid() {
    const UUID: u128 = 0x5bf6_6975_d4c7_4bf5_bcc8_b8d8_a82e_a278;
    // printf %s 5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278 | sha256sum
    const HASH: &str = "614f72e1a65ad3435390830a966f382a3d218d3a77b00e033e49c23af51121e9";
    let mut mesh = Mesh::of(1);
    let mut known_after = |documents: &str| {
        mesh.documents(documents).expect("valid documents");
        let job_store = mesh.ledger.whole().expect("it is whole").job_store();
        assert_eq!(job_store.with_uuid(UUID + 1), None);
        job_store.with_uuid(UUID).map(|job| job.name.clone())
    };
    let job = |job: &str, more: &str| format!("[[check]]\nname = \"c\"\njob = \"{job}\"\n{more}\n");
    let hash = format!("uuid_sha256 = \"{HASH}\"");
    assert_eq!(known_after(&job("one", "")), None);
    assert_eq!(known_after(&job("one", &hash)).as_deref(), Some("one"));
    assert_eq!(known_after(&job("two", &hash)).as_deref(), Some("two"));
    assert_eq!(known_after(&job("two", "")), None);
    assert_eq!(known_after(&job("two", &hash)).as_deref(), Some("two"));
    assert_eq!(known_after("[[remove]]\nkind = \"check\"\nname = \"c\""), None);
}
