//! Replays the situations in which a start or a restart has done harm, and those that must still need no one.

use crate::{
    gate::*,
    life::{
        End, Exit, OtherManager, Phase, Purpose, ServiceFacts, ServiceHistory,
        ServiceState::{self, *},
    },
    *,
};
use protocol_types::healing::LeftDown;
use std::time::Duration;

const CRASH: End = End {
    was_requested: Some(false),
    exit: Exit::Signal,
    ran_for: Duration::from_secs(100),
    was_retried: false,
    age: Duration::from_secs(1),
};
const STANDING_APPROVAL: Consent = Consent::StandingApproval { names_service: true };
const LAST_LOOK: LastLook = LastLook { is_same_run: true, is_free_to_act: true, recovery: None };

/// Nothing speaks against it. The evidence is what the host would find.
fn plain(wish: Wish, state: ServiceState) -> Case {
    let phase = if wish == Wish::Start { Phase::Ended(CRASH) } else { Phase::Running(None) };
    let (purpose, failure) =
        (Purpose::Permanent, Failure { stall: Stall::Errors, is_spent: false });
    Case {
        wish,
        consent: Consent::None,
        heals: true,
        asks_first: false,
        was_paused: false,
        state,
        facts: ServiceFacts {
            phase,
            purpose,
            is_masked: false,
            is_disabled: false,
            is_named: false,
        },
        history: ServiceHistory::default(),
        intent: Intent::Lasting,
        left_down: None,
        evidence: Evidence {
            rivals: Fact::Known(None),
            unloaded: Fact::Known(None),
            suspension: Fact::Known(None),
            tenants: Fact::Known(None),
            start_risk: Fact::Known(None),
            failure: Fact::Known(Ok(failure)),
            progress: Fact::Known(Progress::default()),
            last_look: Fact::Known(LAST_LOOK),
        },
    }
}

/// Gives the gate only the facts that it asks for. Also returns those questions.
fn play(host: &Case) -> (Result<Permit, ReasonToAsk>, Vec<Question>) {
    let (mut case, mut asked) =
        (Case { evidence: Evidence::default(), ..host.clone() }, Vec::new());
    loop {
        let question = match case.decide() {
            Ok(permit) => return (Ok(permit), asked),
            Err(Halt::Ask(reason)) => return (Err(reason), asked),
            Err(Halt::Need(question)) => question,
        };
        assert!(!asked.contains(&question), "{question:?} was answered already");
        asked.push(question);
        let (known, all) = (&mut case.evidence, host.evidence.clone());
        match question {
            Question::Rivals => known.rivals = all.rivals,
            Question::Unloaded => known.unloaded = all.unloaded,
            Question::Suspension => known.suspension = all.suspension,
            Question::Tenants => known.tenants = all.tenants,
            Question::StartRisk => known.start_risk = all.start_risk,
            Question::Failure => known.failure = all.failure,
            Question::Progress => known.progress = all.progress,
            Question::LastLook => known.last_look = all.last_look,
        }
    }
}

/// What people would read after the name of the service, or the permit.
fn outcome(wish: Wish, state: ServiceState, change: impl FnOnce(&mut Case)) -> String {
    let mut case = plain(wish, state);
    change(&mut case);
    play(&case).0.map_or_else(|reason| reason.to_string(), |permit| format!("{permit:?}"))
}

fn after_a_pull(case: &mut Case) {
    case.evidence.unloaded = Fact::Known(Some(Unloaded::Change("/srv/shop/.git".to_owned())));
}

#[test]
fn crash_deadlock_and_stale_pool_need_no_one_and_a_crash_no_slow_fact() {
    let cheap = vec![Question::Rivals, Question::Unloaded];
    assert_eq!(play(&plain(Wish::Start, Crashed)), (Ok(Permit::Wish), cheap));
    for state in [Frozen, Serving, AnswersWrongly] {
        assert_eq!(outcome(Wish::Restart, state, |_| ()), "Wish");
    }
}

#[test]
fn only_a_person_lets_a_pull_be_loaded() {
    use Wish::{LoadUndo, Reload, Restart, Start};
    for (wish, state) in [
        (Start, Crashed),
        (Restart, Frozen),
        (Restart, Busy),
        (Reload, Serving),
        (LoadUndo, Serving),
    ] {
        let outcomes = [Consent::None, STANDING_APPROVAL, Consent::Person].map(|consent| {
            outcome(wish, state, |it| {
                it.consent = consent;
                after_a_pull(it);
            })
        });
        let question = "would then load the change of /srv/shop";
        assert_eq!(outcomes, [question, question, "Wish"], "{wish:?}");
    }
}

#[test]
fn update_is_followed_by_a_start_unless_its_package_is_not_configured() {
    let outcomes = [None, Some(Unloaded::Package("ledger".to_owned()))].map(|unloaded| {
        outcome(Wish::Start, Stopped, |it| {
            (it.left_down, it.evidence.unloaded) = (Some(LeftDown::Update), Fact::Known(unloaded));
        })
    });
    assert_eq!(outcomes, ["Wish", "belongs to the package ledger, which is not configured"]);
}

#[test]
fn killed_job_and_program_without_autorestart_are_not_started() {
    let outcomes = [Intent::Unstated, Intent::NoRestart, Intent::Lasting].map(|intent| {
        outcome(Wish::Start, Crashed, |it| {
            (it.facts.purpose, it.intent) = (Purpose::Unclear, intent)
        })
    });
    let [job, forbidden] =
        [ReasonToAsk::MayBeJob, ReasonToAsk::RestartForbidden].map(|it| it.to_string());
    assert_eq!(outcomes, [&job, &forbidden, "Wish"]);
}

#[test]
fn standing_approval_starts_no_server_that_its_admin_has_ended() {
    let outcomes = [LeftDown::Exit, LeftDown::NotEnabled].map(|reason| {
        outcome(Wish::Start, Stopped, |it| {
            it.facts.phase = Phase::Ended(End { exit: Exit::Clean, ..CRASH });
            (it.consent, it.left_down) = (STANDING_APPROVAL, Some(reason));
        })
    });
    assert_eq!(outcomes, [&Stopped.to_string(), "Wish"]);
}

#[test]
fn suspended_process_goes_on_even_after_a_pull_but_not_in_a_terminal() {
    let outcomes = [Suspension::BySignal, Suspension::InTerminal].map(|how| {
        outcome(Wish::Restart, Frozen, |it| {
            it.evidence.suspension = Fact::Known(Some(how));
            after_a_pull(it);
        })
    });
    assert_eq!(outcomes, ["Continue", "was suspended in a terminal"]);
}

#[test]
fn restart_cuts_off_no_other_container_but_a_frozen_sshd_keeps_its_sessions() {
    for (state, tenants, expected) in [
        (Serving, Tenants::Network("wiki".to_owned()), "shares its network with wiki"),
        (Frozen, Tenants::Services, &ReasonToAsk::RunsOthers.to_string()),
        (Serving, Tenants::Guests, &ReasonToAsk::RunsOthers.to_string()),
        (Frozen, Tenants::Guests, "Wish"),
    ] {
        let found =
            outcome(Wish::Restart, state, |it| it.evidence.tenants = Fact::Known(Some(tenants)));
        assert_eq!(found, expected);
    }
}

#[test]
fn database_is_only_started_right_after_its_crash_and_without_replicas() {
    for (wish, state, has_replicas, age, expected) in [
        (Wish::Start, Crashed, false, 1, Ok(Permit::Wish)),
        (Wish::Start, Crashed, true, 1, Err(ReasonToAsk::Replicas)),
        (Wish::Start, Crashed, false, 600, Err(ReasonToAsk::WorkedOn)),
        (Wish::Restart, Frozen, false, 1, Err(ReasonToAsk::Data)),
    ] {
        let mut case = plain(wish, state);
        case.history.record_replicas(Some(has_replicas), Duration::ZERO);
        if let Phase::Ended(end) = &mut case.facts.phase {
            end.age = Duration::from_secs(age);
        }
        assert_eq!(play(&case).0, expected);
        assert_eq!(play(&Case { consent: Consent::Person, ..case }).0, Ok(Permit::Wish));
    }
}

#[test]
fn approval_covers_neither_another_unit_nor_a_later_stop_or_recovery() {
    let approved = |wish, state, rival| {
        outcome(wish, state, |it| {
            (it.consent, it.evidence.rivals) = (Consent::Person, Fact::Known(rival))
        })
    };
    let rival = Some(Rival::Conflicting("apache".to_owned()));
    assert_eq!(approved(Wish::Start, Stopped, rival), "conflicts with apache, which runs");
    assert_eq!(approved(Wish::Restart, NeverServed, None), "Wish");
    for state in [Stopped, Serving, Blocked] {
        assert_eq!(approved(Wish::Restart, state, None), state.to_string());
    }
    for state in [Masked, ManagedBy(OtherManager::Swarm), Starting, Serving] {
        assert_eq!(approved(Wish::Start, state, None), state.to_string());
    }
}

struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % limit
    }

    fn any<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }

    /// Most facts must be fine, or no case would get far.
    fn spoil<T: Clone>(&mut self, fact: &mut Fact<T>, against: &[T]) {
        match self.below(12) {
            0 => *fact = Fact::Unknown("the kernel doesn't say".to_owned()),
            1 => *fact = Fact::Known(self.any(against)),
            _ => {}
        }
    }
}

fn random_case(seed: u64) -> Case {
    let (mut dice, name) = (Dice(seed), || "other".to_owned());
    dice.below(2);
    let wish = dice.any(&[Wish::Start, Wish::Restart, Wish::Restart, Wish::Reload, Wish::LoadUndo]);
    let states =
        [Crashed, Frozen, Serving, Busy, Stopped, Masked, Paused, Looping, FailedJob, UnknownEnd];
    let mut case = plain(wish, dice.any(&states));
    let foreign = Consent::StandingApproval { names_service: false };
    case.consent = dice.any(&[Consent::None, Consent::None, STANDING_APPROVAL, foreign]);
    (case.heals, case.asks_first, case.was_paused) = [4, 8, 8].map(|it| dice.below(it) == 0).into();
    case.heals ^= true;
    case.intent =
        dice.any(&[Intent::Lasting, Intent::Lasting, Intent::Unstated, Intent::NoRestart]);
    case.facts.purpose = dice.any(&[Purpose::Permanent, Purpose::Unclear]);
    case.left_down = dice.any(&[None, None, Some(LeftDown::Update), Some(LeftDown::Exit)]);
    case.history
        .record_replicas(dice.any(&[None, None, None, Some(false), Some(true)]), Duration::ZERO);
    let works = [
        Progress { signs: [Sign::ReceivesFromClient].into(), ..Progress::default() },
        Progress { traffic: Traffic::Unexplained, ..Progress::default() },
        Progress { traffic: Traffic::Undecided, ..Progress::default() },
        Progress { called: "192.0.2.1:443".parse().ok(), ..Progress::default() },
    ];
    let last_looks = [
        LastLook { is_same_run: false, ..LAST_LOOK },
        LastLook { is_free_to_act: false, ..LAST_LOOK },
        LastLook { recovery: Some(ReasonToAsk::Recovered), ..LAST_LOOK },
    ];
    let all = &mut case.evidence;
    dice.spoil(&mut all.rivals, &[Some(Rival::Missing(name())), Some(Rival::Conflicting(name()))]);
    dice.spoil(
        &mut all.unloaded,
        &[Some(Unloaded::Change(name())), Some(Unloaded::Package(name()))],
    );
    dice.spoil(&mut all.suspension, &[Some(Suspension::BySignal), Some(Suspension::InTerminal)]);
    dice.spoil(&mut all.tenants, &[Some(Tenants::Network(name()))]);
    dice.spoil(&mut all.start_risk, &[Some(name())]);
    dice.spoil(&mut all.failure, &[Err(ReasonToAsk::MayServe), Err(ReasonToAsk::Backend(name()))]);
    dice.spoil(&mut all.progress, &works);
    dice.spoil(&mut all.last_look, &last_looks);
    case
}

#[test]
fn no_path_acts_while_a_needed_fact_is_unknown_or_against_it() {
    let mut paths = std::collections::BTreeSet::new();
    for seed in 0..100_000 {
        let case = random_case(seed);
        let Ok(permit) = play(&case).0 else { continue };
        let Case { wish, consent, state, ref evidence, .. } = case;
        paths.insert(format!("{wish:?} {consent:?} {permit:?}"));
        let (fine, is_alone) = (plain(wish, state).evidence, consent == Consent::None);
        let holds = |condition: bool| assert!(condition, "seed {seed}: {case:#?}");
        holds(is_alone || consent == STANDING_APPROVAL);
        holds(wish == Wish::LoadUndo || !matches!(state, Masked | Paused));
        if permit == Permit::Continue {
            holds(evidence.suspension == Fact::Known(Some(Suspension::BySignal)));
            continue;
        }
        holds(evidence.unloaded == fine.unloaded);
        if matches!(wish, Wish::Start | Wish::Restart) {
            holds(evidence.rivals == fine.rivals && !case.history.may_have_replicas());
            holds(case.intent != Intent::NoRestart);
            holds(
                !is_alone
                    || (case.facts.purpose, case.intent) != (Purpose::Unclear, Intent::Unstated),
            );
        }
        if wish == Wish::Start {
            holds(
                !case.was_paused && (state != Stopped || case.left_down == Some(LeftDown::Update)),
            );
        } else if wish == Wish::Restart {
            holds(evidence.suspension == fine.suspension && evidence.tenants == fine.tenants);
            holds(evidence.start_risk == fine.start_risk && evidence.last_look == fine.last_look);
            holds(!is_alone || (evidence.progress == fine.progress && !case.history.is_database));
            holds(!is_alone || state == Frozen || evidence.failure == fine.failure);
        }
    }
    // Each wish with both kinds of consent, and the two ways to continue.
    assert_eq!(paths.len(), 10, "{paths:?}");
}

#[test]
fn restart_for_memory_asks_and_a_standing_approval_spares_data_and_changes() {
    let with = |consent, change: fn(&mut Case)| {
        outcome(Wish::FreeMemory, Serving, |case| {
            case.consent = consent;
            change(case);
        })
    };
    assert_eq!(with(STANDING_APPROVAL, |_| ()), "Wish");
    assert_eq!(with(Consent::Person, after_a_pull), "Wish");
    let refused = [
        with(Consent::None, |_| ()),
        with(STANDING_APPROVAL, after_a_pull),
        with(STANDING_APPROVAL, |it| it.history.is_database = true),
        with(STANDING_APPROVAL, |it| it.evidence.start_risk = Fact::Known(Some("no port".into()))),
        with(Consent::Person, |it| it.facts.phase = Phase::Ended(CRASH)),
    ];
    assert!(refused.iter().all(|it| it != "Wish"), "{refused:?}");
}
