//! Warnings about documents that are valid, but probably don't do what their author wants.

use super::{status::NO_NOTIFIER, time_zones::TimeZones};
use protocol::{
    document::{
        By, Check, Document, HostFacts, Probe, Runbook, Selector, bundle::Source, command::Command,
        parse::parse, problem::nearest, spec::CommandSpec, validate::impossible_steps,
    },
    ledger::{Ledger, change_impact::touched, step_facts::check_step},
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Labels, Name},
        refusal::Refusal,
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// How many labels a warning lists.
const LABELS_NAMED_MAX: usize = 10;

/// How many hosts a warning lists.
const HOSTS_NAMED_MAX: usize = 5;

/// Returns the warnings about the documents in `sources`. `after` contains all documents of the
/// mesh after the change.
pub(super) fn warnings(
    ledger: &Ledger,
    zones: &TimeZones,
    sources: &[Source],
    after: &BTreeMap<DocumentKey, Document>,
) -> Vec<String> {
    let mut warnings =
        Vec::from_iter(impossible_steps(sources, after).iter().map(ToString::to_string));
    if !after.keys().any(|key| key.kind == DocumentKind::Notifier) {
        warnings.push(NO_NOTIFIER.to_owned());
    }
    // The roster does not have the labels and agentless hosts yet that these documents add.
    let agentless = after.values().filter_map(|document| {
        if let Document::AgentlessHost(host) = document { Some(host.labels.clone()) } else { None }
    });
    let names = ledger.name_labels(after.values().any(Document::selects_by_name));
    let members = ledger.roster().members().map(|(_, member)| {
        let mut labels = member.labels.clone();
        labels.extend(HostFacts::signed(after, &member.info().name).labels.clone());
        names.added_to(&labels, member).into_owned()
    });
    let hosts: Vec<Labels> = members.chain(agentless).collect();
    for parsed in sources.iter().filter_map(|source| parse(source).ok()).flatten() {
        if let Document::Runbook(runbook) = &parsed.document {
            let mut missing = missing_facts(ledger, runbook, after);
            let blocks = runbook
                .steps
                .iter()
                .filter(|it| it.names_offer() && !it.is_undo() && it.approve.is_none());
            missing.extend(blocks.map(|it| {
                format!("step \"{}\" never runs, because a block needs \"approve\"", it.name)
            }));
            let unasked = runbook.steps.iter().filter(|it| it.is_undo() && it.approve.is_none());
            missing.extend(unasked.map(|step| {
                format!(
                    "step \"{}\" never runs, because an undo needs \"approve\"; to end its questions, use `hearten approve ID --always`",
                    step.name
                )
            }));
            let place = format!("{}:{}", parsed.file, parsed.line);
            warnings.extend(missing.into_iter().map(|missing| format!("{place}: {missing}")));
        }
        if let Document::Check(check) = &parsed.document {
            let found = [exit_code_hint(check), missing_subject(ledger, check, after)];
            let place = format!("{}:{}: check \"{}\"", parsed.file, parsed.line, check.name);
            warnings
                .extend(found.into_iter().flatten().map(|warning| format!("{place} {warning}")));
        }
        if let Some(warning) = zones.warning(ledger, &parsed) {
            warnings.push(format!("{}:{}: {warning}", parsed.file, parsed.line));
        }
        for (title, selector) in parsed.document.host_selectors() {
            if let Some(problem) = mismatch(selector, &hosts) {
                warnings.push(format!("{}:{}: {title} {problem}", parsed.file, parsed.line));
            }
        }
    }
    warnings
}

/// Programs that are often used as checks, but don't end with 2 when their service is down.
const PLAIN_PROGRAMS: [&str; 23] = [
    "curl",
    "wget",
    "redis-cli",
    "valkey-cli",
    "mysql",
    "mysqladmin",
    "mariadb",
    "mariadb-admin",
    "psql",
    "mongosh",
    "systemctl",
    "service",
    "docker",
    "podman",
    "nc",
    "ping",
    "dig",
    "pgrep",
    "pidof",
    "grep",
    "mountpoint",
    "rabbitmqctl",
    "varnishadm",
];

fn exit_code_hint(check: &Check) -> Option<String> {
    let Probe::Command(CommandSpec { command, exit_codes: None, .. }) = &check.probe else {
        return None;
    };
    let words: Vec<&str> = match command {
        Command::Script(script) => {
            script.split(|c: char| c.is_whitespace() || ";|&()".contains(c)).collect()
        }
        Command::Argv(argv) => argv.iter().map(String::as_str).collect(),
    };
    let name = |word: &&str| word.rsplit('/').next().unwrap_or_default().to_owned();
    if words.iter().map(name).any(|word| word == "exit" || word.starts_with("check_")) {
        return None;
    }
    let is_plain = |word: &&&str| {
        PLAIN_PROGRAMS.contains(&name(word).as_str()) || word.starts_with("/etc/init.d/")
    };
    let program = words.iter().find(is_plain)?;
    Some(format!(
        "runs {program}, which is no monitoring plugin: exit code 1 only warns, and codes above 2 are unknown; write exit_codes = \"plain\", so that every code but 0 fails"
    ))
}

fn missing_subject(
    ledger: &Ledger,
    check: &Check,
    after: &BTreeMap<DocumentKey, Document>,
) -> Option<String> {
    let host = check.subject()?;
    let is_agentless =
        after.contains_key(&DocumentKey { kind: DocumentKind::AgentlessHost, name: host.clone() });
    (ledger.roster().by_name(host.as_str()).is_none() && !is_agentless)
        .then(|| format!("is about the host {host}, which is not in the mesh: correct the name, or write an [[agentless]] document"))
}

/// Reports the steps that other hosts cannot run, because no document contains what they need to
/// know about the affected host.
fn missing_facts(
    ledger: &Ledger,
    runbook: &Runbook,
    after: &BTreeMap<DocumentKey, Document>,
) -> Vec<String> {
    let key = DocumentKey { kind: DocumentKind::Runbook, name: runbook.name.clone() };
    let affected = touched(ledger, &key, after).peers;
    let affected = affected.into_iter().filter_map(|peer| ledger.roster().member(peer));
    let mut names: Vec<&Name> = affected.map(|member| &member.info().name).collect();
    names.sort();
    let steps = runbook.steps.iter().filter(|step| step.by != By::Affected);
    let missing = steps.filter_map(|step| {
        let refused = names.iter().filter_map(|name| {
            let refusal = check_step(step, &HostFacts::signed(after, name)).err()?;
            Some((name.as_str(), refusal))
        });
        let (hosts, refusals): (Vec<&str>, Vec<Refusal>) = refused.unzip();
        let named = hosts.iter().take(HOSTS_NAMED_MAX).copied().collect::<Vec<_>>().join(", ");
        let more = if hosts.len() > HOSTS_NAMED_MAX { ", …" } else { "" };
        let (step, runbook, why) = (&step.name, &runbook.name, refusals.first()?);
        Some(format!(
            "step \"{step}\" of runbook \"{runbook}\" is skipped for {named}{more}: {why}"
        ))
    });
    missing.collect()
}

/// Says why a selector matches none of the hosts with these labels, and which labels exist. Returns
/// `None` if it matches a host.
fn mismatch(selector: &Selector, hosts: &[Labels]) -> Option<String> {
    let fits_one = |selector: &Selector| hosts.iter().any(|labels| selector.fits(labels));
    if selector.0.is_empty() || fits_one(selector) {
        return None;
    }
    let mut conditions = selector
        .0
        .iter()
        .map(|(label, condition)| Selector(BTreeMap::from([(label.clone(), condition.clone())])));
    // Usually, one of the conditions matches no host by itself.
    let wrong = conditions.find(|condition| !fits_one(condition));
    let wanted = wrong.as_ref().unwrap_or(selector).to_string();
    let labels: BTreeSet<String> = hosts
        .iter()
        .flat_map(|labels| labels.iter())
        .map(|(label, value)| format!("{label}={value}"))
        .filter(|label| !label.contains(char::is_control))
        .collect();
    let known = || labels.iter().map(String::as_str);
    let near = wrong.as_ref().and_then(|_| nearest(&wanted, known()));
    let others = known().filter(|label| Some(*label) != near);
    let named: Vec<&str> = near.into_iter().chain(others).take(LABELS_NAMED_MAX).collect();
    let more = if labels.len() > LABELS_NAMED_MAX { ", …" } else { "" };
    let hint = near.map(|near| format!("; did you mean {near}?")).unwrap_or_default();
    let named = if named.is_empty() { "none".to_owned() } else { named.join(", ") };
    Some(format!("matches no host: none has {wanted}{hint} (existing labels: {named}{more})"))
}

#[cfg(test)]
mod tests {
    use super::{
        super::{PreviewView, test_fixtures::Sample},
        *,
    };

    fn warned(text: &str) -> Vec<String> {
        let source = Source { file: "f.toml".to_owned(), text: text.to_owned() };
        let preview = PreviewView::of(&Sample::quiet().agent, &[source]);
        assert!(preview.problems.is_empty(), "{:?}", preview.problems);
        preview.warnings
    }

    #[test]
    fn selector_without_a_match_suggests_the_closest_label() {
        let check = |selector: &str| {
            warned(&format!("[[check]]\nname = \"a\"\ncommand = \"true\"\nwhere = {selector}\n"))
        };
        assert_eq!(
            check("{ rol = \"web\" }"),
            ["f.toml:1: check \"a\" matches no host: none has rol=web; did you mean role=web? \
                 (existing labels: role=web, role=db, zone=a, zone=b)"]
        );
        assert!(check("{ role = \"web\" }").is_empty());
        assert!(check("{ role = { not = \"web\" } }").is_empty());
        let both = check("{ role = \"db\", zone = \"b\" }");
        assert!(
            both[0].contains("none has role=db zone=b (existing labels: role=db, "),
            "{both:?}"
        );
    }

    #[test]
    fn step_selector_without_a_match_causes_a_warning() {
        let runbook = "[[runbook]]\nname = \"r\"\non = { operator = true }\nwhere = { os = \"aix\" }\n\
            [[runbook.step]]\nname = \"s\"\nrun = \"true\"\nby = \"neighbor\"\nwhere = { bmc = \"yes\" }\n";
        let reported = warned(runbook);
        assert_eq!(reported.len(), 2, "{reported:?}");
        assert!(
            reported[0].contains("runbook \"r\" matches no host: none has os=aix ("),
            "{reported:?}"
        );
        assert!(
            reported[1].contains("step \"s\" of runbook \"r\" matches no host"),
            "{reported:?}"
        );
    }

    #[test]
    fn agentless_host_declared_in_the_same_file_counts_as_a_match() {
        let window = "[[maintenance]]\nname = \"m\"\nwhere = { os = \"aix\" }\n\
            cron = \"0 3 * * 0\"\nlasts = \"2h\"\n";
        assert_eq!(warned(window).len(), 1);
        let hash = "0".repeat(64);
        let host = format!(
            "[[agentless]]\nname = \"old\"\nlabels = {{ os = \"aix\" }}\nsurgeon_sha256 = \"{hash}\"\n"
        );
        assert!(warned(&(host + window)).is_empty());
    }
}
