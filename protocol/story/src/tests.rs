use super::*;
use protocol_types::{healing::EarlierOutages, id::IncidentId};

const PATH: &str = "/etc/nginx/shop.conf";

fn asked(causes: Vec<Cause>, offer: Offer) -> Story {
    let question = Question {
        step: StepName::Undo,
        is_undo: true,
        change: "4343db606c".to_owned(),
        ..Question::default()
    };
    let problem =
        Problem::Service { name: "shop.service".to_owned(), condition: Condition::Crashing };
    Story {
        incident: IncidentId(38),
        effect: Effect {
            problem,
            host: "web-1".to_owned(),
            elsewhere: Elsewhere::Serves(vec!["lb-1".to_owned()]),
            ..Effect::default()
        },
        observed: vec![Cause::Symptom {
            subject: None,
            text: "it was restarted 4 times".to_owned(),
        }],
        findings: HostFindings { causes, remedy: Some(Remedy::Undo(offer)) },
        next: Next::Question(question.into()),
        ..Story::default()
    }
}

fn edit() -> Cause {
    Cause::Change(NamedChange {
        name: PATH.to_owned(),
        kind: ChangeKind::Changed,
        when: Some("25s before".to_owned()),
        author: Some("the user anna".to_owned()),
        summary: "listen 80 → 81".to_owned(),
        with: None,
        further_changes: 0,
    })
}

fn restore() -> Offer {
    Offer { action: format!("restore {PATH}"), only: Some(PATH.to_owned()), ..Offer::default() }
}

fn logged(line: &str) -> Cause {
    Cause::Logged { service: None, line: line.to_owned() }
}

#[test]
fn alarm_has_the_effect_the_two_best_facts_and_one_question() {
    let causes = vec![
        edit(),
        Cause::ClosedPort { port: 80, former: None },
        logged("connect() failed"),
        Cause::Unrelated(3),
    ];
    assert_eq!(
        asked(causes, restore()).lines().text(),
        "shop keeps crashing on web-1. lb-1 still serves.\n\
         /etc/nginx/shop.conf changed 25s before, by the user anna: listen 80 → 81. Nothing listens on port 80.\n\
         Undo that change? `hearten approve INC-38 --change 4343db606c`"
    );
}

#[test]
fn alarm_about_errors_of_a_unit_says_which_ones() {
    let down = Cause::Down { service: "api.service".to_owned(), line: None };
    let mut story = asked(vec![edit(), down], restore());
    let name = "haproxy.service".to_owned();
    story.effect.problem = Problem::Service { name: name.clone(), condition: Condition::HasErrors };
    story.observed =
        vec![Cause::Symptom { subject: Some(name), text: "has no server left".into() }];
    assert!(
        story.lines().cause.ends_with("81; haproxy has no server left."),
        "{:?}",
        story.lines()
    );
}

#[test]
fn alarm_about_errors_quotes_the_log_of_their_unit() {
    let mut story = asked(vec![edit(), logged("KeyError: 'tag'")], restore());
    let name = "shop.service".to_owned();
    story.effect.problem = Problem::Service { name: name.clone(), condition: Condition::HasErrors };
    story.observed = vec![Cause::Symptom { subject: Some(name), text: "logs a new error".into() }];
    assert!(story.lines().cause.ends_with("81. Log: KeyError: 'tag'."), "{:?}", story.lines());
}

#[test]
fn tight_message_gives_up_earlier_outages_and_folders_before_the_error() {
    let earlier = Remark::Earlier(EarlierOutages { count: 1, cure: None });
    let error = "PHP Fatal error: Uncaught Error in the checkout: Call to undefined function woocommerce_addd_gateway_filter() in";
    for (line, shown, has_remark) in [
        (
            format!(
                "{error} /home/anna/sites/booking.example/public/wp-content/mu-plugins/shop.conf:4"
            ),
            format!("{error} shop.conf:4"),
            false,
        ),
        ("no /a/shop.conf".to_owned(), "no /a/shop.conf".to_owned(), true),
    ] {
        let mut story = asked(vec![edit(), logged(&line)], restore());
        story.remarks.push(earlier.clone());
        let text = story.lines().text();
        assert_eq!((text.contains(&shown), text.contains("2 times")), (true, has_remark), "{text}");
    }
}

#[test]
fn shortage_is_not_followed_by_the_log_of_another_service() {
    let other = Cause::Logged { service: Some("db".to_owned()), line: "no role".to_owned() };
    let causes = vec![Cause::Shortage("shop has no descriptors left".to_owned()), other];
    assert_eq!(asked(causes, restore()).lines().cause, "shop has no descriptors left.");
}

#[test]
fn long_error_keeps_its_beginning_and_its_reason_within_the_budget() {
    let error = format!("Error: loading {}bind: address already in use", "the config: ".repeat(40));
    let text = asked(vec![edit(), logged(&error)], restore()).lines().text();
    assert!(text.chars().count() <= 320, "{text}");
    assert!(
        text.contains("81. Log: Error: loading") && text.contains("already in use.\n"),
        "{text}"
    );
}

#[test]
fn question_lists_what_the_cause_has_not_named_and_no_risk_is_cut() {
    let risk = "That gives www-data access again ".repeat(20);
    let offer = Offer { risks: vec![risk.clone()], ..restore() };
    let lines = asked(vec![logged("denied")], offer).lines();
    assert!(lines.next.starts_with(&format!("Restore {PATH}? ")), "{lines:?}");
    assert!(lines.text().contains(&risk) && lines.cause == "Log: denied.", "{lines:?}");
}

#[test]
fn finished_offer_of_an_older_host_is_shown_whole() {
    let hint = format!("An undo would restore {}", "/etc/a, ".repeat(60));
    let mut story = asked(vec![Cause::Hint(hint.clone())], restore());
    story.findings.remedy = None;
    assert_eq!(story.lines().text().matches(&hint).count(), 1);
}

#[test]
fn name_that_a_visitor_may_have_chosen_gets_into_no_command() {
    for (name, has_command) in [("/srv/a.conf", true), ("/srv/$(reboot)", false), ("-rf", false)] {
        let step = Some(ManualStep::Decide(name.to_owned()));
        let mut story = asked(Vec::new(), restore());
        story.findings.remedy = Some(Remedy::Manual { why: "it may be data".to_owned(), step });
        story.next = Next::Person(Advice::Service(name.to_owned()));
        let next = story.lines().next;
        assert_eq!(
            (next.contains('`'), next.contains("may be data")),
            (has_command, false),
            "{next}"
        );
    }
}

#[test]
fn mask_reaches_each_text_of_a_host() {
    let secret = || "hunter2".to_owned();
    let change = NamedChange {
        name: secret(),
        kind: ChangeKind::Changed,
        when: Some(secret()),
        author: Some(secret()),
        summary: secret(),
        with: Some(secret()),
        further_changes: 0,
    };
    let causes = vec![
        Cause::Change(change),
        Cause::Down { service: secret(), line: Some(secret()) },
        Cause::Logged { service: Some(secret()), line: secret() },
        Cause::Differs { host: secret(), first: secret(), more: 0 },
        Cause::Unrecorded(vec![secret()]),
    ];
    let all = || vec![secret(); 20];
    let offer = Offer {
        action: secret(),
        only: Some(secret()),
        risks: all(),
        effects: all(),
        details: all(),
    };
    let mut findings = HostFindings { causes, remedy: Some(Remedy::Undo(offer)) };
    findings.change_texts(|it| it.replace("hunter2", "x"));
    assert!(!format!("{findings:?}").contains("hunter2"), "{findings:?}");
}

#[test]
fn question_about_a_start_keeps_the_command_that_goes_back() {
    let mut story = asked(Vec::new(), restore());
    let step = Some(ManualStep::GoBack("run `apt-get install api=1.0`".to_owned()));
    story.findings.remedy = Some(Remedy::Manual { why: String::new(), step });
    story.next = Next::Question(Question { step: StepName::Start, ..Question::default() }.into());
    assert_eq!(
        story.lines().next,
        "Start it? `hearten approve INC-38` To go back, run `apt-get install api=1.0`."
    );
}
