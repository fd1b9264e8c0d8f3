//! How urgent a problem is.

use protocol_types::{id::Labels, word_enum};

word_enum! {
    pub enum Severity {
        Info = "info",
        Warning = "warning",
        /// For example, a check fails or a host is silent.
        Critical = "critical",
    }
}

impl Severity {
    /// Returns the severity from the label `severity` or `level` of an alert or a job. Returns
    /// `None` if there is no known word.
    pub fn of_labels(labels: &Labels) -> Option<Self> {
        ["severity", "level"].iter().find_map(|key| Self::meant(labels.get(*key)?))
    }

    /// Maps the words of other systems to a severity.
    fn meant(word: &str) -> Option<Self> {
        const CRITICAL: [&str; 14] = [
            "critical",
            "crit",
            "page",
            "error",
            "err",
            "fail",
            "failure",
            "fatal",
            "major",
            "high",
            "disaster",
            "emergency",
            "emerg",
            "alert",
        ];
        const WARNING: [&str; 5] = ["warning", "warn", "minor", "average", "medium"];
        const INFO: [&str; 7] =
            ["info", "information", "informational", "notice", "low", "debug", "none"];
        let word = word.trim().to_ascii_lowercase();
        let is = |words: &[&str]| words.contains(&word.as_str());
        if is(&CRITICAL) {
            return Some(Self::Critical);
        }
        if is(&WARNING) {
            return Some(Self::Warning);
        }
        is(&INFO).then_some(Self::Info)
    }
}
