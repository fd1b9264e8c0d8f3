//! The dialogs in clear text after which a server begins TLS.

use super::{Stream, in_words, read_answer};
use protocol::document::spec::StartTls;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// An extended request with the OID of StartTLS; RFC 4511, section 4.14.
const LDAP: &[u8] = b"\x30\x1d\x02\x01\x01\x77\x18\x80\x161.3.6.1.4.1.1466.20037";

/// The message `SSLRequest`.
const POSTGRESQL: &[u8] = &[0, 0, 0, 8, 4, 210, 22, 47];

#[derive(Debug, thiserror::Error)]
pub enum StartTlsError {
    #[error("it does not offer STARTTLS")]
    NotOffered,
    #[error("{0}")]
    Failed(String),
}

impl From<String> for StartTlsError {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

/// Returns when the handshake can begin. A mail server is greeted with `own_name`.
pub async fn ask(
    stream: &mut dyn Stream,
    protocol: StartTls,
    own_name: &str,
) -> Result<(), StartTlsError> {
    let is_numbered = |line: &str| {
        let code = line.split(' ').next().unwrap_or_default();
        code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_digit())
    };
    let agrees = match protocol {
        StartTls::Smtp => {
            exchange(stream, "", is_numbered, "220").await?;
            let offers =
                exchange(stream, &format!("EHLO {own_name}\r\n"), is_numbered, "250").await?;
            let is_offer =
                |line: &String| line.get(4..).is_some_and(|it| it.eq_ignore_ascii_case("STARTTLS"));
            offers.iter().any(is_offer)
                && !exchange(stream, "STARTTLS\r\n", is_numbered, "220").await?.is_empty()
        }
        StartTls::Ftp => {
            exchange(stream, "", is_numbered, "220").await?;
            return exchange(stream, "AUTH TLS\r\n", is_numbered, "234").await.map(drop);
        }
        StartTls::Imap => {
            exchange(stream, "", |_| true, "* OK").await?;
            return exchange(stream, "a STARTTLS\r\n", |line| line.starts_with("a "), "a OK")
                .await
                .map(drop);
        }
        StartTls::Pop3 => {
            exchange(stream, "", |_| true, "+OK").await?;
            return exchange(stream, "STLS\r\n", |_| true, "+OK").await.map(drop);
        }
        StartTls::Ldap => ldap(stream).await.map_err(in_words)?,
        StartTls::Postgresql => {
            stream.write_all(POSTGRESQL).await.map_err(in_words)?;
            stream.read_u8().await.map_err(in_words)? == b'S'
        }
    };
    if agrees { Ok(()) } else { Err(StartTlsError::NotOffered) }
}

/// Sends a text, and returns the answer if its last line begins as wanted.
async fn exchange(
    stream: &mut dyn Stream,
    text: &str,
    is_last: impl Fn(&str) -> bool,
    wanted: &str,
) -> Result<Vec<String>, StartTlsError> {
    stream.write_all(text.as_bytes()).await.map_err(in_words)?;
    let lines = read_answer(stream, is_last).await?;
    match lines.last().filter(|last| !last.starts_with(wanted)) {
        Some(last) => Err(format!("it answers: {last}").into()),
        None => Ok(lines),
    }
}

async fn ldap(stream: &mut dyn Stream) -> std::io::Result<bool> {
    const SUCCESS: &[u8] = &[0x0a, 1, 0];
    stream.write_all(LDAP).await?;
    let [_sequence, first] = stream.read_u16().await?.to_be_bytes();
    // From 128 on, the byte says how many bytes the length has. A success is shorter than 256 bytes.
    let mut length = first;
    for _ in 0..first.saturating_sub(128) {
        length = stream.read_u8().await?;
    }
    let mut answer = vec![0; length.into()];
    stream.read_exact(&mut answer).await?;
    Ok(answer.windows(3).find(|field| field.starts_with(&SUCCESS[..2])) == Some(SUCCESS))
}
