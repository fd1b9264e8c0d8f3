//! Collects the facts about the next start of each service, and lets `protocol_changes` judge them.

use super::{
    look::{Look, blocking, command_line},
    own_tests::Results,
    running::Running,
};
use crate::{
    lookup::Lookup,
    store::{HISTORY, Store},
};
use node_system::{HostResult, access};
use protocol::types::time::Timestamp;
use protocol_changes::{History, NextStart, Outlook, Services, StartHost};
use rustls_pki_types::{CertificateDer, pem::PemObject};
use serde::de::IgnoredAny;
use std::sync::Arc;
use x509_parser::prelude::{FromDer, X509Certificate};

pub(crate) struct ThisHost;

impl StartHost for ThisHost {
    fn groups_of(&self, uid: u32) -> Vec<u32> {
        access::groups_of(uid)
    }

    fn is_well_formed(&self, path: &str, text: &str) -> Option<bool> {
        let options = roxmltree::ParsingOptions { allow_dtd: true, ..Default::default() };
        if text.contains("-----BEGIN CERTIFICATE") {
            let is_whole = |der: &[u8]| X509Certificate::from_der(der).is_ok();
            let mut all = CertificateDer::pem_slice_iter(text.as_bytes());
            return Some(all.all(|it| it.is_ok_and(|der| is_whole(&der))));
        }
        Some(match path.rsplit_once('.')?.1 {
            "json" => serde_json::from_str::<IgnoredAny>(text).is_ok(),
            "toml" => text.parse::<toml::Table>().is_ok(),
            "xml" => roxmltree::Document::parse_with_options(text, options).is_ok(),
            // After an error, the documents never end.
            "yml" | "yaml" => serde_yaml_ng::Deserializer::from_str(text)
                .all(|it| <IgnoredAny as serde::Deserialize>::deserialize(it).is_ok()),
            _ => return None,
        })
    }

    fn is_usual_port(&self, port: u16) -> bool {
        let list = std::fs::read_to_string("/etc/services").unwrap_or_default();
        list.is_empty()
            || list.split_whitespace().any(|it| it.strip_suffix("/tcp") == Some(&port.to_string()))
    }

    fn day_of(&self, at: Timestamp) -> String {
        let now = jiff::ZonedDateTime::now();
        let then = i64::try_from(at.millis())
            .ok()
            .and_then(|it| jiff::Timestamp::from_millisecond(it).ok());
        let then = then.unwrap_or_default().to_zoned_datetime(now.time_zone().clone());
        let format = match now.date().duration_since(then.date()).as_hours() / 24 {
            0 => "today at %H:%M",
            1..=6 => "on %A",
            _ => "on %B %-d",
        };
        then.strftime(format).to_string()
    }

    fn command(&self, words: &[&str]) -> String {
        command_line(words)
    }
}

struct Record {
    store: Store,
    history: History,
    services: Services,
}

impl Record {
    /// This call blocks.
    fn ask<T>(&self, one: &Running, question: impl FnOnce(NextStart<'_>) -> T) -> T {
        let (history, host) = (&self.history, &Lookup(&self.store, &self.services));
        let (name, service) = (&one.name, &one.service);
        question(NextStart {
            history,
            name,
            service,
            services: &self.services,
            host,
            relations: host,
            start_host: &ThisHost,
        })
    }
}

impl Look<'_> {
    pub(super) async fn next_starts(
        &self,
        running: &[Running],
        results: &mut Results,
    ) -> HostResult<Outlook> {
        let (store, services) = (self.changes.store.clone(), self.changes.services());
        let all = running.to_vec();
        let (record, all) = blocking(move || {
            let record = Record { history: store.load(HISTORY), store, services };
            let facts = |one: Running| {
                let changes = record.ask(&one, |it| it.changes());
                (record.ask(&one, |it| it.rewritten(&changes)), changes, one.lacks(), one)
            };
            let all = Vec::from_iter(all.into_iter().map(facts));
            (Arc::new(record), all)
        })
        .await?;
        let mut found = Outlook::default();
        for (rewritten, changes, mut lacks, one) in all {
            // systemd only knows the needs of the earlier text.
            if !lacks.is_empty()
                && one.unit.is_some()
                && rewritten.iter().any(|(path, _)| path.starts_with("/etc/systemd/"))
                && self.facts.systemd().unit(&one.name).await?.need_daemon_reload
            {
                lacks.clear();
            }
            let (tests, edited) = Box::pin(results.update(self, &one, rewritten)).await?;
            let (record, proc) = (Arc::clone(&record), self.facts.places().proc.clone());
            let Outlook { risks, unchecked } = blocking(move || {
                let line = if changes.is_empty() { String::new() } else { one.command_line(&proc) };
                record.ask(&one, |it| it.outlook(&changes, (&lacks, &line), (&tests, &edited)))
            })
            .await?;
            found.risks.extend(risks);
            found.unchecked.extend(unchecked);
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_text_that_no_reader_of_its_format_takes_is_malformed() {
        for (path, text, expected) in [
            ("a.yml", "a: 1\na: 2\n---\nb: !ref c", Some(true)),
            ("a.yml", "a: [1\nb: 2", Some(false)),
            ("a.json", "{\"a\": 1", Some(false)),
            ("a.xml", "<a><b></a>", Some(false)),
            ("a.pem", "-----BEGIN CERTIFICATE-----\nMIIC\n-----END CERTIFICATE-----", Some(false)),
            ("a.conf", "{", None),
        ] {
            assert_eq!(ThisHost.is_well_formed(path, text), expected, "{text}");
        }
    }
}
