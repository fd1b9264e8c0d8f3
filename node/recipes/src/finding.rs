//! Recognizes the services of one host.

use crate::recipe::{Recipe, Values};
use data_encoding::HEXLOWER;
use node_system::{
    inventory::{self, Inventory},
    services::BoundAddress,
};
use protocol::{
    document::{Check, bundle::Source, parse::parse, spec::items::wildcard_fits},
    types::{id::LABEL_BYTES_MAX, verdict::Verdict},
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// Leaves room for the prefix of a label, and for the endings of names in a recipe.
const NAME_BYTES_MAX: usize = 44;

/// The most findings of one recipe on one host. Each one takes a label.
const FINDINGS_MAX: usize = 20;

/// The answer of a host to `hearten discover`. Sent over the network.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostReport {
    pub inventory: Inventory,
    pub trials: Vec<Trial>,
}

/// The result of a check that a host has run once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    /// See [`Finding::id`].
    pub finding: String,
    /// The unit, container or mount point, if the check covers many.
    pub item: Option<String>,
    pub verdict: Verdict,
    pub summary: String,
}

/// A service that a recipe has recognized.
#[derive(Debug, Clone)]
pub struct Finding<'a> {
    pub recipe: &'a Recipe,
    /// The recipe, and the instance if a host can have several.
    pub name: String,
    pub(crate) values: Values,
}

/// Returns what the recipes recognize, and why they leave out some of it.
pub fn findings<'a>(
    recipes: &'a [Recipe],
    inventory: &Inventory,
) -> (Vec<Finding<'a>>, Vec<String>) {
    let (mut all, mut skipped) = (Vec::<Finding<'a>>::new(), Vec::new());
    for recipe in recipes {
        for (number, found) in recognize(recipe, inventory).into_iter().enumerate() {
            if number == FINDINGS_MAX {
                skipped.push(format!("{}: only the first {FINDINGS_MAX} are used", recipe.name));
                break;
            }
            match found.and_then(|values| Finding::new(recipe, values)) {
                Ok(mut finding) => {
                    if all.iter().any(|other| other.label_key() == finding.label_key()) {
                        finding.name =
                            format!("{}-{}", recipe.name, &hash(&finding.subject())[..6]);
                    }
                    all.push(finding);
                }
                Err(why) => skipped.push(format!("{}: {why}", recipe.name)),
            }
        }
    }
    (all, skipped)
}

fn recognize(recipe: &Recipe, inventory: &Inventory) -> Vec<Result<Values, String>> {
    let rule = &recipe.rule;
    let is_missing =
        rule.program.as_ref().is_some_and(|program| !inventory.programs.contains(program))
            || (rule.containers && inventory.containers.is_empty())
            || (rule.systemd && inventory.services.is_none());
    if is_missing || !recipe.is_used() {
        return Vec::new();
    }
    let mut found = Vec::new();
    for (unit, listeners) in inventory.services.iter().flatten() {
        found.extend(of_unit(&rule.unit, unit).map(|mut values| {
            if rule.needs_address() {
                let why = || format!("{unit} doesn't run, or has no socket that the check can use");
                let address = BoundAddress::choose(&rule.sockets, &rule.ports, listeners);
                // A standing recipe finds the address when it needs it.
                let values_of =
                    address.map(|it| it.values()).or(recipe.is_mesh_wide.then(Values::new));
                values.extend(values_of.ok_or_else(why)?);
            }
            Ok(values)
        }));
    }
    found.extend(inventory.timers.iter().filter_map(|timer| of_unit(&rule.timer, timer)).map(Ok));
    for (patterns, paths) in
        [(&rule.certificate, &inventory.certificates), (&rule.drive, &inventory.drives)]
    {
        let fitting = paths.iter().filter(|path| {
            path.starts_with('/') && patterns.iter().any(|one| wildcard_fits(one, path))
        });
        found.extend(fitting.map(|path| Ok(Values::from([("path", path.clone())]))));
    }
    if [&rule.unit, &rule.timer, &rule.certificate, &rule.drive].iter().all(|list| list.is_empty())
    {
        found.push(Ok(Values::new()));
    }
    found
}

pub(crate) fn of_unit(patterns: &[String], unit: &str) -> Option<Values> {
    let pattern = patterns.iter().find(|pattern| wildcard_fits(pattern, unit))?;
    let instance = pattern
        .split_once('*')
        .and_then(|(start, end)| unit.strip_prefix(start)?.strip_suffix(end));
    Some(Values::from([
        ("unit", unit.to_owned()),
        ("instance", instance.unwrap_or_default().to_owned()),
    ]))
}

pub(crate) fn label_key(name: &str) -> String {
    format!("runs_{}", name.replace(['-', '.'], "_"))
}

fn hash(text: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(text)[..12])
}

/// Whether a value is one word for TOML and for a shell, and neither an option nor a way out of a folder.
pub(crate) fn is_plain(name: &str, value: &str) -> bool {
    let signs = match name {
        "path" => "/._@+-",
        "address" if value.starts_with("unix://") => "/._@+-:",
        // These come from a parsed address.
        "address" | "ip" | "port" => return true,
        _ => "._@:-",
    };
    (name, value) == ("instance", "-") || inventory::is_plain(value, signs)
}

impl<'a> Finding<'a> {
    fn new(recipe: &'a Recipe, values: Values) -> Result<Self, String> {
        if let Some((_, value)) = values.iter().rfind(|(name, value)| !is_plain(name, value)) {
            let shown: String = value.chars().take(80).collect();
            return Err(format!("{shown:?} has characters that are not safe in a command"));
        }
        let of_path = values.get("path").and_then(|path| {
            let mut parts =
                path.rsplit('/').map(|part| part.trim_end_matches(".pem").trim_end_matches(".crt"));
            parts.find(|part| !["fullchain", "cert"].contains(part))
        });
        let instance = of_path.or(values.get("instance").map(String::as_str)).unwrap_or_default();
        let words = instance
            .split(|c: char| !c.is_ascii_alphanumeric() && c != '.')
            .filter(|word| !word.is_empty());
        let mut name =
            [recipe.name.as_str()].into_iter().chain(words).collect::<Vec<_>>().join("-");
        name.truncate(NAME_BYTES_MAX);
        Ok(Self { recipe, name, values })
    }

    /// The unit, address and path, as far as it has them.
    pub fn subject(&self) -> String {
        let parts =
            ["unit", "address", "path"].into_iter().filter_map(|name| self.values.get(name));
        parts.map(String::as_str).collect::<Vec<_>>().join(" ")
    }

    /// It is the same on two hosts only if they would run the same checks.
    pub fn id(&self) -> String {
        hash(&format!("{} {} {}", self.recipe.digest(), self.name, self.subject()))
    }

    pub(crate) fn label_key(&self) -> String {
        label_key(&self.name)
    }

    /// The label of the hosts that have exactly this service.
    pub(crate) fn label(&self) -> Option<(String, String)> {
        let value = match self.subject() {
            subject if subject.is_empty() => "yes".to_owned(),
            subject if subject.len() > LABEL_BYTES_MAX => hash(&subject),
            subject => subject,
        };
        (!self.recipe.rule.fits_all_hosts()).then(|| (self.label_key(), value))
    }

    /// The documents of its recipe, under this name.
    pub(crate) fn source(&self, name: &str) -> Source {
        let mut values = self.values.clone();
        values.insert("name", name.to_owned());
        Source { file: format!("discovered/{name}.toml"), text: self.recipe.fill(&values) }
    }

    /// Its checks, without the units that others of these recipes are for.
    pub fn checks_beside(&self, recipes: &[Recipe]) -> Vec<Check> {
        let mut checks = self.checks();
        for check in
            checks.iter_mut().filter(|check| check.is_unbound() && self.recipe.rule.systemd)
        {
            check.except.extend(recipes.iter().flat_map(|recipe| recipe.rule.unit.clone()));
        }
        checks
    }

    pub fn checks(&self) -> Vec<Check> {
        // `plan` reports a recipe that these values break.
        let mut source = self.source(&self.name);
        if self.recipe.is_bound() {
            let tables = crate::mesh_wide::documents(self.recipe, &self.recipe.name);
            source.text = tables.map(|tables| tables.to_string()).unwrap_or_default();
        }
        let documents = parse(&source).unwrap_or_default().into_iter();
        let checks = documents.filter_map(|one| one.document.as_check().cloned());
        match self.values.get("unit").or(self.values.get("path")).filter(|_| self.recipe.is_bound())
        {
            Some(item) => checks.filter_map(|check| check.for_item(item)).collect(),
            None => checks.collect(),
        }
    }
}
