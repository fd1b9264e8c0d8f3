//! `hearten help`: the manual in `node/book`, compiled into the binary.

use super::{format, reference};
use node_api::{Exit, Failure};
use protocol::document::{parse::ALL_TABLES, problem::did_you_mean};
use std::sync::LazyLock;

/// A page: the path below `node/book`, and its Markdown.
pub(super) struct Page {
    pub(super) path: &'static str,
    pub(super) text: &'static str,
}

macro_rules! pages {
    ($($path:literal)*) => {
        [$(Page { path: $path, text: include_str!(concat!("../../book/", $path)) }),*]
    };
}

pub(super) static PAGES: &[Page] = &pages![
    "README.md"
    "tutorials/first-mesh.md"
    "tutorials/first-runbook.md"
    "tutorials/silent-host.md"
    "tutorials/first-drill.md"
    "guides/drills.md"
    "guides/rehearsals.md"
    "guides/installation.md"
    "guides/discovery.md"
    "guides/recipes.md"
    "guides/applications.md"
    "guides/import.md"
    "guides/secrets.md"
    "guides/troubleshooting.md"
    "guides/vulnerabilities.md"
    "guides/packages.md"
    "guides/backup.md"
    "guides/upgrades.md"
    "guides/first-release.md"
    "changelog.md"
    "guides/checks.md"
    "guides/check-history.md"
    "guides/crashes.md"
    "guides/containers.md"
    "guides/patterns.md"
    "guides/remote-checks.md"
    "guides/notifications.md"
    "guides/approvals.md"
    "guides/operators.md"
    "guides/reviews.md"
    "guides/remote-access.md"
    "guides/ci.md"
    "guides/audit.md"
    "guides/web-interface.md"
    "guides/metrics.md"
    "guides/limits-and-maintenance.md"
    "guides/rollouts.md"
    "guides/without-quorum.md"
    "guides/fencing.md"
    "guides/address-takeover.md"
    "guides/jobs.md"
    "guides/alerts.md"
    "guides/silences.md"
    "guides/agentless-hosts.md"
    "guides/kafka.md"
    "guides/plugins.md"
    "guides/evidence.md"
    "guides/privileges.md"
    "guides/ladders.md"
    "guides/migrating.md"
    "reference/documents.md"
    "reference/hearten-toml.md"
    "reference/commands.md"
    "reference/exit-codes.md"
    "reference/http-api.md"
    "reference/access.md"
    "reference/variables.md"
    "explanation/architecture.md"
    "explanation/incidents.md"
    "explanation/storms.md"
    "explanation/large-meshes.md"
    "explanation/learned-thresholds.md"
    "explanation/known-limits.md"
    "explanation/security.md"
    "glossary.md"
    "contributing.md"
];

impl Page {
    /// The word for `hearten help`: the name of the file.
    fn topic(&self) -> &'static str {
        let file = self.path.rsplit('/').next().unwrap_or(self.path);
        file.strip_suffix(".md").unwrap_or(file)
    }
}

/// Prints a page of the manual, or its table of contents.
pub(super) fn help(topic: Option<&str>) -> Result<(), Failure> {
    let Some(topic) = topic else { return format::page(&for_terminal(PAGES[0].text)) };
    let wanted = topic.trim_matches(['[', ']']);
    if let Some(page) = PAGES.iter().find(|page| page.topic() == wanted) {
        return format::page(&for_terminal(page.text));
    }
    if let Some(table) =
        ALL_TABLES.iter().copied().find(|table| reference::word_of(table) == wanted)
    {
        return format::page(&reference::document(table));
    }
    let topics = PAGES
        .iter()
        .skip(1)
        .map(Page::topic)
        .chain(ALL_TABLES.iter().copied().map(reference::word_of));
    let near = did_you_mean(wanted, topics);
    let hint = near.unwrap_or_else(|| "`hearten help` lists all topics".to_owned());
    Err(Failure::new(Exit::NotFound, format!("there is no topic \"{topic}\"; {hint}")))
}

/// Replaces links to other pages by the command that shows them.
fn for_terminal(markdown: &str) -> String {
    static LINK: LazyLock<Option<regex::Regex>> =
        LazyLock::new(|| regex::Regex::new(r"\[([^\]]+)\]\((?:[^)\s]*/)?([\w-]+)\.md[^)]*\)").ok());
    LINK.as_ref().map_or_else(
        || markdown.to_owned(),
        |link| link.replace_all(markdown, "$1 (`hearten help $2`)").into_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_accepts_manual_pages_and_document_kinds() {
        for topic in ["notifications", "check", "[[runbook]]", "limits"] {
            assert!(help(Some(topic)).is_ok(), "{topic}");
        }
        let error = help(Some("notification")).unwrap_err();
        assert_eq!(error.exit_code, Exit::NotFound);
        assert!(error.message.contains("did you mean \"notifications\""), "{error}");
    }

    #[test]
    fn manual_link_is_shown_as_a_help_command() {
        let text = "See [notifications](../guides/notifications.md#routes) and [x](https://a.b/).";
        let expected = "See notifications (`hearten help notifications`) and [x](https://a.b/).";
        assert_eq!(for_terminal(text), expected);
    }
}
