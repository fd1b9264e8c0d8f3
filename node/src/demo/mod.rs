//! `hearten demo`: starts a mesh of real agents on loopback, breaks things, and shows how the mesh
//! repairs them.
//!
//! Everything is real: the processes, QUIC, TLS, the log on disk, and the commands. The demo prints
//! each event with its time, and succeeds only if all of them happened. It needs neither root nor a
//! configuration.

mod bad_edit;
mod cleanup;
mod cluster;
mod documents;
mod narrator;
mod script;
pub(crate) mod service;

use anyhow::{Context, anyhow};
use cluster::Stage;
use narrator::Narrator;
use std::sync::Arc;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Runs the demo with `peers` agents. With `keep`, the agents run until Ctrl-C, and their data and
/// logs remain. All processes of the demo end with it.
pub(crate) fn run(peers: usize, keep: bool) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ended = runtime.block_on(show(peers, keep));
    // The script may still be waiting for something that never happens.
    runtime.shutdown_background();
    ended
}

async fn show(peers: usize, keep: bool) -> anyhow::Result<()> {
    // Listen for signals before there is anything to clean up.
    let mut signals = [
        signal(SignalKind::interrupt())?,
        signal(SignalKind::terminate())?,
        signal(SignalKind::hangup())?,
    ];
    let teller = Narrator::new();
    let mut stage = Stage::new(peers)?;
    let (folder, curtain) = (stage.folder().to_owned(), Arc::clone(&stage.curtain));
    let (place, data) = (folder.display(), stage.data(0));
    // The demo never kills the agent of this host.
    let url = format!("http://{}/", stage.hosts[1].http);
    say(&format!("Watch it in your browser: {url}"));
    if !keep {
        say("The demo takes a few seconds. With --keep, the mesh keeps running.");
    }
    say("");
    let web = stage.data(1);
    let script = tokio::task::spawn_blocking(move || script::tell(&mut stage, &teller));
    let (reported, keep) = tokio::select! {
        reported = script => {
            let reported = reported.context("the demo broke off")?;
            let reported = reported.with_context(|| format!("the demo failed; its logs are in {place}"));
            let failed = reported.is_err();
            if keep && !failed {
                say(&format!("\nThe mesh keeps running; its data and logs are in {place}"));
                say(&format!("Open {url} and try this in another terminal:\n"));
                say(&format!("  export HEARTEN_DATA_DIR={}", web.display()));
                say(&format!("  export HEARTEN_OPERATOR_KEY={}/operator.key", data.display()));
                say(&format!("  kill $(cat {place}/web.pid)    # break the service again"));
                say("  hearten top                   # watch it in the terminal");
                say("  hearten stats                 # which repairs helped");
                say("  hearten operator invite me    # take actions in your browser");
                say("\nCtrl-C ends it");
                stopped(&mut signals).await;
            }
            (reported, keep || failed)
        }
        () = stopped(&mut signals) => (Err(anyhow!("interrupted before the end")), keep),
    };
    say("\nstopping all processes of the demo");
    curtain.fall();
    let cleared = cleanup::clear(&folder, keep);
    if keep {
        say(&format!("its data and logs are in {place}"));
    }
    reported.and(cleared)
}

/// Waits for Ctrl-C or another signal that ends the demo.
async fn stopped([interrupt, terminate, hangup]: &mut [Signal; 3]) {
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hangup.recv() => {}
    }
}

/// Prints a line. Errors are ignored, because the terminal may be closed.
fn say(text: &str) {
    if let Err(error) = crate::cli::print(&format!("{text}\n")) {
        tracing::debug!(%error, "cannot print to the terminal");
    }
}
