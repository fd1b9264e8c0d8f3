//! Lists this host's services, for `hearten discover`. Taking the inventory changes nothing.

pub use crate::services::listeners::Listeners;

use crate::{
    HostResult,
    facts::{Facts, processes, sockets},
    managers::engines,
    sites,
};
use node_disk::{blocking::run_blocking, file_names::matching};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::SocketAddr,
    path::Path,
    time::Duration,
};

const ENGINE_WITHIN: Duration = Duration::from_secs(5);

/// Where servers name their certificates.
const CONFIGURATIONS: [&str; 10] = [
    "/etc/nginx/nginx.conf",
    "/etc/nginx/conf.d/*.conf",
    "/etc/nginx/sites-enabled/*",
    "/etc/apache2/sites-enabled/*",
    "/etc/httpd/conf/httpd.conf",
    "/etc/httpd/conf.d/*.conf",
    "/etc/haproxy/haproxy.cfg",
    "/etc/haproxy/conf.d/*.cfg",
    "/etc/postfix/main.cf",
    "/etc/dovecot/conf.d/*.conf",
];

const CERTIFICATE_KEYS: [&str; 5] =
    ["ssl_certificate", "SSLCertificateFile", "crt", "smtpd_tls_cert_file", "ssl_cert"];

/// Sent over the network. A compromised host can put anything into it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory {
    /// The services of systemd that run or have failed, by their names. `None` without systemd.
    pub services: Option<BTreeMap<String, Listeners>>,
    /// The active timers that an admin has written.
    pub timers: BTreeSet<String>,
    pub containers: BTreeSet<String>,
    pub certificates: BTreeSet<String>,
    pub drives: BTreeSet<String>,
    /// The requested programs that are installed.
    pub programs: BTreeSet<String>,
    /// The errors that left the inventory incomplete.
    pub problems: Vec<String>,
}

pub async fn take(facts: &Facts, programs: BTreeSet<String>) -> Inventory {
    let mut inventory = Inventory::default();
    if facts.places().systemd.exists() {
        match facts.units().await.as_ref() {
            Ok(units) => {
                let present =
                    units.iter().filter(|unit| unit.active != "inactive" && unit.sub != "exited");
                let names = present.map(|unit| unit.name.clone());
                let services = names.clone().filter(|name| name.ends_with(".service"));
                inventory.services =
                    Some(services.map(|name| (name, Listeners::default())).collect());
                inventory.timers = names.filter(|name| is_own_timer(name)).collect();
            }
            Err(why) => inventory.problems.push(format!("units: {why}")),
        }
    }
    let running = async {
        if engines::must_rest(facts, None).await {
            Ok(Vec::new())
        } else {
            engines::running(None).await
        }
    };
    match tokio::time::timeout(ENGINE_WITHIN, running).await {
        Ok(Ok(names)) => inventory.containers.extend(names),
        Ok(Err(engines::ContainerError::NoEngine)) => {}
        Ok(Err(error)) => inventory.problems.push(format!("containers: {error}")),
        Err(_elapsed) => {
            inventory.problems.push("containers: the engine does not answer".to_owned())
        }
    }
    match sites::all(facts).await.as_ref() {
        Ok(found) => inventory.problems.extend(found.problems.iter().cloned()),
        Err(why) => inventory.problems.push(format!("sites: {why}")),
    }
    let proc = facts.places().proc.clone();
    let completed = run_blocking(move || {
        if let Some(Err(why)) =
            inventory.services.as_mut().map(|services| add_listeners(&proc, services))
        {
            inventory.problems.push(format!("sockets: {why}"));
        }
        let programs = programs.into_iter().filter(|name| is_installed(name)).collect();
        Inventory { certificates: certificates(), drives: drives(), programs, ..inventory }
    });
    completed.await.unwrap_or_else(|error| Inventory {
        problems: vec![error.to_string()],
        ..Inventory::default()
    })
}

/// Whether an admin has written this timer. snapd uses the same folder, and stops its timers for each refresh.
pub fn is_own_timer(name: &str) -> bool {
    let file = Path::new("/etc/systemd/system").join(name);
    name.ends_with(".timer")
        && !name.starts_with("snap.")
        && file.symlink_metadata().is_ok_and(|file| file.is_file())
}

/// Where to search for a program that is given by name.
pub const FOLDERS: [&str; 6] =
    ["/usr/sbin", "/usr/bin", "/sbin", "/bin", "/usr/local/sbin", "/usr/local/bin"];

pub fn is_installed(program: &str) -> bool {
    !program.contains('/') && FOLDERS.iter().any(|folder| Path::new(folder).join(program).is_file())
}

/// Whether a value is one word for TOML and for a shell, and neither an option nor a way out of a folder.
/// `signs` are allowed besides letters and digits.
pub fn is_plain(value: &str, signs: &str) -> bool {
    value.len() <= 200
        && !value.starts_with('-')
        && !value.contains("..")
        && value.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
}

fn add_listeners(proc: &Path, services: &mut BTreeMap<String, Listeners>) -> HostResult<()> {
    let listening = sockets::listeners(proc).into_iter().map(|(socket, _)| socket);
    let tcp: BTreeMap<u64, SocketAddr> =
        listening.map(|socket| (socket.inode, socket.local)).collect();
    let unix = sockets::listening_paths(proc);
    for process in processes::list(proc)? {
        let unit = processes::unit_of(proc, process.pid);
        let Some(service) = unit.and_then(|unit| services.get_mut(&unit)) else { continue };
        for inode in sockets::held_by(proc, process.pid) {
            service.tcp.extend(tcp.get(&inode));
            service.unix.extend(unix.get(&inode).cloned());
        }
    }
    Ok(())
}

pub fn certificates() -> BTreeSet<String> {
    let files = CONFIGURATIONS.into_iter().flat_map(matching).filter(|path| path.is_file());
    let texts = files.filter_map(|path| fs::read(path).ok());
    let named = texts.flat_map(|bytes| certificates_in(&String::from_utf8_lossy(&bytes)));
    let renewed =
        matching("/etc/letsencrypt/live/*/fullchain.pem").map(|path| path.display().to_string());
    named.chain(renewed).filter(|path| Path::new(path).is_file()).collect()
}

fn certificates_in(configuration: &str) -> Vec<String> {
    let lines = configuration.lines().filter_map(|line| line.split('#').next());
    let words =
        lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || "=;<\"'".contains(c)));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let named = words
        .windows(2)
        .filter(|pair| CERTIFICATE_KEYS.contains(&pair[0]) && pair[1].starts_with('/'));
    // Debian creates this placeholder, and no client trusts it.
    named.map(|pair| pair[1].to_owned()).filter(|path| !path.contains("snakeoil")).collect()
}

pub fn drives() -> BTreeSet<String> {
    let drives = ["/sys/block/sd*", "/sys/block/nvme*n1"].into_iter().flat_map(matching);
    let fixed = drives
        .filter(|drive| fs::read(drive.join("removable")).is_ok_and(|flag| flag.starts_with(b"0")));
    fixed.filter_map(|drive| Some(format!("/dev/{}", drive.file_name()?.to_str()?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_found_in_the_configuration_of_each_server() {
        let text = "ssl_certificate /a.pem; ssl_certificate_key /key;\n# ssl_certificate /old;\n\
            SSLCertificateFile \"/b.pem\"\nbind :443 ssl crt /c.pem alpn h2\nsmtpd_tls_cert_file=/d.pem\n\
            ssl_cert = </e.pem\nssl_certificate /etc/ssl/certs/ssl-cert-snakeoil.pem;";
        assert_eq!(certificates_in(text), ["/a.pem", "/b.pem", "/c.pem", "/d.pem", "/e.pem"]);
    }
}
