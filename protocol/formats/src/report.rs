//! A health report with its signature, as hosts send it.
//!
//! Up to format 9, the details of a report travel as Base64 in a fact named `#`. The signature covers these bytes, and
//! relays pass a report on. So each one keeps the layout in which its host has signed it.

use data_encoding::BASE64_NOPAD;
use ed25519_dalek::{Signature, VerifyingKey};
use protocol_types::{
    alert::EXPIRED,
    codec::{self, CodecError},
    feature::Feature,
    format::Format,
    health_report::{CheckState, REPORT_BYTES_MAX, Report, STARTING},
    id::PeerId,
    numbered::{Numbered, is_default},
    report::ReportDetails,
    verdict::Verdict,
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Visitor},
};
use std::{collections::BTreeMap, fmt};

const FACT: &str = "#";

/// Begins a report of format 10. Older ones begin with the ID of their host, which has 40 bits.
const TYPED: u64 = 1 << 40;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedReport {
    pub report: Report,
    layout: Layout,
    /// 64 bytes.
    pub signature: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Layout {
    Typed,
    DetailsInFact,
    WithoutDetails,
}

impl SignedReport {
    /// Signs the report as all hosts of a mesh with this format can read it.
    pub fn new(mut report: Report, format: Format, sign: impl FnOnce(&[u8]) -> [u8; 64]) -> Self {
        report.details.checks.retain(|_, check| {
            *check = std::mem::take(check).limited_to(format);
            !is_default(check)
        });
        report.details = report.details.limited_to(format);
        let layout = if format.has(Feature::RealTypes) {
            Layout::Typed
        } else if !is_default(&report.details) || report.checks.values().any(suggests_details) {
            Layout::DetailsInFact
        } else {
            Layout::WithoutDetails
        };
        let mut signed = Self { report, layout, signature: Vec::new() };
        signed.signature = sign(&signed.signed_bytes()).to_vec();
        signed
    }

    pub fn encode(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a report from the network.
    ///
    /// # Errors
    /// If the bytes are too many or not a report.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        codec::decode_within(bytes, REPORT_BYTES_MAX)
    }

    /// Whether the peer with this key signed exactly this report.
    pub fn is_by(&self, public_key: &[u8; 32]) -> bool {
        let Ok(key) = VerifyingKey::from_bytes(public_key) else { return false };
        let Ok(signature) = Signature::from_slice(&self.signature) else { return false };
        key.verify_strict(&self.signed_bytes(), &signature).is_ok()
    }

    fn signed_bytes(&self) -> Vec<u8> {
        codec::encode(&("hearten report", Content(self)))
    }
}

/// In a report without details, release 0.5.0 takes these words for a state.
fn suggests_details(state: &CheckState) -> bool {
    (state.verdict == Verdict::Unknown && state.summary.starts_with(STARTING))
        || (state.verdict == Verdict::Pass && state.summary == EXPIRED)
}

/// What the signature covers.
struct Content<'a>(&'a SignedReport);

impl Serialize for Content<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let Report { peer, generation, sequence, checks, facts, details } = &self.0.report;
        match self.0.layout {
            Layout::Typed => (TYPED, &self.0.report).serialize(to),
            Layout::WithoutDetails => (peer, (generation, sequence, checks, facts)).serialize(to),
            Layout::DetailsInFact => {
                let mut facts = facts.clone();
                facts.insert(FACT.to_owned(), BASE64_NOPAD.encode(&codec::encode(details)));
                (peer, (generation, sequence, checks, facts)).serialize(to)
            }
        }
    }
}

impl Serialize for SignedReport {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        (Content(self), &self.signature).serialize(to)
    }
}

impl<'de> Deserialize<'de> for SignedReport {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_tuple(3, ReportVisitor)
    }
}

struct ReportVisitor;

impl<'de> Visitor<'de> for ReportVisitor {
    type Value = SignedReport;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a signed report")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<SignedReport, A::Error> {
        let (report, layout) = match next(&mut parts)? {
            TYPED => (next(&mut parts)?, Layout::Typed),
            bits @ ..TYPED => {
                let (generation, sequence, checks, mut facts): (_, _, _, BTreeMap<String, String>) =
                    next(&mut parts)?;
                let details =
                    facts.remove(FACT).map(|text| details_in::<A::Error>(&text)).transpose()?;
                let layout =
                    if details.is_some() { Layout::DetailsInFact } else { Layout::WithoutDetails };
                let (peer, details) = (PeerId::from_random(bits), details.unwrap_or_default());
                (Report { peer, generation, sequence, checks, facts, details }, layout)
            }
            _ => return Err(Error::custom("the report has an unknown layout")),
        };
        Ok(SignedReport { report, layout, signature: next(&mut parts)? })
    }
}

fn next<'de, A: SeqAccess<'de>, T: Deserialize<'de>>(parts: &mut A) -> Result<T, A::Error> {
    parts.next_element()?.ok_or_else(|| Error::custom("the report ends too early"))
}

fn details_in<E: Error>(text: &str) -> Result<ReportDetails, E> {
    codec::decode(&BASE64_NOPAD.decode(text.as_bytes()).map_err(E::custom)?).map_err(E::custom)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ed25519_dalek::{Signer, SigningKey};

    #[test]
    fn report_keeps_its_details_and_its_signature_through_a_relay_in_both_formats() {
        let key = SigningKey::from_bytes(&[1; 32]);
        let report = Report {
            peer: PeerId::from_random(u64::MAX),
            generation: 2,
            sequence: 3,
            checks: BTreeMap::new(),
            facts: [("kernel".to_owned(), "6.1".to_owned())].into(),
            details: ReportDetails { is_quiet: true, ..ReportDetails::default() },
        };
        for (format, has_fact) in [(9, true), (10, false)] {
            let sent =
                SignedReport::new(report.clone(), Format(format), |it| key.sign(it).to_bytes())
                    .encode();
            let mut heard = SignedReport::decode(&sent).unwrap();
            assert_eq!((&heard.report, heard.encode()), (&report, sent.clone()));
            assert_eq!(sent.windows(2).any(|it| it == b"\x01#"), has_fact);
            assert!(heard.is_by(key.verifying_key().as_bytes()));
            heard.report.details.is_quiet = false;
            assert!(!heard.is_by(key.verifying_key().as_bytes()));
        }
    }
}
