//! A host in a test: a data directory and usually a running agent.

use crate::{
    hearten,
    parts::{free_port, isolated},
    until,
};
use anyhow::{Context, Result, anyhow, ensure};
use node_api::{Query, client};
use serde_json::Value;
use std::{
    fs::{File, OpenOptions},
    io::{Read, Write},
    net::{Ipv4Addr, Shutdown, SocketAddr},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
};

#[derive(Debug)]
pub struct Host {
    pub name: String,
    pub data: PathBuf,
    pub address: SocketAddr,
    /// The port for HTTP on loopback, if the test needs one.
    pub http: Option<u16>,
    /// The program and arguments that run a command in the host's network. Empty on loopback.
    pub through: Vec<String>,
    /// The binary that is installed on this host.
    pub program: PathBuf,
    /// It has no agent, and `data` is the home directory of its user.
    is_laptop: bool,
    daemon: Option<Child>,
}

impl Host {
    /// Creates a host with a free port. It is not in a mesh yet.
    pub fn new(folder: &Path, name: &str) -> Result<Self> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()?));
        Ok(Self::at(folder, name, address))
    }

    /// Creates a host that listens on this address. It is not in a mesh yet.
    pub fn at(folder: &Path, name: &str, address: SocketAddr) -> Self {
        let data = folder.join(name);
        Self {
            name: name.to_owned(),
            data,
            address,
            http: None,
            through: Vec::new(),
            program: hearten(),
            is_laptop: false,
            daemon: None,
        }
    }

    /// Creates a machine outside the mesh.
    pub fn laptop(folder: &Path, name: &str) -> Result<Self> {
        let mut laptop = Self::new(folder, name)?;
        laptop.is_laptop = true;
        std::fs::create_dir(&laptop.data)?;
        Ok(laptop)
    }

    /// Runs a `hearten` command on this host.
    pub fn hearten(&self, arguments: &[&str]) -> Result<Output> {
        Ok(self.command(arguments).output()?)
    }

    /// Returns a `hearten` command for this host, not started yet.
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.prepared(isolated(&self.program), arguments)
    }

    /// Returns a `hearten` command that runs in the host's network, not started yet.
    pub fn command_inside(&self, arguments: &[&str]) -> Command {
        let Some((program, rest)) = self.through.split_first() else {
            return self.command(arguments);
        };
        let mut command = isolated(program);
        command.args(rest).arg(&self.program);
        self.prepared(command, arguments)
    }

    fn prepared(&self, mut command: Command, arguments: &[&str]) -> Command {
        if self.is_laptop {
            command.args(arguments).env("HOME", &self.data).stdin(Stdio::null());
            return command;
        }
        command.arg("--data-dir").arg(&self.data).args(arguments);
        // No test may touch the key in the home directory.
        command.env("HEARTEN_OPERATOR_KEY", self.data.join("operator.key")).stdin(Stdio::null());
        command
    }

    /// Runs a command and returns its output. Fails with the error output if the command fails.
    pub fn ok(&self, arguments: &[&str]) -> Result<String> {
        self.succeeds(self.command(arguments), arguments)
    }

    /// Like [`Self::ok`], but in the host's network, as `join` needs it.
    pub fn ok_inside(&self, arguments: &[&str]) -> Result<String> {
        self.succeeds(self.command_inside(arguments), arguments)
    }

    fn succeeds(&self, mut command: Command, arguments: &[&str]) -> Result<String> {
        let output = command.output()?;
        let (out, err) = (String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?);
        ensure!(output.status.success(), "hearten {arguments:?} on {}: {out}{err}", self.name);
        Ok(out)
    }

    /// Like [`Self::ok`], with `--json`.
    pub fn json(&self, arguments: &[&str]) -> Result<Value> {
        let mut arguments = arguments.to_vec();
        arguments.push("--json");
        serde_json::from_str(&self.ok(&arguments)?).context("the output is JSON")
    }

    /// Runs a command that must fail. Returns its exit code and error output.
    pub fn fails(&self, arguments: &[&str]) -> Result<(i32, String)> {
        let output = self.hearten(arguments)?;
        ensure!(!output.status.success(), "hearten {arguments:?} succeeded");
        let code = output.status.code().context("it ended by itself")?;
        Ok((code, String::from_utf8(output.stderr)?))
    }

    /// Runs a command that must fail with this exit code and an error that contains these words.
    /// Returns the error. Any additional output, such as a panic, a backtrace or help, is an error.
    pub fn refused(&self, arguments: &[&str], code: i32, words: &[&str]) -> Result<String> {
        let (found, message) = self.fails(arguments)?;
        let reported =
            || format!("hearten {arguments:?} on {} ended with {found}: {message}", self.name);
        ensure!(found == code, "{}, not with {code}", reported());
        for word in words {
            ensure!(message.contains(word), "{}: where is {word:?}?", reported());
        }
        ensure!(
            message.lines().count() <= 2 && !message.contains("panicked"),
            "too much: {}",
            reported()
        );
        Ok(message)
    }

    /// Asks the agent as a command would. A wait uses this, because it starts no process.
    pub fn ask(&self, query: Query) -> Result<Value> {
        client::call(&self.data, &query.into())
            .map_err(|failure| anyhow!("{}: {}", self.name, failure.message))
    }

    /// Writes raw bytes to the agent's control socket. Returns the answer, or the exit code and the
    /// message if the request is refused.
    pub fn control(&self, request: &[u8]) -> Result<std::result::Result<Value, (i64, String)>> {
        let mut stream = UnixStream::connect(self.data.join("control.sock"))?;
        stream.write_all(request)?;
        stream.shutdown(Shutdown::Write)?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer)?;
        let mut answer: Value = serde_json::from_slice(&answer).context("the answer is JSON")?;
        let error = answer["Err"].take();
        Ok(match error["exit_code"].as_i64() {
            None => Ok(answer["Ok"].take()),
            Some(code) => Err((code, error["message"].as_str().unwrap_or_default().to_owned())),
        })
    }

    /// Returns the agent's counter with this name.
    pub fn counter(&self, name: &str) -> Result<u64> {
        let counters = self.json(&["debug", "network"])?;
        counters["counters"][name].as_u64().with_context(|| format!("{name} is not counted"))
    }

    /// Returns the revision of the documents on this host.
    pub fn revision(&self) -> Result<u64> {
        self.status().context("a status")?["revision"].as_u64().context("a revision")
    }

    /// Starts the agent and waits until it answers.
    pub fn start(&mut self) -> Result<()> {
        self.start_with(&["run"], &[])
    }

    /// Like [`Self::start`], with another command than `run`, and with environment variables.
    pub fn start_with(&mut self, arguments: &[&str], variables: &[(&str, &str)]) -> Result<()> {
        self.spawn(arguments, variables)?;
        self.answers()
    }

    /// Like [`Self::start_with`], but does not wait for the agent.
    pub fn spawn(&mut self, arguments: &[&str], variables: &[(&str, &str)]) -> Result<()> {
        let log = self.log_file()?;
        let mut command = self.command_inside(arguments);
        command.envs(variables.iter().copied()).stdout(log.try_clone()?).stderr(log);
        self.daemon = Some(command.spawn().context("starting an agent")?);
        Ok(())
    }

    /// Waits until the agent answers, however it was started.
    pub fn answers(&self) -> Result<()> {
        until(&format!("the agent of {} answers", self.name), || self.status())
            .with_context(|| format!("the log is {}", self.log().display()))?;
        Ok(())
    }

    pub fn log(&self) -> PathBuf {
        self.data.with_extension("log")
    }

    /// How many times the log of the agent contains this text.
    pub fn logged(&self, text: &str) -> usize {
        std::fs::read_to_string(self.log()).map_or(0, |log| log.matches(text).count())
    }

    /// The full disks and wrong clocks that this host knows of, as JSON text.
    pub fn problems(&self) -> Option<String> {
        Some(self.status()?["host_problems"].to_string())
    }

    /// Waits until `hearten doctor` prints this text.
    pub fn diagnoses(&self, text: &str) -> Result<()> {
        until(&format!("the doctor says {text:?}"), || {
            let findings = self.hearten(&["doctor", "--json"]).ok()?.stdout;
            String::from_utf8_lossy(&findings).contains(text).then_some(())
        })
    }

    fn log_file(&self) -> Result<File> {
        Ok(OpenOptions::new().create(true).append(true).open(self.log())?)
    }

    pub fn is_running(&mut self) -> bool {
        self.daemon.as_mut().is_some_and(|daemon| matches!(daemon.try_wait(), Ok(None)))
    }

    /// Whether `STOP` has halted the agent, so that a request would wait in vain.
    pub fn is_paused(&self) -> bool {
        let status =
            self.pid().and_then(|pid| Ok(std::fs::read_to_string(format!("/proc/{pid}/status"))?));
        status.is_ok_and(|status| status.contains("\nState:\tT"))
    }

    pub fn pid(&self) -> Result<u32> {
        Ok(self.daemon.as_ref().context("the agent does not run")?.id())
    }

    /// Sends the agent a signal by name: `KILL`, `TERM`, `STOP` or `CONT`.
    pub fn signal(&self, signal: &str) -> Result<()> {
        send_signal(self.pid()?, signal)
    }

    /// Kills the agent with `kill -9` and waits until the process is gone.
    pub fn kill(&mut self) -> Result<()> {
        let mut daemon = self.daemon.take().context("the agent does not run")?;
        daemon.kill()?;
        daemon.wait()?;
        Ok(())
    }

    /// Kills the agent and the supervisors of its steps, so that their outcomes are lost.
    pub fn kill_with_steps(&mut self) -> Result<()> {
        self.signal("STOP")?;
        let children = children_of(self.pid()?)?;
        ensure!(!children.is_empty(), "the agent of {} runs no step", self.name);
        for child in children {
            send_signal(child, "KILL")?;
        }
        self.kill()
    }

    /// Sends SIGTERM and waits until the agent ends. Returns its exit code.
    pub fn stop(&mut self) -> Result<i32> {
        self.signal("TERM")?;
        self.ended()
    }

    /// Waits until the agent ends without a signal. Returns its exit code.
    pub fn ended(&mut self) -> Result<i32> {
        let mut daemon = self.daemon.take().context("the agent does not run")?;
        let status = until(&format!("the agent of {} ends", self.name), || {
            daemon.try_wait().ok().flatten()
        })?;
        status.code().context("it was ended by a signal")
    }

    /// Returns the entry of a host in this host's status, if it exists.
    pub fn peer(&self, name: &str) -> Option<Value> {
        let status = self.status()?;
        status["hosts"].as_array()?.iter().find(|peer| peer["name"] == name).cloned()
    }

    /// Returns the output of `hearten status --json`, if the agent answers.
    pub fn status(&self) -> Option<Value> {
        if !self.is_laptop {
            return self.ask(Query::Status).ok();
        }
        // Without a leader, the exit code is 6, but the output is still valid.
        let output = self.hearten(&["status", "--json"]).ok()?;
        serde_json::from_slice(&output.stdout).ok()
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if let Some(daemon) = &mut self.daemon {
            // Ends the agent with the test. An error means that it has already ended.
            drop(daemon.kill());
            drop(daemon.wait());
        }
    }
}

/// Uses the shell's `kill`, because minimal systems don't have the program.
fn send_signal(pid: u32, signal: &str) -> Result<()> {
    let sent = Command::new("sh").args(["-c", &format!("kill -s {signal} {pid}")]).status()?;
    ensure!(sent.success(), "the signal {signal} was not sent to process {pid}");
    Ok(())
}

fn children_of(parent: u32) -> Result<Vec<u32>> {
    let line = format!("\nPPid:\t{parent}\n");
    // Other processes can end during the search.
    let children = std::fs::read_dir("/proc")?.flatten().filter_map(|entry| {
        let pid = entry.file_name().to_str()?.parse::<u32>().ok()?;
        std::fs::read_to_string(entry.path().join("status")).ok()?.contains(&line).then_some(pid)
    });
    Ok(children.collect())
}
