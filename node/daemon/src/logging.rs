//! The log of the agent: its format and its filter.

use anyhow::Context;
use tracing::Level;
use tracing_subscriber::{
    Layer,
    filter::{LevelFilter, Targets},
    fmt,
    layer::SubscriberExt,
    util::SubscriberInitExt,
};

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum LogFormat {
    /// Lines on standard error.
    Text,
    /// One JSON object per line on standard error.
    Json,
    /// The journal of systemd, with fields such as HEARTEN_INCIDENT.
    Journald,
}

/// Standard error, without the control characters in the text of alerts and checks.
struct Printable;

impl std::io::Write for Printable {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        let text = String::from_utf8_lossy(line);
        std::io::stderr().write_all(protocol::text::printable(&text).as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        std::io::stderr().flush()
    }
}

pub fn start(format: LogFormat) -> anyhow::Result<()> {
    let lines = fmt::layer().with_writer(|| Printable).with_ansi(false);
    let output = match format {
        LogFormat::Text => lines.boxed(),
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
        LogFormat::Journald => {
            let journal = tracing_journald::layer()
                .context("journald does not run: use --log-format text")?;
            journal.with_field_prefix(Some("HEARTEN".to_owned())).boxed()
        }
    };
    let (filter, wrong) = filter();
    tracing_subscriber::registry().with(output).with(filter).init();
    if let Some(wrong) = wrong {
        tracing::warn!("{wrong}");
    }
    Ok(())
}

/// The log filter from `RUST_LOG`, or the default one. If `RUST_LOG` is invalid, the agent still
/// starts, and the second value says what is wrong.
fn filter() -> (Targets, Option<String>) {
    let usual = || {
        let usual = Targets::new().with_default(Level::INFO).with_target("openraft", Level::ERROR);
        // An unreachable host is not an error of this one. `status` shows it.
        usual.with_target("openraft::replication", LevelFilter::OFF)
    };
    let Some(wanted) = std::env::var("RUST_LOG").ok().filter(|wanted| !wanted.is_empty()) else {
        return (usual(), None);
    };
    wanted.parse().map_or_else(
        |error| {
            let expected = "targets and levels were expected, as in info,node=debug";
            (usual(), Some(format!("RUST_LOG is {wanted:?}: {error}; {expected}")))
        },
        |targets| (targets, None),
    )
}
