//! Tries every call in the table as every kind of caller: on the control socket, as an operator, and
//! between agents. `access_http.rs` does the same for HTTP.

use anyhow::{Context, Result, ensure};
use ed25519_dalek::SigningKey;
use node_api::{
    Exit, Query, Request,
    access::{Call, Interface, Listed, Who, table},
    host_requests::HostRequest,
    peer_messages::PeerRequest,
    remote::RemoteClient,
    views::MeshView,
};
use node_net::StreamKind;
use node_setup::{connection::Connection, operator_key::OperatorKey};
use protocol::{
    agent::local_pause::holders::PauseChange,
    codec,
    document::bundle::Bundle,
    history::Period,
    record::{
        check_request::{CheckRequest, SignedCheckRequest},
        evidence_request::EvidenceRequest,
        log_request::{LogRequest, SignedLogRequest},
        operator_command::{Action, Order},
        pause::{Pause, PauseSource},
        proposal::Proposal,
    },
    types::operators::Role,
};
use std::{fs, os::unix::fs::PermissionsExt, sync::Arc, time::Duration};
use tests::{
    Host, Mesh, Stranger,
    local_user::{NOBODY, require_root, run_as},
    sample::{plain_variant, sample, variant},
    stranger::{Ask, JOIN, MEMBER, Papers, framed, self_made, stolen},
    until,
};

/// Collects the differences between the table and the agent.
#[derive(Default)]
pub(crate) struct Matrix {
    tried: usize,
    wrong: Vec<String>,
}

impl Matrix {
    /// `answer` is an error if the agent has rejected the caller. A call can still fail otherwise.
    pub(crate) fn compare(
        &mut self,
        call: &Call,
        caller: &str,
        may: bool,
        answer: Result<String, String>,
    ) {
        self.tried += 1;
        if answer.is_ok() != may {
            self.wrong.push(format!("{caller} called {call:?}: {answer:?}"));
        }
    }

    pub(crate) fn finish(self) -> Result<()> {
        eprintln!("{} combinations of call and caller", self.tried);
        ensure!(self.tried > 0 && self.wrong.is_empty(), "{}", self.wrong.join("\n"));
        Ok(())
    }
}

/// An example of a call on the control socket, signed with this key if it needs a signature.
fn request(call: &Call, host: &Host, key: &SigningKey) -> Result<Request> {
    let view: MeshView = serde_json::from_value(node_api::call(&host.data, &Query::Mesh.into())?)?;
    let (mesh, expires) = (view.chain.mesh_id(), view.now.plus(Duration::from_secs(60)));
    let nonce = host.json(&["debug", "raft"])?["applied"].as_u64().context("an index")?;
    let order = |action| Order { mesh, nonce, expires, action }.sign(key);
    if call.name == "AllowRemote" {
        return Ok(Request::Order {
            order: order(Action::AllowRemote { operator: "admin".parse()?, is_allowed: true }),
        });
    } else if call.interface == Interface::Order {
        return Ok(Request::Order { order: order(variant(call.name)?) });
    }
    let trust = view.chain.next().sign(key);
    let request = match call.name {
        "Order" => Request::Order { order: order(Action::Unfreeze) },
        "Propose" => {
            Request::Propose { proposal: Box::new(Proposal::Order(order(Action::Unfreeze))) }
        }
        "Apply" => Request::Apply { bundle: Bundle::new(mesh, 99, Vec::new()).sign(key) },
        "ChangeTrust" => Request::ChangeTrust { trust },
        "Recover" => Request::Recover { trust },
        "ChangeOperators" => Request::ChangeOperators { trust, endorsed: sample()? },
        "Evidence" => {
            let request = EvidenceRequest { mesh, incident: sample()?, reader: view.host, expires };
            Request::Evidence { request: request.sign(key), part: None }
        }
        "Discover" => Request::Discover { programs: sample()? },
        "Protect" => Request::Protect { revision: 0 },
        "RunCheck" => Request::RunCheck { name: sample()? },
        "RunCheckOn" => {
            let request = CheckRequest { mesh, check: sample()?, host: view.host, expires };
            let signature = unlocked(key).sign(&request.signed_bytes())?;
            Request::RunCheckOn { request: SignedCheckRequest { request, signature } }
        }
        "KeepDrill" => Request::KeepDrill { report: sample()? },
        "StepOutput" => Request::StepOutput { incident: sample()? },
        "CheckHistory" => Request::CheckHistory {
            name: sample()?,
            period: sample()?,
            host: None,
            labels: sample()?,
        },
        "InviteEverywhere" => Request::InviteEverywhere { code: sample()? },
        "TestNotifier" => Request::TestNotifier { name: sample()? },
        "Invite" => Request::Invite { code: sample()? },
        "PauseJob" => Request::PauseJob { name: sample()?, pauses: true },
        "PauseHost" => Request::PauseHost { pause: sample()? },
        "ReportAlert" => Request::ReportAlert { alert: sample()? },
        "Upgrade" => Request::Upgrade { host: None, request: sample()? },
        "Audit" => Request::Audit { filter: sample()? },
        name => {
            let snake_case = regex::Regex::new(r"\B[A-Z]")?.replace_all(name, "_$0").to_lowercase();
            let found = variant(name)
                .map(Request::Query)
                .or_else(|_| serde_json::from_value(snake_case.into()));
            found.with_context(|| format!("add an example of {name} to this function"))?
        }
    };
    ensure!(request.call().name == call.name, "{request:?} is not {call:?}");
    Ok(request)
}

fn log_request(host: &Host, key: &SigningKey) -> Result<HostRequest> {
    let view: MeshView = serde_json::from_value(node_api::call(&host.data, &Query::Mesh.into())?)?;
    let (mesh, expires) = (view.chain.mesh_id(), view.now.plus(Duration::from_secs(60)));
    let request =
        LogRequest { mesh, host: view.host, service: String::new(), reader: view.host, expires };
    let signature = unlocked(key).sign(&request.signed_bytes())?;
    Ok(HostRequest::ReadLog(SignedLogRequest { request, signature }))
}

fn unlocked(key: &SigningKey) -> OperatorKey {
    OperatorKey::unlocked("a key of the test".as_ref(), key.clone())
}

/// Adds an operator with this key.
fn add(host: &Host, name: &str, key: &SigningKey, role: Role) -> Result<()> {
    let public = data_encoding::HEXLOWER.encode(key.verifying_key().as_bytes());
    host.ok(&["operator", "add", name, &public, "--role", role.as_str()]).map(drop)
}

#[test]
#[ignore = "needs root"]
fn control_socket_accepts_only_the_users_in_the_table() -> Result<()> {
    require_root()?;
    // With a second host, the voter cannot really leave.
    let mesh = Mesh::sized(2)?;
    let (host, mut matrix) = (&mesh[0], Matrix::default());
    let open = |path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode));
    open(mesh.folder(), 0o755)?;
    let closed = run_as(NOBODY, 0, || Ok(node_api::call(&host.data, &Query::Status.into())))?;
    ensure!(closed.is_err_and(|failure| failure.exit_code == Exit::NotAllowed));
    // The agent must not rely on the permissions of the files.
    open(host.data.clone(), 0o755)?;
    open(host.data.join("control.sock"), 0o666)?;
    for call in table::of(Interface::Control) {
        let released = host_request(call)
            .is_none()
            .then(|| request(call, host, &SigningKey::from_bytes(&[9; 32])))
            .transpose()?;
        let ask = || match host_request(call) {
            Some(request) => Ok(node_api::client::call_host(&host.data, &request)),
            None => released.as_ref().map(|it| node_api::call(&host.data, it)).context(call.name),
        };
        for (caller, user, group, may) in [
            ("root", 0, 0, true),
            ("a user in the group", NOBODY, 0, call.who != Who::Owner),
            ("a user outside the group", NOBODY, NOBODY, false),
        ] {
            let answer = format!("{:?}", run_as(user, group, ask)?);
            ensure!(!answer.contains("doesn't understand"), "{call:?}: {answer}");
            matrix.compare(
                call,
                caller,
                may,
                if answer.starts_with("Err") && answer.contains("use sudo") {
                    Err(answer)
                } else {
                    Ok(answer)
                },
            );
        }
    }
    ensure!(host.ok(&["audit"])?.contains("user 65534"));
    matrix.finish()
}

#[test]
#[ignore = "slow"]
fn signed_calls_accept_only_the_roles_in_the_table() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let (host, mut matrix) = (&mesh[0], Matrix::default());
    let roles = Role::WORDS.map(|(name, role)| (name, Some(role)));
    for ((caller, role), seed) in
        [("stranger", None), ("removed", None)].into_iter().chain(roles).zip(1..)
    {
        let (key, name) = (SigningKey::from_bytes(&[seed; 32]), format!("the-{caller}"));
        if caller != "stranger" {
            add(host, &name, &key, role.unwrap_or(Role::Admin))?;
        }
        if caller == "removed" {
            host.ok(&["operator", "remove", &name])?;
        }
        for call in table::CALLS.iter().filter(|call| call.interface != Interface::Remote) {
            let Who::Operator(needed) = call.who else { continue };
            let answer = match call.name {
                "ReadLog" => node_api::client::call_host(&host.data, &log_request(host, &key)?),
                _ => node_api::call(&host.data, &request(call, host, &key)?),
            };
            let answer = match answer {
                Err(failure) if failure.exit_code == Exit::NotAllowed => Err(failure.message),
                Err(failure) if failure.message.contains("0 of 1 valid signatures") => {
                    Err(failure.message)
                }
                other => Ok(format!("{other:?}")),
            };
            matrix.compare(call, caller, role >= Some(needed), answer);
        }
    }
    ensure!(host.ok(&["audit"])?.contains("the-viewer has the role viewer"));
    host.ok(&["audit", "verify"])?;
    matrix.finish()
}

#[test]
#[ignore = "slow"]
fn remote_calls_accept_only_the_roles_in_the_table() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let (host, mut matrix) = (&mesh[0], Matrix::default());
    let address = host.ok(&["operator", "remote", "admin"])?.trim().parse()?;
    let connection = Connection { via: Vec::new(), key: None, address };
    let roles = Role::WORDS.map(|(name, role)| (name, Some(role)));
    let others =
        ["stranger", "browser", "local-admin", "removed", "disabled"].map(|name| (name, None));
    for ((caller, role), seed) in others.into_iter().chain(roles).zip(1..) {
        let (key, name) = (SigningKey::from_bytes(&[seed; 32]), format!("the-{caller}"));
        let client = RemoteClient::new(connection.clone(), Arc::new(unlocked(&key)))?;
        if caller == "browser" {
            let view: MeshView =
                serde_json::from_value(node_api::call(&host.data, &Query::Mesh.into())?)?;
            let mut next = view.chain.next();
            next.browsers.insert(name.parse()?, key.verifying_key().to_bytes());
            let trust = next.sign(&node_setup::operator_key::load(mesh.key().as_ref())?);
            node_api::call(&host.data, &Request::ChangeTrust { trust })?;
        } else if caller != "stranger" {
            add(host, &name, &key, role.unwrap_or(Role::Admin))?;
        }
        if role.is_some() || ["removed", "disabled"].contains(&caller) {
            host.ok(&["operator", "remote", &name])?;
            client.welcome()?;
        }
        // The connections of these two are still open.
        match caller {
            "removed" => drop(host.ok(&["operator", "remove", &name])?),
            "disabled" => drop(host.ok(&["operator", "remote", &name, "--off"])?),
            _ => {}
        }
        for call in table::of(Interface::Remote).filter(|it| host_request(it).is_none()) {
            let answer = match client.call(&request(call, host, &key)?) {
                Err(failure) if failure.exit_code == Exit::NotAllowed => Err(failure.message),
                other => Ok(format!("{other:?}")),
            };
            let may = matches!(call.who, Who::Operator(needed) if role >= Some(needed));
            matrix.compare(call, caller, may, answer);
        }
    }
    ensure!(host.ok(&["audit"])?.contains("the-viewer has the role viewer"));
    matrix.finish()
}

/// A remote call has no form for these.
fn host_request(call: &Call) -> Option<HostRequest> {
    let (lasts, timeout, except) = Default::default();
    let pause = Pause {
        source: PauseSource::Manual,
        lasts: Duration::ZERO,
        reason: String::new(),
        except: None,
    };
    let (caller, is_quiet, ends_all) = Default::default();
    let all = [
        HostRequest::OwnHolds,
        HostRequest::UpdateTurn { marker: "/".into() },
        HostRequest::PauseQuietly(pause.clone()),
        HostRequest::ChangePause(PauseChange { pause, is_quiet, caller, ends_all }),
        HostRequest::Risks,
        HostRequest::Use { host: String::new() },
        HostRequest::Trial(node_api::host_requests::TrialRequest::HasEnded {
            id: Default::default(),
        }),
        HostRequest::Service { name: String::new(), host: None, period: Period::Day },
        HostRequest::OwnLog { service: String::new() },
        HostRequest::ReadLog(sample().ok()?),
        HostRequest::Settle { lasts, timeout, except },
        HostRequest::PreviewUndo(Default::default()),
        HostRequest::Undo { request: Default::default(), change: String::new() },
    ];
    all.into_iter().find(|it| it.call().name == call.name)
}

/// Makes one call over QUIC. Fails if the agent rejects the caller.
fn call_agent(
    host: &Host,
    protocol: &str,
    papers: &Papers,
    kind: StreamKind,
    message: &[u8],
) -> Result<String> {
    let line = Stranger::call(host.address, protocol, papers.clone())?;
    if kind == StreamKind::Gossip {
        let before = host.counter("gossip_malformed")?;
        line.one_way(&framed(kind, message))?;
        let has_arrived = || host.counter("gossip_malformed").is_ok_and(|count| count > before);
        until("the agent reacts", || (has_arrived() || !line.is_connected()).then_some(()))?;
        ensure!(has_arrived(), "the connection was closed");
        return Ok(String::new());
    }
    let answer = String::from_utf8_lossy(&line.stream(&framed(kind, message))?).into_owned();
    ensure!(!answer.contains("may not vote"), "{answer}");
    Ok(answer)
}

#[test]
#[ignore = "slow"]
fn agent_accepts_only_the_hosts_in_the_table() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    let (voter, member, removed) = (1, mesh.add_member()?, mesh.add_member()?);
    mesh.hosts[1..].iter_mut().try_for_each(|host| host.stop().map(drop))?;
    let (host, mut matrix) = (&mesh[0], Matrix::default());
    host.ok(&["host", "remove", &mesh[removed].name, "--force"])?;
    let papers = |place: usize| stolen(&mesh[place].data);
    let callers: [(_, _, _, &[Who]); 7] = [
        ("a stranger", MEMBER, self_made(&host.data)?, &[]),
        ("a host of another mesh", MEMBER, Papers { mesh: [7; 32], ..papers(voter)? }, &[]),
        ("an applicant of another mesh", JOIN, Papers { mesh: [7; 32], ..papers(voter)? }, &[]),
        ("an applicant", JOIN, self_made(&host.data)?, &[Who::Applicant]),
        ("a removed host", MEMBER, papers(removed)?, &[]),
        ("a member", MEMBER, papers(member)?, &[Who::Member]),
        ("a voter", MEMBER, papers(voter)?, &[Who::Member, Who::Voter]),
    ];
    for call in table::of(Interface::Stream).chain(table::of(Interface::Peer)) {
        let (kind, message) = match StreamKind::ALL.into_iter().find(|kind| kind.call() == *call) {
            Some(kind) => (kind, vec![1; 8]),
            None => {
                let escaped = [
                    PeerRequest::Connect(Default::default()),
                    PeerRequest::Survey(Default::default()),
                    PeerRequest::Deliver(Default::default()),
                    PeerRequest::Diagnose(Default::default()),
                    PeerRequest::Inviting(Default::default()),
                    PeerRequest::Compare(Default::default()),
                    PeerRequest::TakeTurn(Default::default()),
                    PeerRequest::Describe(Default::default()),
                    PeerRequest::ReadLog(Default::default()),
                    PeerRequest::Socket(Default::default()),
                    PeerRequest::Use(Default::default()),
                ];
                let escaped = escaped.into_iter().find(|one| one.call() == *call);
                let request = escaped.or_else(|| plain_variant::<Ask>(call.name).ok());
                (StreamKind::Forward, codec::encode(&request.context(call.name)?))
            }
        };
        for (caller, protocol, papers, rights) in &callers {
            let answer = call_agent(host, protocol, papers, kind, &message);
            matrix.compare(
                call,
                caller,
                rights.contains(&call.who),
                answer.map_err(|error| error.to_string()),
            );
        }
    }
    let audit = host.ok(&["audit", "--json"])?;
    for rejection in
        ["handshake_failed", "not_in_roster", "may not call Raft", "join request is malformed"]
    {
        ensure!(audit.contains(rejection), "where is {rejection}? {audit}");
    }
    matrix.finish()
}
