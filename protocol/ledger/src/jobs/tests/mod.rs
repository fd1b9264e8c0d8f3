//! Tests jobs with a known schedule.

mod beats;
mod learned;

use super::*;
use protocol_learning::FalseAlarmRate;
use protocol_types::job::{DeadlineModel, Due, Health, JobSchedule, Signal};

const MINUTE: Duration = Duration::from_secs(60);

fn at(seconds: u64) -> Timestamp {
    Timestamp::from_millis(1_767_225_600_000 + seconds * 1_000)
}

fn every(period: u64, grace: u64) -> JobSchedule {
    let period = Duration::from_secs(period);
    JobSchedule { schedule: Schedule::Every { period }, grace: Duration::from_secs(grace) }
}

fn reserved(name: &str, pace: JobSchedule, when: u64) -> JobStore {
    let mut job_store = JobStore::default();
    let word = JobEvent::Reserve(JobRegistration::new(name, pace));
    job_store.take(&word, at(when)).unwrap();
    job_store
}

fn ping_of(name: &str, seconds: u64, signal: Signal, run: Option<u128>) -> JobEvent {
    let job = JobRef::Name(name.to_owned());
    JobEvent::Ping(Ping { job, at: at(seconds), signal, run, body: String::new() })
}

fn ping(job_store: &mut JobStore, seconds: u64, signal: Signal) {
    job_store.take(&ping_of("job", seconds, signal, None), at(seconds)).unwrap();
}

fn deadline(job_store: &JobStore) -> Option<Timestamp> {
    let job = job_store.named("job").unwrap();
    job.deadline(&Due::read(&job.pace.schedule).unwrap()).map(|deadline| deadline.at)
}

fn learned(by: DeadlineModel) -> JobSchedule {
    JobSchedule { schedule: Schedule::Learned { by }, grace: Duration::ZERO }
}

/// Proposes a miss now, as a leader would.
fn miss(job_store: &mut JobStore, when: u64) -> Result<(), Refusal> {
    let job = job_store.named("job").unwrap();
    let due = job.deadline(&Due::read(&job.pace.schedule).unwrap());
    let (deadline, of_run) = due.map_or((at(when), false), |due| (due.at, due.of_run));
    let missing = Missing { job: job.id, version: job.version, deadline, of_run };
    job_store.miss(&missing, at(when))
}

#[test]
fn job_is_missed_once_and_recovers_at_its_next_check_in() {
    let mut job_store = reserved("job", every(60, 30), 0);
    assert_eq!(deadline(&job_store), Some(at(90)));
    ping(&mut job_store, 50, Signal::Success);
    assert_eq!(deadline(&job_store), Some(at(140)));
    assert!(miss(&mut job_store, 139).is_err(), "too early");
    assert_eq!(miss(&mut job_store, 140), Ok(()));
    assert!(miss(&mut job_store, 141).is_err(), "it is missed already");
    assert_eq!(job_store.troubled().count(), 1);
    ping(&mut job_store, 200, Signal::Success);
    let job = job_store.named("job").unwrap();
    assert_eq!((job.misses, job.checkins, job_store.troubled().count()), (1, 2, 0));
    assert_eq!(deadline(&job_store), Some(at(290)));
}

#[test]
fn miss_is_refused_if_the_job_checked_in_meanwhile() {
    let mut job_store = reserved("job", every(60, 30), 0);
    let job = job_store.named("job").unwrap();
    let missing = Missing { job: job.id, version: job.version, deadline: at(90), of_run: false };
    ping(&mut job_store, 89, Signal::Success);
    assert!(matches!(job_store.miss(&missing, at(95)), Err(Refusal::NotMissed { .. })));
    assert_eq!(job_store.named("job").unwrap().misses, 0);
    // A leader with a wrong deadline is refused, too.
    let version = job_store.named("job").unwrap().version;
    let early = Missing { version, deadline: at(100), ..missing };
    assert!(job_store.miss(&early, at(120)).is_err());
}

#[test]
fn miss_for_an_outdated_job_version_is_refused() {
    let mut job_store = reserved("job", every(60, 30), 0);
    let job = job_store.named("job").unwrap();
    let missing = Missing { job: job.id, version: job.version, deadline: at(90), of_run: false };
    let short = JobEvent::Snooze { job: JobRef::Name("job".to_owned()), lasts: MINUTE / 60 };
    job_store.take(&short, at(80)).unwrap();
    assert_eq!(deadline(&job_store), Some(at(90)));
    let refused = job_store.miss(&missing, at(95));
    assert!(matches!(refused, Err(Refusal::NotMissed { .. })), "{refused:?}");
    assert_eq!(miss(&mut job_store, 95), Ok(()), "the job is missed when it is evaluated again");
}

#[test]
fn delayed_check_in_that_was_on_time_retracts_the_miss() {
    let mut job_store = reserved("job", every(60, 30), 0);
    miss(&mut job_store, 95).unwrap();
    job_store.take(&ping_of("job", 88, Signal::Success, None), at(96)).unwrap();
    let job = job_store.named("job").unwrap();
    assert_eq!((job.misses, job.trouble.is_none()), (0, true));
    // A ping cannot be dated back by more than a minute.
    job_store.take(&ping_of("job", 97, Signal::Success, None), at(1_000)).unwrap();
    assert_eq!(job_store.named("job").unwrap().last, Some(at(940)));
    // A ping cannot be dated into the future.
    job_store.take(&ping_of("job", 9_000, Signal::Success, None), at(1_001)).unwrap();
    assert_eq!(job_store.named("job").unwrap().last, Some(at(1_001)));
}

#[test]
fn snooze_lasts_exactly_as_long_as_requested() {
    let mut job_store = reserved("job", every(60, 0), 0);
    let job = || JobRef::Name("job".to_owned());
    job_store.take(&JobEvent::Snooze { job: job(), lasts: 10 * MINUTE }, at(30)).unwrap();
    assert_eq!(deadline(&job_store), Some(at(630)), "not a period later");
    ping(&mut job_store, 100, Signal::Success);
    assert_eq!(deadline(&job_store), Some(at(630)), "a check-in does not end it");
    miss(&mut job_store, 631).unwrap();
    // Snoozing a missed job clears its problem.
    job_store.take(&JobEvent::Snooze { job: job(), lasts: MINUTE }, at(640)).unwrap();
    assert_eq!(job_store.troubled().count(), 0);
    assert_eq!(deadline(&job_store), Some(at(700)));
    job_store.take(&JobEvent::Pause { job: job(), pauses: true }, at(650)).unwrap();
    assert_eq!(deadline(&job_store), None);
    job_store.take(&JobEvent::Pause { job: job(), pauses: false }, at(1_000)).unwrap();
    assert_eq!(deadline(&job_store), Some(at(1_060)));
    // Any signal ends a pause, even the start of a run.
    job_store.take(&JobEvent::Pause { job: job(), pauses: true }, at(1_010)).unwrap();
    ping(&mut job_store, 9_000, Signal::Start);
    assert_eq!(deadline(&job_store), Some(at(9_060)));
}

#[test]
fn started_run_must_end_in_time_regardless_of_other_runs() {
    let mut job_store = reserved("job", every(3_600, 60), 0);
    let (one, two) = (Some(1_u128), Some(2_u128));
    job_store.take(&ping_of("job", 10, Signal::Start, one), at(10)).unwrap();
    assert_eq!(deadline(&job_store), Some(at(70)));
    // The end of another run does not affect this one.
    job_store.take(&ping_of("job", 20, Signal::Success, two), at(20)).unwrap();
    assert_eq!(deadline(&job_store), Some(at(70)));
    let mut late = job_store.clone();
    miss(&mut late, 71).unwrap();
    let overran = TroubleKind::Overran { deadline: at(70) };
    assert_eq!(late.named("job").unwrap().trouble.as_ref().unwrap().kind, overran);
    job_store.take(&ping_of("job", 40, Signal::Success, one), at(40)).unwrap();
    let job = job_store.named("job").unwrap();
    assert_eq!((job.ran_for, job.run), (Some(Duration::from_secs(30)), None));
    assert_eq!(deadline(&job_store), Some(at(40 + 3_660)));
    // The start of a run is ignored if it arrives after the end.
    job_store.take(&ping_of("job", 10, Signal::Start, one), at(41)).unwrap();
    assert_eq!(job_store.named("job").unwrap().run, None);
}

#[test]
fn failure_is_a_problem_at_once_and_keeps_its_message() {
    let mut job_store = reserved("job", every(60, 0), 0);
    let word = JobEvent::Ping(Ping {
        job: JobRef::Name("job".to_owned()),
        at: at(5),
        signal: Signal::Fail(Some(3)),
        run: None,
        body: "disk full\nmore".to_owned(),
    });
    job_store.take(&word, at(5)).unwrap();
    let job = job_store.named("job").unwrap();
    assert_eq!((job.failures, job.misses), (1, 0));
    assert!(
        job.in_words(at(6)).contains("failed with exit code 3: disk full"),
        "{}",
        job.in_words(at(6))
    );
    let says = |job_store: &mut JobStore, second: u64, signal: Signal, body: &str| {
        let (job, at) = (JobRef::Name("job".to_owned()), at(second));
        let ping = Ping { job, at, signal, run: None, body: body.to_owned() };
        job_store.take(&JobEvent::Ping(ping), at).unwrap();
        let job = job_store.named("job").unwrap();
        (job.body.clone(), job.failed_with.clone())
    };
    let texts = |body: &str, failed_with: &str| (body.to_owned(), failed_with.to_owned());
    let failed = "disk full\nmore";
    assert_eq!(says(&mut job_store, 6, Signal::Log, "a note"), texts("a note", failed));
    assert_eq!(job_store.troubled().count(), 1, "a note changes nothing");
    let answer = job_store.named("job").unwrap().in_words(at(6));
    assert!(answer.contains("exit code 3: disk full"), "{answer}");
    assert_eq!(says(&mut job_store, 7, Signal::Success, "done"), texts("done", failed));
    assert_eq!(job_store.troubled().count(), 0);
    // A new failure does not keep the text of the previous one.
    assert_eq!(says(&mut job_store, 8, Signal::Fail(None), ""), texts("done", ""));
    assert_eq!(job_store.named("job").unwrap().last_message(), "");
}

#[test]
fn new_term_gives_jobs_time_to_retry() {
    let mut job_store = reserved("job", every(60, 0), 0);
    job_store.pass(at(50), at(55), 1);
    assert_eq!(job_store.not_before(), at(55).plus(RETRIES_WITHIN));
    job_store.pass(at(55), at(58), 1);
    assert_eq!(job_store.not_before(), at(55).plus(RETRIES_WITHIN), "only a new one does");
    job_store.pass(at(58), at(59), 2);
    assert_eq!(job_store.not_before(), at(59).plus(RETRIES_WITHIN));
    assert_eq!(deadline(&job_store), Some(at(60)), "the deadline stays");
}

#[test]
fn log_gap_extends_only_deadlines_that_fall_within_it() {
    // The log gets an entry every 15 s, a quarter of 60 s. A pause of 30 s is a gap.
    let mut job_store = reserved("job", every(60, 0), 0);
    job_store.pass(at(0), at(29), 1);
    assert_eq!(deadline(&job_store), Some(at(60)));
    job_store.pass(at(29), at(70), 1);
    assert_eq!(deadline(&job_store), Some(at(130)), "a whole period after the gap");
    // A job that is due after the gap keeps its deadline. So a daily job is not missed a day later.
    let mut daily = reserved("job", every(86_400, 3_600), 0);
    daily.pass(at(0), at(7_200), 1);
    assert_eq!(deadline(&daily), Some(at(90_000)));
    // A job with a calendar keeps its schedule, but gets more grace time.
    let nightly =
        Schedule::Cron { expression: "0 3 * * *".to_owned(), time_zone: "UTC".to_owned() };
    let mut nightly = reserved("job", JobSchedule { schedule: nightly, grace: MINUTE }, 0);
    assert_eq!(deadline(&nightly), Some(at(3 * 3_600 + 60)));
    nightly.pass(at(3 * 3_600), at(3 * 3_600 + 600), 1);
    assert_eq!(deadline(&nightly), Some(at(3 * 3_600 + 660)));
}

#[test]
fn clock_jump_ahead_does_not_make_jobs_late() {
    let mut job_store = reserved("job", every(60, 30), 0);
    let ten_years = 10 * 365 * 86_400;
    job_store.pass(at(10), at(ten_years), 1);
    assert!(deadline(&job_store).unwrap() > at(ten_years + 60));
}

#[test]
fn cron_job_may_check_in_slightly_early() {
    let nightly =
        Schedule::Cron { expression: "30 2 * * *".to_owned(), time_zone: "UTC".to_owned() };
    let mut job_store =
        reserved("job", JobSchedule { schedule: nightly, grace: Duration::from_secs(3_600) }, 0);
    let half_past_two = 2 * 3_600 + 1_800;
    ping(&mut job_store, half_past_two - 2, Signal::Success);
    assert_eq!(deadline(&job_store), Some(at(86_400 + half_past_two + 3_600)));
}

#[test]
fn registration_updates_the_job_of_that_name_and_checkout_removes_it() {
    let mut job_store = reserved("job", every(86_400, 0), 0);
    let mut again = JobRegistration::new("job", every(60, 0));
    again.uuid = Some(7);
    job_store.take(&JobEvent::Reserve(again.clone()), at(50_000)).unwrap();
    assert_eq!((job_store.len(), deadline(&job_store)), (1, Some(at(50_060))));
    assert_eq!(
        job_store.with_uuid(7).map(|job| &job.name),
        None,
        "a later registration cannot add a secret"
    );
    // A registration that a ping creates does not change an existing job.
    again.only_new = true;
    again.pace = every(600, 0);
    job_store.take(&JobEvent::Reserve(again), at(50_001)).unwrap();
    assert_eq!(deadline(&job_store), Some(at(50_060)));
    let checkout = JobEvent::Checkout { job: JobRef::Name("job".to_owned()) };
    job_store.take(&checkout, at(50_002)).unwrap();
    assert!(job_store.is_empty() && job_store.by_name.is_empty());
    assert!(matches!(job_store.take(&checkout, at(3)), Err(Refusal::NoSuchJob { .. })));
    let lost = ping_of("job", 4, Signal::Success, None);
    assert!(matches!(job_store.take(&lost, at(4)), Err(Refusal::NoSuchJob { .. })));
}

#[test]
fn registration_cannot_change_the_namespace_of_a_job() {
    let mut job_store = JobStore::default();
    let of = |name: &str, namespace: Option<&str>, only_new: bool| {
        let mut reservation = JobRegistration::new(name, every(60, 0));
        if let Some(namespace) = namespace {
            reservation.labels.insert(NAMESPACE.to_owned(), namespace.to_owned());
        }
        reservation.only_new = only_new;
        JobEvent::Reserve(reservation)
    };
    job_store.take(&of("a/job", Some("a"), false), at(0)).unwrap();
    job_store.take(&of("a/other", None, false), at(0)).unwrap();
    for only_new in [false, true] {
        for (name, namespace) in [("a/job", None), ("a/job", Some("b")), ("a/other", Some("a"))] {
            let refused = job_store.take(&of(name, namespace, only_new), at(1));
            assert!(matches!(refused, Err(Refusal::JobOfAnother { .. })), "{name} {refused:?}");
        }
    }
    assert_eq!(job_store.take(&of("a/job", Some("a"), false), at(2)), Ok(()));
    assert_eq!(job_store.named("a/job").unwrap().namespace(), Some("a"));
    assert_eq!(job_store.named("a/other").unwrap().namespace(), None);
}

#[test]
fn secret_belongs_to_only_one_job() {
    let mut job_store = JobStore::default();
    for name in ["one", "two"] {
        let mut reservation = JobRegistration::new(name, every(60, 0));
        reservation.uuid = Some(7);
        job_store.take(&JobEvent::Reserve(reservation), at(1)).unwrap();
    }
    assert_eq!(job_store.with_uuid(7).unwrap().name, "one");
    assert_eq!(job_store.named("two").unwrap().uuid, None);
}

#[test]
fn first_check_in_may_be_a_day_late() {
    let mut reservation = JobRegistration::new("job", every(60, 0));
    reservation.bakes_for = protocol_types::job::BAKES_FOR;
    let mut job_store = JobStore::default();
    job_store.take(&JobEvent::Reserve(reservation), at(0)).unwrap();
    assert_eq!(deadline(&job_store), Some(at(86_400 + 60)));
    ping(&mut job_store, 100, Signal::Success);
    assert_eq!(deadline(&job_store), Some(at(160)));
}

#[test]
fn placeholders_in_values_are_not_expanded() {
    let mut reservation = JobRegistration::new("a/b", every(300, 0));
    reservation.text = "[{app}] {component} {since} {last} on {srv}, {unknown} {".to_owned();
    reservation.labels.insert("app".to_owned(), "{srv}".to_owned());
    let mut job_store = JobStore::default();
    job_store.take(&JobEvent::Reserve(reservation), at(0)).unwrap();
    let job = job_store.named("a/b").unwrap();
    let answer = job.notification_text(at(90), "10.0.0.1", "UTC");
    assert_eq!(answer, "[{srv}]  1m30s ago never on 10.0.0.1, {unknown} {");
}
