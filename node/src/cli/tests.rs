//! Tests commands against an agent that consists only of a ledger. It has to accept what the
//! commands sign.

use super::{
    arguments::{ApplyOptions, Cli, Command, StatusOptions},
    carry_out, documents,
    session::Session,
};
use async_trait::async_trait;
use clap::Parser;
use node_api::{
    Exit, Failure, Request, queries,
    server::{Listener, Service},
    views::{effect, history, test_fixtures::Sample},
};
use node_daemon::logging::LogFormat;
use node_net::identity::PeerKey;
use node_setup::data_dir;
use parking_lot::Mutex;
use protocol::record::Record;
use serde_json::Value;
use std::{collections::BTreeMap, path::Path, sync::Arc};

struct FakeAgent(Mutex<Sample>);

#[async_trait]
impl Service for FakeAgent {
    async fn call(&self, request: Request) -> Result<Value, Failure> {
        let mut sample = self.0.lock();
        let now = sample.now();
        if let Request::Query(query) = &request {
            return queries::answer(&sample.agent, now, &BTreeMap::new(), query);
        }
        let record = if let Request::Apply { bundle } = request {
            Record::DocumentsApplied { bundle }
        } else if let Request::Order { order } = request {
            Record::Ordered { order }
        } else if let Request::ChangeTrust { trust } = request {
            Record::TrustChanged { trust }
        } else {
            return Err(Failure::new(Exit::Failed, format!("{request:?}")));
        };
        effect(&sample.try_commit(1, record))
    }
}

struct Host {
    folder: tempfile::TempDir,
    daemon: Arc<FakeAgent>,
    server: tokio::task::JoinHandle<()>,
}

impl Host {
    fn begin(sample: Sample) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let daemon = Arc::new(FakeAgent(Mutex::new(sample)));
        let listener = Listener::bind(&data_dir::control_path(folder.path())).unwrap();
        let server = tokio::spawn(listener.serve(daemon.clone()));
        let host = Self { folder, daemon, server };
        host.give_key(9);
        host
    }

    fn give_key(&self, seed: u8) {
        let path = data_dir::operator_key_path(self.folder.path());
        PeerKey::from_seed(&[seed; 32]).store(&path).unwrap();
    }

    fn data(&self) -> &Path {
        self.folder.path()
    }

    /// Runs a command line and returns its exit code.
    async fn run(&self, line: &str) -> u8 {
        let words: Vec<String> = ["hearten", "--data-dir", &self.data().display().to_string()]
            .into_iter()
            .chain(line.split_whitespace())
            .map(str::to_owned)
            .collect();
        let Cli { data_dir, log_format, command } = Cli::try_parse_from(words).unwrap();
        let work = move || match carry_out(&Session::new(data_dir), command, log_format) {
            Ok(code) => code,
            Err(failure) => failure.exit_code.code(),
        };
        tokio::task::spawn_blocking(work).await.unwrap()
    }

    fn with<T>(&self, look: impl FnOnce(&Sample) -> T) -> T {
        look(&self.daemon.0.lock())
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.server.abort();
    }
}

#[tokio::test]
async fn apply_commits_documents_only_if_valid_and_changed() {
    let host = Host::begin(Sample::quiet());
    let path = host.data().join("limits.toml");
    std::fs::write(&path, "[limits]\nat_once = 7\n").unwrap();
    let line = format!("apply {}", path.display());
    assert_eq!(host.run(&format!("{line} --dry-run")).await, 0);
    let revision = |sample: &Sample| sample.agent.ledger().documents().revision();
    assert_eq!(host.with(revision), 1, "a dry run changes nothing");
    assert_eq!(host.run(&line).await, 0);
    assert_eq!(host.with(revision), 2);
    assert_eq!(
        host.with(|sample| sample.agent.ledger().documents().limits().mesh.at_once),
        Some(7)
    );
    assert_eq!(host.run(&line).await, 0);
    assert_eq!(host.with(revision), 2, "nothing changes, so nothing is committed");
    std::fs::write(&path, "[limits]\nat_onec = 7\n").unwrap();
    assert_eq!(host.run(&line).await, 1);
    assert_eq!(host.with(revision), 2);
}

#[tokio::test]
async fn prune_removes_exactly_the_documents_that_are_not_in_the_directory() {
    let host = Host::begin(Sample::quiet());
    let keys = |sample: &Sample| -> Vec<String> {
        sample.agent.ledger().documents().documents().keys().map(ToString::to_string).collect()
    };
    let before = host.with(keys);
    let path = host.data().join("documents");
    std::fs::create_dir(&path).unwrap();
    std::fs::write(path.join("a.toml"), "[limits]\nat_once = 7\n").unwrap();
    let line = format!("apply {} --prune -m cleanup", path.display());
    assert_eq!(host.run(&format!("{line} --dry-run")).await, 0);
    assert_eq!(host.with(keys), before, "a dry run removes nothing");
    std::fs::write(path.join("b.toml"), "[[check]]\n").unwrap();
    assert_eq!(host.run(&line).await, 1, "an invalid file removes nothing");
    assert_eq!(host.with(keys), before);
    std::fs::remove_file(path.join("b.toml")).unwrap();
    assert_eq!(host.run(&line).await, 0);
    assert_eq!(host.with(keys), ["limits/limits"]);
    let history = host.with(|sample| history(&sample.agent));
    let revision = &history["revisions"][0];
    assert_eq!(revision["message"], "cleanup");
    assert_eq!(revision["changes"].as_array().unwrap().len(), before.len());
}

#[tokio::test]
async fn changes_without_a_trusted_operator_key_are_refused() {
    let host = Host::begin(Sample::quiet());
    host.give_key(8);
    assert_eq!(host.run("freeze --reason storm").await, 4, "a stranger's key");
    std::fs::remove_file(data_dir::operator_key_path(host.data())).unwrap();
    assert_eq!(host.run("freeze --reason storm").await, 4, "no key");
    assert!(host.with(|sample| sample.agent.ledger().frozen().is_none()));
    let options =
        ApplyOptions { files: vec![host.data().join("none.toml")], ..ApplyOptions::default() };
    let session = Session::new(host.data().to_owned());
    let missing = documents::apply(&session, options).unwrap_err();
    assert_eq!(missing.exit_code, Exit::NotFound);
}

#[tokio::test]
async fn signed_operator_commands_take_effect() {
    let host = Host::begin(Sample::with_failing_check());
    let tokens =
        host.with(|sample| sample.agent.ledger().whole().expect("not a slice").tokens().len());
    assert_eq!(host.run("token create --uses 3 --ttl 5m").await, 0);
    assert_eq!(
        host.with(|sample| sample.agent.ledger().whole().expect("not a slice").tokens().len()),
        tokens + 1
    );
    assert_eq!(host.run("freeze --reason storm").await, 0);
    assert!(host.with(|sample| sample.agent.ledger().frozen().is_some()));
    assert_eq!(host.run("unfreeze").await, 0);
    assert!(host.with(|sample| sample.agent.ledger().frozen().is_none()));
    let id = host.with(Sample::incident);
    assert_eq!(host.run(&format!("incident close {id} --reason done")).await, 0);
    assert_eq!(host.run(&format!("incident close {id} --reason done")).await, 5);
    assert_eq!(host.run("host remove web-1").await, 5, "it runs");
    assert!(host.with(|sample| sample.agent.ledger().roster().by_name("web-1").is_some()));
    assert_eq!(host.run("host remove web-1 --force").await, 0);
    assert!(host.with(|sample| sample.agent.ledger().roster().by_name("web-1").is_none()));
    assert_eq!(host.run("host remove web-2").await, 5, "it may run");
    assert_eq!(host.run("host remove web-2 --force").await, 0);
    assert_eq!(host.run("host remove web-2").await, 3);
}

#[tokio::test]
async fn operators_decide_which_hosts_may_vote() {
    let host = Host::begin(Sample::quiet());
    let may_vote = |name: &str| {
        host.with(|sample| {
            let ledger = sample.agent.ledger();
            ledger.roster().by_name(name).is_some_and(|(peer, _)| ledger.may_vote(peer))
        })
    };
    assert!(may_vote("db-1") && !may_vote("web-2"));
    assert_eq!(host.run("host promote web-2").await, 0);
    assert_eq!(host.run("host promote web-2").await, 0, "it may vote already");
    assert!(may_vote("web-2"));
    assert_eq!(host.run("host demote web-2").await, 0);
    assert!(!may_vote("web-2"));
    assert_eq!(host.run("host demote db-1").await, 5, "no host would be left");
    assert_eq!(host.run("host promote nobody").await, 3);
}

#[tokio::test]
async fn read_only_commands_support_every_output_format() {
    let host = Host::begin(Sample::with_failing_check());
    let id = host.with(Sample::incident);
    for look in [
        "status",
        "host list",
        "host show web-1",
        "document list",
        "document show check/web-alive",
        "document history",
        "incident list --open --host web-1",
        &format!("incident show {id}"),
        &format!("incident explain {id}"),
        "debug raft",
        "debug network",
    ] {
        for form in ["", "--json", "-o yaml"] {
            assert_eq!(host.run(&format!("{look} {form}")).await, 0, "{look} {form}");
        }
    }
    assert_eq!(host.run("status --check").await, 2, "a check fails");
    for nothing in ["host show nobody", "document show check/none", "incident explain 9999"] {
        assert_eq!(host.run(nothing).await, 3, "{nothing}");
    }
    assert_eq!(host.run("incident list --host nobody").await, 3);
}

#[test]
fn status_without_an_agent_exits_with_6_and_status_check_with_3() {
    let folder = tempfile::tempdir().unwrap();
    let session = Session::new(folder.path().to_owned());
    let status = |check: bool| {
        let options = StatusOptions { check, ..StatusOptions::default() };
        carry_out(&session, Command::Status(options), LogFormat::Text)
    };
    assert_eq!(status(false).unwrap_err().exit_code, Exit::Unavailable);
    assert_eq!(status(true), Ok(3));
}
