//! Reads the inputs that real agents have recorded. `tests/faults.md` says how they get into `tests/corpus/watch`.
//!
//! The tests of the pages include this file too.

use super::watch::{Act, CheckKind, Finding, Input, ServiceId, looks::Look};
use protocol_types::{id::Name, service_status::ServiceStatus, verdict::Verdict};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    sync::LazyLock,
};

/// The summary of a finding that was an output of the watcher.
const PASSED_ON: &str = "=";

#[derive(Deserialize)]
pub(crate) struct Round {
    pub(crate) name: String,
    pub(crate) is_outage: bool,
    pub(crate) is_harmless: bool,
    /// The times between which a client has kept failing.
    pub(crate) failing: Vec<(u64, u64)>,
    pub(crate) hosts: Vec<Recording>,
}

#[derive(Deserialize)]
pub(crate) struct Recording {
    pub(crate) stored: serde_json::Value,
    /// Each with the milliseconds of both clocks.
    pub(crate) inputs: Vec<(u64, u64, Input)>,
    /// The orders for its steps. Only a round that has ended right has them.
    #[serde(default)]
    pub(crate) acts: Vec<(ServiceId, Act)>,
}

pub(crate) fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/corpus/watch")
}

pub(crate) static ROUNDS: LazyLock<Vec<Round>> = LazyLock::new(|| {
    let paths = BTreeSet::from_iter(fs::read_dir(folder()).unwrap().map(|it| it.unwrap().path()));
    let mut all = Vec::new();
    for path in paths.iter().filter(|it| it.extension().is_some_and(|it| it == "zst")) {
        let text =
            String::from_utf8(zstd::decode_all(&fs::read(path).unwrap()[..]).unwrap()).unwrap();
        all.extend(text.lines().map(|line| serde_json::from_str::<Round>(line).unwrap()));
    }
    all
});

/// The findings that the host only passes on come from today's rules.
#[allow(clippy::wildcard_enum_match_arm, reason = "no other input has one")]
pub(crate) fn pass_on(input: &mut Input, latest: &mut BTreeMap<Name, Finding>) -> bool {
    let (check, finding, kind) = match input {
        Input::Checked { check, result } => (check, &mut result.finding, Some(result.kind)),
        Input::Looked { check, look, .. } => {
            let (Look::UnitServes { probed, .. }
            | Look::Unit { probed, .. }
            | Look::Container { probed, .. }
            | Look::NoContainer { probed, .. }) = &mut **look
            else {
                return false;
            };
            (check, probed, None)
        }
        _ => return false,
    };
    // The older recordings have only the samples of a program, and no look at its manager.
    let is_of_sample = |it: &Finding| {
        (kind, finding.summary.as_str()) == (Some(CheckKind::Program), "")
            && (it.verdict == Verdict::Fail
                || finding.details.status == Some(ServiceStatus::AnswersWrongly))
    };
    let own = latest.remove(check).filter(|it| finding.summary == PASSED_ON || is_of_sample(it));
    own.map(|it| *finding = it).is_some()
}
