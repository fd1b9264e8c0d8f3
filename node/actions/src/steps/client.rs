//! The agent's side of a supervisor.
//!
//! If the agent is a systemd service, each supervisor gets its own scope, because systemd kills all
//! processes of a service when it restarts. If systemd does not answer, the supervisor starts without
//! it. A supervisor gets its order only after it has said that it is ready, so no order runs twice.

use super::{
    cgroup::scope_name,
    files::AttemptFiles,
    supervisor::{READY, StepOrder},
};
use crate::steps::files::ReportError;
use anyhow::{Context, ensure};
use node_system::{
    environment::inherited,
    process::priority::{is_system_service, with_usual_priority},
};
use process_wrap::tokio::{CommandWrap, ProcessSession};
use protocol::record::attempt_report::AttemptReport;
use std::{fs::File, path::Path, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    process::{ChildStdin, ChildStdout, Command},
    time::timeout,
};
use zeroize::Zeroizing;

/// How long systemd may take to create a scope. It usually needs some milliseconds.
const SCOPE_WITHIN: Duration = Duration::from_secs(2);

/// How long a supervisor may take to start on a busy host.
const READY_WITHIN: Duration = Duration::from_secs(10);

type Answers = Lines<BufReader<ChildStdout>>;
pub(super) type Pipes = (ChildStdin, Answers);

/// A supervisor that has its order. It continues if this value is dropped.
#[derive(Debug)]
pub struct Supervisor {
    answers: Answers,
    files: AttemptFiles,
}

impl Supervisor {
    /// After an error, the command does not run.
    pub async fn start(order: &StepOrder) -> anyhow::Result<Self> {
        let AttemptFiles { incident, attempt, run, .. } = &order.files;
        let description = format!("{incident}, attempt {attempt}");
        Self::instruct(spawn(&order.files.log(), run, &description).await?, order).await
    }

    pub(super) async fn instruct(
        (mut input, answers): Pipes,
        order: &StepOrder,
    ) -> anyhow::Result<Self> {
        let json = Zeroizing::new(serde_json::to_vec(order)?);
        input.write_all(&json).await.context("sending the order")?;
        Ok(Self { answers, files: order.files.clone() })
    }

    /// Waits for the report. It comes through a pipe, which also works if the disk is full.
    pub async fn wait_for_report(mut self) -> Result<AttemptReport, ReportError> {
        if let Ok(Some(line)) = self.answers.next_line().await
            && let Ok(report) = serde_json::from_str(&line)
        {
            return Ok(report);
        }
        self.files.wait_for_report().await
    }
}

/// Creates the log at `path`, and returns when the supervisor waits for its order.
pub(super) async fn spawn(path: &Path, run: &str, description: &str) -> anyhow::Result<Pipes> {
    let log = &File::create_new(path).with_context(|| format!("creating {}", path.display()))?;
    log.lock().with_context(|| format!("locking {}", path.display()))?;
    if is_system_service() {
        let mut scoped = Command::new("systemd-run");
        scoped
            .args(["--scope", "--quiet", "--collect", "--property=Delegate=yes"])
            .arg(format!("--unit={}", scope_name(run)))
            .arg(format!("--description=Hearten: {description}"))
            .arg(format!("/proc/{}/exe", std::process::id()));
        match until_ready(scoped, log, SCOPE_WITHIN).await {
            Ok(pipes) => return Ok(pipes),
            Err(error) => tracing::warn!(
                %error, log = %path.display(),
                "systemd-run failed, so this step will end if the service restarts"
            ),
        }
    }
    // This is the same program as this process, even if its file has been replaced.
    let mut direct = Command::new("/proc/self/exe");
    direct.arg0("hearten");
    until_ready(direct, log, READY_WITHIN).await
}

async fn until_ready(mut command: Command, log: &File, within: Duration) -> anyhow::Result<Pipes> {
    command.arg("supervise").env_clear().envs(inherited());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log.try_clone()?);
    // The runtime reaps the child when it has ended.
    let mut child =
        with_usual_priority(|| CommandWrap::from(command).wrap(ProcessSession).spawn())?
            .into_inner();
    let input = child.stdin().take().context("it has no input")?;
    let mut answers = BufReader::new(child.stdout().take().context("it has no output")?).lines();
    let Ok(line) = timeout(within, answers.next_line()).await else {
        child.start_kill()?;
        anyhow::bail!("it was not ready within {within:?}");
    };
    ensure!(line?.as_deref() == Some(READY), "it ended before it was ready");
    Ok((input, answers))
}
