//! `hearten notifier`: adds a notifier, and sends test messages.

use super::{
    arguments::{AddNotifierOptions, NotifierCommand},
    documents,
    format::{self, table},
    notifier_list, prompt, secrets,
    session::Session,
};
use node_actions::notifiers;
use node_api::{
    Exit, Failure, Query, Request,
    views::{DocumentRow, MeshView, NotifierTestView, PeerRow, secrets::of_notifier, small_mesh},
};
use node_system::{
    http_client::HttpClient,
    secrets::{MeshSecrets, Secrets, Texts},
};
use protocol::{
    document::{
        Notifier, Selector,
        bundle::{BUNDLE_BYTES_MAX, Source},
        parse::{ALL_TABLES, parse},
        problem::did_you_mean,
        schema::{Key, Value},
    },
    types::id::Name,
};
use std::fmt::Display;
use zeroize::Zeroizing;

/// For each kind, the keys that it needs and their questions.
const QUESTIONS: [(&str, &[(&str, &str)]); 11] = [
    (
        "ntfy",
        &[(
            "url",
            "The address of your topic, such as https://ntfy.sh/a-name-that-no-one-can-guess",
        )],
    ),
    ("telegram", &[("token", "The token from @BotFather"), ("chat", "The ID of the chat")]),
    ("discord", &[("url", "The address of the webhook")]),
    ("teams", &[("url", "The address of the workflow's webhook")]),
    (
        "matrix",
        &[
            ("url", "The address of the homeserver"),
            ("token", "The access token of the bot"),
            ("room", "The ID of the room, such as !abc:example.org"),
        ],
    ),
    ("pushover", &[("token", "The token of the application"), ("user_key", "Your user key")]),
    ("gotify", &[("url", "The address of the server"), ("token", "The token of the application")]),
    ("slack", &[("url", "The address of the incoming webhook")]),
    ("pagerduty", &[("routing_key", "The integration key")]),
    (
        "smtp",
        &[
            ("server", "The mail server"),
            ("from", "The sender"),
            ("to", "The recipients, separated by commas"),
            ("user", "The account on the server, or nothing"),
            ("password", "Its password"),
        ],
    ),
    ("webhook", &[("url", "The address of the webhook")]),
];

/// Anyone who knows the `url` of these kinds can send messages.
const SECRET_URLS: [&str; 4] = ["discord", "teams", "slack", "webhook"];

type Values = Vec<(String, Zeroizing<String>)>;

pub(super) fn run(session: &Session, command: NotifierCommand) -> Result<(), Failure> {
    match command {
        NotifierCommand::Add(options) => add(session, options),
        NotifierCommand::Test { name, output } => {
            session.show(Request::TestNotifier { name }, output, answer).map(drop)
        }
        NotifierCommand::Trust(options) => super::notifier_trust::trust(session, options),
        NotifierCommand::List(shown) => notifier_list::list(session, shown),
        NotifierCommand::Remove(options) => notifier_list::remove(session, options),
    }
}

fn answer(test: &NotifierTestView) -> String {
    let NotifierTestView { notifier, kind, host, .. } = test;
    format!("{notifier} ({kind}) on {host}: {}\n", table::text(&test.answer))
}

pub(super) fn usage(message: impl Display) -> Failure {
    Failure::new(Exit::Usage, message.to_string())
}

fn add(session: &Session, options: AddNotifierOptions) -> Result<(), Failure> {
    let AddNotifierOptions { kind, values, name, change } = options;
    let kinds = QUESTIONS.map(|(kind, _)| kind);
    let (_, questions) = QUESTIONS.iter().find(|(known, _)| *known == kind).ok_or_else(|| {
        let hint =
            did_you_mean(&kind, kinds).unwrap_or_else(|| format!("use {}", kinds.join(", ")));
        usage(format!("there is no kind \"{kind}\"; {hint}"))
    })?;
    let name = name.map_or_else(|| Name::parse(&kind).map_err(usage), Ok)?;
    let operator = documents::author(session, &change)?;
    let existing: Vec<DocumentRow> = session.rows(Query::Documents)?;
    let refuse_existing = |kind: &str, name: &str| {
        let exists = existing.iter().any(|row| row.kind == kind && row.name == name);
        let message = format!("{kind} \"{name}\" exists already: choose another --name");
        if exists { Err(Failure::new(Exit::Conflict, message)) } else { Ok(()) }
    };
    refuse_existing("notifier", name.as_str())?;
    let (text, new_secrets) = document(&name, &kind, complete(&kind, &values, questions)?)?;
    new_secrets.keys().try_for_each(|name| refuse_existing("secret", name))?;
    let mut sources = vec![Source { file: format!("notifier {name}"), text }];
    let parsed = parse(&sources[0]).map_err(usage)?;
    let Some(notifier) = parsed.first().and_then(|one| one.document.as_notifier()) else {
        unreachable!("the text has one notifier")
    };
    // Only an agent can read the secrets that exist already.
    let can_send = of_notifier(notifier).iter().all(|name| new_secrets.contains_key(name))
        && !notifier.client.proxy.as_ref().is_some_and(|proxy| proxy.contains("${secret:"));
    let sends = operator.is_some();
    if sends && can_send {
        try_out(session, notifier, &new_secrets)?;
    }
    if !new_secrets.is_empty() {
        let hosts = secrets::recipients(session, &Selector::default())?;
        for (name, value) in &new_secrets {
            sources.push(secrets::sealed(Name::parse(name).map_err(usage)?, value, &hosts)?);
        }
    }
    let is_proposal = change.propose;
    // In a very large mesh, two secrets don't fit into one revision.
    while sends
        && !is_proposal
        && sources.len() > 2
        && sources.iter().map(|it| it.file.len() + it.text.len()).sum::<usize>() > BUNDLE_BYTES_MAX
    {
        let (secret, operator) =
            (Vec::from_iter(sources.pop()), documents::author(session, &change)?);
        documents::apply_sources(session, operator, secret, Vec::new(), change.clone())?;
    }
    documents::apply_sources(session, operator, sources, Vec::new(), change)?;
    if sends && !can_send && !is_proposal {
        format::message(answer(&session.ask_for(Request::TestNotifier { name })?).trim_end());
    }
    if sends && existing.iter().all(|row| row.kind != "notifier") {
        let hosts: Vec<PeerRow> = session.rows(Query::Peers)?;
        if let Some(note) = small_mesh::note(hosts.len()) {
            format::message(&format!("note: {note}; see `hearten help installation`"));
        }
    }
    Ok(())
}

fn key(name: &str) -> Result<&'static Key, Failure> {
    let tables = ALL_TABLES.iter().copied().filter(|table| table.header == "[[notifier]]");
    let keys =
        tables.flat_map(|table| table.keys).filter(|key| !["name", "kind"].contains(&key.name));
    keys.clone().find(|key| key.name == name).ok_or_else(|| {
        let hint = did_you_mean(name, keys.map(|key| key.name));
        let hint = hint.unwrap_or_else(|| "`hearten help notifier` lists the keys".to_owned());
        usage(format!("a notifier has no key \"{name}\"; {hint}"))
    })
}

fn is_secret(kind: &str, key: &Key) -> bool {
    match key.name {
        "url" => SECRET_URLS.contains(&kind),
        _ => key.example.starts_with("secret:"),
    }
}

/// Reads the arguments, and asks for the keys that they lack.
fn complete(
    kind: &str,
    arguments: &[String],
    questions: &[(&str, &str)],
) -> Result<Values, Failure> {
    let mut values = Values::new();
    for argument in arguments {
        // An address can come without its key.
        let pair = argument.split_once('=').filter(|(name, _)| !name.contains(':'));
        let (name, value) =
            pair.or(argument.contains("://").then_some(("url", argument))).ok_or_else(|| {
                usage("write the keys as KEY=VALUE, such as url=https://ntfy.sh/my-topic")
            })?;
        values.push((key(name)?.name.to_owned(), value.to_owned().into()));
    }
    for (name, question) in questions {
        let has = |name: &str| values.iter().any(|(given, _)| given == name);
        if has(name) || (*name == "password" && !has("user")) {
            continue;
        }
        let answer = prompt::ask(question, is_secret(kind, key(name)?))?;
        if !answer.is_empty() {
            values.push(((*name).to_owned(), answer));
        } else if *name != "user" {
            return Err(usage(format!(
                "\"{name}\" is missing: add {name}=… to the command ({question})"
            )));
        }
    }
    Ok(values)
}

/// Returns the text of the notifier, and the values that it has only as the names of secrets.
fn document(name: &Name, kind: &str, values: Values) -> Result<(String, Texts), Failure> {
    let mut text = format!("[[notifier]]\nname = \"{name}\"\nkind = \"{kind}\"\n");
    let mut secrets = Texts::new();
    for (key_name, value) in values {
        let key = key(&key_name)?;
        let written = if is_secret(kind, key) && !value.starts_with("secret:") {
            let secret = format!("{name}-{}", key_name.replace('_', "-"));
            let written = format!("secret:{secret}").into();
            secrets.insert(secret, value);
            written
        } else if let Value::List(..) = key.value {
            value.split(',').map(str::trim).collect::<Vec<_>>().into()
        } else if matches!(key.value, Value::Text(_) | Value::Choice(_) | Value::Duration { .. }) {
            value.as_str().into()
        } else {
            value.parse::<toml::Value>().map_err(|_invalid| {
                usage(format!(
                    "\"{key_name}\" must be {}, such as {}",
                    key.value.description(),
                    key.example_toml()
                ))
            })?
        };
        text.push_str(&format!("{key_name} = {written}\n"));
    }
    Ok((text, secrets))
}

/// Sends a test message from this process, so that a wrong notifier is never applied.
fn try_out(session: &Session, notifier: &Notifier, values: &Texts) -> Result<(), Failure> {
    let failed = |error: &dyn Display| Failure::new(Exit::Failed, error.to_string());
    let mesh: MeshView = session.ask_for(Query::Mesh)?;
    let host = &session.own_name()?;
    let mesh_name = Name::parse(&mesh.mesh).map_err(usage)?;
    let message = notifiers::test_message(notifier.name.clone(), mesh_name, host, rand::random());
    let in_memory = MeshSecrets::default();
    in_memory.replace(values.clone());
    // No file has an empty path.
    let secrets = Secrets::at(Default::default()).with_mesh(in_memory);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let http = HttpClient::new().map_err(|error| failed(&error))?;
    format::message("sending a test message …");
    let cancel = Default::default();
    let sending = notifiers::send(&http, &secrets, notifier, &message, &cancel);
    match runtime.map_err(|error| failed(&error))?.block_on(sending) {
        Ok(answer) => {
            let status = answer.split(':').next().unwrap_or_default();
            format::message(&format!("the test message was accepted: {}", table::one_line(status)));
            Ok(())
        }
        Err(error) => Err(failed(&format!(
            "nothing was applied, because the test message was not delivered: {}",
            secrets.mask().apply(error.why)
        ))),
    }
}
