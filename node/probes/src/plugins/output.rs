//! Parses the output of a plugin: JSON lines, each with one object.

use protocol::types::verdict::Verdict;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The keys that determine the type of a line.
const WORDS: [&str; 4] = ["finding", "evidence", "wants_heal", "action"];

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Answer {
    pub findings: Vec<Finding>,
    pub evidence: Vec<Evidence>,
    /// Whether the plugin recommends healing. If several lines say so, the last one counts.
    pub wants_heal: Option<bool>,
    pub actions: Vec<String>,
    /// The unchanged lines, for later phases.
    pub lines: Vec<Value>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Finding {
    #[serde(rename = "finding")]
    pub text: String,
    /// Default: `fail`.
    pub severity: Severity,
    #[serde(flatten)]
    pub details: Map<String, Value>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Warn,
    #[default]
    Fail,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    #[serde(rename = "evidence")]
    pub name: String,
    pub text: String,
}

impl Answer {
    /// Parses the output of a plugin. Empty lines are ignored.
    pub fn parse(output: &str) -> Result<Self, String> {
        let mut answer = Self::default();
        let whole = output.ends_with('\n');
        let count = output.lines().count();
        for (number, line) in (1_usize..).zip(output.lines()) {
            if line.trim().is_empty() {
                continue;
            }
            let shown: String = line.chars().take(60).collect();
            let taken = match serde_json::from_str(line) {
                Ok(Value::Object(object)) => answer.take(object),
                Ok(_) => Err(format!(" is not a JSON object: {shown:?}")),
                Err(error) if error.is_eof() && number == count && !whole => {
                    Err(" is cut off: the plugin ended in the middle of it".to_owned())
                }
                Err(error) => Err(format!(" is no JSON: {shown:?} ({error})")),
            };
            taken.map_err(|why| format!("line {number}{why}"))?;
        }
        Ok(answer)
    }

    fn take(&mut self, mut object: Map<String, Value>) -> Result<(), String> {
        self.lines.push(Value::Object(object.clone()));
        let wrong = |key: &str, wanted: &str| format!(": {key:?} must be {wanted}");
        let word = WORDS.into_iter().find(|word| object.contains_key(*word));
        let word = word.ok_or(" has none of the keys finding, evidence, wants_heal and action")?;
        let value = object.remove(word).unwrap_or_default();
        match (word, value) {
            ("wants_heal", Value::Bool(wants)) => self.wants_heal = Some(wants),
            ("wants_heal", _) => return Err(wrong(word, "true or false")),
            ("action", Value::String(done)) => self.actions.push(done),
            ("evidence", Value::String(name)) => {
                let Some(Value::String(text)) = object.remove("text") else {
                    return Err(wrong("text", "a string"));
                };
                self.evidence.push(Evidence { name, text });
            }
            ("finding", Value::String(text)) => {
                let severity = match object.remove("severity") {
                    None => Severity::default(),
                    Some(value) => serde_json::from_value(value)
                        .map_err(|_other| wrong("severity", "\"warn\" or \"fail\""))?,
                };
                self.findings.push(Finding { text, severity, details: object });
            }
            (_, _) => return Err(wrong(word, "a string")),
        }
        Ok(())
    }

    /// The worst severity of all findings, or `pass` without findings.
    pub fn verdict(&self) -> Verdict {
        let verdicts = self.findings.iter().map(|finding| match finding.severity {
            Severity::Warn => Verdict::Warn,
            Severity::Fail => Verdict::Fail,
        });
        verdicts.fold(Verdict::Pass, Verdict::worse)
    }

    pub fn summary(&self) -> String {
        let worst = self.findings.iter().find(|finding| finding.severity == Severity::Fail);
        match (worst.or(self.findings.first()), self.findings.len()) {
            (None, _) => "no findings".to_owned(),
            (Some(finding), 1) => finding.text.clone(),
            (Some(finding), count) => format!("{} (and {} more)", finding.text, count - 1),
        }
    }
}
