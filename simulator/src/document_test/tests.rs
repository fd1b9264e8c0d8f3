use super::*;

const DOCUMENTS: &str = "\
[[check]]
name = \"web\"
every = \"2s\"
command = \"true\"
where = { role = \"web\" }
[[notifier]]
name = \"ops\"
kind = \"webhook\"
url = \"http://localhost/\"
[[runbook]]
name = \"heal-web\"
on = { check = \"web\" }
cooldown = \"5m\"
[[runbook.step]]
name = \"reload\"
run = \"true\"
[[runbook.step]]
name = \"restart\"
run = \"true\"
timeout = \"20s\"
[[runbook.step]]
name = \"call\"
notify = \"ops\"
[[test]]
name = \"t\"
lasts = \"100s\"
hosts = { a = { role = \"web\" }, b = { role = \"web\" }, c = {} }
";

/// Runs a test that ends in these lines. Returns the text after `but:` for each failed expectation.
fn faults(rest: &str) -> Vec<String> {
    let text = format!("{DOCUMENTS}{rest}");
    let suite = Suite::of(vec![Source { file: "f.toml".to_owned(), text }]).unwrap();
    let verdict = suite.play(&suite.tests[0], 1, |_, _| {});
    verdict.faults.iter().map(|fault| format!("{}: {}", fault.expected, fault.found)).collect()
}

fn holds(rest: &str) {
    assert_eq!(faults(rest), Vec::<String>::new(), "{rest}");
}

/// Asserts that the test fails with this text.
fn fails(rest: &str, message: &str) {
    let faults = faults(rest);
    assert!(faults.iter().any(|fault| fault.contains(message)), "{rest}\n{message}\n{faults:?}");
}

const FAILS: &str = "given = [{ at = \"5s\", host = \"a\", check = \"web\", says = \"fail\" }]\n";

#[test]
fn expected_events_must_happen_in_order() {
    let line = |first: &str, second: &str| {
        format!("{FAILS}expect = [{{ step = \"{first}\" }}, {{ step = \"{second}\" }}]")
    };
    holds(&line("reload", "restart"));
    fails(&line("restart", "reload"), "before what the line above it expects");
    fails(&line("reload", "reload"), "\"reload\" is executed: it happened at");
}

#[test]
fn unmet_expectation_reports_the_step_that_ran_instead() {
    let line = |rest: &str| format!("{FAILS}expect = [{{ step = \"reload\", {rest} }}]");
    holds(&line("host = \"a\", worker = \"a\", attempt = 1, ends = \"succeeded\""));
    holds(&line("worker = \"affected\", runbook = \"heal-web\""));
    for wrong in [
        "host = \"b\"",
        "worker = \"b\"",
        "worker = \"neighbor\"",
        "attempt = 2",
        "ends = \"failed\"",
    ] {
        fails(&line(wrong), "a executes step \"reload\" for a");
    }
}

#[test]
fn event_outside_its_time_window_is_reported_with_its_time() {
    let line = |rest: &str| {
        format!("{FAILS}expect = [{{ step = \"reload\" }}, {{ step = \"restart\", {rest} }}]")
    };
    holds(&line("within = \"40s\""));
    fails(&line("within = \"10ms\""), "within 10ms: it happened at 0:");
    holds(&line("after = \"200ms\""));
    fails(&line("after = \"1m\""), "after 1m at the earliest: it happened at 0:");
}

#[test]
fn forbidden_events_are_detected() {
    holds(&format!(
        "{FAILS}expect_no = [{{ step = \"*\", host = \"b\" }}, {{ step = \"*\", worker = \"c\" }}]"
    ));
    for (no, message) in [
        ("step = \"restart\"", "a executes step \"restart\""),
        ("step = \"*\"", "a executes step \"reload\""),
        ("notified = \"*\"", "\"ops\" is notified"),
        ("incident = \"handed-over\"", "handed over to a person"),
    ] {
        fails(&format!("{FAILS}expect_no = [{{ {no} }}]"), message);
    }
}

#[test]
fn final_state_is_compared_with_the_ledger() {
    let finally = |rest: &str| format!("{FAILS}finally = [{{ {rest} }}]");
    holds(&finally("host = \"a\", incident = \"handed-over\", attempts = 2, count = 1"));
    holds(&finally("host = \"b\", incident = \"none\""));
    holds(&finally("host = \"a\", about = \"silence\", count = 0"));
    for wrong in
        ["incident = \"resolved\"", "incident = \"none\"", "attempts = 1", "held = \"frozen\""]
    {
        let message = "about a (check \"web\") is handed-over after 2 attempts";
        fails(&finally(&format!("host = \"a\", {wrong}")), message);
    }
    fails(&finally("host = \"b\", incident = \"resolved\""), "there was no such incident");
    fails(&finally("host = \"a\", count = 2"), "there were 1 such incidents: INC-");
}

#[test]
fn first_matching_line_decides_the_outcome_of_a_step() {
    let steps = "steps = [{ step = \"reload\", host = \"b\", helps = true }, \
                          { step = \"reload\", ends = \"failed\" }, \
                          { runbook = \"heal-web\", step = \"restart\", attempt = 2, helps = true }]\n";
    holds(&format!(
        "{FAILS}{steps}expect = [{{ step = \"reload\", ends = \"failed\" }}, \
         {{ step = \"restart\", attempt = 2 }}, {{ incident = \"resolved\", about = \"web\" }}]"
    ));
    for (ends, takes) in [("timed-out", "1s"), ("hangs", "1s"), ("succeeded", "30s")] {
        let played = format!("{{ step = \"restart\", ends = \"{ends}\", takes = \"{takes}\" }}");
        holds(&format!(
            "{FAILS}steps = [{played}]\nexpect = [{{ step = \"restart\", ends = \"timed-out\" }}, \
             {{ incident = \"handed-over\", after = \"20s\" }}]"
        ));
    }
    holds(&format!(
        "{FAILS}steps = [{{ step = \"reload\", ends = \"unknown\" }}]\n\
         expect = [{{ held = \"unknown-outcome\", host = \"a\" }}, {{ notified = \"ops\" }}]\n\
         finally = [{{ host = \"a\", incident = \"waiting\", held = \"unknown-outcome\" }}]"
    ));
}

#[test]
fn an_operator_can_freeze_unfreeze_and_close() {
    let given = |at: &str, action: &str| {
        format!(
            "given = [{{ at = \"1s\", operator = \"freeze\" }}, \
             {{ at = \"5s\", host = \"a\", check = \"web\", says = \"fail\" }}, \
             {{ at = \"{at}\", {action} }}]\nsteps = [{{ step = \"reload\", helps = true }}]\n"
        )
    };
    holds(&format!(
        "{}expect = [{{ held = \"frozen\" }}, {{ step = \"reload\", after = \"40s\" }}]",
        given("1m", "operator = \"unfreeze\"")
    ));
    holds(&format!(
        "{}expect = [{{ held = \"frozen\" }}, {{ incident = \"closed\" }}]\nexpect_no = [{{ step = \"*\" }}]",
        given("1m", "operator = \"close\", host = \"a\"")
    ));
    let closed = "finally = [{ host = \"a\", incident = \"closed\" }]";
    fails(
        &format!("{}{closed}", given("1m", "operator = \"unfreeze\"")),
        "is resolved after 1 attempt",
    );
}

#[test]
fn an_operator_can_approve_deny_and_start_maintenance() {
    let asks =
        DOCUMENTS.replace("run = \"true\"\ntimeout", "run = \"true\"\napprove = true\ntimeout");
    let played = |action: &str, expect: &str| {
        let text = format!(
            "{asks}given = [{{ at = \"5s\", host = \"a\", check = \"web\", says = \"fail\" }}, \
             {{ at = \"1m\", operator = \"{action}\", host = \"a\" }}]\n\
             steps = [{{ step = \"restart\", helps = true }}]\n{expect}"
        );
        let suite = Suite::of(vec![Source { file: "f.toml".to_owned(), text }]).unwrap();
        let verdict = suite.play(&suite.tests[0], 1, |_, _| {});
        assert_eq!(verdict.faults, [], "{:#?}", verdict.history.moments);
    };
    played(
        "approve",
        "expect = [{ step = \"reload\" }, { held = \"awaiting-approval\" }, { notified = \"ops\" }, \
         { step = \"restart\", after = \"20s\" }, { incident = \"resolved\" }]",
    );
    played(
        "deny",
        "expect = [{ held = \"awaiting-approval\" }]\nexpect_no = [{ step = \"restart\" }]\n\
         finally = [{ host = \"a\", incident = \"handed-over\" }]",
    );
    holds(
        "given = [{ at = \"1s\", operator = \"maintenance\", host = \"a\", for = \"1m\" }, \
                  { at = \"5s\", host = [\"a\", \"b\"], check = \"web\", says = \"fail\" }]\n\
         steps = [{ step = \"reload\", helps = true }]\n\
         expect = [{ step = \"reload\", host = \"b\", within = \"30s\" }, \
                   { step = \"reload\", host = \"a\", after = \"30s\" }]",
    );
}

#[test]
fn undo_is_reported_but_not_counted_as_the_step() {
    let undone = DOCUMENTS.replace(
        "name = \"reload\"\nrun = \"true\"",
        "name = \"reload\"\nrun = \"true\"\nundo = \"true\"",
    );
    let text = format!(
        "{undone}{FAILS}steps = [{{ step = \"reload\", ends = \"failed\" }}, \
         {{ step = \"restart\", helps = true }}]\n\
         expect = [{{ step = \"reload\", ends = \"failed\" }}, {{ step = \"restart\" }}]"
    );
    let suite = Suite::of(vec![Source { file: "f.toml".to_owned(), text }]).unwrap();
    let verdict = suite.play(&suite.tests[0], 1, |_, _| {});
    assert_eq!(verdict.faults, [], "{:#?}", verdict.history.moments);
    let told = |text: &str| verdict.history.moments.iter().any(|moment| moment.text.contains(text));
    assert!(told("a undoes step \"reload\" for a"), "{:#?}", verdict.history.moments);
    assert_eq!(verdict.history.actions(), 2);
}

#[test]
fn warning_and_unreachable_host_open_incidents_until_recovery() {
    holds(
        "given = [{ at = \"5s\", host = \"b\", check = \"web\", says = \"warn\" }, \
                  { at = \"1m\", host = \"b\", check = \"web\", says = \"pass\" }]\n\
         expect = [{ incident = \"opened\", host = \"b\" }, { incident = \"resolved\" }]",
    );
    holds(
        "given = [{ at = \"5s\", host = \"b\", check = \"web\", says = \"unknown\" }]\n\
         expect_no = [{ incident = \"opened\" }]",
    );
    holds(
        "given = [{ at = \"5s\", host = \"a\", is = \"unreachable\" }, { at = \"1m\", host = \"a\", is = \"back\" }]\n\
         expect = [{ incident = \"opened\", about = \"silence\" }, { incident = \"handed-over\" }, \
                   { notified = \"ops\" }, { incident = \"resolved\", within = \"1m\" }]",
    );
}

#[test]
fn items_and_checks_from_several_places_can_be_tested() {
    let text = r#"
[[check]]
name = "disks"
disk = "*"
[[check]]
name = "site"
http = "http://site/"
from = { host = "d" }
[[runbook]]
name = "tidy"
on = { check = "disks" }
step = [{ name = "tidy", run = "true" }]
[[runbook]]
name = "mend"
on = { check = "site" }
step = [{ name = "restart", run = "true" }]
[[test]]
name = "item"
hosts = { a = {} }
given = [{ at = "5s", host = "a", check = "disks", item = "/var", says = "fail" }]
steps = [{ step = "tidy", helps = true }]
expect = [{ incident = "resolved", about = "disks:/var" }]
[[test]]
name = "one host"
hosts = { a = {}, b = {}, c = {}, d = {} }
given = [{ at = "5s", host = "a", check = "site", says = "fail" }]
expect_no = [{ incident = "opened" }]
[[test]]
name = "two hosts"
hosts = { a = {}, b = {}, c = {}, d = {} }
given = [{ at = "5s", host = ["a", "b"], check = "site", says = "fail" }]
steps = [{ step = "restart", helps = true }]
expect = [{ incident = "resolved", host = "d" }]
"#;
    let suite =
        Suite::of(vec![Source { file: "f.toml".to_owned(), text: text.to_owned() }]).unwrap();
    for test in &suite.tests {
        assert_eq!(suite.play(test, 1, |_, _| {}).faults, [], "{}", test.name);
    }
}

#[test]
fn test_runs_until_a_slow_check_has_its_verdict() {
    let slow = "[[check]]\nname = \"slow\"\nevery = \"10m\"\nfail_after = 3\ncommand = \"true\"\n\
                [[test]]\nname = \"t\"\nhosts = { a = {} }\n\
                given = [{ at = \"5s\", host = \"a\", check = \"slow\", says = \"fail\" }]\n\
                expect = [{ incident = \"opened\", after = \"20m\", within = \"31m\" }]\n";
    let source = Source { file: "f.toml".to_owned(), text: slow.to_owned() };
    let suite = Suite::of(vec![source]).unwrap();
    let mut heard = 0;
    let verdict = suite.play(&suite.tests[0], 1, |_, _| heard += 1);
    assert_eq!(verdict.faults, []);
    assert!(heard > 40, "a long test reports its progress");
}

#[test]
fn history_has_times_relative_to_the_test_start() {
    let text = format!("{DOCUMENTS}{FAILS}expect = [{{ step = \"reload\" }}]");
    let suite = Suite::of(vec![Source { file: "f.toml".to_owned(), text }]).unwrap();
    let verdict = suite.play(&suite.tests[0], 1, |_, _| {});
    let lines: Vec<String> =
        verdict.history.moments.iter().map(|moment| moment.text.clone()).collect();
    assert_eq!(lines[0], "given: check \"web\" says fail on a");
    assert!(lines.iter().all(|line| !line.contains("2026-")), "{lines:#?}");
    assert!(verdict.history.moments.is_sorted_by_key(|moment| moment.at));
    assert_eq!(events::clock(Duration::from_millis(3_725_350)), "1:02:05.3");
    assert_eq!(events::clock(Duration::from_millis(65_350)), "1:05.3");
}

#[test]
fn given_state_stops_a_repair_only_if_the_check_knows_its_service() {
    let repairs = |service: &str, state: &str| {
        let documents = DOCUMENTS.replace("every =", &format!("{service}\nevery ="));
        let text = format!(
            "{documents}given = [{{ at = '5s', host = 'a', check = 'web', state = '{state}' }}]\n\
             expect = [{{ step = 'reload' }}]\n"
        );
        let suite = Suite::of(vec![Source { file: "f.toml".to_owned(), text }]).unwrap();
        suite.play(&suite.tests[0], 1, |_, _| {}).holds()
    };
    assert!(repairs("service = 'nginx'", "crashed") && repairs("", "stopped"));
    for state in ["stopped", "starting", "serving", "not-ours"] {
        assert!(!repairs("service = 'nginx'", state), "{state}");
    }
}

#[test]
fn test_gets_the_checks_that_it_can_reach_and_no_others() {
    let service = |name: &str, keys: &str| {
        format!(
            "[[check]]\nname = '{name}'\ncommand = 'true'\n{keys}\n[[runbook]]\nname = 'heal-{name}'\n\
             on = {{ check = '{name}' }}\n[[runbook.step]]\nname = 'restart'\nrun = 'true'\n"
        )
    };
    let text = [service("shop", "depends_on = ['db']"), service("db", ""), service("wiki", "")]
        .concat()
        + "[[test]]\nname = 't'\ngiven = [{ at = '5s', host = 'a', check = 'shop', says = 'fail' }]\n\
           steps = [{ step = 'restart', helps = true }]\nexpect = [{ incident = 'resolved' }]";
    let mut suite = Suite::of(vec![Source { file: "f.toml".to_owned(), text }]).unwrap();
    let chosen = suite.selection.as_ref().unwrap().for_test(&suite.tests[0]).unwrap();
    let has = |name: &str| chosen[0].text.contains(&format!("name = '{name}'"));
    assert_eq!(
        ["shop", "heal-shop", "db", "heal-db", "wiki", "heal-wiki"].map(has),
        [true, true, true, true, false, false]
    );
    assert!(suite.play(&suite.tests[0], 1, |_, _| {}).holds());
    suite.selection = None;
    assert!(suite.play(&suite.tests[0], 1, |_, _| {}).holds());
}
