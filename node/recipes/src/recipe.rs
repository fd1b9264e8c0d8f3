//! Reads recipes, and turns them into documents.

use data_encoding::HEXLOWER;
use protocol::{
    document::{
        Document,
        bundle::{Bundle, Source},
        test::reference::read_tests,
        validate::read_bundle,
    },
    types::id::Name,
};
use serde::{Deserialize, Deserializer};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

/// Where a host has the recipes of its operators.
pub const FOLDER: &str = "/etc/hearten/recipes";

macro_rules! shipped {
    ($($name:literal)+) => { &[$(($name, include_str!(concat!("../shipped/", $name, ".toml")))),+] };
}

pub(crate) const SHIPPED: &[(&str, &str)] = shipped![
    "agent" "apache" "applications" "caddy" "certificate" "chrony" "containers" "cron" "disks" "drive" "failed-units"
    "haproxy" "lockout" "mariadb" "memcached" "memory" "nginx" "php-fpm" "postfix" "postgresql" "programs" "rabbitmq"
    "redis" "rolling" "sites" "sshd" "timer" "timesyncd" "updates" "work"
];

/// Leaves room for an instance within the names of documents and labels.
const NAME_BYTES_MAX: usize = 24;

#[derive(Debug, thiserror::Error)]
pub enum RecipeError {
    #[error("{}: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("{file}: {why}")]
    Invalid { file: String, why: String },
    /// Each line names its file.
    #[error("{0}")]
    Documents(String),
}

#[derive(Debug, Clone)]
pub struct Recipe {
    pub name: String,
    /// `None` for one of ours.
    pub file: Option<PathBuf>,
    pub text: String,
    pub(crate) rule: Rule,
    /// Where the documents begin in `text`.
    body_at: usize,
    /// Whether each host binds it to what it runs.
    pub(crate) is_mesh_wide: bool,
    pub(crate) is_requested: bool,
}

/// The table `[recipe]`. A rule without any condition fits every host.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    summary: String,
    #[serde(default, deserialize_with = "one_or_more")]
    pub(crate) unit: Vec<String>,
    #[serde(default, deserialize_with = "one_or_more")]
    pub(crate) timer: Vec<String>,
    #[serde(default, deserialize_with = "one_or_more")]
    pub(crate) certificate: Vec<String>,
    #[serde(default, deserialize_with = "one_or_more")]
    pub(crate) drive: Vec<String>,
    #[serde(default)]
    pub(crate) containers: bool,
    #[serde(default)]
    pub(crate) systemd: bool,
    /// Patterns for the Unix socket of the unit. They come before its ports.
    #[serde(default, deserialize_with = "one_or_more")]
    pub(crate) sockets: Vec<String>,
    /// The usual ports. If the unit has none of them, its lowest port is used.
    #[serde(default)]
    pub(crate) ports: Vec<u16>,
    pub(crate) program: Option<String>,
    /// Only `hearten discover --with` uses it.
    #[serde(default)]
    pub(crate) on_request: bool,
    /// Its documents need format 7.
    #[serde(default)]
    pub(crate) only_mesh_wide: bool,
    /// Copies of the shipped recipes of 0.5.0 have this key.
    #[serde(default, rename = "format")]
    _format: u32,
    /// As a standing recipe, it watches the ports without a connection.
    #[serde(default)]
    pub(crate) logs_connections: bool,
    /// As a standing recipe, its check has these keys instead of its `command`.
    #[serde(default)]
    pub(crate) without_program: toml::Table,
}

fn one_or_more<'de, D: Deserializer<'de>>(value: D) -> Result<Vec<String>, D::Error> {
    let value = toml::Value::deserialize(value)?;
    let list = if value.is_array() { value } else { vec![value].into() };
    list.try_into().map_err(serde::de::Error::custom)
}

/// The values of placeholders, such as `unit` for `{{unit}}`.
pub(crate) type Values = BTreeMap<&'static str, String>;

/// Our recipes, and those in a folder. A file replaces our recipe with its name.
pub fn load(folder: Option<&Path>) -> Result<Vec<Recipe>, RecipeError> {
    let mut all = BTreeMap::new();
    for (name, text) in SHIPPED {
        all.insert((*name).to_owned(), Recipe::built_in(name, text)?);
    }
    let path = folder.unwrap_or(Path::new(FOLDER));
    let unreadable =
        |path: &Path, source| RecipeError::Unreadable { path: path.to_owned(), source };
    let entries = match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && folder.is_none() => Ok(Vec::new()),
        entries => entries.and_then(Iterator::collect),
    };
    for entry in entries.map_err(|error| unreadable(path, error))? {
        let (file, name) = (entry.path(), entry.file_name());
        let name = name.to_string_lossy();
        let Some(name) = name.strip_suffix(".toml").filter(|name| !name.starts_with('.')) else {
            continue;
        };
        let text = fs::read(&file)
            .and_then(|bytes| protocol::text::decode(&bytes).map_err(io::Error::other));
        let text = text.map_err(|error| unreadable(&file, error))?.replace("\r\n", "\n");
        let recipe = Recipe::new(name, Some(file), text)?;
        recipe.validate()?;
        all.insert(name.to_owned(), recipe);
    }
    Ok(all.into_values().collect())
}

impl Rule {
    pub(crate) fn subjects(&self) -> usize {
        let lists = [&self.unit, &self.timer, &self.certificate, &self.drive];
        lists.into_iter().filter(|list| !list.is_empty()).count()
    }

    pub(crate) fn fits_all_hosts(&self) -> bool {
        self.subjects() == 0 && !self.containers && !self.systemd && self.program.is_none()
    }

    pub(crate) fn needs_address(&self) -> bool {
        !self.sockets.is_empty() || !self.ports.is_empty()
    }
}

impl Recipe {
    pub(crate) fn built_in(name: &str, text: &str) -> Result<Self, RecipeError> {
        let text = crate::template::expand(text).map_err(|error| RecipeError::Invalid {
            file: format!("recipe {name}"),
            why: error.to_string(),
        })?;
        Self::new(name, None, text)
    }

    pub(crate) fn new(
        name: &str,
        file: Option<PathBuf>,
        text: String,
    ) -> Result<Self, RecipeError> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Header {
            recipe: Rule,
        }
        let mut recipe = Self {
            name: name.to_owned(),
            file,
            text,
            rule: Rule::default(),
            body_at: 0,
            is_mesh_wide: false,
            is_requested: false,
        };
        // The comments above the first document belong to it.
        let mut length = 0;
        for line in recipe
            .text
            .split_inclusive('\n')
            .take_while(|line| !line.trim_start().starts_with("[["))
        {
            length += line.len();
            if !line.trim().is_empty() && !line.trim_start().starts_with('#') {
                recipe.body_at = length;
            }
        }
        let header = &recipe.text[..recipe.body_at];
        let header: Header = toml::from_str(header).map_err(|error| {
            let line = protocol::text::line_at(header, error.span().map_or(0, |span| span.start));
            let why = format!(
                "{}; a recipe begins with [recipe], see `hearten help recipe-files`",
                protocol::text::explained(error.message().trim_end(), header, line)
            );
            RecipeError::Invalid { file: format!("{}:{line}", recipe.origin()), why }
        })?;
        Ok(Self { rule: header.recipe, ..recipe })
    }

    pub fn summary(&self) -> &str {
        &self.rule.summary
    }

    /// The program that a host needs for this recipe.
    pub fn program(&self) -> Option<&str> {
        self.rule.program.as_deref()
    }

    /// Makes a recipe usable that is only used on request.
    pub const fn request(&mut self) {
        self.is_requested = true;
    }

    /// Makes one of our recipes a standing one. That needs a mesh with format 7.
    pub const fn make_mesh_wide(&mut self) {
        self.is_mesh_wide = self.file.is_none() && !self.rule.on_request;
    }

    /// Whether it acts without a runbook.
    pub fn is_guard(&self) -> bool {
        let tables = self.example().text.parse::<toml::Table>().unwrap_or_default();
        let checks = tables.get("check").and_then(toml::Value::as_array);
        checks.is_some_and(|all| all.iter().any(|it| it.get("guard").is_some()))
    }

    pub(crate) fn per_host(&self) -> Self {
        Self { is_mesh_wide: false, ..self.clone() }
    }

    /// Whether its documents get `each`. Those for all hosts need no binding.
    pub(crate) fn is_bound(&self) -> bool {
        self.is_mesh_wide && !self.rule.fits_all_hosts()
    }

    pub(crate) const fn is_used(&self) -> bool {
        (self.is_requested || !self.rule.on_request)
            && (self.is_mesh_wide || self.file.is_some() || !self.rule.only_mesh_wide)
    }

    /// Identifies its text.
    pub fn digest(&self) -> String {
        HEXLOWER.encode(&Sha256::digest(&self.text)[..16])
    }

    fn origin(&self) -> String {
        self.file
            .as_ref()
            .map_or_else(|| format!("recipe {}", self.name), |file| file.display().to_string())
    }

    pub(crate) fn fill(&self, values: &Values) -> String {
        let body = self.text[self.body_at..].to_owned();
        values
            .iter()
            .fold(body, |text, (name, value)| text.replace(&format!("{{{{{name}}}}}"), value))
    }

    /// Its documents with invented values, on the lines that they have in its file.
    pub fn example(&self) -> Source {
        let rule = &self.rule;
        let mut values = Values::from([("name", self.name.clone())]);
        let mut add = |pairs: &[(&'static str, &str)]| {
            values.extend(pairs.iter().map(|(name, value)| (*name, (*value).to_owned())))
        };
        if let Some(unit) = rule.unit.iter().chain(&rule.timer).next() {
            add(&[("unit", &unit.replace('*', "1")), ("instance", "1")]);
        } else if rule.subjects() > 0 {
            add(&[("path", "/example")]);
        }
        if rule.needs_address() {
            add(&[("address", "127.0.0.1:1")]);
        }
        if rule.sockets.is_empty() && rule.needs_address() {
            add(&[("ip", "127.0.0.1"), ("port", "1")]);
        }
        let header = "\n".repeat(self.text[..self.body_at].matches('\n').count());
        Source { file: self.origin(), text: header + &self.fill(&values) }
    }

    pub(crate) fn validate(&self) -> Result<(), RecipeError> {
        let invalid = |why: &str| RecipeError::Invalid { file: self.origin(), why: why.to_owned() };
        if Name::parse(&self.name).is_err() || self.name.len() > NAME_BYTES_MAX {
            return Err(invalid("name the file with at most 24 letters, digits and hyphens"));
        }
        if self.rule.subjects() > 1 || (self.rule.needs_address() && self.rule.unit.is_empty()) {
            return Err(invalid(
                "write only one of unit, timer, certificate and drive; ports and sockets need unit",
            ));
        }
        let example = self.example();
        let is_placeholder = |rest: &str| {
            rest.split_once("}}")
                .is_some_and(|(name, _)| name.chars().all(|c| c.is_ascii_lowercase()))
        };
        if let Some((at, _)) =
            example.text.match_indices("{{").find(|(at, _)| is_placeholder(&example.text[at + 2..]))
        {
            let file = format!("{}:{}", example.file, protocol::text::line_at(&example.text, at));
            let why = "[recipe] gives this placeholder no value: see `hearten help recipe-files`"
                .to_owned();
            return Err(RecipeError::Invalid { file, why });
        }
        let bundle = Bundle::new([0; 32], 1, vec![example]);
        let documents = read_bundle(&bundle, &BTreeMap::new())
            .map_err(|all| RecipeError::Documents(all.to_string()))?;
        read_tests(&bundle.sources, &documents)
            .map_err(|all| RecipeError::Documents(all.to_string()))?;
        let fits = |document: &Document| {
            let is_own = document.key().name.as_str().starts_with(&self.name);
            is_own && matches!(document, Document::Check(_) | Document::Runbook(_))
        };
        if documents.is_empty() || !documents.values().all(fits) {
            return Err(invalid(
                "a recipe has only checks and runbooks, and their names begin with {{name}}",
            ));
        }
        Ok(())
    }
}
