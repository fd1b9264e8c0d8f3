//! Gives the same inputs to Hearten and to other programs. See `tests/README.md`.

use anyhow::{Context, Result, ensure};
use tests::{Turn, hearten, parts::isolated};

fn compare(topic: &str) -> Result<()> {
    let _turn = Turn::take();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/comparisons/run");
    let output = isolated(script).arg(hearten()).arg(topic).output().context(script)?;
    let message = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(output.status.success(), "{message}");
    eprint!("{message}");
    Ok(())
}

macro_rules! topics {
    ($($topic:ident)+) => {
        $(#[test]
        #[ignore = "needs root and Debian packages"]
        fn $topic() -> Result<()> {
            compare(stringify!($topic))
        })+

        #[test]
        fn every_topic_has_a_test() -> Result<()> {
            for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/comparisons/topics"))? {
                let name = file?.file_name();
                ensure!([$(concat!(stringify!($topic), ".py")),+].iter().any(|known| name == *known), "{name:?}");
            }
            Ok(())
        }
    };
}

topics! {
    command cron cron_daemon disk fence_agents files healthchecks http intakes kafka kafka_stuck
    memory notifiers on_calendar process smart tcp text time_zones unit
}
