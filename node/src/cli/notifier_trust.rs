//! `hearten notifier trust`: lets people answer with the buttons of a message, and says whom that trusts.

use super::{
    arguments::TrustNotifierOptions, documents, format, host_changes::edited, host_choice,
    notifiers::usage, session::Session,
};
use node_actions::notifiers::taps::{TapsError, check_private, topic_of_answers, try_button};
use node_api::{Exit, Failure};
use node_system::http_client::HttpClient;
use protocol::{
    document::{
        Channel, Notifier, Where,
        notifier::{Answerers, Service, ServiceChannel},
    },
    types::document_key::{DocumentKey, DocumentKind},
};
use std::time::Duration;
use toml_edit::{Array, value};

const LIMITS: &str = "A question that names a risk still needs a key, and so does a step with `by` or `command_line`.";

pub(super) fn trust(session: &Session, options: TrustNotifierOptions) -> Result<(), Failure> {
    let TrustNotifierOptions { name, users, withdraw, change } = options;
    let operator = documents::author(session, &change)?;
    let key = DocumentKey { kind: DocumentKind::Notifier, name: name.clone() };
    let written = host_choice::document(session, key.clone())?;
    let Some(notifier) = written.document.as_notifier() else { unreachable!("its key names one") };
    let (answers, statement) = match withdraw {
        true => (Vec::new(), format!("The buttons of {name} do nothing any more.")),
        false => people_of(notifier, &users)?,
    };
    let source = edited(&key, &written.text, |table| {
        match answers.is_empty() {
            true => drop(table.remove("answers")),
            false => table["answers"] = value(Array::from_iter(answers)),
        }
        Ok(())
    })?;
    let is_applied = operator.is_some() && !change.propose;
    documents::apply_sources(session, operator, vec![source], Vec::new(), change)?;
    if is_applied {
        format::message(&statement);
    }
    Ok(())
}

/// The value of `answers`, and what it means.
fn people_of(notifier: &Notifier, users: &[u64]) -> Result<(Vec<String>, String), Failure> {
    let name = &notifier.name;
    let (answers, who, service) = if let Channel::Ntfy { url, token, .. } = &notifier.channel {
        if !users.is_empty() {
            return Err(usage("ntfy doesn't say who has tapped a button, so name no user"));
        } else if token.is_none() {
            return Err(usage(format!(
                "{name} has no token, so anyone could approve: protect its topic with a login, and add the notifier again with token=…"
            )));
        } else if let Where::At(url) = url {
            check_topic(notifier, url)?;
        }
        (
            vec![Answerers::READERS.to_owned()],
            "Everyone who can read the topic".to_owned(),
            "its server",
        )
    } else if let Channel::Service(ServiceChannel {
        service: Service::Telegram, recipient, ..
    }) = &notifier.channel
    {
        // A private chat has the ID of its user. That of a group is negative.
        let own =
            if let Some(Where::At(chat)) = recipient { chat.parse::<u64>().ok() } else { None };
        let users = if users.is_empty() { own.as_slice() } else { users };
        let ids = Vec::from_iter(users.iter().map(u64::to_string));
        let who = match &ids[..] {
            [] => {
                return Err(usage(format!(
                    "{name} writes to a group, so name the IDs of the users who may answer"
                )));
            }
            [id] => format!("The Telegram user {id}"),
            all => format!("The Telegram users {}", all.join(", ")),
        };
        (ids, who, "Telegram")
    } else {
        return Err(usage(format!(
            "only ntfy and Telegram have buttons that answer, and {name} is {}",
            notifier.channel.kind()
        )));
    };
    let statement = format!(
        "{who} can now approve, deny and acknowledge from the messages of {name}.\nThat also trusts {service}, and the voters, which fetch the answers.\n{LIMITS}"
    );
    Ok((answers, statement))
}

/// A stranger must not read the buttons, but a phone sends its tap without a login.
fn check_topic(notifier: &Notifier, url: &str) -> Result<(), Failure> {
    let failed = |why: String| Failure::new(Exit::Failed, format!("nothing was applied: {why}"));
    let checking = async {
        let http = HttpClient::new().map_err(|error| failed(error.to_string()))?;
        let no_secret = |name: &str| Err(format!("only an agent can read the secret {name}"));
        let http = http
            .with(&notifier.client, no_secret, Duration::from_secs(10))
            .await
            .map_err(failed)?;
        check_private(&http, url).await.map_err(|error| {
            failed(if matches!(error, TapsError::PublicTopic) {
                format!("{error}: reserve it, or deny access to everyone")
            } else {
                format!("the topic can't be checked: {error}")
            })
        })?;
        let answers = topic_of_answers(url);
        let topic = answers.rsplit('/').next().unwrap_or_default();
        try_button(&http, url).await.map_err(|error| {
            failed(format!(
                "a button can't reach the topic {topic}: {error}\nOn the server, run `ntfy access everyone {topic} write-only`, and let your user read that topic"
            ))
        })
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| failed(error.to_string()))?.block_on(checking)
}
