//! The requests of each kind of notifier.

use super::*;
use protocol::{document::Template, ledger::incident::NotificationKind, types::id::IncidentId};

pub(super) fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

pub(super) fn message(news: NotificationKind) -> Notification {
    Notification {
        incident: IncidentId(42),
        notice: 2,
        news,
        notifier: name("ops"),
        mesh: name("prod"),
        peer: "web-1".to_owned(),
        runbook: Some(name("restart-web")),
        title: format!("{} INC-42 on web-1", news.as_str()),
        text: "web-1: <!channel> nothing helped & nobody answers".to_owned(),
        story: None,
        facts: BTreeMap::from([
            ("why".to_owned(), "a \"b\"\nc\\d\"}, {".to_owned()),
            ("severity".to_owned(), "warning".to_owned()),
            ("explain".to_owned(), "hearten incident explain INC-42".to_owned()),
        ]),
        others: Vec::new(),
        job_addresses: String::new(),
    }
}

pub(super) fn notifier(channel: &Channel) -> Notifier {
    let (name, channel) = (name("ops"), channel.clone());
    let policy = protocol::document::Policy::default();
    Notifier {
        name,
        channel,
        title: None,
        text: None,
        body: None,
        policy,
        client: Default::default(),
        quotes: true,
        answers: None,
    }
}

pub(super) fn webhook(secret: Option<Name>) -> Channel {
    let (url, method) = (Where::At("http://h/x".to_owned()), "POST".to_owned());
    Channel::Webhook(WebhookRequest { url, method, headers: Default::default(), secret })
}

fn posted(channel: &Channel, news: NotificationKind) -> (Post, Value) {
    posted_by(&notifier(channel), news)
}

fn posted_by(notifier: &Notifier, news: NotificationKind) -> (Post, Value) {
    let way = way(notifier, &message(news), |name| Ok(format!("s3cret of {name}"))).unwrap();
    let Way::Post(Request { post, .. }) = way else { panic!("it is posted") };
    let value = serde_json::from_slice(&post.body).unwrap_or(Value::Null);
    (post, value)
}

#[test]
fn pagerduty_event_is_triggered_and_resolved_with_the_same_key() {
    let channel = Channel::PagerDuty {
        url: Where::At("https://events.pagerduty.com/v2/enqueue".to_owned()),
        routing_key: name("pd"),
        severity: None,
    };
    let (_, called) = posted(&channel, NotificationKind::Called);
    assert_eq!(called["routing_key"], "s3cret of pd");
    assert_eq!(
        (&called["event_action"], &called["dedup_key"]),
        (&json!("trigger"), &json!("prod/INC-42"))
    );
    assert_eq!(
        (&called["payload"]["severity"], &called["payload"]["source"]),
        (&json!("warning"), &json!("web-1"))
    );
    let fixed = pagerduty(&message(NotificationKind::Called), "k3y", Some("error"));
    assert_eq!(fixed["payload"]["severity"], "error", "the severity of the document is used");
    assert!(
        called["payload"]["summary"].as_str().is_some_and(|text| text.contains("nothing helped"))
    );
    let (_, over) = posted(&channel, NotificationKind::Resolved);
    assert_eq!(
        (&over["event_action"], &over["dedup_key"]),
        (&json!("resolve"), &json!("prod/INC-42"))
    );
    assert_eq!(over["payload"], Value::Null);
}

#[test]
fn mentions_in_slack_messages_are_escaped() {
    let channel = Channel::Slack { url: Where::Secret(name("slack")) };
    let (post, called) = posted(&channel, NotificationKind::Called);
    assert_eq!(post.url, "s3cret of slack");
    let attachment = &called["attachments"][0];
    assert_eq!(attachment["color"], "danger");
    let text = attachment["text"].as_str().unwrap();
    assert!(text.contains("&lt;!channel&gt;") && !text.contains('<'), "{text}");
    assert_eq!(posted(&channel, NotificationKind::Resolved).1["attachments"][0]["color"], "good");
}

#[test]
fn values_in_a_custom_json_body_are_escaped() {
    let channel = webhook(Some(name("hook")));
    let body = Template::parse(r#"{"what": {"why": "{why}", "empty": "{step}"}}"#).unwrap();
    let own = Notifier { body: Some(body), ..notifier(&channel) };
    let (post, body) = posted_by(&own, NotificationKind::Called);
    assert_eq!(body, json!({"what": {"why": "a \"b\"\nc\\d\"}, {", "empty": ""}}));
    assert_eq!(post.headers, [(SIGNATURE, signature("s3cret of hook", &post.body))]);
}

#[test]
fn header_value_is_encoded_as_a_single_ascii_line() {
    assert_eq!(header("called\r\nx: y"), "called  x: y");
    assert_eq!(header("größer"), "=?UTF-8?B?Z3LDtsOfZXI=?=");
}

#[tokio::test]
async fn notifier_command_gets_json_on_stdin_and_its_error_is_reported() {
    let http = HttpClient::new().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let secrets = Secrets::at(dir.path().join("secrets.toml"));
    let cancel = CancellationToken::new();
    let tell = async |script: &str, timeout: Duration| {
        let command = Command::Script(script.to_owned());
        let channel = Channel::Command { command, timeout };
        send(&http, &secrets, &notifier(&channel), &message(NotificationKind::Called), &cancel)
            .await
    };
    let file = dir.path().join("told");
    let script = format!("cat > {}; echo paged $HEARTEN_HOST", file.display());
    let patience = Duration::from_secs(20);
    assert_eq!(tell(&script, patience).await.unwrap(), "exit code 0: paged web-1");
    let answer: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    assert_eq!((&answer["event"], &answer["key"]), (&json!("problem"), &json!("prod/INC-42/2")));
    assert_eq!(answer["title"], "problem INC-42 on web-1");
    let failed = tell("echo the modem is off; exit 3", patience).await.unwrap_err();
    assert_eq!(failed.why, "the notifier's command failed, exit code 3: the modem is off");
    assert!(!failed.perhaps);
    let slow = tell("sleep 60", Duration::from_millis(200)).await.unwrap_err();
    assert!(slow.why.contains("timed out") && slow.perhaps, "{slow:?}");
    // A command that does not read its input can still succeed.
    assert_eq!(tell("exec <&-; exit 0", patience).await.unwrap(), "exit code 0");
}

#[test]
fn webhook_signature_matches_the_rfc_4231_test_vector() {
    // RFC 4231, test case 2.
    let known = "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
    assert_eq!(signature("Jefe", b"what do ya want for nothing?"), known);
    let signed = webhook(Some(name("hook")));
    let (post, body) = posted(&signed, NotificationKind::Asked);
    assert_eq!(post.headers, [(SIGNATURE, signature("s3cret of hook", &post.body))]);
    assert_eq!((&body["event"], &body["key"]), (&json!("approval"), &json!("prod/INC-42/2")));
}

#[test]
fn ntfy_priority_is_lower_when_the_incident_is_resolved() {
    let channel = Channel::Ntfy {
        url: Where::At("https://ntfy.sh/x".to_owned()),
        token: Some(name("t")),
        priority: 5,
    };
    let header = |post: &Post, key: &str| {
        post.headers.iter().find(|(name, _)| *name == key).map(|(_, value)| value.clone())
    };
    let (called, _) = posted(&channel, NotificationKind::Called);
    assert_eq!(header(&called, "priority").as_deref(), Some("5"));
    assert_eq!(header(&called, "title").as_deref(), Some("problem INC-42 on web-1"));
    assert_eq!(header(&called, "authorization").as_deref(), Some("Bearer s3cret of t"));
    let (over, _) = posted(&channel, NotificationKind::Resolved);
    assert_eq!(header(&over, "priority").as_deref(), Some("3"));
}
