//! A mock Kafka cluster that speaks the real protocol. It uses librdkafka's mock cluster through
//! Debian's Python bindings. The first message creates a topic with four partitions.

use crate::parts::program;
use anyhow::{Context, Result, ensure};
use std::{
    io::{BufRead, BufReader, Write},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

/// Debian's own Python, because Debian's packages are only available there.
const PYTHON: &str = "/usr/bin/python3";

/// A cluster on loopback, and a producer for it.
#[derive(Debug)]
pub struct Broker {
    /// The addresses of the brokers, as `HOST:PORT`.
    pub brokers: Vec<String>,
    child: Child,
    input: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Broker {
    /// Starts a cluster with this many brokers.
    pub fn start(count: usize) -> Result<Self> {
        const PACKAGE: &str = "python3-confluent-kafka";
        program("python3", "python3")?;
        let there = Command::new(PYTHON).args(["-c", "import confluent_kafka"]).output()?;
        ensure!(
            there.status.success(),
            "confluent_kafka is missing: install Debian's package {PACKAGE}"
        );
        let mut child = Command::new(PYTHON)
            .args(["-c", include_str!("broker.py"), &count.to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let input = child.stdin.take().context("it has an input")?;
        let mut answers = BufReader::new(child.stdout.take().context("it has an output")?);
        let mut line = String::new();
        answers.read_line(&mut line)?;
        let brokers: Vec<String> = line.trim().split(',').map(str::to_owned).collect();
        ensure!(brokers.len() == count, "the cluster has ended: {line:?}");
        Ok(Self { brokers, child, input, answers })
    }

    /// Sends a message without line breaks and waits until the cluster confirms it.
    pub fn send(&mut self, topic: &str, partition: u32, message: &str) -> Result<()> {
        writeln!(self.input, "{topic} {partition} {message}")?;
        let mut line = String::new();
        self.answers.read_line(&mut line)?;
        ensure!(line.trim() == "taken", "{line:?}");
        Ok(())
    }

    /// Returns the brokers as a TOML list for a document.
    pub fn listed(&self) -> String {
        format!("{:?}", self.brokers)
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if let Err(error) = self.child.kill().and_then(|()| self.child.wait()) {
            eprintln!("the cluster was not ended: {error}");
        }
    }
}
