//! Tests for fencing: with real agents, where they are installed, and with fake agents that lie,
//! refuse or hang.

use super::*;
use std::fs;
use test_support::waiting::{HOUR, must_end, skip_an_hour_when};

/// A fake fence agent: a shell script in its own folder.
struct Agent {
    folder: tempfile::TempDir,
}

impl Agent {
    /// The script sees `$action` and every parameter as a variable, and can store files in `$PWD`.
    fn new(body: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("agent");
        let script = format!(
            "#!/bin/sh\ncd {}\nwhile IFS== read -r key value; do\n  \
             printf '%s=%s\\n' \"$key\" \"$value\" >> told\n  eval \"$key=\\$value\"\ndone\n\
             echo \"$action\" >> actions\n{body}\n",
            folder.path().display()
        );
        test_support::write_script(&path, &script).unwrap();
        fs::write(folder.path().join("power"), "0").unwrap();
        Self { folder }
    }

    fn order(&self, power: Power) -> FenceOrder {
        FenceOrder {
            agent: self.folder.path().join("agent").display().to_string(),
            power,
            params: BTreeMap::from([("ip".to_owned(), "10.0.1.5".to_owned())]),
            timeout: HOUR,
        }
    }

    async fn fence(&self, power: Power) -> Fenced {
        let environment = Environment::default();
        must_end(fence(&self.order(power), &environment, &CancellationToken::new())).await
    }

    /// The time limit is reached as soon as this many calls have begun.
    async fn time_out_at_call(&self, power: Power, calls: usize) -> Fenced {
        let (order, cancel) = (self.order(power), CancellationToken::new());
        let (environment, last) = (Environment::default(), self.actions().len() + calls);
        skip_an_hour_when(|| self.actions().len() >= last, fence(&order, &environment, &cancel))
            .await
    }

    fn actions(&self) -> Vec<String> {
        let text = fs::read_to_string(self.folder.path().join("actions")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }
}

/// The file `power` contains 0 for on and 2 for off.
const HONEST: &str = "case $action in
off) echo 2 > power; echo 'Success: Powered OFF';;
on) echo 0 > power; echo 'Success: Powered ON';;
status) [ $(cat power) = 2 ] && echo 'Status: OFF'; exit $(cat power);;
*) exit 1;;
esac";

#[tokio::test]
async fn power_off_succeeds_when_the_status_confirms_it() {
    let agent = Agent::new(HONEST);
    let fenced = agent.fence(Power::Off).await;
    assert_eq!(fenced.outcome, Outcome::Succeeded, "{}", fenced.output);
    assert!(fenced.output.starts_with("the host is off: "), "{}", fenced.output);
    assert_eq!(fenced.exit_code, Some(2), "the status is the last word");
    assert_eq!(agent.actions(), ["status", "off", "status"]);
    let answer = fs::read_to_string(agent.folder.path().join("told")).unwrap();
    assert!(answer.contains("ip=10.0.1.5\n"), "{answer}");
    // The host is already off, so nothing is switched.
    let fenced = agent.fence(Power::Off).await;
    assert_eq!(fenced.outcome, Outcome::Succeeded);
    assert!(fenced.output.contains("off already"), "{}", fenced.output);
    assert_eq!(agent.actions().len(), 4);
    let fenced = agent.fence(Power::On).await;
    assert_eq!(fenced.outcome, Outcome::Succeeded, "{}", fenced.output);
    assert!(fenced.output.starts_with("the host is on: "), "{}", fenced.output);
}

#[tokio::test]
async fn broken_fence_agent_does_not_prove_that_the_power_is_off() {
    for body in ["if then", ". ./missing", "exec python3 missing.py", "ls off", "exit 2"] {
        for power in [Power::Off, Power::Reboot] {
            let fenced = Agent::new(body).fence(power).await;
            assert_eq!(fenced.outcome, Outcome::Failed, "{body}: {}", fenced.output);
            assert!(fenced.output.starts_with("nothing was switched"), "{}", fenced.output);
        }
    }
    let breaks = Agent::new("[ -e off ] && . ./missing\n[ $action = off ] && touch off\nexit 0");
    let fenced = breaks.time_out_at_call(Power::Off, 4).await;
    assert!(fenced.output.starts_with("the host is not known to be off"), "{}", fenced.output);
}

#[tokio::test]
async fn silent_fence_agent_is_believed_after_it_has_switched_the_host_off() {
    let agent = Agent::new("[ $action = off ] && echo 2 > power || exit $(cat power)");
    let fenced = agent.fence(Power::Off).await;
    assert_eq!(fenced.outcome, Outcome::Succeeded, "{}", fenced.output);
}

#[tokio::test]
async fn reboot_verifies_power_off_and_power_on() {
    let agent = Agent::new(HONEST);
    let fenced = agent.fence(Power::Reboot).await;
    assert_eq!(fenced.outcome, Outcome::Succeeded, "{}", fenced.output);
    assert!(fenced.output.starts_with("the host was off and is on again"), "{}", fenced.output);
    assert_eq!(agent.actions(), ["status", "off", "status", "on", "status"]);
}

#[tokio::test]
async fn power_off_fails_if_the_status_stays_on() {
    // The agent reports success, but the status stays on.
    let agent = Agent::new("[ $action = status ] && exit 0\necho 'Success: Powered OFF'");
    let fenced = agent.time_out_at_call(Power::Off, 4).await;
    assert_eq!(fenced.outcome, Outcome::Failed, "{}", fenced.output);
    let first = fenced.output.lines().next().unwrap();
    assert!(first.contains("the host is not known to be off"), "{first}");
    assert!(first.contains("its status still says on"), "{first}");
    // A reboot stops if the power-off is not confirmed.
    let rebooted = agent.time_out_at_call(Power::Reboot, 4).await;
    assert_eq!(rebooted.outcome, Outcome::Failed, "{}", rebooted.output);
    assert!(!agent.actions().contains(&"on".to_owned()), "{:?}", agent.actions());
}

#[tokio::test]
async fn fencing_waits_for_a_slow_power_off() {
    let agent = Agent::new(
        "case $action in
        off) exit 1;;
        status) [ $(wc -l < actions) -gt 4 ] && echo off && exit 2; exit 0;;
        esac",
    );
    let fenced = agent.fence(Power::Off).await;
    // The agent reported that "off" failed, but only the status counts.
    assert_eq!(fenced.outcome, Outcome::Succeeded, "{}", fenced.output);
    assert!(agent.actions().len() > 3, "{:?}", agent.actions());
}

#[tokio::test]
async fn login_failure_is_reported_and_nothing_is_switched() {
    let agent = Agent::new(
        "[ \"$verbose\" ] && echo 'Error: Unable to establish IPMI v2 / RMCP+ session'
        echo 'Failed: Unable to obtain correct plug status' >&2; exit 1",
    );
    let fenced = agent.fence(Power::Off).await;
    assert_eq!((fenced.outcome, fenced.exit_code), (Outcome::Failed, Some(1)));
    let first = fenced.output.lines().next().unwrap();
    assert!(first.starts_with("nothing was switched: "), "{first}");
    assert!(first.contains("could not log in (wrong user name or password?)"), "{first}");
    assert!(first.contains("Unable to establish IPMI"), "{first}");
    assert_eq!(agent.actions(), ["status", "status"]);
}

#[tokio::test]
async fn unresponsive_fence_agent_fails_at_the_time_limit() {
    let agent = Agent::new("sleep 100");
    let fenced = agent.time_out_at_call(Power::Off, 1).await;
    assert_eq!(fenced.outcome, Outcome::Failed, "{}", fenced.output);
    assert!(fenced.output.contains("does not answer within"), "{}", fenced.output);
    assert_eq!(agent.actions(), ["status"], "nothing was switched");
}

#[tokio::test]
async fn fence_agent_that_hangs_after_power_off_times_out() {
    let agent = Agent::new("[ -e off ] && sleep 600\n[ $action = off ] && touch off\nexit 0");
    let fenced = agent.time_out_at_call(Power::Off, 3).await;
    assert_eq!(fenced.outcome, Outcome::TimedOut, "{}", fenced.output);
    assert!(fenced.output.contains("not known to be off"), "{}", fenced.output);
}

#[tokio::test]
async fn missing_fence_agent_is_refused() {
    for agent in ["fence_of_nobody", "/nonexistent/fence"] {
        let order = FenceOrder {
            agent: agent.to_owned(),
            power: Power::Off,
            params: BTreeMap::new(),
            timeout: Duration::from_secs(1),
        };
        let fenced = fence(&order, &Environment::default(), &CancellationToken::new()).await;
        assert_eq!(fenced.outcome, Outcome::Refused);
        assert!(fenced.output.starts_with("nothing was done: there is no program"), "{fenced:?}");
    }
}

#[tokio::test]
async fn fencing_cancelled_during_power_off_has_an_unknown_outcome() {
    let agent = Agent::new("[ $action = off ] && { touch switching; sleep 100; }\nexit 0");
    let cancel = CancellationToken::new();
    let order = agent.order(Power::Off);
    let environment = Environment::default();
    let switching = agent.folder.path().join("switching");
    let stop = async {
        while !switching.exists() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        cancel.cancel();
    };
    let (fenced, ()) = tokio::join!(fence(&order, &environment, &cancel), stop);
    assert_eq!(fenced.outcome, Outcome::Unknown, "{}", fenced.output);
}

/// Debian's `fence_dummy` stores the power state in a file instead of a controller.
#[tokio::test]
#[ignore = "needs fence-agents"]
async fn debian_fence_dummy_is_supported() {
    assert!(find("fence_dummy").is_ok(), "install the package fence-agents");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("status");
    let order = |power| FenceOrder {
        agent: "fence_dummy".to_owned(),
        power,
        params: BTreeMap::from([("status_file".to_owned(), file.display().to_string())]),
        timeout: Duration::from_secs(30),
    };
    let environment = Environment::default();
    let cancel = CancellationToken::new();
    for (power, left) in [(Power::On, "on"), (Power::Off, "off"), (Power::Reboot, "on")] {
        let fenced = fence(&order(power), &environment, &cancel).await;
        assert_eq!(fenced.outcome, Outcome::Succeeded, "{power:?}: {}", fenced.output);
        assert_eq!(fs::read_to_string(&file).unwrap().trim(), left, "{power:?}");
    }
    // This agent always reports that its host is on.
    let stubborn = FenceOrder {
        params: BTreeMap::from([
            ("status_file".to_owned(), file.display().to_string()),
            ("type".to_owned(), "fail".to_owned()),
        ]),
        timeout: Duration::from_secs(4),
        ..order(Power::Off)
    };
    let fenced = fence(&stubborn, &environment, &cancel).await;
    assert_ne!(fenced.outcome, Outcome::Succeeded, "{}", fenced.output);
}
