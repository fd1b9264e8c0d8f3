//! Runs thousands of members in one process, for the script `run` in this folder.

mod light_member;
mod preparation;
mod simulated_host;

use anyhow::{Context, Result};
use clap::Parser;
use node_daemon::{Running, TestHooks};
use simulated_host::SimulatedHost;
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::{
    task::{JoinSet, LocalSet},
    time::{Instant, sleep},
};

/// The current directory has the data directories of the real agents.
#[derive(Parser)]
enum Command {
    /// Add closed incidents and light members to the ledger of h1, which must be stopped and the only voter
    Prepare { incidents: u64, light: u16 },
    /// Run whole agents that have joined. Only their checks and steps are simulated
    Complete { pause_millis: u64, data_dirs: Vec<PathBuf> },
    /// Run members without a disk, monitors or commands
    Light { pause_millis: u64, numbers: Vec<u16> },
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    LocalSet::new().run_until(run(Command::parse())).await
}

async fn run(command: Command) -> Result<()> {
    let mut members = JoinSet::new();
    match command {
        Command::Prepare { incidents, light } => return preparation::run(incidents, light),
        Command::Complete { pause_millis, data_dirs } => {
            for data in data_dirs {
                let name = data
                    .file_name()
                    .context("a data directory needs the name of its host")?
                    .to_string_lossy()
                    .into_owned();
                members.spawn_local(async move {
                    let hooks = TestHooks {
                        hands: Some(Arc::new(SimulatedHost(name))),
                        ..TestHooks::default()
                    };
                    Running::begin(&data, hooks).await?.ended().await
                });
                pause(pause_millis).await?;
            }
        }
        Command::Light { pause_millis, numbers } => {
            let mesh = Arc::new(light_member::KnownMesh::load()?);
            for number in numbers {
                members.spawn(light_member::run(Arc::clone(&mesh), number));
                pause(pause_millis).await?;
            }
        }
    }
    members.spawn(report_delays());
    members.join_next().await.transpose()?.unwrap_or(Ok(()))
}

/// Real hosts start on their own processors. Here, the next member waits until the others have had their turn.
async fn pause(millis: u64) -> Result<()> {
    Ok(tokio::spawn(sleep(Duration::from_millis(millis))).await?)
}

/// Late timers show that this process, and not the mesh, limits a run.
async fn report_delays() -> Result<()> {
    loop {
        let due = Instant::now() + Duration::from_millis(500);
        tokio::time::sleep_until(due).await;
        simulated_host::append("delays", &due.elapsed().as_secs_f64().to_string())?;
    }
}
