//! The local configuration file `hearten.toml`: what a host needs to start, and what it forbids.
//!
//! All other settings are signed documents. An unknown key is an error, because a misspelled
//! restriction must not be ignored silently.

use crate::{SetupError, backup_schedule::BackupSchedule, data_dir};
use node_disk::durable_file;
use node_events::json_mapping::Mapping;
use protocol::{
    agent::LocalPolicy,
    text,
    types::id::{LABELS_MAX, Labels, Name, parse_label},
};
use protocol_compat::files::{FileKind, upgrade};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    fmt,
    net::{Ipv4Addr, SocketAddr},
    num::NonZeroU32,
    path::{Path, PathBuf},
    str::FromStr,
};

/// The default UDP port of the agent.
pub const PORT: u16 = 4327;

/// The default TCP port of the HTTP interface.
pub const HTTP_PORT: u16 = 4328;

pub const LISTEN: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::UNSPECIFIED), PORT);

/// The address of the HTTP interface, unless it is off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Http {
    At(SocketAddr),
    Off,
}

impl Default for Http {
    fn default() -> Self {
        Self::At(SocketAddr::from((Ipv4Addr::LOCALHOST, HTTP_PORT)))
    }
}

impl fmt::Display for Http {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::At(address) => address.fmt(f),
            Self::Off => f.write_str("off"),
        }
    }
}

impl FromStr for Http {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(address) => Ok(Self::At(address)),
            Err(_not_an_address) if text == "off" => Ok(Self::Off),
            Err(_not_an_address) => Err(format!("\"{text}\" is neither IP:PORT nor \"off\"")),
        }
    }
}

impl TryFrom<String> for Http {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Http> for String {
    fn from(http: Http) -> Self {
        http.to_string()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    pub name: Name,
    /// The UDP address to listen on. Default: `0.0.0.0:4327`. Port 0 chooses a free port.
    #[serde(default = "listen")]
    pub listen: SocketAddr,
    /// The address at which other hosts reach this one. Port 0, or no port, stands for the port that
    /// it really listens on.
    #[serde(deserialize_with = "advertised")]
    pub advertise: SocketAddr,
    /// The address of the HTTP interface, or `off`. Default: `127.0.0.1:4328`.
    #[serde(default)]
    pub http: Http,
    /// The file with the tokens of the clients that may send something to the HTTP address: a name
    /// and a token on each line. Required if other hosts can reach this address.
    #[serde(default)]
    pub intake_tokens: Option<PathBuf>,
    /// The local users that may use a loopback address if there is no token file, by name or number.
    /// Root and the agent's user always may.
    #[serde(default)]
    pub http_users: Vec<String>,
    /// The TLS certificate chain of the HTTP address, in PEM format. If it is set, the address
    /// accepts only TLS. The certificate and the key are read again when one of the files changes.
    #[serde(default)]
    pub http_certificate: Option<PathBuf>,
    /// The private key of that certificate, in PEM format.
    #[serde(default)]
    pub http_key: Option<PathBuf>,
    /// The rate limit of one HTTP client. Default: 1,000.
    #[serde(default)]
    pub http_requests_per_second: Option<std::num::NonZeroUsize>,
    #[serde(default)]
    pub labels: Labels,
    /// Runs only checks on this host, and no repairs. Default: `false`.
    #[serde(default)]
    pub observe_only: bool,
    /// Runbooks that never run on this host.
    #[serde(default)]
    pub denied_runbooks: BTreeSet<Name>,
    /// The absolute path of the file with this host's secrets. Default: `secrets.toml` in the data
    /// directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets: Option<PathBuf>,
    /// The disk space for evidence, in MiB. Default: 512.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence_budget_mib: Option<NonZeroU32>,
    /// How JSON from other systems is converted to alerts: `[[intake]]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub intake: Vec<Mapping>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSchedule>,
}

fn advertised<'de, D: serde::Deserializer<'de>>(from: D) -> Result<SocketAddr, D::Error> {
    crate::address::parse_advertised(&String::deserialize(from)?).map_err(serde::de::Error::custom)
}

const fn listen() -> SocketAddr {
    LISTEN
}

impl Config {
    /// Reads the configuration in a data directory.
    ///
    /// # Errors
    /// [`SetupError::NotAPeer`] if there is none, [`SetupError::Config`] with the line of a
    /// mistake.
    pub fn load(data: &Path) -> Result<Self, SetupError> {
        let path = data_dir::config_path(data);
        match durable_file::read_if_present(&path).map_err(SetupError::file(&path))? {
            Some(bytes) => match text::decode(&bytes) {
                Ok(text) => Self::parse(&text, &path),
                Err(error) => {
                    Err(SetupError::Config { path, line: error.line, reason: error.to_string() })
                }
            },
            None => Err(SetupError::NotAPeer { path: data.to_owned() }),
        }
    }

    /// Parses a configuration. `path` is only used in error messages.
    ///
    /// # Errors
    /// [`SetupError::Config`] with the line of the mistake.
    pub fn parse(text: &str, path: &Path) -> Result<Self, SetupError> {
        let refusal = |line: usize, reason: String| SetupError::Config {
            path: path.to_owned(),
            line,
            reason,
        };
        let (text, words) = upgrade(FileKind::Settings, text);
        let text = text.as_str();
        if let Some(advice) = words.advice() {
            static WARNED: std::sync::Once = std::sync::Once::new();
            WARNED.call_once(|| tracing::warn!("{}: {advice}", path.display()));
        }
        let config: Self = toml::from_str(text).map_err(|error| {
            let line = text::line_at(text, error.span().map_or(0, |span| span.start));
            let reason = error.message().lines().collect::<Vec<_>>().join(" ");
            refusal(line, text::explained(&reason, text, line))
        })?;
        for (key, value) in &config.labels {
            if let Err(error) = parse_label(&format!("{key}={value}")) {
                return Err(refusal(line_with(text, key), error.to_string()));
            }
        }
        if config.labels.len() > LABELS_MAX {
            let reason = format!("a host can have at most {LABELS_MAX} labels");
            return Err(refusal(line_with(text, "labels"), reason));
        }
        for (key, path) in config.files() {
            if let Some(path) = path.filter(|path| !path.is_absolute()) {
                let reason = format!("{key} = \"{}\" is not an absolute path", path.display());
                return Err(refusal(line_with(text, key), reason));
            }
        }
        if config.http_certificate.is_some() != config.http_key.is_some() {
            let reason = "TLS on the HTTP address needs http_certificate and http_key".to_owned();
            return Err(refusal(line_with(text, "http_"), reason));
        }
        for (place, mapping) in config.intake.iter().enumerate() {
            if let Err(reason) = mapping.validate() {
                return Err(refusal(line_with(text, mapping.name.as_str()), reason.to_string()));
            }
            let same = |other: &Mapping| other.name == mapping.name;
            if config.intake.iter().take(place).any(same) {
                let reason = format!("there are two [[intake]] \"{}\"", mapping.name);
                return Err(refusal(line_with(text, mapping.name.as_str()), reason));
            }
        }
        Ok(config)
    }

    /// The files that the configuration refers to, by key.
    pub fn files(&self) -> [(&'static str, Option<&PathBuf>); 6] {
        [
            ("secrets", self.secrets.as_ref()),
            ("intake_tokens", self.intake_tokens.as_ref()),
            ("http_certificate", self.http_certificate.as_ref()),
            ("http_key", self.http_key.as_ref()),
            ("directory", self.backup.as_ref().map(|backup| &backup.directory)),
            ("passphrase_file", self.backup.as_ref().map(|backup| &backup.passphrase_file)),
        ]
    }

    /// The data directory, and the files with secrets that may be outside it.
    pub fn private_paths(&self, data: &Path) -> Vec<PathBuf> {
        let files = [&self.secrets, &self.intake_tokens, &self.http_key];
        files
            .into_iter()
            .flatten()
            .chain(self.backup.as_ref().map(|schedule| &schedule.passphrase_file))
            .cloned()
            .chain([data.to_owned(), crate::operator_key::path(None, data)])
            .collect()
    }

    pub fn secrets_path(&self, data: &Path) -> PathBuf {
        self.secrets.clone().unwrap_or_else(|| data_dir::secrets_path(data))
    }

    /// Formats the configuration as a TOML file with comments for operators.
    pub fn render(&self) -> String {
        let quoted = |text: &dyn fmt::Display| toml::Value::String(text.to_string()).to_string();
        let list = |items: Vec<String>| format!("[{}]", items.join(", "));
        let labels: Vec<String> =
            self.labels.iter().map(|(key, value)| format!("{key} = {}", quoted(value))).collect();
        let labels = if labels.is_empty() {
            "{}".to_owned()
        } else {
            format!("{{ {} }}", labels.join(", "))
        };
        let denied = list(self.denied_runbooks.iter().map(|name| quoted(name)).collect());
        let users = list(self.http_users.iter().map(|name| quoted(name)).collect());
        let secrets = self.secrets.as_ref().map_or_else(String::new, |path| {
            format!(
                "\n# Passwords that documents name as secret:NAME; mode 0600.\nsecrets = {}\n",
                quoted(&path.display())
            )
        });
        let tokens = self.intake_tokens.as_ref().map_or_else(String::new, |path| {
            format!(
                "\n# Who may send alerts: a name and a token on each line; mode 0600.\n\
                 intake_tokens = {}\n",
                quoted(&path.display())
            )
        });
        let tls = [("certificate", &self.http_certificate), ("key", &self.http_key)];
        let tls: String = tls
            .into_iter()
            .filter_map(|(what, path)| Some((what, path.as_ref()?)))
            .map(|(what, path)| format!("http_{what} = {}\n", quoted(&path.display())))
            .collect();
        let budget = self.evidence_budget_mib.map(|mib| format!("evidence_budget_mib = {mib}\n"));
        let budget = budget.unwrap_or_default();
        let rate = self.http_requests_per_second;
        let rate =
            rate.map_or_else(String::new, |rate| format!("http_requests_per_second = {rate}\n"));
        // Cannot fail: the table was read from TOML.
        let backup = self.backup.as_ref().and_then(|backup| toml::to_string(backup).ok());
        let backup = backup.map_or_else(String::new, |table| format!("\n[backup]\n{table}"));
        let intake: String = self.intake.iter().map(render_mapping).collect();
        format!(
            "# What this host needs in order to start. Everything else are documents: `hearten apply`.\n\
             # After a change: restart the agent, or send it SIGHUP for labels and the deny-policy.\n\
             name = {}\n\
             listen = {}\n\
             advertise = {}\n\
             http = {}\n\
             http_users = {users}\n\
             {tls}{rate}labels = {labels}\n\
             \n\
             # What this host forbids by itself, whatever the documents say.\n\
             observe_only = {}\n\
             denied_runbooks = {denied}\n\
             {budget}{secrets}{tokens}{backup}{intake}",
            quoted(&self.name),
            quoted(&self.listen),
            quoted(&self.advertise),
            quoted(&self.http),
            self.observe_only,
        )
    }

    pub fn store(&self, data: &Path) -> Result<(), SetupError> {
        let path = data_dir::config_path(data);
        durable_file::write_durably(&path, self.render().as_bytes(), 0o644)
            .map_err(SetupError::file(&path))
    }

    pub fn policy(&self) -> LocalPolicy {
        LocalPolicy {
            denied_runbooks: self.denied_runbooks.clone(),
            observe_only: self.observe_only,
        }
    }
}

fn render_mapping(mapping: &Mapping) -> String {
    // Cannot fail: the mapping was read from TOML.
    let text = toml::to_string(mapping).unwrap_or_default();
    let within = text.replace("\n[", "\n[intake.");
    format!("\n[[intake]]\n{within}")
}

fn line_with(text: &str, key: &str) -> usize {
    text.lines().position(|line| line.contains(key)).unwrap_or(0) + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINIMAL: &str = "name = \"web-1\"\nadvertise = \"10.0.0.5:4327\"\n";

    fn fault(text: &str) -> String {
        Config::parse(text, Path::new("hearten.toml")).unwrap_err().to_string()
    }

    #[test]
    fn rendered_config_parses_to_the_same_values() {
        let minimal = Config::parse(MINIMAL, Path::new("hearten.toml")).unwrap();
        assert_eq!(minimal.listen.to_string(), "0.0.0.0:4327");
        assert_eq!(minimal.http.to_string(), "127.0.0.1:4328");
        let mut full = minimal;
        full.http = Http::Off;
        full.labels.insert("role".to_owned(), "we\"b".to_owned());
        full.http_users.push("prometheus".to_owned());
        full.observe_only = true;
        full.evidence_budget_mib = NonZeroU32::new(64);
        full.http_certificate = Some("/etc/hearten/chain.pem".into());
        full.http_key = Some("/etc/hearten/key.pem".into());
        full.secrets = Some("/etc/hearten/\"s\".toml".into());
        full.denied_runbooks.insert(Name::parse("fence").unwrap());
        for name in ["zabbix", "other"] {
            let text = format!(
                "name = \"{name}\"\nlist = \"/a\"\nfires = {{ at = \"/x\", is = [\"1\"] }}\n\
                 labels = {{ alertname = \"/n\", \"a b\" = \"/c\" }}\nset = {{ s = \"[x]\" }}\n"
            );
            full.intake.push(toml::from_str(&text).unwrap());
        }
        let back = Config::parse(&full.render(), Path::new("hearten.toml")).unwrap();
        assert_eq!(back, full);
        assert!(back.policy().observe_only);
    }

    #[test]
    fn config_error_includes_the_line_number() {
        let unknown = fault(&format!("{MINIMAL}\nobserve_onyl = true\n"));
        assert!(unknown.starts_with("hearten.toml:4: unknown field `observe_onyl`"), "{unknown}");
        let name = fault("advertise = \"10.0.0.5:4327\"\nname = \"a b\"\n");
        assert!(name.starts_with("hearten.toml:2: ") && name.contains("valid name"), "{name}");
        let http = fault(&format!("{MINIMAL}http = \"on\"\n"));
        assert!(http.contains("hearten.toml:3") && http.contains("nor \"off\""), "{http}");
        let label = fault(&format!("{MINIMAL}labels = {{ \"1a\" = \"x\" }}\n"));
        assert!(label.starts_with("hearten.toml:3: "), "{label}");
        let many: String = (0..=LABELS_MAX).map(|number| format!("l{number} = \"\", ")).collect();
        let many = fault(&format!("{MINIMAL}labels = {{ {} }}\n", many.trim_end_matches(", ")));
        assert!(many.contains("hearten.toml:3") && many.contains("at most 64 labels"), "{many}");
        let secrets = fault(&format!("{MINIMAL}secrets = \"secrets.toml\"\n"));
        assert!(secrets.contains("hearten.toml:3") && secrets.contains("absolute"), "{secrets}");
        let lone = fault(&format!("{MINIMAL}http_key = \"/k\"\n"));
        assert!(lone.contains("hearten.toml:3") && lone.contains("http_certificate"), "{lone}");
        let key = "http_certificate = \"/c\"\nhttp_key = \"k\"\n";
        let key = fault(&format!("{MINIMAL}{key}"));
        assert!(key.contains("hearten.toml:4") && key.contains("absolute"), "{key}");
        let intake = "\n[[intake]]\nname = \"zabbix\"\nlabels = { alertname = \"name\" }\n";
        let intake = fault(&format!("{MINIMAL}{intake}"));
        assert!(intake.contains("zabbix") && intake.contains("JSON pointer"), "{intake}");
        assert!(fault("name = ").starts_with("hearten.toml:1: "));
        assert!(fault("name = \"web-1\"\n").contains("advertise"));
    }
}
