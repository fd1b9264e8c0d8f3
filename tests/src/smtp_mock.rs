//! A mail server that records the received mails: Debian's aiosmtpd with its own certificate.

use crate::{Authority, parts::program};
use anyhow::{Context, Result};
use serde_json::Value;
use std::{
    io::{BufRead, BufReader},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex, PoisonError},
};
use tempfile::TempDir;

/// The accepted user name and password.
pub const LOGIN: (&str, &str) = ("hearten", "s3cret-of-mail");

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Manner {
    /// No TLS and no login.
    Open,
    /// STARTTLS. It accepts mail only after TLS and the login.
    StartTls,
    /// TLS from the first byte. It accepts mail only after the login.
    Tls,
}

/// A mail server on loopback. It rejects mail for mailboxes that begin with `nobody`, and answers
/// with a temporary error for those that begin with `later`.
#[derive(Debug)]
pub struct SmtpMock {
    pub port: u16,
    /// The certificate of the authority that signed the server's certificate, in PEM.
    pub ca: String,
    taken: Arc<Mutex<Vec<Value>>>,
    server: Child,
    _folder: TempDir,
}

impl SmtpMock {
    /// Starts a mail server.
    pub fn open(manner: Manner) -> Result<Self> {
        program("aiosmtpd", "python3-aiosmtpd")?;
        let folder = tempfile::tempdir()?;
        let authority = Authority::new()?;
        let (chain, key) = authority.certify(&["127.0.0.1", "localhost"], folder.path())?;
        let word = match manner {
            Manner::Open => "open",
            Manner::StartTls => "starttls",
            Manner::Tls => "tls",
        };
        // Debian's own Python, because Debian's packages are only available there.
        let mut server = Command::new("/usr/bin/python3")
            .args(["-c", include_str!("smtp_mock.py"), word])
            .args([&chain, &key])
            .stdout(Stdio::piped())
            .spawn()?;
        let mut lines = BufReader::new(server.stdout.take().context("it has an output")?).lines();
        let port = lines.next().context("the mail server has ended")??.parse()?;
        let taken = Arc::<Mutex<Vec<Value>>>::default();
        let kept = Arc::clone(&taken);
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                if let Ok(mail) = serde_json::from_str(&line) {
                    kept.lock().unwrap_or_else(PoisonError::into_inner).push(mail);
                }
            }
        });
        let ca = authority.pem();
        Ok(Self { port, ca, taken, server, _folder: folder })
    }

    /// Returns the accepted mails.
    pub fn taken(&self) -> Vec<Value> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for SmtpMock {
    fn drop(&mut self) {
        let ended = self.server.kill().and_then(|()| self.server.wait());
        if let Err(error) = ended {
            eprintln!("the mail server was not ended: {error}");
        }
    }
}
