//! Kafka with TLS and a login: each login mechanism works, errors say how to correct the settings,
//! and the password stays on its host.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{fs, ops::Range, os::unix::fs::PermissionsExt, path::Path, process::Command};
use tests::{Authority, Broker, Host, Mesh, TlsProxy, tls_proxy::LOGIN, until};

const NAMES: [&str; 2] = ["127.0.0.1", "localhost"];

/// The login mechanisms and their names in documents.
const MECHANISMS: [(&str, &str); 3] =
    [("PLAIN", "plain"), ("SCRAM-SHA-256", "scram-sha-256"), ("SCRAM-SHA-512", "scram-sha-512")];

/// A wrong password.
const WRONG: &str = "wr0ng-one";

/// Number of messages in all partitions.
const MESSAGES: u32 = 12;

const STREAM: &str = r#"
[[stream]]
name    = "NAME"
kind    = "kafka"
brokers = BROKERS
topic   = "alerts"
begin   = "earliest"
labels  = { number = "/number" }
set     = { alertname = "Noise" }
"#;

/// An independent client that reads the topic through the proxy.
const CONSUMER: &str = r#"
import json, sys
from confluent_kafka import Consumer, TopicPartition
told = json.loads(sys.argv[1])
consumer = Consumer(told["how"])
consumer.assign([TopicPartition("alerts", number, 0) for number in range(4)])
for _ in range(told["messages"]):
    message = consumer.poll(30)
    assert message and not message.error(), message and message.error()
print("all")
"#;

fn document(name: &str, brokers: &[String], how: &str) -> String {
    STREAM.replace("NAME", name).replace("BROKERS", &format!("{brokers:?}")) + how + "\n"
}

fn tls(authority: &Authority) -> String {
    format!("tls = true\nca = '''\n{}'''\n", authority.pem())
}

fn login(mechanism: &str, secret: &str) -> String {
    let user = LOGIN.0;
    format!("user = \"{user}\"\npassword = \"secret:{secret}\"\nmechanism = \"{mechanism}\"\n")
}

/// Writes the secrets `right` and `mended` to the host's secrets file.
fn keep_secrets(host: &Host, mended: &str) -> Result<()> {
    let file = host.data.join("secrets.toml");
    fs::write(&file, format!("right = \"{}\"\nmended = \"{mended}\"\n", LOGIN.1))?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    Ok(())
}

fn stream(host: &Host, name: &str) -> Option<Value> {
    let listed = host.json(&["stream", "list"]).ok()?;
    listed["streams"].as_array()?.iter().find(|stream| stream["name"] == name).cloned()
}

fn taken(stream: &Value) -> u64 {
    let partitions = stream["partitions"].as_array().into_iter().flatten();
    partitions.filter_map(|partition| partition["taken"].as_u64()).sum()
}

fn all_is_read(host: &Host, name: &str, messages: u32) -> Result<()> {
    let messages = u64::from(messages);
    let read = until("everything is read", || {
        stream(host, name).filter(|read| taken(read) >= messages && read["error"].is_null())
    });
    let read = read.with_context(|| format!("{:#?}", stream(host, name)))?;
    ensure!(taken(&read) == messages, "{read:#}");
    Ok(())
}

/// Starts a cluster that already has all messages.
fn cluster() -> Result<Broker> {
    let mut broker = Broker::start(2)?;
    send(&mut broker, 0..MESSAGES)?;
    Ok(broker)
}

fn send(broker: &mut Broker, numbers: Range<u32>) -> Result<()> {
    for number in numbers {
        broker.send("alerts", number % 4, &format!("{{\"number\":{number}}}"))?;
    }
    Ok(())
}

#[test]
#[ignore = "needs python3-confluent-kafka"]
fn test_proxy_works_with_another_kafka_client() -> Result<()> {
    let broker = cluster()?;
    let authority = Authority::new()?;
    let folder = tempfile::tempdir()?;
    let ca = folder.path().join("ca.pem");
    fs::write(&ca, authority.pem())?;
    let read =
        |tls_proxy: &TlsProxy, mechanism: Option<&str>, password: &str| -> Result<(bool, String)> {
            let mut how = serde_json::json!({
                "bootstrap.servers": tls_proxy.brokers.join(","), "group.id": "other",
                "ssl.ca.location": ca, "ssl.endpoint.identification.algorithm": "https",
                "security.protocol": if mechanism.is_some() { "SASL_SSL" } else { "SSL" },
            });
            if let Some(mechanism) = mechanism {
                how["sasl.mechanism"] = mechanism.into();
                how["sasl.username"] = LOGIN.0.into();
                how["sasl.password"] = password.into();
            }
            let answer = serde_json::json!({ "how": how, "messages": MESSAGES }).to_string();
            let done = Command::new("/usr/bin/python3").args(["-c", CONSUMER, &answer]).output()?;
            Ok((done.status.success(), String::from_utf8_lossy(&done.stderr).into_owned()))
        };
    let tls_proxy = TlsProxy::open(&broker, &authority, &NAMES, &[])?;
    let (good, text) = read(&tls_proxy, None, "")?;
    ensure!(good, "{text}");
    for (mechanism, _) in MECHANISMS {
        let tls_proxy = TlsProxy::open(&broker, &authority, &NAMES, &[mechanism])?;
        let (good, text) = read(&tls_proxy, Some(mechanism), LOGIN.1)?;
        ensure!(good, "{mechanism}: {text}");
    }
    let tls_proxy = TlsProxy::open(&broker, &authority, &NAMES, &["SCRAM-SHA-512"])?;
    let (good, text) = read(&tls_proxy, Some("SCRAM-SHA-512"), "another")?;
    ensure!(!good && text.contains("invalid credentials"), "{text}");
    Ok(())
}

#[test]
#[ignore = "needs python3-confluent-kafka"]
fn topic_is_read_over_tls_with_every_login_mechanism() -> Result<()> {
    let mut broker = cluster()?;
    let authority = Authority::new()?;
    let mut mesh = Mesh::sized(3)?;
    for host in &mesh.hosts {
        keep_secrets(host, "")?;
    }
    let open = TlsProxy::open(&broker, &authority, &NAMES, &[])?;
    let mut documents = document("open", &open.brokers, &tls(&authority));
    let mut tls_proxies = vec![open];
    let mut names = vec!["open"];
    for (mechanism, word) in MECHANISMS {
        let tls_proxy = TlsProxy::open(&broker, &authority, &NAMES, &[mechanism])?;
        let how = tls(&authority) + &login(word, "right");
        documents += &document(word, &tls_proxy.brokers, &how);
        tls_proxies.push(tls_proxy);
        names.push(word);
    }
    mesh.apply(&documents)?;
    for name in &names {
        all_is_read(&mesh[0], name, MESSAGES).context(*name)?;
    }
    // Logins expire, and more messages arrive before and after that.
    send(&mut broker, MESSAGES..MESSAGES * 2)?;
    for tls_proxy in &tls_proxies {
        tls_proxy.hang_up()?;
    }
    send(&mut broker, MESSAGES * 2..MESSAGES * 3)?;
    for name in &names {
        all_is_read(&mesh[0], name, MESSAGES * 3).context(*name)?;
    }
    // The next leader logs in itself and continues at the same offset.
    let leader = mesh.leader()?;
    send(&mut broker, MESSAGES * 3..MESSAGES * 4)?;
    mesh.hosts[leader].kill()?;
    send(&mut broker, MESSAGES * 4..MESSAGES * 5)?;
    for name in &names {
        all_is_read(&mesh[(leader + 1) % 3], name, MESSAGES * 5).context(*name)?;
    }
    mesh.hosts[leader].start()?;
    mesh.settled()?;
    mesh.hosts.iter().try_for_each(tells_no_password)
}

/// Asserts that the password is not in the host's output, documents or log.
fn tells_no_password(host: &Host) -> Result<()> {
    let data = host.data.clone();
    let listed = host.ok(&["stream", "list", "--json"])?;
    let shown = host.ok(&["document", "show", "stream/scram-sha-512"])?;
    let log = fs::read_to_string(host.log())?;
    ensure!(shown.contains("secret:right"), "{shown}");
    for text in [&listed, &shown, &log] {
        ensure!(!text.contains(LOGIN.1), "the password is told: {text}");
    }
    let stands_in = |file: &Path| -> Result<bool> {
        let bytes = fs::read(file)?;
        Ok(bytes.windows(LOGIN.1.len()).any(|part| part == LOGIN.1.as_bytes()))
    };
    let mut folders = vec![data];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                folders.push(entry.path());
            } else if entry.file_type()?.is_file() && entry.file_name() != "secrets.toml" {
                ensure!(!stands_in(&entry.path())?, "{}", entry.path().display());
            }
        }
    }
    Ok(())
}

#[test]
#[ignore = "needs python3-confluent-kafka"]
fn stream_error_is_shown_until_the_settings_are_corrected() -> Result<()> {
    let broker = cluster()?;
    let authority = Authority::new()?;
    let mesh = Mesh::sized(1)?;
    keep_secrets(&mesh[0], WRONG)?;
    let scram = TlsProxy::open(&broker, &authority, &NAMES, &["SCRAM-SHA-256", "SCRAM-SHA-512"])?;
    let plain = TlsProxy::open(&broker, &authority, &NAMES, &["PLAIN"])?;
    let open = TlsProxy::open(&broker, &authority, &NAMES, &[])?;
    let elsewhere = TlsProxy::open(&broker, &authority, &["kafka.example.com"], &[])?;

    let (known, unknown) = (tls(&authority), tls(&Authority::new()?));
    let right = known.clone() + &login("scram-sha-512", "right");
    let with = |mechanism, secret| known.clone() + &login(mechanism, secret);
    let words = ["write the right password as \"mended\" into the file of secrets"; 2];
    // Each case has the wrong settings, the expected error and the correct settings. `None` means
    // that only the secrets file is corrected.
    let cases = [
        ("scram", &scram.brokers, with("scram-sha-512", "mended"), words[0], None),
        ("plain", &plain.brokers, with("plain", "mended"), words[1], None),
        (
            "not-offered",
            &scram.brokers,
            with("plain", "right"),
            "no login by this \"mechanism\"",
            Some(&right),
        ),
        (
            "no-secret",
            &scram.brokers,
            with("scram-sha-512", "missing"),
            "secret \"missing\" on h1: ",
            Some(&right),
        ),
        (
            "no-login",
            &scram.brokers,
            known.clone(),
            "write \"user\" and \"password\"",
            Some(&right),
        ),
        (
            "needless-login",
            &open.brokers,
            with("plain", "right"),
            "take \"user\" away",
            Some(&known),
        ),
        (
            "unknown-ca",
            &open.brokers,
            unknown,
            "write the certificate of the right authority",
            Some(&known),
        ),
        ("other-name", &elsewhere.brokers, known.clone(), "kafka.example.com", None),
        ("no-tls", &open.brokers, String::new(), "write tls = true", Some(&known)),
        ("needless-tls", &broker.brokers, known.clone(), "speak no TLS here", Some(&String::new())),
    ];
    let documents = cases.iter().map(|(name, brokers, how, ..)| document(name, brokers, how));
    mesh.apply(&documents.collect::<String>())?;
    for (name, _, _, words, _) in &cases {
        let text = |read: &Value| read["error"]["why"].as_str().is_some_and(|w| w.contains(words));
        let read = until("it is said", || stream(&mesh[0], name).filter(text));
        let read = read.with_context(|| format!("{name}: {:#?}", stream(&mesh[0], name)))?;
        ensure!(read["partitions"] == serde_json::json!([]), "{name}: {read:#}");
        let table = until("people read it", || {
            mesh[0].ok(&["stream", "list"]).ok().filter(|table| table.contains(words))
        })?;
        ensure!(!table.contains(LOGIN.1) && !table.contains(WRONG), "{table}");
    }

    keep_secrets(&mesh[0], LOGIN.1)?;
    let mended = cases.iter().filter_map(|(name, brokers, _, _, right)| {
        right.map(|right| document(name, brokers, right))
    });
    mesh.apply(&mended.collect::<String>())?;
    for (name, ..) in cases.iter().filter(|(name, ..)| *name != "other-name") {
        all_is_read(&mesh[0], name, MESSAGES).with_context(|| (*name).to_owned())?;
    }
    let log = fs::read_to_string(mesh[0].log())?;
    ensure!(!log.contains(LOGIN.1) && !log.contains(WRONG), "the password is told: {log}");
    Ok(())
}
