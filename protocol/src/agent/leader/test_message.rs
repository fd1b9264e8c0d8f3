//! A test message, which an operator sends through one notifier.

use super::notification_facts::Content;
use crate::{
    agent::{Agent, Notification},
    document::{Notifier, problem::did_you_mean},
    ledger::incident::NotificationKind,
    types::{id::Name, time::Now},
};
use std::collections::BTreeSet;

/// Why this host cannot send a test message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TestMessageError {
    #[error("there is no notifier \"{notifier}\"; {hint}")]
    Unknown { notifier: Name, hint: String },
    #[error("notifier \"{notifier}\" is a route, which sends nothing itself: test {others}")]
    Route {
        notifier: Name,
        /// The notifiers to which it forwards.
        others: String,
    },
    /// This host must not use the notifier.
    #[error("{0}")]
    NotAllowed(String),
}

impl Agent {
    /// Returns a notifier and a test message for it. The usual conditions apply: a notifier that
    /// runs a program needs operator signatures that this host can verify.
    ///
    /// # Errors
    /// [`TestMessageError`] if there is no such notifier, or this host must not use it.
    pub fn test_message(
        &self,
        name: &Name,
        now: Now,
    ) -> Result<(Notifier, Notification), TestMessageError> {
        let ledger = self.ledger();
        let unknown = || {
            let known = ledger.documents().notifiers().map(|notifier| notifier.name.as_str());
            let hint = did_you_mean(name.as_str(), known)
                .unwrap_or_else(|| "`hearten document list` names them".to_owned());
            TestMessageError::Unknown { notifier: name.clone(), hint }
        };
        let notifier = ledger.documents().notifier(name).ok_or_else(unknown)?;
        if !notifier.is_a_way() {
            let others = notifier.channel.routes().iter().flat_map(|route| &route.notify);
            let others: BTreeSet<&str> = others.map(Name::as_str).collect();
            let others = others.into_iter().collect::<Vec<_>>().join(" or ");
            return Err(TestMessageError::Route { notifier: name.clone(), others });
        }
        if let Some(why) = self.context.objection_to(name) {
            return Err(TestMessageError::NotAllowed(why));
        }
        let at = self.log_now(now);
        let host = &self.info().name;
        let title = format!("test from {host}");
        let text = format!("{host}: this is a test of notifier \"{name}\". Nothing is wrong.");
        let content = Content {
            lines: None,
            number: u32::try_from(at.millis() / 1_000).unwrap_or(u32::MAX),
            news: NotificationKind::Called,
            about: "test",
            problem: format!("{host}/test/{}.{:09}", at.millis(), now.mono.subsec_nanos()),
            title,
            text,
            explain: format!("hearten notifier test {name}"),
        };
        let message = self.context.message_without_incident(notifier, content, at);
        Ok((notifier.clone(), message.ok_or_else(unknown)?))
    }
}
