//! Collects one evidence item within its time limit and formats it as text.

use super::{
    files, snapshot,
    source::{Found, blocking, failed, run, table, whole, within},
    tables,
};
use node_system::{
    environment::Environment,
    process::bounded_output::Output,
    safe_open::Private,
    secrets::{Mask, passwords::Redacted},
};
use protocol::{
    document::{Collect, EvidenceItem, command::Command, redaction::Redaction},
    types::time::format_span,
};
use std::time::Instant;

/// Limit for each file in the text.
pub(super) const FILE_MAX_BYTES: usize = 256 << 10;

#[derive(Debug)]
pub(super) struct Collected {
    /// Whether everything could be collected.
    pub(super) is_whole: bool,
    /// How the collection ended and what it found, redacted.
    pub(super) text: String,
}

/// Collects one item and keeps at most `max_bytes` of the result.
pub(super) async fn item(
    item: &EvidenceItem,
    place: &str,
    environment: &Environment,
    private: &Private,
    max_bytes: usize,
) -> Collected {
    let redaction = match Redaction::new(&item.redact) {
        Ok(redaction) => redaction,
        Err(reason) => {
            // Without valid redaction patterns, nothing may be stored, so nothing is collected.
            let text = format!("\n==== item {place}: not collected: {reason} ====\n");
            return Collected { is_whole: false, text };
        }
    };
    let began = Instant::now();
    let Found { is_whole, end, content } = find(item, environment, private, max_bytes).await;
    let (took, limit) = (format_span(began.elapsed()), format_span(item.timeout));
    let heading = format!("\n==== item {place}: {end} after {took} of {limit} ====\n");
    let what = describe(&item.collect);
    let mask = private.secrets.clone().with_patterns(redaction.clone());
    let redact = if is_log(&item.collect) { Mask::redact_log } else { Mask::redact };
    let redacted = blocking(move || {
        let content = shortened(&redact(&mask, content.trim_end_matches('\n')), max_bytes);
        // The operator has written it, so all hosts have it already.
        Ok(format!("{}\n\n{content}\n", redaction.apply(&what)))
    });
    match redacted.await {
        Ok(text) => Collected { is_whole, text: heading + &text },
        Err(error) => Collected { is_whole: false, text: format!("{heading}{error}\n") },
    }
}

/// Whether it has the log of a service, and so its visitors.
fn is_log(collect: &Collect) -> bool {
    matches!(collect, Collect::Journal { .. } | Collect::Container { .. })
        || matches!(collect, Collect::Run(Command::Argv(argv)) if argv.first().is_some_and(|it| it == "journalctl"))
}

/// Keeps the beginning and the end of a long text.
pub(super) fn shortened(text: &Redacted, max_bytes: usize) -> String {
    let mut output = Output::new(max_bytes);
    output.push(text.as_bytes());
    output.into_text()
}

async fn find(
    item: &EvidenceItem,
    environment: &Environment,
    private: &Private,
    max_bytes: usize,
) -> Found {
    match &item.collect {
        Collect::Run(command) => run(command, environment, item.timeout, max_bytes).await,
        Collect::Journal { unit, lines } => {
            let argv = [
                "journalctl".to_owned(),
                "--no-pager".to_owned(),
                "--quiet".to_owned(),
                "--output=short-iso".to_owned(),
                format!("--unit={unit}"),
                format!("--lines={lines}"),
            ];
            run(&Command::Argv(argv.to_vec()), environment, item.timeout, max_bytes).await
        }
        Collect::Files(paths) => {
            let (paths, private) = (paths.clone(), private.paths.clone());
            let of_one = FILE_MAX_BYTES.min(max_bytes);
            let read =
                within(item.timeout, move || Ok(files::contents(&paths, &private, of_one))).await;
            match read {
                Ok((content, 0)) => whole(content),
                Ok((content, failed)) => {
                    let end = format!("{failed} of the files could not be read");
                    Found { is_whole: false, end, content }
                }
                Err(error) => failed(&error),
            }
        }
        Collect::Container { name, lines } => {
            let log = async {
                node_system::managers::engines::Container::of_incident(name.as_deref(), environment)
                    .await?
                    .log(*lines)
                    .await
            };
            match tokio::time::timeout(item.timeout, log).await {
                Ok(log) => log.map_or_else(|error| failed(&std::io::Error::other(error)), whole),
                Err(elapsed) => failed(&elapsed.into()),
            }
        }
        Collect::Processes => table(item.timeout, tables::processes).await,
        Collect::Sockets => table(item.timeout, tables::sockets).await,
        Collect::Filesystems => table(item.timeout, tables::filesystems).await,
        Collect::Snapshot => snapshot::take(environment, item.timeout, max_bytes).await,
    }
}

/// What is collected, as the operator wrote it.
fn describe(collect: &Collect) -> String {
    match collect {
        Collect::Run(Command::Script(script)) => {
            format!("$ {}", script.trim_end().replace('\n', "\n> "))
        }
        Collect::Run(Command::Argv(argv)) => format!("$ {}", argv.join(" ")),
        Collect::Files(paths) => format!("files {}", paths.join(" ")),
        Collect::Journal { unit, lines } => {
            format!("the last {lines} lines of {unit} in the journal")
        }
        Collect::Container { name, lines } => {
            format!(
                "the last {lines} lines in the log of {}",
                name.as_deref().unwrap_or("the container")
            )
        }
        Collect::Processes | Collect::Sockets | Collect::Filesystems | Collect::Snapshot => {
            collect.as_str().to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use test_support::waiting::must_end;

    const LONG: Duration = Duration::from_secs(10);

    async fn collected(collect: Collect, redact: &[&str], max_bytes: usize) -> Collected {
        let redact = redact.iter().map(|&pattern| pattern.to_owned()).collect();
        let wanted = EvidenceItem { collect, timeout: LONG, redact };
        item(&wanted, "1 of 1", &Environment::default(), &Private::default(), max_bytes).await
    }

    #[tokio::test]
    async fn commands_files_and_system_tables_are_collected() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("web.log").to_string_lossy().into_owned();
        std::fs::write(&path, "the last words\n").unwrap();
        let script = Collect::Run(Command::Script("echo said".to_owned()));
        for (collect, words) in [
            (script, ["==== item 1 of 1: exit code 0 after ", "$ echo said\n\nsaid\n"]),
            (Collect::Files(vec![path]), [": collected after ", "15 bytes\nthe last words\n"]),
            (Collect::Processes, ["processes\n\n    PID  PARENT", " COMMAND\n"]),
            (Collect::Sockets, ["sockets\n\nPROTO STATE", " REMOTE "]),
            (Collect::Filesystems, ["filesystems\n\n FREE_MB", " / "]),
        ] {
            let Collected { is_whole, text } = collected(collect, &[], 1 << 20).await;
            assert!(is_whole, "{text}");
            assert!(words.iter().all(|word| text.contains(word)), "{words:?}: {text:.600}");
            assert!(text.contains(" of 10s ====\n"), "{text:.300}");
        }
    }

    #[tokio::test]
    async fn journal_item_reports_how_its_command_ended() {
        let unit = "hearten-test-none.service".to_owned();
        let journal = Collect::Journal { unit, lines: 5 };
        let Collected { text, .. } = collected(journal, &[], 1 << 20).await;
        assert!(text.contains("the last 5 lines of hearten-test-none.service in the journal\n"));
        let end = ["exit code", "not started", "timed out"].iter().any(|end| text.contains(end));
        assert!(end, "{text}");
    }

    #[tokio::test]
    async fn output_and_command_line_are_redacted() {
        let script =
            Command::Script("echo password=abc; head -c 9000 /dev/zero | tr '\\0' x".into());
        let Collected { text, .. } =
            collected(Collect::Run(script), &["password=\\w+"], 4_000).await;
        assert!(text.contains("$ echo [redacted]; head"), "{text:.300}");
        assert!(!text.contains("abc"), "{text:.300}");
        assert!(text.len() < 4_300, "{}", text.len());
        let odd = collected(Collect::Processes, &["("], 1 << 20).await;
        assert!(!odd.is_whole && odd.text.contains("not collected: the pattern"), "{}", odd.text);
    }

    #[tokio::test]
    async fn hanging_collection_times_out() {
        // The collection hangs until the test ends.
        let (_running, ended) = std::sync::mpsc::channel::<()>();
        let hang = move || ended.recv().map_err(std::io::Error::other);
        let found = must_end(within(Duration::from_millis(50), hang)).await.unwrap_err();
        assert_eq!(failed(&found).end, "timed out");
    }
}
