//! Says which services have a way back.

use super::{discovery::UnwatchedRow, risks::RiskRow};
use node_probes::survey::Survey;
use protocol::types::id::Name;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Another host can send anything.
const SERVICES_MAX: usize = 200;
const GAPS_MAX: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoverageRow {
    pub host: String,
    pub service: String,
    /// How many of its settings and files of code are recorded.
    pub files: u32,
    /// Each names something that can't go back, and says why.
    pub gaps: Vec<String>,
}

impl CoverageRow {
    pub fn all(host: &str, survey: &Survey) -> Vec<Self> {
        let all = survey.coverage.iter().take(SERVICES_MAX).map(|it| Self {
            host: host.to_owned(),
            service: it.service.clone(),
            files: it.files,
            gaps: it.gaps.iter().take(GAPS_MAX).cloned().collect(),
        });
        all.collect()
    }
}

/// Completes the answer to `hearten discover`.
pub fn add_surveys(answer: &mut Value, surveys: &[(Name, Survey)]) {
    let all = || surveys.iter().map(|(host, survey)| (host.as_str(), survey));
    let unwatched = all().flat_map(|(host, survey)| UnwatchedRow::all(host, survey));
    let coverage = all().flat_map(|(host, survey)| CoverageRow::all(host, survey));
    let risks = all().flat_map(|(host, survey)| {
        survey
            .risks
            .iter()
            .take(protocol::types::risk::RISKS_MAX)
            .map(move |it| RiskRow::of(host, it))
    });
    answer["risks"] = json!(Vec::from_iter(risks));
    answer["unwatched"] = json!(Vec::from_iter(unwatched));
    answer["coverage"] = json!(Vec::from_iter(coverage));
}
