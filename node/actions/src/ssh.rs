//! Builds the `ssh` command that runs an operator's command on the affected host.
//!
//! `ssh` never prompts: without a valid key, it fails. The `known_hosts` file of the worker decides
//! whether the host's key is trusted. The operator's command is one argument and stays exactly as
//! it was signed. No value of a host or an incident is inserted into it.
//!
//! All users of a host can see arguments. So a command with secrets is sent to the standard input of
//! `sh` instead, in a script that provides them.

use node_system::process::{CommandResult, ExitReason};
use protocol::document::{
    Ssh,
    command::{Command, quoted},
    privileges::StepSecrets,
};
use std::time::Duration;

/// Time limit for the connection setup.
const CONNECT_WITHIN: Duration = Duration::from_secs(10);

const PROGRAM: &str = "/usr/bin/ssh";

/// `ssh` runs this on the worker after the login, and before it sends the command.
const AFTER_LOGIN: &str = "LocalCommand=echo hearten: logged in";
const LOGGED_IN: &str = "hearten: logged in\n";

/// The exit code of `ssh` for its own errors.
const SSH_ERROR: i32 = 255;

/// Returns the `ssh` command for the host at this address, and its standard input.
pub fn command(
    ssh: &Ssh,
    address: &str,
    timeout: Duration,
    secrets: &StepSecrets<String>,
) -> (Command, String) {
    let (remote, input) = if secrets.is_empty() {
        (ssh.command.clone(), String::new())
    } else {
        ("sh".to_owned(), with_secrets(&ssh.command, secrets))
    };
    let connect = CONNECT_WITHIN.min(timeout).as_secs().max(1);
    let mut argv: Vec<String> = [PROGRAM, "-T", "-o", "BatchMode=yes", "-o"]
        .map(str::to_owned)
        .into_iter()
        .chain([format!("ConnectTimeout={connect}")])
        .collect();
    // These options detect a dead connection before the time limit.
    let alive = ["ServerAliveInterval=5", "ServerAliveCountMax=2"];
    // A shared connection would skip the local command.
    for option in
        alive.into_iter().chain(["PermitLocalCommand=yes", AFTER_LOGIN, "ControlPath=none"])
    {
        argv.extend(["-o".to_owned(), option.to_owned()]);
    }
    argv.extend(["-p".to_owned(), ssh.port.to_string(), "-l".to_owned(), ssh.user.clone()]);
    if let Some(key) = &ssh.key {
        argv.extend([
            "-i".to_owned(),
            key.clone(),
            "-o".to_owned(),
            "IdentitiesOnly=yes".to_owned(),
        ]);
    }
    // After "--", `ssh` does not treat the address or the command as an option.
    argv.extend(["--".to_owned(), address.to_owned(), remote]);
    (Command::Argv(argv), input)
}

/// Whether this is an `ssh` step whose connection ended while the command may still run on the host.
/// Removes the sign of the login from the output.
pub(super) fn has_lost_its_command(command: &Command, ran: &mut CommandResult) -> bool {
    let is_ssh = matches!(command, Command::Argv(argv) if argv.iter().any(|it| it == AFTER_LOGIN));
    let Some(login) = ran.output.find(LOGGED_IN).filter(|_| is_ssh) else { return false };
    ran.output.replace_range(login..login + LOGGED_IN.len(), "");
    !matches!(ran.end, ExitReason::Exited(code) if code != SSH_ERROR)
}

fn with_secrets(command: &str, secrets: &StepSecrets<String>) -> String {
    let mut script = String::new();
    if !secrets.files.is_empty() {
        script.push_str(
            "files=$(mktemp -d /dev/shm/hearten.XXXXXXXX 2>/dev/null || mktemp -d) || exit\n\
             trap 'rm -rf \"$files\"' EXIT\ntrap 'exit 1' HUP INT PIPE TERM\n",
        );
    }
    for (name, secret) in &secrets.files {
        script.push_str(&format!(
            "export {name}=\"$files/{name}\"\n(umask 277; printf %s {} >\"${name}\") || exit\n",
            quoted(secret)
        ));
    }
    for (name, secret) in &secrets.variables {
        script.push_str(&format!("export {name}={}\n", quoted(secret)));
    }
    // With the braces, the shell runs nothing unless the whole script arrives.
    format!("{{\n{script}\"${{SHELL:-sh}}\" -c {} </dev/null\n}}\n", quoted(command))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_command_is_passed_as_a_single_argument() {
        let ssh = Ssh {
            user: "root".to_owned(),
            command: "systemctl start hearten; echo $HOME".to_owned(),
            port: 2222,
            key: Some("/etc/hearten/id".to_owned()),
        };
        let (Command::Argv(argv), _) =
            command(&ssh, "10.0.0.5", Duration::from_secs(3), &StepSecrets::NONE)
        else {
            panic!("an array")
        };
        assert_eq!(argv[0], "/usr/bin/ssh");
        assert_eq!(
            argv[argv.len() - 3..],
            ["--", "10.0.0.5", "systemctl start hearten; echo $HOME"]
        );
        for pair in [
            ["-o", "BatchMode=yes"],
            ["-o", "ConnectTimeout=3"],
            ["-p", "2222"],
            ["-l", "root"],
            ["-i", "/etc/hearten/id"],
        ] {
            assert!(argv.windows(2).any(|two| two == pair), "{pair:?}: {argv:?}");
        }
        assert!(!argv.iter().any(|word| word.contains("StrictHostKeyChecking")), "{argv:?}");
    }

    /// Runs an OpenSSH server on its own port, in a mount namespace where the test provides root's
    /// home folder and keys.
    #[tokio::test]
    #[ignore = "needs root"]
    async fn ssh_command_gets_its_secrets_and_fails_without_a_key() {
        use node_system::{
            environment::Environment,
            process::{self, RunOptions},
        };
        let needed = ["/usr/sbin/sshd", "/usr/bin/ssh", "/usr/bin/ssh-keygen", "/usr/bin/unshare"];
        let missing = needed.iter().find(|path| !std::path::Path::new(path).exists());
        assert_eq!(missing, None, "install openssh-server");
        assert!(rustix::process::geteuid().is_root(), "only root can create a mount namespace");
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name).display().to_string();
        let reserved = test_support::ClosedPort::reserve().unwrap();
        let port = reserved.address().port();
        let ssh = Ssh {
            user: "root".to_owned(),
            command: r#"printf %s "$WORD"; cat $FILE; stat -c '<%a %n>' $FILE
                echo "$((6 * 7)) of $(id -un)"; exit 7"#
                .to_owned(),
            port,
            key: Some(at("key")),
        };
        let secret = "it's $(secret)\n\\";
        let named = |name: &str| [(name.to_owned(), secret.to_owned())].into();
        let secrets = StepSecrets { variables: named("WORD"), files: named("FILE") };
        let (Command::Argv(argv), input) =
            command(&ssh, "127.0.0.1", Duration::from_secs(10), &secrets)
        else {
            panic!("an array")
        };
        assert!(!argv.concat().contains("secret"), "{argv:?}");
        let script = format!(
            "set -e; cd {folder}; mkdir -p home /run/sshd
            ssh-keygen -q -t ed25519 -N '' -f host; ssh-keygen -q -t ed25519 -N '' -f key
            mount --bind home /root; mkdir -p /root/.ssh; cp key.pub /root/.ssh/authorized_keys
            printf '[127.0.0.1]:{port} %s\\n' \"$(cat host.pub)\" > /root/.ssh/known_hosts
            chmod -R go-rwx /root
            /usr/sbin/sshd -f /dev/null -h $PWD/host -p {port} -o ListenAddress=127.0.0.1 -o StrictModes=no -o PidFile=$PWD/pid
            set +e; while ! [ -s pid ]; do sleep 0.05; done
            \"$@\"; echo \"with the key: $?\"
            rm /root/.ssh/authorized_keys; \"$@\"; echo \"without: $?\"
            kill $(cat pid)",
            folder = folder.path().display(),
        );
        let wrapped: Vec<String> = ["/usr/bin/unshare", "--mount", "/bin/sh", "-c", &script, "sh"]
            .map(str::to_owned)
            .into_iter()
            .chain(argv)
            .collect();
        let ran = process::run(
            &Command::Argv(wrapped),
            &Environment::default(),
            RunOptions { input: input.into(), ..RunOptions::new(Duration::from_secs(30)) },
            &tokio_util::sync::CancellationToken::new(),
        )
        .await;
        assert_eq!(ran.end, ExitReason::Exited(0), "{}", ran.output);
        assert!(ran.output.contains("42 of root\nwith the key: 7"), "{}", ran.output);
        let (_, rest) =
            ran.output.split_once(&format!("{secret}{secret}<400 ")).expect(&ran.output);
        let (file, _) = rest.split_once('>').unwrap();
        assert!(!std::path::Path::new(file).exists(), "{file} is left");
        assert!(ran.output.contains("without: 255"), "it asks nobody: {}", ran.output);
        assert_eq!(ran.output.matches(LOGGED_IN).count(), 1, "one login: {}", ran.output);
    }
}
