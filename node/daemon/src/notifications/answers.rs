//! Adds buttons to a message, and puts the taps on them into the log.

use crate::context::Daemon;
use node_actions::notifiers::taps::{Inbox, Tap, TapsError};
use node_system::http_client::HttpClient;
use protocol::{
    agent::{Notification, chat_answers::TapError},
    document::Notifier,
    record::{Record, chat_answer::Choice},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio_util::task::AbortOnDropHandle;

/// Thousands of entries can be applied in a second.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// ntfy counts connections and alarms against one limit, which refills every five seconds.
const CONNECT_EVERY: Duration = Duration::from_secs(15);
const CONNECTION_LASTS: Duration = Duration::from_secs(3_600);

fn inbox_of(daemon: &Daemon, notifier: &Notifier) -> Option<Inbox> {
    let host = daemon.agent().info().name.to_string();
    let inbox = Inbox::of(notifier, &daemon.host.secrets, &host);
    inbox
        .inspect_err(|error| tracing::debug!(notifier = %notifier.name, %error, "no buttons"))
        .ok()?
}

async fn client(daemon: &Daemon, notifier: &Notifier) -> Result<HttpClient, TapsError> {
    let host = daemon.agent().info().name.to_string();
    let secret = |name: &str| daemon.host.secrets.of_proxy(&host, name);
    daemon
        .host
        .http
        .with(&notifier.client, secret, CONNECTION_LASTS)
        .await
        .map_err(TapsError::Setup)
}

/// The message still has its command if it gets none.
pub(crate) async fn add_buttons(daemon: &Daemon, notifier: &Notifier, message: &mut Notification) {
    let Some(inbox) = notifier.answers.as_ref().and_then(|_| inbox_of(daemon, notifier)) else {
        return;
    };
    let buttons = daemon.agent().context().buttons(message, inbox.key());
    if buttons.is_empty() {
        return;
    }
    // The rights on a topic can change at any time.
    match async { inbox.check_private(&client(daemon, notifier).await?).await }.await {
        Ok(()) => message.facts.extend(buttons.into_iter().map(|(it, code)| (it.fact(), code))),
        Err(error) => {
            tracing::warn!(notifier = %notifier.name, %error, "the message gets no buttons")
        }
    }
}

/// Only the leader listens, and only while an incident is open whose message may have buttons.
pub(crate) async fn fetch_taps(daemon: Arc<Daemon>) {
    let (mut applied, mut listeners) = (daemon.log.applied.subscribe(), BTreeMap::new());
    loop {
        let notifiers = daemon.agent().context().answering_notifiers();
        let wanted = BTreeMap::from_iter(
            notifiers.into_iter().filter_map(|it| Some((inbox_of(&daemon, &it)?, it))),
        );
        listeners.retain(|inbox, _| wanted.contains_key(inbox));
        for (inbox, notifier) in wanted {
            let listening = listen(Arc::clone(&daemon), inbox.clone(), notifier);
            listeners
                .entry(inbox)
                .or_insert_with(|| AbortOnDropHandle::new(tokio::spawn(listening)));
        }
        // A leader that is cut off applies nothing, and must still stop listening.
        if listeners.is_empty() && applied.changed().await.is_err() {
            return std::future::pending().await;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

async fn listen(daemon: Arc<Daemon>, inbox: Inbox, notifier: Notifier) {
    loop {
        let began = tokio::time::Instant::now();
        let on_tap = |tap| carry_out(&daemon, &inbox, tap);
        if let Err(error) =
            async { inbox.listen(&client(&daemon, &notifier).await?, on_tap).await }.await
        {
            let error = crate::outgoing::redacted(&daemon, &error.to_string());
            tracing::warn!(notifier = %notifier.name, error = &*error, "taps on buttons can't be fetched");
        }
        tokio::time::sleep_until(began + CONNECT_EVERY).await;
    }
}

/// Returns the result for the person.
async fn carry_out(daemon: &Daemon, inbox: &Inbox, Tap { code, user }: Tap) -> String {
    let notifiers = daemon.agent().context().answering_notifiers();
    let mut answer = Err(TapError::Invalid);
    for notifier in notifiers.iter().filter(|it| inbox_of(daemon, it).as_ref() == Some(inbox)) {
        if answer == Err(TapError::Invalid) {
            answer = daemon.agent().context().answer_of(&notifier.name, (&code, user), inbox.key());
        }
    }
    let answer = match answer {
        Ok(answer) => answer,
        Err(error) => return error.to_string(),
    };
    let done = match answer.choice {
        Choice::Approve(..) => "Approved. It runs as soon as all rules permit it.",
        Choice::Deny(_) => "Denied. No more steps run.",
        Choice::Acknowledge => "Acknowledged. You get no more reminders.",
    };
    let now = daemon.now();
    let entry = daemon.agent().context().entry(now, Record::Answered(answer.into()));
    match daemon.log.consensus.propose(entry).await {
        Ok((_, Ok(_))) => done.to_owned(),
        Ok((_, Err(refusal))) => format!("Nothing was done: {refusal}."),
        Err(error) => format!("It may not have arrived, so tap again: {error}."),
    }
}
