//! `hearten up`, `init`, `join` and `leave`: creates a mesh, joins one, and leaves it.

use super::{
    arguments::{HostArguments, InitOptions, JoinOptions, NewMesh, TokenArguments, UpOptions},
    failures::failure,
    format, operator_commands, operator_keys,
    service::Installation,
    session::Session,
};
use node_api::{Exit, Failure, Query, views::StatusView};
use node_net::identity::{Token, recovery_key::RecoveryKey};
use node_setup::{
    data_dir::DataDir,
    init::{self, Founded, HostOptions},
    join::{self, Member},
    operator_key::{self, OperatorKey},
};
use protocol::types::{id::Name, member::EPHEMERAL_LABEL, operators::Trust};
use std::{
    io::{IsTerminal, Read},
    path::PathBuf,
    time::{Duration, Instant},
};
use zeroize::Zeroizing;

/// How much of a token file is read. Every token is shorter.
const TOKEN_BYTES_MAX: u64 = 8 << 10;

/// How often a new mesh is asked whether it has a leader.
const ASK_EVERY: Duration = Duration::from_millis(200);

const LEADER_WITHIN: Duration = Duration::from_secs(120);

const NEXT_STEPS: &str = "
  hearten notifier add ntfy     # or telegram, slack, smtp, …
  hearten discover --apply      # checks and repairs for your services
";

/// `hearten up`: prepares this host, unless it already belongs to a mesh. The caller then runs the agent.
pub(super) fn up(session: &Session, options: UpOptions) -> Result<(), Failure> {
    if let Some(founded) = prepare(session, options)? {
        let session = session.clone();
        // The token can only be created when the agent runs, which the caller does next.
        std::thread::spawn(move || {
            if let Err(failure) = invite(&session, &founded, "up") {
                format::message(&format!("hearten: {failure}"));
            }
        });
    }
    Ok(())
}

/// `hearten up --service`
pub(super) fn up_as_service(session: &Session, options: UpOptions) -> Result<(), Failure> {
    let installation = Installation::prepare(session.data()).map_err(failure)?;
    // A running agent has locked its directory.
    let runs = session.ask(Query::Status).is_ok();
    let founded = if runs { None } else { prepare(session, options)? };
    installation.start().map_err(failure)?;
    match founded {
        Some(founded) => invite(session, &founded, "up --service"),
        None => format::data(&format!(
            "\nWhen all hosts have joined, run this where your operator key is:\n{NEXT_STEPS}"
        )),
    }
}

/// Joins a mesh, or creates one and returns it. Does nothing on a host that belongs to a mesh.
fn prepare(session: &Session, options: UpOptions) -> Result<Option<Founded>, Failure> {
    // After an upgrade, only the new binary may be able to open the directory.
    let is_upgraded =
        node_daemon::upgrade::binaries::Binaries::of(session.data()).current().is_some();
    if is_upgraded || DataDir::create(session.data())?.is_a_peer() {
        return Ok(None);
    }
    if options.token.token.is_some() || options.token.token_file.is_some() {
        let member = admit(session, options.token, options.host)?;
        format::message(&format!("{} joined mesh \"{}\"", member.name, member.mesh));
        return Ok(None);
    }
    // The output of a service ends up in logs, which must not contain a recovery key.
    let recovery = std::io::stdout().is_terminal().then(RecoveryKey::generate);
    found(session, options.mesh, options.host, recovery).map(Some)
}

/// Waits until the new mesh has a leader, then prints how other hosts join it.
fn invite(session: &Session, founded: &Founded, command: &str) -> Result<(), Failure> {
    let began = Instant::now();
    while !session.ask_for::<StatusView>(Query::Status).is_ok_and(|status| status.quorum) {
        if began.elapsed() > LEADER_WITHIN {
            return Err(Failure::unavailable(
                "the new mesh has no leader yet: run `hearten doctor`, and then `hearten token create`",
            ));
        }
        std::thread::sleep(ASK_EVERY);
    }
    let mut options = operator_commands::NEXT_HOSTS;
    options.key.key = Some(founded.operator_key.clone());
    let token = operator_commands::new_token(session, options)?;
    format::data(&format!(
        "\nYour mesh \"{mesh}\" is running, and {name} is its first host.\n\n\
         Run this on two more hosts within an hour:\n\n  hearten {command} {token}\n\n\
         Then run this here:\n{NEXT_STEPS}\n\
         Your operator key is {key}. It can run commands on all hosts.\n\
         Copy it to a second host too, or it dies with this one.\n",
        mesh = founded.mesh,
        name = founded.name,
        token = token.as_str(),
        key = founded.operator_key.display(),
    ))
}

pub(super) fn init(session: &Session, options: InitOptions) -> Result<(), Failure> {
    let founded = found(session, options.mesh, options.host, Some(RecoveryKey::generate()))?;
    let data = session.data().display();
    format::data(&format!(
        "created mesh \"{mesh}\"; {name} ({id}) is its first host\n\
         your operator key is {key}; it can run commands on all hosts\
         \n\nnext:\n  hearten run --data-dir {data}\n  \
         hearten token create --data-dir {data}\n  hearten up TOKEN     (on each other host)\n  \
         hearten apply FILE --data-dir {data}\n",
        mesh = founded.mesh,
        name = founded.name,
        id = founded.peer,
        key = founded.operator_key.display(),
    ))
}

fn found(
    session: &Session,
    new: NewMesh,
    host: HostArguments,
    recovery: Option<RecoveryKey>,
) -> Result<Founded, Failure> {
    let name = Name::parse(&new.operator).map_err(|error| {
        Failure::new(Exit::Usage, format!("{error}; choose your name with --operator"))
    })?;
    let founded = init::init_by(session.data(), &new.mesh, &host_options(host)?, || {
        let path = operator_key::path(new.key.key, session.data());
        if path.exists() {
            format::message(&format!(
                "using your existing key {}; if it may be stolen, run `hearten operator rotate`",
                path.display()
            ));
        }
        let key = OperatorKey::open_or_create(&path)?;
        key.prepare()?;
        session.use_key(key.clone());
        let recovery_key = recovery.as_ref().map(RecoveryKey::public_key);
        Ok((Trust { recovery_key, ..Trust::founded_by(name, key.public) }, key))
    })?;
    match recovery {
        Some(key) => format::data(&(operator_keys::announce(&key) + "\n"))?,
        None => {
            format::message("create a recovery key with `hearten operator rotate --recovery-key`")
        }
    }
    Ok(founded)
}

pub(super) fn join(session: &Session, options: JoinOptions) -> Result<(), Failure> {
    let Member { name, peer, mesh, peers, .. } = admit(session, options.token, options.host)?;
    let (data, peers) = (session.data().display(), protocol::text::counted(peers, "other host"));
    format::data(&format!(
        "{name} ({peer}) joined mesh \"{mesh}\", and knows {peers}\n\n\
         next:\n  hearten run --data-dir {data}\n"
    ))
}

fn admit(session: &Session, from: TokenArguments, host: HostArguments) -> Result<Member, Failure> {
    let token = token(from.token, from.token_file)?;
    let host = host_options(host)?;
    let known = token.addresses().iter().map(ToString::to_string);
    let via = if from.via.is_empty() { known.collect() } else { from.via };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    Ok(runtime.block_on(join::join(session.data(), &host, &via, &token))?)
}

fn host_options(host: HostArguments) -> Result<HostOptions, Failure> {
    let ephemeral = host.ephemeral.then(|| (EPHEMERAL_LABEL.to_owned(), "true".to_owned()));
    Ok(HostOptions {
        name: host.name.map_or_else(own_name, Ok)?,
        listen: host.listen,
        advertise: host.advertise,
        http: host.http,
        labels: host.labels.into_iter().chain(ephemeral).collect(),
    })
}

/// The first part of the host name.
pub(super) fn own_name() -> Result<Name, Failure> {
    let system = rustix::system::uname();
    let full = system.nodename().to_string_lossy();
    let short = full.split('.').next().unwrap_or_default();
    Name::parse(short).map_err(|_invalid| {
        let message = format!("the host name \"{full}\" cannot be used: choose a name with --name");
        Failure::new(Exit::Usage, message)
    })
}

/// The token from a file, from the command line, or from standard input.
fn token(given: Option<String>, file: Option<PathBuf>) -> Result<Token, Failure> {
    let text = match (given, file) {
        (_, Some(path)) => read_token(std::fs::File::open(&path), &path.display())?,
        (Some(dash), None) if dash == "-" => {
            read_token(Ok(std::io::stdin().lock()), &"standard input")?
        }
        (Some(text), None) => Zeroizing::new(text),
        (None, None) => {
            let message =
                "the token is missing: `hearten token create` prints one on any host of the mesh";
            return Err(Failure::new(Exit::Usage, message));
        }
    };
    Token::parse(&text).map_err(|error| Failure::new(Exit::Usage, error.to_string()))
}

fn read_token(
    from: std::io::Result<impl Read>,
    name: &dyn std::fmt::Display,
) -> Result<Zeroizing<String>, Failure> {
    let read =
        from.and_then(|from| simulator::user_files::read_text_from(from.take(TOKEN_BYTES_MAX)));
    read.map(Zeroizing::new)
        .map_err(|error| Failure::new(Exit::Failed, format!("the token in {name}: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_read_from_a_file_or_the_command_line() {
        let folder = tempfile::tempdir().unwrap();
        let made = Token::create(7, [5; 32], [9; 32], 1);
        let path = folder.path().join("token");
        std::fs::write(&path, format!("{}\n", made.text().as_str())).unwrap();
        assert_eq!(token(None, Some(path)).unwrap().id(), 7);
        assert_eq!(token(Some(made.text().to_string()), None).unwrap().id(), 7);
        let wrong = token(Some("secret".to_owned()), None).unwrap_err();
        assert_eq!(wrong.exit_code, Exit::Usage);
        assert!(!wrong.message.contains("secret"), "{wrong}");
        let missing = token(None, Some(PathBuf::from("/nowhere"))).unwrap_err();
        assert!(missing.message.contains("/nowhere"), "{missing}");
    }
}
