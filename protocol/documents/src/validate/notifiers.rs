//! Validates the notifiers that a notifier refers to.

use crate::{
    Notifier,
    parse::part::Parsed,
    problem::Problem,
    validate::change::{Change, near, problem},
};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::Name,
};

/// Returns the notifiers that this one names, each with the key that contains the name.
pub(super) fn named_in(notifier: &Notifier) -> impl Iterator<Item = (&'static str, &Name)> {
    let routed = notifier
        .channel
        .routes()
        .iter()
        .flat_map(|route| &route.notify)
        .map(|name| ("route", name));
    let handed_over = notifier.policy.escalate.iter().map(|escalate| ("escalate", &escalate.to));
    routed.chain(handed_over)
}

impl Change<'_> {
    /// The named notifiers must exist. A notifier cannot name itself, and a route cannot lead to
    /// another route.
    pub(super) fn notifier(&self, one: &Parsed, notifier: &Notifier, problems: &mut Vec<Problem>) {
        let subject = format!("notifier \"{}\"", notifier.name);
        for (key, name) in named_in(notifier) {
            let found = DocumentKey { kind: DocumentKind::Notifier, name: name.clone() };
            let (message, hint) = match self.after.get(&found) {
                Some(_) if *name == notifier.name => {
                    (format!("{subject}: it leads to itself"), None)
                }
                Some(found)
                    if key == "route" && found.as_notifier().is_some_and(|it| !it.is_a_way()) =>
                {
                    let hint = "write its routes here".to_owned();
                    (format!("{subject}: \"{name}\" is a route itself"), Some(hint))
                }
                Some(_) => continue,
                None => {
                    let hint = near(problems, name.as_str(), self.after, DocumentKind::Notifier)
                        .unwrap_or_else(|| "write a [[notifier]] of that name".to_owned());
                    (format!("{subject}: there is no notifier \"{name}\""), Some(hint))
                }
            };
            problems.push(problem(one, None, Some(key), message, hint));
        }
    }
}
