//! Mail through a real server: with TLS, a password and several recipients.

use anyhow::{Result, anyhow, ensure};
use node_actions::notifiers::smtp;
use protocol::{
    agent::Notification,
    document::{Login, Mail, Security},
    ledger::incident::NotificationKind,
    types::id::{IncidentId, Name},
};
use serde_json::{Value, json};
use std::{fs, os::unix::fs::PermissionsExt};
use tests::{
    Mesh, post,
    smtp_mock::{LOGIN, Manner, SmtpMock},
    until,
};

fn message() -> Result<Notification> {
    Ok(Notification {
        incident: IncidentId(42),
        notice: 2,
        news: NotificationKind::Called,
        notifier: Name::parse("mail")?,
        mesh: Name::parse("prod")?,
        peer: "web-1".to_owned(),
        runbook: None,
        title: "called INC-42 on web-1: größer".to_owned(),
        text: "web-1 antwortet nicht mehr.\n.\nEin Punkt allein.".to_owned(),
        story: None,
        facts: Default::default(),
        others: Vec::new(),
        job_addresses: String::new(),
    })
}

fn mail(office: &SmtpMock, security: Security, to: &[&str]) -> Result<Mail> {
    Ok(Mail {
        host: "127.0.0.1".to_owned(),
        port: office.port,
        security,
        from: "hearten@example.com".to_owned(),
        to: to.iter().map(|&to| to.to_owned()).collect(),
        login: Some(Login { user: LOGIN.0.to_owned(), password: Name::parse("smtp")? }),
        ca: Some(office.ca.clone()),
        notify_domains: Vec::new(),
    })
}

fn send(mail: &Mail, password: &str) -> Result<Result<String>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let message = message()?;
    let sent = runtime.block_on(smtp::send(mail, Some(password.to_owned()), &message));
    Ok(sent.map_err(|error| anyhow!(error.why)))
}

#[test]
#[ignore = "needs python3-aiosmtpd"]
fn mail_is_delivered_with_tls_and_with_starttls() -> Result<()> {
    for (manner, security) in [(Manner::StartTls, Security::StartTls), (Manner::Tls, Security::Tls)]
    {
        let office = SmtpMock::open(manner)?;
        let to = ["anna@example.com", "nobody@example.com", "ben@example.com"];
        let output = send(&mail(&office, security, &to)?, LOGIN.1)??;
        ensure!(
            output.contains("taken") && output.contains("nobody@example.com: permanent"),
            "{output}"
        );
        let mail = until("it is taken", || office.taken().first().cloned())?;
        assert_eq!((&mail["tls"], &mail["authenticated"]), (&true.into(), &true.into()), "{mail}");
        assert_eq!(mail["to"], json!(["anna@example.com", "ben@example.com"]));
        let text = mail["text"].as_str().unwrap_or_default();
        ensure!(text.contains("Message-ID: <INC-42.2.prod@example.com>"), "{text}");
        ensure!(text.contains("Subject: called INC-42 on web-1:"), "{text}");
        ensure!(text.contains("antwortet nicht mehr.\r\n.\r\nEin Punkt"), "{text}");
    }
    Ok(())
}

#[test]
#[ignore = "needs python3-aiosmtpd"]
fn mail_is_not_sent_without_required_tls_and_errors_are_reported() -> Result<()> {
    let office = SmtpMock::open(Manner::StartTls)?;
    let other = SmtpMock::open(Manner::Open)?;
    let anna = mail(&office, Security::StartTls, &["anna@example.com"])?;

    let stranger = Mail { ca: Some(other.ca.clone()), ..anna.clone() };
    let output = send(&stranger, LOGIN.1)?.err().map(|error| error.to_string());
    ensure!(output.as_ref().is_some_and(|output| output.contains("STARTTLS")), "{output:?}");
    // The server offers no TLS, as if an attacker had removed the offer.
    let open = mail(&other, Security::StartTls, &["anna@example.com"])?;
    let output = send(&open, LOGIN.1)?.err().map(|error| error.to_string()).unwrap_or_default();
    ensure!(output.contains("does not offer STARTTLS"), "{output}");
    let wrong = send(&anna, "another")?.err().map(|error| error.to_string()).unwrap_or_default();
    ensure!(wrong.contains("signing in") && wrong.contains("535"), "{wrong}");
    ensure!(!wrong.contains("another"), "the password is told: {wrong}");
    let nobody = mail(&office, Security::StartTls, &["nobody@example.com"])?;
    let output = send(&nobody, LOGIN.1)?.err().map(|error| error.to_string()).unwrap_or_default();
    ensure!(
        output.contains("nobody@example.com") && output.contains("no such mailbox"),
        "{output}"
    );
    ensure!(office.taken().is_empty() && other.taken().is_empty(), "a mail was delivered");
    // A recipient that is refused temporarily doesn't delay the mail to the others.
    let later = mail(&office, Security::StartTls, &["anna@example.com", "later@example.com"])?;
    let output = send(&later, LOGIN.1)?.err().map(|error| error.to_string()).unwrap_or_default();
    ensure!(output.contains("greylisted"), "{output}");
    let delivered = until("the mail arrives", || office.taken().first().cloned())?;
    assert_eq!(delivered["to"], serde_json::json!(["anna@example.com"]));

    let plain = Mail { login: None, ca: None, ..mail(&other, Security::Open, &["a@example.com"])? };
    ensure!(send(&plain, "")?.is_ok());
    ensure!(until("it is taken", || other.taken().first().cloned())?["tls"] == false);
    Ok(())
}

#[test]
#[ignore = "needs python3-aiosmtpd"]
fn check_and_notifier_reach_a_mail_server_through_a_proxy() -> Result<()> {
    let office = SmtpMock::open(Manner::StartTls)?;
    let (mesh, proxy) = (Mesh::of(&[""])?, test_support::MockProxy::listen(None)?);
    let (ca, server) = (mesh.folder().join("ca.pem"), format!("localhost:{}", office.port));
    fs::write(&ca, &office.ca)?;
    let (ca, through, key) = (ca.display(), format!("http://{}", proxy.address), mesh.key());
    mesh.apply(&format!("[[check]]\nname = 'mail'\ntcp = '{server}'\nstarttls = 'smtp'\nca = '{ca}'\nproxy = '{through}'"))?;
    ensure!(mesh[0].ok(&["check", "run", "mail"])?.contains("through"));
    let (user, password) = LOGIN;
    let keys = format!(
        "server={server} from=a@example.com to=b@example.com user={user} password={password} ca={ca}"
    );
    let add = |more: &str| {
        mesh[0]
            .ok(&Vec::from_iter(format!("notifier add smtp {keys} {more} --key {key}").split(' ')))
    };
    ensure!(
        add("proxy=http://127.0.0.1:1")
            .is_err_and(|error| format!("{error:#}").contains("the proxy can't be reached"))
    );
    add(&format!("proxy={through}"))?;
    until("it is taken", || office.taken().first().cloned()).map(drop)
}

const DOCUMENTS: &str = r#"
[[check]]
name       = "flag"
every      = "500ms"
command    = "test $HEARTEN_HOST != h2 || test -e FOLDER/ok || exit 2"
fail_after = 1

[[runbook]]
name = "call"
on   = { check = "flag" }

[[runbook.step]]
name   = "page"
notify = "page"

[[runbook.step]]
name   = "lost"
notify = "lost"

[[runbook.step]]
name   = "mail"
notify = "mail"

[[notifier]]
name = "page"
kind = "command"
run  = "cat >> FOLDER/paged"

[[notifier]]
name   = "lost"
kind   = "smtp"
server = "127.0.0.1:1"
from   = "hearten@example.com"
to     = ["anna@example.com"]

[[notifier]]
name     = "mail"
kind     = "smtp"
server   = "127.0.0.1:PORT"
from     = "hearten@example.com"
to       = ["anna@example.com", "ben@example.com"]
user     = "hearten"
password = "secret:smtp"
ca       = '''CA'''
"#;

#[test]
#[ignore = "needs python3-aiosmtpd"]
fn mail_and_command_notifiers_work_despite_a_broken_notifier() -> Result<()> {
    let office = SmtpMock::open(Manner::StartTls)?;
    let mesh = Mesh::of(&["", "", ""])?;
    let folder = mesh.folder();
    for host in &mesh.hosts {
        let file = host.data.join("secrets.toml");
        fs::write(&file, format!("smtp = \"{}\"\n", LOGIN.1))?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    }
    let documents = DOCUMENTS
        .replace("FOLDER", &folder.to_string_lossy())
        .replace("PORT", &office.port.to_string())
        .replace("CA'''", &format!("{}'''", office.ca))
        .replace("'''CA", "'''");
    mesh.apply(&documents)?;
    let called = until("the mail is there", || office.taken().first().cloned())?;
    let text = called["text"].as_str().unwrap_or_default();
    ensure!(text.contains("h2: check \"flag\" fails"), "{text}");
    ensure!(called["authenticated"] == true && called["tls"] == true, "{called}");
    let paged = || fs::read_to_string(folder.join("paged")).unwrap_or_default();
    until("the program is told", || paged().contains("\"event\":\"problem\"").then_some(()))?;

    fs::write(folder.join("ok"), "")?;
    let over = until("the mail says that it is over", || office.taken().get(1).cloned())?;
    ensure!(over["text"].as_str().is_some_and(|text| text.contains("passes again")), "{over}");
    until("and the program", || paged().contains("\"event\":\"resolved\"").then_some(()))?;
    Ok(())
}

const RESERVATIONS: &str = r#"
[[check]]
name = "billing"
job  = { app = "billing" }

[[notifier]]
name           = "mail"
kind           = "smtp"
server         = "127.0.0.1:PORT"
tls            = "none"
from           = "hearten@example.com"
to             = ["ops@example.com"]
notify_domains = ["example.com"]
"#;

#[test]
#[ignore = "needs python3-aiosmtpd"]
fn notify_addresses_of_a_reservation_get_mail_only_in_allowed_domains() -> Result<()> {
    let office = SmtpMock::open(Manner::Open)?;
    let mesh = Mesh::with_http(1)?;
    mesh.apply(&RESERVATIONS.replace("PORT", &office.port.to_string()))?;
    let call = |path: &str, mut body: Value| {
        (body["app"], body["component"]) = (json!("billing"), json!("invoices"));
        let answer = post(mesh[0].http.unwrap_or_default(), path, body.to_string().as_bytes())?;
        ensure!(answer.0 == 200, "{answer:?}");
        Ok(())
    };
    let notify = "later@example.com, eve@example.org, anna@example.com";
    call("/reservation", json!({"frequency": 1, "time_units": "hours", "notify": notify}))?;
    call("/checkin", json!({"exit_code": 3}))?;
    let shown = until("the result is recorded", || {
        let shown = mesh.incident(0, "the job has failed", |_| true).ok()?.to_string();
        shown.contains("copy to anna@example.com").then_some(shown)
    })?;
    ensure!(shown.contains("not in notify_domains") && shown.contains("greylisted"), "{shown}");
    call("/checkin", json!({}))?;
    let mails =
        until("the recovery is sent", || Some(office.taken()).filter(|all| all.len() >= 4))?;
    let recipients: Value = mails.iter().map(|mail| mail["to"].clone()).collect();
    let (ops, anna) = (["ops@example.com"], ["anna@example.com"]);
    assert_eq!(recipients, json!([ops, anna, ops, anna]));
    Ok(())
}
