//! Waits for processes and for work, without a fixed time.

use std::{fs, path::Path, pin::pin, time::Duration};
use tokio::time::{self, Instant};

/// Ends a test that would otherwise wait forever.
const PATIENCE: Duration = Duration::from_secs(60);

/// A time limit that no test waits for.
pub const HOUR: Duration = Duration::from_secs(3_600);

/// Waits for work that never ends if the tested behavior is broken.
pub async fn must_end<T>(work: impl Future<Output = T>) -> T {
    time::timeout(PATIENCE, work).await.expect("it ends")
}

/// Lets work with a limit of an [`HOUR`] time out at a known point, however busy the machine is.
pub async fn skip_an_hour_when<T: std::fmt::Debug>(
    is_ready: impl FnMut() -> bool,
    work: impl Future<Output = T>,
) -> T {
    let mut running = pin!(work);
    tokio::select! {
        result = &mut running => panic!("it ended before the time limit: {result:?}"),
        () = until("the work is ready", is_ready) => {}
    }
    time::pause();
    time::advance(HOUR).await;
    time::resume();
    must_end(running).await
}

/// The PIDs of all living processes whose command line contains this word.
pub fn alive_with(word: &str) -> Vec<i32> {
    let holds = |pid: &i32| {
        let proc = Path::new("/proc").join(pid.to_string());
        let line = fs::read(proc.join("cmdline")).unwrap_or_default();
        let stat = fs::read_to_string(proc.join("stat")).unwrap_or_default();
        let dead = stat.rsplit_once(')').is_none_or(|(_, rest)| rest.starts_with(" Z"));
        !dead && line.windows(word.len()).any(|part| part == word.as_bytes())
    };
    let entries = fs::read_dir("/proc").expect("this is Linux");
    entries.flatten().filter_map(|it| it.file_name().to_str()?.parse().ok()).filter(holds).collect()
}

pub async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting for: {what}");
        time::sleep(Duration::from_millis(10)).await;
    }
}
