//! Sends notifications by email (SMTP).
//!
//! One mail goes to all recipients. If the server permanently refuses a recipient, the refusal is
//! reported, and the others still get the mail. After a temporary refusal, such as a full
//! mailbox, only that recipient is tried again. The `Message-ID` contains the key of the notification, so that duplicates can be
//! detected. All mails of an incident refer to the same ID, so that mail programs show them as one
//! thread.
//!
//! The recipients that a job has named get their copies afterwards, each in its own session. So a
//! bad address cannot keep the mail from the operators. A failed copy is reported, but not retried.

use super::{
    smtp_connection::{self, in_words},
    urgency::Urgency,
};
use lettre::{
    Address, Message as Mime,
    message::{
        Mailbox,
        header::{ContentType, HeaderName, HeaderValue},
    },
    transport::smtp::{
        Error as SmtpError,
        authentication::{Credentials, Mechanism},
        commands::{Data, Mail as MailFrom, Rcpt},
    },
};
use node_system::connection::Proxy;
use parking_lot::{Mutex, MutexGuard};
use protocol::{
    agent::{DeliveryError, Notification, RetryAfter},
    document::{Mail, smtp::JobRecipients, template::MESH_ID},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    time::Duration,
};
use tokio::time::{Instant, timeout_at};

/// Time limit for a mail and its copies. It is shorter than the time after which the notification
/// is sent again.
const WITHIN: Duration = Duration::from_secs(20);

/// Limits the report about copies, which is stored in the log.
const REPORT_CHARS_MAX: usize = 400;

/// The name of the step that transfers the mail to the server.
const THE_MAIL: &str = "the mail itself";

/// A longer subject is cut. A word of 998 bytes would make the mail invalid.
const SUBJECT_BYTES_MAX: usize = 250;

/// How many mails may wait for some of their recipients.
const UNFINISHED_MAX: usize = 1_000;

/// The recipients that already have a mail that is tried again for others. A new leader doesn't know
/// them, and sends them a second copy with the same `Message-ID`.
fn unfinished() -> MutexGuard<'static, BTreeMap<String, BTreeSet<String>>> {
    static SERVED: Mutex<BTreeMap<String, BTreeSet<String>>> = Mutex::new(BTreeMap::new());
    SERVED.lock()
}

/// The server's answer, and the recipients that it refuses for now.
struct Sent {
    answer: String,
    postponed: Vec<String>,
}

/// Sends a mail and returns the server's answer.
pub async fn send(
    mail: &Mail,
    password: Option<String>,
    message: &Notification,
) -> Result<String, DeliveryError> {
    send_through(mail, (password, None), message).await
}

/// The password for the server, and the proxy.
type Access<'a> = (Option<String>, Option<&'a Proxy>);

pub(super) async fn send_through(
    mail: &Mail,
    access: Access<'_>,
    message: &Notification,
) -> Result<String, DeliveryError> {
    let deadline = Instant::now() + WITHIN;
    let key = format!("{}/{}", message.notifier, id_of(message, true));
    let mut served = unfinished().get(&key).cloned().unwrap_or_default();
    let is_first = served.is_empty();
    let Sent { mut answer, postponed } =
        send_by(deadline, mail, access.clone(), message, &mut served).await?;
    let JobRecipients { allowed, mut refused } = mail.job_recipients(&message.job_addresses);
    for address in allowed.into_iter().filter(|_| is_first) {
        let copy = Mail { to: vec![address.clone()], ..mail.clone() };
        match send_by(deadline, &copy, access.clone(), message, &mut BTreeSet::new()).await {
            Ok(_) => answer += &format!("; copy to {address}"),
            Err(error) => refused.push(format!("{address:?}: {}", error.why)),
        }
    }
    if !refused.is_empty() {
        let refused: String = refused.join("; ").chars().take(REPORT_CHARS_MAX).collect();
        tracing::warn!(incident = %message.incident, refused, "recipients of a job got no mail");
        answer += &format!("; no copy to {refused}");
    }
    let mut unfinished = unfinished();
    unfinished.remove(&key);
    if postponed.is_empty() {
        return Ok(answer);
    }
    if unfinished.len() >= UNFINISHED_MAX {
        unfinished.pop_first();
    }
    unfinished.insert(key, served);
    let why = format!("the others have the mail, but not yet {}", postponed.join("; "));
    Err(DeliveryError { perhaps: true, ..DeliveryError::this_time(why) })
}

async fn send_by(
    deadline: Instant,
    mail: &Mail,
    access: Access<'_>,
    message: &Notification,
    served: &mut BTreeSet<String>,
) -> Result<Sent, DeliveryError> {
    let server = format!("{}:{}", mail.host, mail.port);
    let talk = talk(mail, access, message, &server, served);
    let late = |_elapsed| {
        let why = format!("{server} did not accept the mail within {WITHIN:?}");
        Err(DeliveryError { perhaps: true, ..DeliveryError::this_time(why) })
    };
    timeout_at(deadline, talk).await.unwrap_or_else(late)
}

async fn talk(
    mail: &Mail,
    (password, proxy): Access<'_>,
    message: &Notification,
    server: &str,
    served: &mut BTreeSet<String>,
) -> Result<Sent, DeliveryError> {
    let made = made(mail, message)?;
    let failed = |step: &'static str| {
        move |error: SmtpError| {
            let (judged, never) = (step == THE_MAIL, error.is_permanent());
            DeliveryError {
                why: format!("{server}, {step}: {}", in_words(&error)),
                // Without an answer to the whole mail, the server may have accepted it.
                perhaps: judged && !never && !error.is_transient(),
                again: if judged && never { RetryAfter::Never } else { RetryAfter::Later },
            }
        }
    };
    let mut talk = smtp_connection::open(mail, proxy, WITHIN * 3 / 4)
        .await
        .map_err(DeliveryError::this_time)?;
    if let (Some(login), Some(password)) = (&mail.login, password) {
        let known = Credentials::new(login.user.clone(), password);
        talk.auth(&[Mechanism::Plain, Mechanism::Login], &known)
            .await
            .map_err(failed("signing in"))?;
    }
    let from = MailFrom::new(Some(made.from), Vec::new());
    talk.command(from).await.map_err(failed("naming the sender"))?;
    let (mut accepted, mut refused, mut postponed) = (Vec::new(), Vec::new(), Vec::new());
    for to in made.to.iter().filter(|to| !served.contains(&to.to_string())) {
        match talk.command(Rcpt::new(to.clone(), Vec::new())).await {
            Ok(_) => accepted.push(to.to_string()),
            Err(error) if error.is_permanent() => {
                refused.push(format!("{to}: {}", in_words(&error)))
            }
            Err(error) if error.is_transient() => {
                postponed.push(format!("{to}: {}", in_words(&error)))
            }
            Err(error) => return Err(failed("naming a mailbox")(error)),
        }
    }
    if accepted.is_empty() && served.is_empty() {
        let why = format!(
            "{server} refused all recipients: {}",
            [&*refused, &*postponed].concat().join("; ")
        );
        return Err(if postponed.is_empty() { never(why) } else { DeliveryError::this_time(why) });
    } else if accepted.is_empty() {
        return Ok(Sent {
            answer: format!("sent earlier; refused for {}", refused.join("; ")),
            postponed,
        });
    }
    talk.command(Data).await.map_err(failed("DATA"))?;
    let answer = talk.message(&made.bytes).await.map_err(failed(THE_MAIL))?;
    let answer = format!("{} {}", answer.code(), answer.first_line().unwrap_or_default());
    // The server has already accepted the mail, so an error no longer matters.
    if let Err(error) = talk.quit().await {
        tracing::debug!(%error, "a mail server did not end the session properly");
    }
    served.extend(accepted);
    let answer = match refused.as_slice() {
        [] => answer,
        some => format!("{answer}; refused for {}", some.join("; ")),
    };
    Ok(Sent { answer, postponed })
}

/// The server will never accept this mail.
fn never(why: String) -> DeliveryError {
    DeliveryError { again: RetryAfter::Never, ..DeliveryError::this_time(why) }
}

struct Made {
    from: Address,
    to: Vec<Address>,
    bytes: Vec<u8>,
}

fn made(mail: &Mail, message: &Notification) -> Result<Made, DeliveryError> {
    let wrong = |error: &dyn Error| never(format!("the mail cannot be created: {error}"));
    let address = |text: &String| text.parse::<Address>().map_err(|error| wrong(&error));
    let from = address(&mail.from)?;
    let to = mail.to.iter().map(address).collect::<Result<Vec<_>, _>>()?;
    let [thread, own] =
        [false, true].map(|own| format!("<{}@{}>", id_of(message, own), from.domain()));
    let mut builder = Mime::builder()
        .from(Mailbox::new(Some("Hearten".to_owned()), from.clone()))
        .raw_header(subject(&message.title))
        .message_id(Some(own))
        .references(thread)
        .header(ContentType::TEXT_PLAIN);
    for to in &to {
        builder = builder.to(Mailbox::new(None, to.clone()));
    }
    // RFC 2156
    let importance = match Urgency::of(message) {
        Urgency::Critical => "high",
        Urgency::Info | Urgency::Note | Urgency::Lowest => "low",
        Urgency::Warning | Urgency::None => "normal",
    };
    builder = builder.raw_header(HeaderValue::new(
        HeaderName::new_from_ascii_str("Importance"),
        importance.to_owned(),
    ));
    // RFC 3834: prevents automatic replies, such as out-of-office messages.
    let automatic = HeaderName::new_from_ascii("Auto-Submitted".to_owned());
    let automatic = automatic.map_err(|error| wrong(&error))?;
    // A mail must not contain a lone CR or NUL.
    let text = protocol::text::decode_lossy(message.text.as_bytes()).replace('\0', "");
    let explain = message.facts.get("explain").cloned();
    let explain =
        explain.unwrap_or_else(|| format!("hearten incident explain {}", message.incident));
    let made = builder
        .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
        .body(format!("{text}\n\n{explain}\n"))
        .map_err(|error| wrong(&error))?;
    Ok(Made { from, to, bytes: made.formatted() })
}

/// Identifies one mail, or all mails of its incident. Mail programs hide a second mail with a known
/// ID, so it differs between two meshes with the same name.
fn id_of(message: &Notification, is_own: bool) -> String {
    let notice = if is_own { format!(".{}", message.notice) } else { String::new() };
    let id = message.facts.get(MESH_ID).map(|id| format!(".{id}")).unwrap_or_default();
    format!("{}{notice}.{}{id}", message.incident, message.mesh)
}

fn subject(title: &str) -> HeaderValue {
    let name = HeaderName::new_from_ascii_str("Subject");
    let line = super::shortened(&one_line(title), SUBJECT_BYTES_MAX);
    if !line.contains("=?") {
        return HeaderValue::new(name, line);
    }
    // Mail programs would decode such a text (RFC 2047), unless all of it is encoded.
    let characters: Vec<char> = line.chars().collect();
    let words = characters.chunks(11).map(|word| {
        format!("=?utf-8?b?{}?=", data_encoding::BASE64.encode(String::from_iter(word).as_bytes()))
    });
    let encoded = words.collect::<Vec<_>>().join("\r\n ");
    HeaderValue::dangerous_new_pre_encoded(name, line, encoded)
}

/// Joins all lines, because a subject must not contain line breaks.
fn one_line(text: &str) -> String {
    text.split(char::is_control)
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{
        document::Security,
        ledger::incident::NotificationKind,
        types::id::{IncidentId, Name},
    };

    fn mail() -> Mail {
        Mail {
            host: "mail.example.com".to_owned(),
            port: 587,
            security: Security::StartTls,
            from: "hearten@example.com".to_owned(),
            to: vec!["anna@example.com".to_owned(), "ben@example.com".to_owned()],
            login: None,
            ca: None,
            notify_domains: Vec::new(),
        }
    }

    fn message(title: &str, text: &str) -> Notification {
        Notification {
            incident: IncidentId(42),
            notice: 2,
            news: NotificationKind::Called,
            notifier: Name::parse("mail").unwrap(),
            mesh: Name::parse("prod").unwrap(),
            peer: "web-1".to_owned(),
            runbook: None,
            title: title.to_owned(),
            text: text.to_owned(),
            story: None,
            facts: Default::default(),
            others: Vec::new(),
            job_addresses: String::new(),
        }
    }

    #[test]
    fn message_text_cannot_inject_mail_headers() {
        let hostile =
            message("down\r\nBcc: eve@example.com", "ä\r\n.\r\nMAIL FROM:<eve@example.com>");
        let bytes = made(&mail(), &hostile).unwrap().bytes;
        let text = String::from_utf8(bytes).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        assert!(!head.lines().any(|line| line.starts_with("Bcc")), "{head}");
        assert!(head.contains("Subject: down Bcc: eve@example.com"), "{head}");
        assert!(head.contains("Message-ID: <INC-42.2.prod@example.com>"), "{head}");
        assert!(head.contains("To: anna@example.com, ben@example.com"), "{head}");
        assert!(head.contains("Auto-Submitted: auto-generated"), "{head}");
        assert!(body.contains("hearten incident explain INC-42"), "{body}");
    }
}
