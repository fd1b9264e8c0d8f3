//! Gives a shipped recipe for a service its runbooks and tests, from the files in `template`.
//!
//! Such a recipe has only its checks, and ends with the table `[repairs]`. Users see and sign the complete text.

use serde::Deserialize;

const HEADER: &str = "[repairs]\n";
const START: &str = include_str!("../template/start.toml");
const RESTART_IF_FROZEN: &str = include_str!("../template/restart-if-frozen.toml");
const RESTART_IF_APPROVED: &str = include_str!("../template/restart-if-approved.toml");

#[derive(Deserialize)]
struct Service {
    check: Vec<Check>,
    repairs: Repairs,
}

#[derive(Deserialize)]
struct Check {
    name: String,
    unit: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Repairs {
    /// The files and folders that a start loads.
    configuration: Vec<String>,
    start_timeout: String,
    restart_timeout: String,
    /// Even a frozen server is only restarted after an approval.
    asks_before_restart: bool,
}

impl Default for Repairs {
    fn default() -> Self {
        Self {
            configuration: Vec::new(),
            start_timeout: "2m".to_owned(),
            restart_timeout: "3m".to_owned(),
            asks_before_restart: false,
        }
    }
}

/// The check of the unit gets the start, and any other check a restart. A text without `[repairs]` stays as it is.
pub(crate) fn expand(text: &str) -> Result<String, toml::de::Error> {
    let Some((checks, _)) = text.split_once(HEADER) else { return Ok(text.to_owned()) };
    let Service { mut check, repairs } = toml::from_str(text)?;
    check.sort_by_key(|check| check.unit.is_none());
    let paths: String = repairs.configuration.iter().map(|path| format!(", {path:?}")).collect();
    let (mut runbooks, mut tests) = (String::new(), Vec::new());
    for check in check {
        let (template, timeout) = match check.unit {
            Some(_) => (START, &repairs.start_timeout),
            None if repairs.asks_before_restart => (RESTART_IF_APPROVED, &repairs.restart_timeout),
            None => (RESTART_IF_FROZEN, &repairs.restart_timeout),
        };
        let mut runbook = template
            .replace("{{check}}", &check.name)
            .replace("{{timeout}}", timeout)
            .replace(", \"{{configuration}}\"", &paths);
        tests.extend(runbook.find("[[test]]").map(|at| runbook.split_off(at)));
        runbooks += &runbook;
    }
    Ok(format!("{checks}{runbooks}{}", tests.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHECKS: &str =
        "check = [{ name = 'answers' }, { name = 'runs', unit = 'a' }]\n[repairs]\n";

    #[test]
    fn service_chooses_its_paths_and_whether_a_restart_asks() {
        for asks in [false, true] {
            let text = format!("{CHECKS}configuration = ['/etc/a']\nasks_before_restart = {asks}");
            let recipe: toml::Table = expand(&text).unwrap().parse().unwrap();
            let [start, restart] = [0, 1].map(|at| &recipe["runbook"][at]);
            assert_eq!(start["on"]["check"].as_str(), Some("runs"));
            assert_eq!(start["step"][0]["run"][4].as_str(), Some("/etc/a"));
            let mut steps = restart["step"].as_array().unwrap().iter();
            assert_eq!(steps.all(|step| step.get("approve").is_some()), asks);
        }
    }

    #[test]
    fn misspelled_key_cannot_drop_the_approval() {
        let error = expand(&format!("{CHECKS}ask_before_restart = true")).unwrap_err();
        assert!(error.message().contains("ask_before_restart"), "{error}");
    }
}
