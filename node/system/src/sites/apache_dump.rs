//! Lets Apache list its virtual hosts. Only it knows its variables, modules and conditions.
//!
//! That loads its modules. So it runs as `nobody`, without a network, and can write no file.

use super::files::{Files, NO_SINGLE_NAME, Port, WrittenSite, host_name};
use crate::{
    access::Writer,
    environment::Environment,
    managers::systemd::UnitState,
    process::{self, ExitReason, RunOptions},
};
use parking_lot::Mutex;
use protocol::document::command::Command;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

const ANSWER_WITHIN: Duration = Duration::from_secs(4);
const ANSWER_BYTES_MAX: usize = 4 << 20;
const ATTEMPTS_MAX: u8 = 3;
const SANDBOX: &str = "User=nobody NoNewPrivileges=yes ProtectSystem=strict ProtectHome=read-only ReadOnlyPaths=/run \
    PrivateTmp=yes PrivateDevices=yes PrivateNetwork=yes RuntimeMaxSec=10 SuccessExitStatus=1";

/// The latest answer of each unit. It is asked again after a reload, or if its files have other sites.
#[derive(Default)]
pub(super) struct Dumps(Mutex<BTreeMap<String, Dump>>);

#[derive(Default)]
struct Dump {
    loaded: Duration,
    written: Vec<WrittenSite>,
    text: Option<String>,
    attempts_left: u8,
}

impl Dumps {
    /// Corrects the sites that were read from its files. This call blocks.
    pub(super) fn correct(
        &self,
        unit: &UnitState,
        command_line: &str,
        files: &mut Files,
        sites: &mut Vec<WrittenSite>,
    ) {
        let mut all = self.0.lock();
        let dump = all.entry(unit.name.clone()).or_default();
        // With an invalid edit, it still serves the earlier ones.
        dump.text.take_if(|_| dump.loaded != unit.state_change && !unit.has_failed_reload());
        if (dump.loaded, &dump.written) != (unit.state_change, sites) {
            (dump.loaded, dump.written, dump.attempts_left) =
                (unit.state_change, sites.clone(), ATTEMPTS_MAX);
        }
        if dump.attempts_left > 0 && rustix::process::geteuid().is_root() {
            let options = RunOptions {
                apart: true,
                output_max_bytes: ANSWER_BYTES_MAX,
                ..RunOptions::new(ANSWER_WITHIN)
            };
            let (command, cancel) = (command(unit, command_line, files), CancellationToken::new());
            let ran = Handle::current().block_on(process::run(
                &command,
                &Environment::default(),
                options,
                &cancel,
            ));
            tracing::debug!(end = %ran.end, errors = ran.errors, "Apache was asked for its virtual hosts");
            dump.attempts_left =
                if ran.end == ExitReason::TimedOut { dump.attempts_left - 1 } else { 0 };
            if ran.end.is_success() && ran.output.contains("VirtualHost configuration") {
                dump.text = Some(ran.output);
            }
        }
        match &dump.text {
            Some(text) => {
                let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
                remove_unlisted(text, &machine, sites);
                add_missing(text, &machine, files, sites);
            }
            None => {
                files.complain("some may be missing, because Apache could not list them".to_owned())
            }
        }
    }
}

fn command(unit: &UnitState, command_line: &str, files: &Files) -> Command {
    // Any other program may not know the options.
    let own = unit.exec_start.first().map(|it| it.program.as_str());
    let own = own.filter(|it| {
        ["/apachectl", "/apache2ctl", "/apache2", "/httpd"].iter().any(|end| it.ends_with(end))
    });
    let (mut given, mut options) = (command_line.split('\0'), Vec::new());
    while let Some(word) =
        given.find(|it| ["-f", "-d", "-D"].iter().any(|option| it.starts_with(option)))
    {
        options.push(
            word.to_owned() + if word.len() == 2 { given.next().unwrap_or_default() } else { "" },
        );
    }
    // It looks at its keys and folders. A user who can write one of its files must not read those.
    let is_read = |it: &String| it.starts_with("-D") || files.paths.contains(&it[2..].into());
    let others =
        unit.environment_files().chain(own).filter_map(|it| std::fs::canonicalize(it).ok());
    let is_trusted = unit.user.is_empty()
        && options.iter().all(is_read)
        && files.paths.iter().cloned().chain(others).all(|path| Writer::is_trusted(&path));
    let rights = is_trusted.then_some("AmbientCapabilities=CAP_DAC_READ_SEARCH");
    let mut words = Vec::from(["systemd-run", "--quiet", "--pipe", "--collect"].map(str::to_owned));
    words.push(format!("--unit=hearten-sites-{:08x}", rand::random::<u32>()));
    words.extend(SANDBOX.split(' ').chain(rights).map(|it| format!("--property={it}")));
    words.extend(
        unit.environment_files()
            .filter(|_| is_trusted)
            .map(|it| format!("--property=EnvironmentFile=-{it}")),
    );
    words.extend(unit.environment.iter().map(|it| format!("--setenv={it}")));
    words.extend([own.unwrap_or("apachectl"), "-t", "-DDUMP_VHOSTS"].map(str::to_owned));
    Command::Argv([words, options].concat())
}

/// Such a virtual host is in a section that is switched off. The last site is the main server.
pub(super) fn remove_unlisted(dump: &str, machine: &str, sites: &mut Vec<WrittenSite>) {
    let Some(main) = sites.pop() else { return };
    let listed = BTreeSet::from_iter(dump.split_whitespace().filter_map(host_name));
    // The only host of an address is listed without its aliases.
    let mut single = dump
        .lines()
        .filter(|it| !it.starts_with(' '))
        .filter_map(|it| it.split_whitespace().nth(1));
    let is_default = |name: &str| {
        host_name(name) == main.name || name.split('.').next() == machine.split('.').next()
    };
    let has_unnamed = sites.iter().any(|it| it.name.is_none());
    let may_hide_alias =
        single.any(|name| host_name(name).is_some() && is_default(name)) && !has_unnamed;
    sites.retain(|site| {
        may_hide_alias || site.name.as_ref().is_none_or(|name| listed.contains(name))
    });
    sites.push(main);
}

/// A virtual host without a name is listed with that of the `machine`.
pub(super) fn add_missing(
    dump: &str,
    machine: &str,
    files: &mut Files,
    sites: &mut Vec<WrittenSite>,
) {
    let ports =
        || sites.iter().flat_map(|site| site.ports.iter().map(|port| (site.name.clone(), *port)));
    let secured = BTreeSet::from_iter(
        ports().filter(|(_, it)| it.has_tls).map(|(_, it)| it.number).chain([443]),
    );
    let mut known = BTreeSet::from_iter(ports().map(|(name, port)| (name, port.number)));
    let (main, mut address) = (sites.last().cloned().unwrap_or_default(), "");
    // These may start a service.
    let backends = Vec::from_iter(
        sites.iter().filter(|it| it.name.is_none()).flat_map(|it| it.backends.clone()),
    );
    files.problems.retain(|problem| !problem.contains("${"));
    for line in dump.lines() {
        let words = Vec::from_iter(line.split_whitespace());
        if !line.starts_with(' ') {
            address = words.first().copied().unwrap_or_default();
        }
        let written = match words[..] {
            ["port", _, "namevhost", name, ..] => name,
            [_, name, place, ..] if place.starts_with('(') => name,
            _ => continue,
        };
        let (name, port) = (host_name(written), Port::parse(address, false).unwrap_or(Port::HTTP));
        let is_default =
            name == main.name || written.split('.').next() == machine.split('.').next();
        if name.is_none() && written.contains('*') {
            files.skip(written, NO_SINGLE_NAME);
        } else if !(is_default && known.contains(&(None, port.number)))
            && known.insert((name.clone(), port.number))
        {
            let ports = vec![Port { has_tls: secured.contains(&port.number), ..port }];
            sites.push(WrittenSite { name, ports, backends: backends.clone(), error_log: None });
        }
    }
}
