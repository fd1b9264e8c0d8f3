//! Collects evidence before a repair destroys it: command output, logs, files, processes and
//! sockets.
//!
//! A bundle is one plain text. For each item, it shows what was collected, how that ended and the
//! result. Items are redacted, and the size of each item and of the bundle is limited.
//! The bundle is compressed and identified by the hash of its compressed bytes ([`store`]). The
//! replicated log contains this hash, so any changed copy is detected. Files are also stored
//! completely, next to the text ([`attachment`]).
//!
//! Commands run in the same way as steps. The agent itself reads `files`, `processes`, `sockets`
//! and `filesystems`, so they work even if the host can no longer start processes. `collect`
//! enforces the time limits.

pub mod archive;
pub mod attachment;
mod collect;
pub mod error;
mod files;
#[cfg(test)]
mod redaction_tests;
mod snapshot;
mod source;
pub mod store;
mod tables;

use node_system::{environment::Environment, safe_open, secrets::Mask};
use protocol::{
    document::{Collect, EvidenceItem, redaction::Redaction},
    types::{id::IncidentId, time::Timestamp},
};
use std::time::Instant;
use store::{Bundle, TEXT_MAX_BYTES};

pub use error::EvidenceError;
pub use safe_open::Private;

/// Limit for each item.
const ITEM_MAX_BYTES: usize = 1 << 20;

const SNAPSHOT_MAX_BYTES: usize = 4 << 20;

/// An item is skipped if less room than this is left.
const ITEM_MIN_BYTES: usize = 4 << 10;

#[derive(Debug, Clone)]
pub struct Taking {
    pub incident: IncidentId,
    pub taken_by: String,
    pub at: Timestamp,
    pub private: Private,
    /// The disk space for complete files.
    pub budget_bytes: u64,
}

/// Collected evidence that is not stored yet.
#[derive(Debug)]
pub struct Taken {
    pub bundle: Bundle,
    /// The parts of its attachments.
    pub parts: Vec<Bundle>,
    /// Items that failed or timed out.
    pub items_failed: u32,
}

/// Collects the items one after the other into a bundle. It starts with the analysis of the check's
/// plugin, if there is one.
///
/// Items that fail or time out are counted, and their partial results are kept.
pub async fn take_with(
    items: &[EvidenceItem],
    environment: &Environment,
    taking: Taking,
    analysis: &str,
) -> Result<Taken, EvidenceError> {
    let Taking { incident, taken_by, at, private, budget_bytes } = taking;
    let peer = environment.get("HEARTEN_HOST").unwrap_or("?");
    let mut text = format!("Evidence for {incident} on {peer}, taken at {at} by {taken_by}.\n");
    text.push_str(&analysis_section(analysis, items, &private.secrets));
    let mut items_failed = 0;
    let mut attachments = attachment::Attachments::default();
    for (place, item) in items.iter().enumerate() {
        let place = format!("{} of {}", place + 1, items.len());
        // Reserve room for the headings of all items.
        let headings = items.len() * ITEM_MIN_BYTES;
        let room = TEXT_MAX_BYTES.saturating_sub(text.len()).saturating_sub(headings);
        if room < ITEM_MIN_BYTES {
            items_failed += 1;
            text.push_str(&format!("\n==== item {place}: left out: the bundle is full ====\n"));
            continue;
        }
        let max_bytes = room.min(if item.collect == Collect::Snapshot {
            SNAPSHOT_MAX_BYTES
        } else {
            ITEM_MAX_BYTES
        });
        let began = Instant::now();
        let mut collected = collect::item(item, &place, environment, &private, max_bytes).await;
        if let Collect::Files(paths) = &item.collect {
            for (number, path) in (1_usize..).zip(paths) {
                if let Err(error) =
                    attachments.add(path, (item, began), &private, budget_bytes).await
                {
                    collected.is_whole = false;
                    collected
                        .text
                        .push_str(&format!("---- file {number} has no complete copy: {error}\n"));
                }
            }
        }
        items_failed += u32::from(!collected.is_whole);
        text.push_str(&collected.text);
    }
    // Only a long command can make the text too long, because the heading repeats it.
    text.truncate(text.floor_char_boundary(TEXT_MAX_BYTES));
    match tokio::task::spawn_blocking(move || Bundle::pack(text)).await {
        Ok(packed) => Ok(Taken {
            bundle: packed?.with_attachments(&attachments.list)?,
            parts: attachments.parts,
            items_failed,
        }),
        Err(_not_run) => Err(EvidenceError::Stopped),
    }
}

/// Formats the analysis of a plugin, and redacts it with the patterns of all items.
fn analysis_section(analysis: &str, items: &[EvidenceItem], secrets: &Mask) -> String {
    if analysis.is_empty() {
        return String::new();
    }
    let patterns: Vec<String> = items.iter().flat_map(|item| item.redact.clone()).collect();
    let shown = match Redaction::new(&patterns) {
        Ok(redaction) => collect::shortened(
            &secrets.clone().with_patterns(redaction).redact(analysis),
            ITEM_MAX_BYTES,
        ),
        Err(fault) => format!("left out: {fault}\n"),
    };
    format!("\n==== what the check's plugin says ====\n{shown}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::document::command::Command;
    use std::{collections::BTreeMap, time::Duration};
    use test_support::waiting::{HOUR, skip_an_hour_when};

    const LONG: Duration = Duration::from_secs(60);

    fn item(script: &str, timeout: Duration) -> EvidenceItem {
        let collect = Collect::Run(Command::Script(script.to_owned()));
        EvidenceItem { collect, timeout, redact: Vec::new() }
    }

    async fn taken(items: &[EvidenceItem]) -> Taken {
        let variables = BTreeMap::from([("HEARTEN_HOST".to_owned(), "web-1".to_owned())]);
        let taking = Taking {
            incident: IncidentId(42),
            taken_by: "db-1".to_owned(),
            at: Timestamp::from_millis(1_795_226_400_000),
            private: Private::default(),
            budget_bytes: 0,
        };
        take_with(items, &Environment::from(variables), taking, "").await.unwrap()
    }

    #[tokio::test]
    async fn plugin_text_comes_first_and_is_redacted() {
        let taking = Taking {
            incident: IncidentId(42),
            taken_by: "db-1".to_owned(),
            at: Timestamp::from_millis(1_795_226_400_000),
            private: Private::default(),
            budget_bytes: 0,
        };
        let mut one = item("echo item", LONG);
        one.redact = vec!["hunter[0-9]".to_owned()];
        let environment = Environment::default();
        let taken = take_with(&[one], &environment, taking, "log:\npassword hunter2\n").await;
        let text = taken.unwrap().bundle.text().unwrap();
        let (message, stepped) = text.split_once("==== item").unwrap();
        assert!(message.contains("plugin says ====\nlog:\npassword "), "{text}");
        assert!(!text.contains("hunter2") && stepped.contains("item"), "{text}");
    }

    #[tokio::test]
    async fn bundle_lists_each_item_with_its_command_and_result() {
        let items = [
            item("echo one of $HEARTEN_HOST\necho two", LONG),
            item("echo half; exit 3", LONG),
            item("echo slow; sleep 60", Duration::from_millis(300)),
            item("head -c 3000000 /dev/zero | tr '\\0' x", LONG),
        ];
        let taken = taken(&items).await;
        let bundle = taken.bundle.text().unwrap();
        assert_eq!(taken.items_failed, 2);
        assert!(bundle.starts_with("Evidence for INC-42 on web-1, taken at "), "{bundle:.200}");
        assert!(bundle.lines().next().unwrap().ends_with(" by db-1."), "{bundle:.200}");
        for part in [
            "==== item 1 of 4: exit code 0 after ",
            "$ echo one of $HEARTEN_HOST\n> echo two\n\none of web-1\ntwo\n",
            "==== item 2 of 4: exit code 3 after ",
            "\nhalf\n",
            "==== item 3 of 4: timed out after ",
            " of 300ms ====\n$ echo slow; sleep 60\n",
            "bytes left out …]",
        ] {
            assert!(bundle.contains(part), "{part:?} is not in {bundle:.900}");
        }
        assert!(bundle.len() < ITEM_MAX_BYTES + 2_000, "{}", bundle.len());
        assert!(taken.bundle.bytes.len() < 20_000, "{}", taken.bundle.bytes.len());
    }

    #[tokio::test]
    async fn output_of_an_item_that_times_out_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let ready = folder.path().join("ready");
        let items = [item(&format!("echo slow; : > {}; sleep 600", ready.display()), HOUR)];
        let taken = skip_an_hour_when(|| ready.exists(), taken(&items)).await;
        let bundle = taken.bundle.text().unwrap();
        assert!(bundle.contains("timed out") && bundle.contains("sleep 600\n\nslow\n"), "{bundle}");
    }

    #[tokio::test]
    async fn bundle_size_is_limited_and_omitted_items_are_listed() {
        let items = vec![item("head -c 1100000 /dev/zero | tr '\\0' x", LONG); 10];
        let taken = taken(&items).await;
        let bundle = taken.bundle.text().unwrap();
        assert!(bundle.len() <= TEXT_MAX_BYTES, "{}", bundle.len());
        assert!(bundle.contains("==== item 8 of 10: exit code 0"), "the eighth is cut short");
        let left_out = "==== item 10 of 10: left out: the bundle is full ====";
        assert!(bundle.contains(left_out) && taken.items_failed >= 1, "{}", taken.items_failed);
    }
}
