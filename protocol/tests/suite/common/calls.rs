//! Notifications in a mesh with one check whose runbook notifies a person.

use super::{WEB, driver::Driver};
use protocol::{
    agent::{Notification, Output},
    ledger::incident::NotificationKind,
    record::operator_command::Action,
    story::{Cause, HostFindings, Offer, Remedy},
    types::{incident_state::IncidentState, verdict::Verdict},
};

/// One check whose runbook uses the notifier `notify`, and the definitions of the notifiers.
pub(crate) fn documents(notify: &str, notifiers: &str) -> String {
    format!(
        r#"
{WEB}
[[runbook]]
name = "restart-web"
on = {{ check = "web" }}
cooldown = "0s"

[[runbook.step]]
name = "call a person"
notify = "{notify}"
{notifiers}
"#
    )
}

/// Adds what a host would have found. With a digest in `change`, it offers to restore `/a`.
pub(crate) fn explain(driver: &Driver, message: &mut Notification, cause: &str, change: &str) {
    let notifier = driver.ledger.documents().notifier(&message.notifier).expect("it was applied");
    let offer = Offer { action: "restore /a".to_owned(), ..Offer::default() };
    let remedy = (!change.is_empty()).then_some(Remedy::Undo(offer));
    let findings = HostFindings { causes: vec![Cause::Text(cause.to_owned())], remedy };
    let edit = driver.ledger.undo_question(message.incident).map(|(_, edit)| edit);
    message.retell(notifier, |story| story.add_findings(findings, change, edit));
}

pub(crate) fn notifier(name: &str, lines: &str) -> String {
    format!("[[notifier]]\nname = \"{name}\"\nkind = \"webhook\"\nurl = \"http://h/\"\n{lines}\n")
}

/// Returns all notifications so far, in order, with their notifier.
pub(crate) fn told(driver: &Driver) -> Vec<(String, NotificationKind)> {
    messages(driver)
        .into_iter()
        .map(|message| (message.notifier.to_string(), message.news))
        .collect()
}

pub(crate) fn messages(driver: &Driver) -> Vec<Notification> {
    let message = |output: &Output| {
        if let Output::Notify { message, .. } = output { Some(message.clone()) } else { None }
    };
    driver.outputs.iter().filter_map(|(_, _, output)| message(output)).collect()
}

pub(crate) fn called(driver: &Driver, by: &str) -> usize {
    told(driver)
        .iter()
        .filter(|(name, news)| name == by && *news == NotificationKind::Called)
        .count()
}

pub(crate) fn state(driver: &Driver) -> Option<IncidentState> {
    driver.ledger.incidents().values().last().map(|incident| incident.state)
}

pub(crate) fn order(driver: &mut Driver, action: Action) {
    let order =
        super::ordered(7, protocol::types::time::Timestamp::from_millis(u64::MAX / 2), action);
    driver.write(protocol::record::Record::Ordered { order }).expect("an order that is taken");
    driver.settle();
}

pub(crate) fn recovers(driver: &mut Driver) {
    driver.host(2).verdict = Verdict::Pass;
    driver.until("resolved", |driver| state(driver) == Some(IncidentState::Resolved));
    driver.pass(2_000);
}

pub(crate) fn of(driver: &Driver, by: &str, wanted: NotificationKind) -> usize {
    told(driver).iter().filter(|(name, news)| name == by && *news == wanted).count()
}
