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
    "guides/installation.md"
    "guides/notifications.md"
    "guides/services.md"
    "guides/applications.md"
    "guides/compose.md"
    "guides/healing.md"
    "guides/risks.md"
    "guides/changes.md"
    "guides/shortages.md"
    "guides/trials.md"
    "guides/bad-changes.md"
    "guides/lockouts.md"
    "guides/troubleshooting.md"
    "guides/migrating.md"
    "guides/checks.md"
    "guides/jobs.md"
    "guides/alerts.md"
    "guides/runbooks.md"
    "guides/limits-and-maintenance.md"
    "guides/silent-hosts.md"
    "guides/ladders.md"
    "guides/drills.md"
    "guides/web-interface.md"
    "guides/metrics.md"
    "guides/team.md"
    "guides/hosts.md"
    "guides/upgrades.md"
    "changelog.md"
    "reference/documents.md"
    "reference/commands.md"
    "reference/check-kinds.md"
    "reference/channels.md"
    "reference/settings.md"
    "reference/http-api.md"
    "explanation/architecture.md"
    "explanation/security.md"
    "explanation/known-limits.md"
    "contributing.md"
    "guides/vulnerabilities.md"
];

/// Further topics, each with its page and the heading of its section. Releases and messages name
/// them, so none may be removed.
const ALIASES: &[(&str, &str, Option<&str>)] = &[
    ("access", "http-api", None),
    ("address-takeover", "silent-hosts", Some("Move a service address to another host")),
    ("agentless-hosts", "silent-hosts", Some("Repair hosts without an agent")),
    ("approvals", "runbooks", Some("Ask before a repair")),
    ("audit", "team", Some("Find out who did what")),
    ("backup", "hosts", Some("Back up and recover a mesh")),
    ("check-history", "web-interface", Some("See how a check did over time")),
    ("ci", "team", Some("Apply documents from CI")),
    ("containers", "check-kinds", Some("Check and restart containers")),
    ("crashes", "checks", Some("Repair a crash at once")),
    ("discovery", "services", None),
    ("docker", "compose", None),
    ("evidence", "runbooks", Some("Collect evidence")),
    ("exit-codes", "settings", Some("Exit codes")),
    ("fencing", "silent-hosts", None),
    ("first-drill", "drills", None),
    ("first-mesh", "installation", None),
    ("first-release", "upgrades", Some("Upgrade from the first release")),
    ("first-runbook", "runbooks", None),
    ("glossary", "README", Some("Glossary")),
    ("hearten-toml", "settings", None),
    ("import", "migrating", Some("Import from Monit, cron and NRPE")),
    ("incidents", "runbooks", Some("The life of an incident")),
    ("kafka", "alerts", Some("Read alerts from Kafka")),
    ("large-meshes", "architecture", Some("Large meshes")),
    ("learned-thresholds", "checks", Some("Detect unusual values and full disks early")),
    ("operators", "team", Some("Operators")),
    ("packages", "hosts", Some("Packages")),
    ("patterns", "checks", Some("Cover many things with one check")),
    ("plugins", "check-kinds", Some("Write a plugin")),
    ("privileges", "runbooks", Some("Limit what a step can do")),
    ("recipe-files", "settings", Some("Recipe files")),
    ("recipes", "services", None),
    ("rehearsals", "drills", Some("Learn from past incidents")),
    ("remote-access", "team", Some("Work from a laptop")),
    ("remote-checks", "checks", Some("Check from several places")),
    ("reviews", "team", Some("Review a change")),
    ("rollouts", "limits-and-maintenance", Some("Repair many hosts")),
    ("secrets", "settings", Some("Secrets")),
    ("silences", "alerts", Some("Silence problems with amtool")),
    ("silent-host", "silent-hosts", None),
    ("storms", "silent-hosts", Some("Storms")),
    ("traefik", "compose", None),
    ("try", "trials", None),
    ("undo", "changes", Some("Undo by hand")),
    ("variables", "settings", Some("Variables")),
    ("without-quorum", "limits-and-maintenance", Some("Repair a host without a quorum")),
];

/// How many further sections a search names.
const RELATED_MAX: usize = 8;

/// A heading with its text, including its subsections.
struct Section<'a> {
    /// 1 for the title of a page.
    level: usize,
    heading: &'a str,
    text: &'a str,
}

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
    if let Some(text) = text_of(wanted) {
        return format::page(&for_terminal(text));
    }
    if let Some(table) =
        ALL_TABLES.iter().copied().find(|table| reference::word_of(table) == wanted)
    {
        return format::page(&reference::document(table));
    }
    if let Some(text) = search(wanted) {
        return format::page(&for_terminal(&text));
    }
    let topics = PAGES
        .iter()
        .skip(1)
        .map(Page::topic)
        .chain(ALIASES.iter().map(|(alias, ..)| *alias))
        .chain(ALL_TABLES.iter().copied().map(reference::word_of));
    let near = did_you_mean(wanted, topics);
    let hint = near.unwrap_or_else(|| "`hearten help` lists all topics".to_owned());
    Err(Failure::new(Exit::NotFound, format!("there is no topic \"{topic}\"; {hint}")))
}

/// The page or the section that a topic stands for.
fn text_of(topic: &str) -> Option<&'static str> {
    let alias = ALIASES.iter().find(|(alias, ..)| *alias == topic);
    let (name, heading) = alias.map_or((topic, None), |(_, name, heading)| (*name, *heading));
    let text = PAGES.iter().find(|page| page.topic() == name)?.text;
    heading.map_or(Some(text), |heading| section(text, heading))
}

/// The section with this heading of the second level, including its subsections.
fn section<'a>(markdown: &'a str, heading: &str) -> Option<&'a str> {
    let found = sections(markdown).into_iter().find(|it| it.level == 2 && it.heading == heading);
    found.map(|it| it.text)
}

fn sections(markdown: &str) -> Vec<Section<'_>> {
    let mut headings: Vec<(usize, usize, &str)> = Vec::new();
    let (mut offset, mut is_code) = (0, false);
    for line in markdown.split_inclusive('\n') {
        is_code ^= line.starts_with("```");
        let heading = line.trim_start_matches('#');
        if !is_code && line.starts_with('#') {
            headings.push((offset, line.len() - heading.len(), heading.trim()));
        }
        offset += line.len();
    }
    headings
        .iter()
        .filter_map(|&(start, level, heading)| {
            let next = headings.iter().find(|&&(at, other, _)| at > start && other <= level);
            // Leaves out the empty line before the next heading.
            let end = next.map_or(markdown.len(), |&(at, ..)| at - 1);
            Some(Section { level, heading, text: markdown.get(start..end)? })
        })
        .collect()
}

/// The words of a text, in lowercase and without the `s` of a plural.
fn search_words(text: &str) -> Vec<String> {
    text.to_lowercase()
        .split(|c: char| !c.is_alphanumeric())
        .map(|word| word.strip_suffix('s').unwrap_or(word).to_owned())
        .filter(|word| !word.is_empty())
        .collect()
}

/// The best section whose heading has all these words, followed by links to the others.
/// A page of that name wins. Then guides come first, and wider sections before narrower ones.
fn search(query: &str) -> Option<String> {
    let wanted = search_words(query);
    if wanted.is_empty() {
        return None;
    }
    if let Some(page) = PAGES.iter().find(|page| search_words(page.topic()) == wanted) {
        return Some(page.text.to_owned());
    }
    let mut found: Vec<(&str, Section<'_>)> = PAGES
        .iter()
        .flat_map(|page| sections(page.text).into_iter().map(move |it| (page.path, it)))
        .filter(|(_, it)| {
            let words = search_words(it.heading);
            wanted.iter().all(|word| words.contains(word))
        })
        .collect();
    found.sort_by_key(|(path, it)| (!path.starts_with("guides/"), it.level));
    let (best_path, best) = found.first()?;
    let related: Vec<String> = found
        .iter()
        .filter(|(path, it)| path != best_path || !best.text.contains(it.text))
        .take(RELATED_MAX)
        // A link can't contain brackets, as in the heading of a command.
        .map(|(path, it)| format!("- [{}]({path})\n", it.heading.replace(['[', ']'], "")))
        .collect();
    let title = if related.is_empty() { "" } else { "\n## See also\n\n" };
    Some(format!("{}{title}{}", best.text, related.concat()))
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
        let error = help(Some("notifcations")).unwrap_err();
        assert_eq!(error.exit_code, Exit::NotFound);
        assert!(error.message.contains("did you mean \"notifications\""), "{error}");
    }

    #[test]
    fn other_words_are_found_in_the_headings() {
        for (query, start) in [
            ("undo", "# Find what changed, and undo it\n"),
            ("cron", "# Watch cron jobs and backups\n"),
            ("git", "# Work in a team, and with Git\n"),
            ("uninstall", "## Uninstall Hearten\n"),
            ("Lost keys", "### If you have lost your key\n"),
            ("notification", "# Get notified\n"),
        ] {
            assert!(search(query).is_some_and(|text| text.starts_with(start)), "{query}");
            assert!(help(Some(query)).is_ok(), "{query}");
        }
        assert!(
            for_terminal(&search("cron").unwrap()).contains("- Cron (`hearten help migrating`)")
        );
        for query in ["", "?", "ninstal"] {
            assert_eq!(search(query), None, "{query}");
        }
    }

    #[test]
    fn comment_in_a_code_block_is_no_heading() {
        let page = "## A\n\n```sh\n# comment\n```\n";
        assert_eq!(section(page, "A"), Some(page));
    }

    #[test]
    fn every_alias_has_a_text_and_hides_no_page() {
        for (alias, ..) in ALIASES {
            assert!(text_of(alias).is_some(), "{alias}");
            assert!(PAGES.iter().all(|page| page.topic() != *alias), "{alias}");
        }
    }

    #[test]
    fn section_includes_its_subsections_and_ends_at_the_next_one() {
        let page = "# Page\n\n## A\n\n### B\n\none\n\n## B\n\ntwo\n";
        assert_eq!(section(page, "A"), Some("## A\n\n### B\n\none\n"));
        assert_eq!(section(page, "B"), Some("## B\n\ntwo\n"));
        assert_eq!(section(page, "C"), None);
    }

    #[test]
    fn manual_link_is_shown_as_a_help_command() {
        let text = "See [notifications](../guides/notifications.md#routes) and [x](https://a.b/).";
        let expected = "See notifications (`hearten help notifications`) and [x](https://a.b/).";
        assert_eq!(for_terminal(text), expected);
    }
}
