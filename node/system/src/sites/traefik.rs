//! The routers of Traefik, from the labels of containers and from its files.
//!
//! Arguments, variables, labels and files are four spellings of the same keys. All become `entrypoints.web.address`.

use super::files::{Files, NO_SINGLE_NAME, Port, WrittenSite, host_name};
use crate::managers::{
    engines::listing::{Containers, Entry},
    systemd::activation::Target,
};
use regex::Regex;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::LazyLock,
};

const USUAL_FILES: [&str; 3] = ["/etc/traefik/traefik", "/root/.config/traefik", "/traefik"];
const FOLDERS_DEEP_MAX: usize = 8;
const ENDINGS: [&str; 3] = ["toml", "yaml", "yml"];

/// A matcher of a rule: whether it is negated, its name, and its arguments.
static MATCHER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(!?) *([A-Za-z]+)\(((?:[ ,]*(?:`[^`]*`|"[^"]*"))*) *\)"#)
        .expect("the tests use it")
});

/// The keys are in lower case. The values of a list are joined by commas.
#[derive(Debug, Default)]
struct Settings(BTreeMap<String, String>);

impl Settings {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    /// The rest of each key that is below this one, with its value.
    fn below<'a>(&'a self, key: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let start = format!("{key}.");
        self.0
            .iter()
            .filter_map(move |(key, value)| Some((key.strip_prefix(&start)?, value.as_str())))
    }

    fn names(&self, key: &str) -> BTreeSet<&str> {
        self.below(key).filter_map(|(rest, _)| rest.split('.').next()).collect()
    }

    fn is_on(&self, key: &str) -> bool {
        self.get(key).map_or_else(|| self.below(key).next().is_some(), |it| it != "false")
    }

    fn add(&mut self, key: &str, value: &Value) {
        match value {
            Value::Object(all) if !all.is_empty() => {
                let start = if key.is_empty() { String::new() } else { format!("{key}.") };
                all.iter().for_each(|(name, value)| {
                    self.add(&(start.clone() + &name.to_lowercase()), value)
                });
            }
            Value::Array(all) => all.iter().for_each(|value| self.add(key, value)),
            Value::Object(_)
            | Value::Null
            | Value::Bool(_)
            | Value::Number(_)
            | Value::String(_) => {
                let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                self.0
                    .entry(key.to_owned())
                    .and_modify(|it| *it += &format!(",{text}"))
                    .or_insert(text);
            }
        }
    }

    fn add_files(&mut self, files: &mut Files, pattern: &Path) {
        for (path, text) in files.read(pattern, 0) {
            let text = text.trim_start_matches('\u{feff}');
            let parsed: Option<Value> = match &*ending_of(&path) {
                "toml" => toml::from_str(text).ok(),
                "yaml" | "yml" => serde_yaml_ng::from_str(text).ok(),
                _ => continue,
            };
            match parsed {
                Some(value) => {
                    let mut new = Self::default();
                    new.add("", &value);
                    // The first router with a name counts.
                    for name in self.names("http.routers") {
                        new.0.retain(|key, _| !key.starts_with(&format!("http.routers.{name}.")));
                    }
                    self.0.extend(new.0);
                }
                None => files.complain(format!(
                    "{} is left out: it is a template, or its syntax is not valid",
                    path.display()
                )),
            }
        }
    }

    /// Traefik also reads the folders below, and hidden files. It follows no link to a folder.
    fn add_folder(&mut self, files: &mut Files, folder: &Path, depth: usize) {
        let entries = std::fs::read_dir(files.root.outside(folder)).into_iter().flatten().flatten();
        for (name, entry) in BTreeMap::from_iter(entries.map(|it| (it.file_name(), it))) {
            let path = folder.join(name);
            if entry.file_type().is_ok_and(|it| it.is_dir()) && depth < FOLDERS_DEEP_MAX {
                self.add_folder(files, &path, depth + 1);
            } else if ENDINGS.contains(&&*ending_of(&path)) && !entry.path().is_dir() {
                self.add_files(files, &path);
            }
        }
    }

    /// Traefik takes one source, and ignores the others: its file, else its arguments, else its variables.
    fn of_server(files: &mut Files, own: &Entry) -> Self {
        let (variables, command) = own.details.environment_and_command();
        let [mut of_file, mut of_arguments, mut of_variables] = <[Self; 3]>::default();
        for (key, value) in
            variables.iter().filter_map(|it| it.strip_prefix("TRAEFIK_")?.split_once('='))
        {
            of_variables.add(&key.to_lowercase().replace('_', "."), &value.into());
        }
        let mut words = command.iter().flat_map(|it| it.split_whitespace()).peekable();
        while let Some(word) = words.next() {
            let Some(option) = word.strip_prefix("--") else { continue };
            let apart = || (option, words.next_if(|it| !it.starts_with('-')).unwrap_or("true"));
            let (key, value) = option.split_once('=').unwrap_or_else(apart);
            of_arguments.add(&key.to_lowercase(), &value.into());
        }
        let usual = USUAL_FILES.iter().flat_map(|stem| ENDINGS.map(|it| format!("{stem}.{it}")));
        let mut paths = of_arguments.get("configfile").map(str::to_owned).into_iter().chain(usual);
        match paths.find(|it| files.root.outside(Path::new(it)).exists()) {
            Some(path) => {
                of_file.add_files(files, Path::new(&path));
                of_file
            }
            None if of_arguments.0.is_empty() => of_variables,
            None => of_arguments,
        }
    }

    /// The ports of a router. A name that no entry point has may be a typo, so the site is then asked as usual.
    fn ports(&self, named: Option<&str>, has_tls: bool) -> Vec<Port> {
        let port = |name: &str| {
            let address =
                self.get(&format!("entrypoints.{name}.address"))?.trim_end_matches("/tcp");
            let has_tls = has_tls || self.is_on(&format!("entrypoints.{name}.http.tls"));
            Port::parse(address, has_tls)
        };
        let named =
            named.into_iter().flat_map(|it| it.split(',')).map(|it| it.trim().to_lowercase());
        let named = Vec::from_iter(named.filter_map(|it| port(&it)));
        if !named.is_empty() {
            return named;
        }
        let all = Vec::from_iter(self.names("entrypoints").into_iter().filter_map(port));
        let usual = all.iter().copied().filter(|it| it.number == if it.has_tls { 443 } else { 80 });
        match Vec::from_iter(usual) {
            _ if all.is_empty() => vec![Port { has_tls, ..Port::HTTP }],
            usual if usual.is_empty() => all,
            usual => usual,
        }
    }

    /// The sites among these routers. `server` has the entry points.
    fn sites(
        &self,
        server: &Self,
        files: &mut Files,
        backends: impl Fn(&str) -> Vec<Target>,
    ) -> Vec<WrittenSite> {
        for name in self.names("tcp.routers").into_iter().chain(self.names("udp.routers")) {
            files.skip(&format!("the router {name}"), "it is not for HTTP");
        }
        let mut sites = Vec::new();
        for router in self.names("http.routers") {
            let key = |part: &str| format!("http.routers.{router}.{part}");
            let ports = server.ports(self.get(&key("entrypoints")), self.is_on(&key("tls")));
            match names_in(self.get(&key("rule")).unwrap_or_default()) {
                Ok(names) => sites.extend(names.into_iter().map(|name| WrittenSite {
                    name,
                    ports: ports.clone(),
                    backends: backends(self.get(&key("service")).unwrap_or_default()),
                    error_log: None,
                })),
                Err(why) => files.skip(&format!("the router {router}"), why),
            }
        }
        sites
    }
}

fn ending_of(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}

/// The names whose first page matches a rule. `None` stands for any name.
fn names_in(rule: &str) -> Result<Vec<Option<String>>, &'static str> {
    let (mut names, mut why) = (Vec::new(), "its rule is not known");
    let is_flat =
        !rule.contains("((") && !rule.trim_start().starts_with('(') && !rule.contains("&& (");
    let parts = if is_flat { Vec::from_iter(rule.split("||")) } else { vec![rule] };
    for part in parts {
        let (mut hosts, mut is_root, mut obstacle) = (Vec::new(), false, None);
        for found in MATCHER.captures_iter(part).filter(|it| it[1].is_empty()) {
            let values = found[3].split(',').map(|it| it.trim_matches([' ', '`', '"']).to_owned());
            match (&*found[2].to_ascii_lowercase(), Vec::from_iter(values)) {
                ("host", values) => hosts.extend(values.iter().map(|it| host_name(it))),
                ("path" | "pathprefix", values) if values.iter().any(|it| it == "/") => {
                    is_root = true
                }
                ("hostregexp", _) => obstacle = Some(NO_SINGLE_NAME),
                _ => obstacle = Some("its rule doesn't cover the first page"),
            }
        }
        match obstacle.filter(|_| !is_root || hosts.is_empty()) {
            Some(obstacle) => why = obstacle,
            None if hosts.is_empty() && is_root => names.push(None),
            None => names.extend(hosts.into_iter().flatten().map(Some)),
        }
    }
    if names.is_empty() { Err(why) } else { Ok(names) }
}

/// A site that `has_answered` stays while its container is down, or has lost the label that enables it.
pub(super) fn read(
    files: &mut Files,
    own: &Entry,
    all: &Containers,
    has_answered: &dyn Fn(&WrittenSite) -> bool,
) -> Vec<WrittenSite> {
    let (server, mut dynamic) = (Settings::of_server(files, own), Settings::default());
    let path = |key: &str| Some(Path::new("/").join(server.get(&format!("providers.file.{key}"))?));
    if let Some(folder) = path("directory") {
        dynamic.add_folder(files, &folder, 0);
    } else if let Some(file) = path("filename") {
        dynamic.add_files(files, &file);
    }
    let mut sites = dynamic.sites(&server, files, |service| {
        let key = format!("http.services.{}.loadbalancer.servers.url", service.to_lowercase());
        let urls = dynamic.get(&key).into_iter().flat_map(|it| it.split(','));
        urls.filter_map(|it| {
            Target::parse(it).or_else(|| Target::parse(&format!("{}:80", it.trim_end_matches('/'))))
        })
        .collect()
    });
    for name in server
        .names("providers")
        .into_iter()
        .filter(|it| !["docker", "file", "providersthrottleduration"].contains(it))
    {
        files.skip(&format!("the provider {name}"), "only labels and files are read");
    }
    let is_exposed = server.get("providers.docker.exposedbydefault") != Some("false");
    for one in all.iter().filter(|_| server.is_on("providers.docker")) {
        let labels = one.details.labels().filter_map(|(key, value)| {
            Some((key.to_lowercase().strip_prefix("traefik.")?.to_owned(), value.clone()))
        });
        let labels = Settings(labels.collect());
        let is_enabled =
            labels.get("enable").map_or(is_exposed, |it| it.eq_ignore_ascii_case("true"));
        if labels.get("enable") == Some("false") {
            continue;
        }
        let (is_active, mut ignored) = (is_enabled && one.details.runs(), Files::default());
        let notes = if is_active { &mut *files } else { &mut ignored };
        if labels.get("enable").is_some()
            && one.name() != own.name()
            && labels.names("http.routers").is_empty()
        {
            notes.skip(one.name(), "its labels have no rule");
        }
        let backend = (one.name() != own.name()).then(|| Target::Container(one.name().to_owned()));
        let mut found = labels.sites(&server, notes, |_| Vec::from_iter(backend.clone()));
        found.retain(|it| {
            has_answered(it)
                || (is_active
                    && (own.details.has_network_of_host() || one.shares_network_with(own)))
                || {
                    notes.skip(
                        it.name.as_deref().unwrap_or(one.name()),
                        "its container has no network of this server",
                    );
                    false
                }
        });
        for site in found {
            // Replicas have the same labels.
            match sites.iter_mut().find(|it| (&it.name, &it.ports) == (&site.name, &site.ports)) {
                Some(known) => known.backends.extend(site.backends),
                None => sites.push(site),
            }
        }
    }
    sites
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        managers::engines::listing::examples::{containers, service},
        sites::files::Root,
    };
    use serde_json::json;

    #[test]
    fn rule_gives_the_names_whose_first_page_it_covers() {
        for (rule, expected) in [
            ("Host(`a.example`) || Host(`b.example`)", Some("a.example b.example")),
            ("Host(`a.example`, `b.example`)", Some("a.example b.example")),
            ("Host(`a.example`) && !PathPrefix(`/api`)", Some("a.example")),
            (
                "(Host(`a.example`) || Host(`b.example`)) && PathPrefix(`/`)",
                Some("a.example b.example"),
            ),
            ("Host(`a.example`) && PathPrefix(`/api`) || Host(`api.example`)", Some("api.example")),
            ("PathPrefix(`/`)", Some("*")),
            ("host(`a.example`) && Pathprefix(`/`)", Some("a.example")),
            ("Host(`a.example`) && (PathPrefix(`/api`) || PathPrefix(`/ui`))", None),
            ("HostRegexp(`(a|b).example`)", None),
            ("", None),
        ] {
            let names = names_in(rule).map(|all| {
                Vec::from_iter(all.iter().map(|it| it.as_deref().unwrap_or("*"))).join(" ")
            });
            assert_eq!(names.ok().as_deref(), expected, "{rule}");
        }
    }

    #[test]
    fn file_replaces_the_arguments_and_its_folder_is_read_to_the_bottom() {
        let root = tempfile::tempdir().unwrap();
        let router = |name: &str, host: &str| {
            format!("http: {{routers: {{{name}: {{rule: 'Host(`{host}`)'}}}}}}")
        };
        std::fs::create_dir_all(root.path().join("routes/more")).unwrap();
        for (name, text) in [
            ("traefik.yml", "providers: {file: {directory: /routes}}".to_owned()),
            ("routes/a.yml", router("a", "first.example")),
            ("routes/more/.b.YAML", router("b", "deep.example")),
            ("routes/z.yml", router("a", "second.example")),
        ] {
            std::fs::write(root.path().join(name), text).unwrap();
        }
        let arguments = ("Config>Cmd", json!(["--entrypoints.web.address=:8080"]));
        let all = containers(&[service("shop", "traefik", "172.18.0.2", &[arguments])]);
        let mut files = Files { root: Root(root.path().to_owned()), ..Files::default() };
        let sites = read(&mut files, all.named("shop-traefik-1").unwrap(), &all, &|_| false);
        let urls =
            Vec::from_iter(sites.iter().map(|it| it.ports[0].url(it.name.as_ref().unwrap())));
        assert_eq!(urls, ["http://first.example", "http://deep.example"]);
    }

    #[test]
    fn each_router_is_asked_or_named() {
        let root = tempfile::tempdir().unwrap();
        let main = "\u{feff}entryPoints: {web: {address: ':80'}, secure: {address: ':443', http: {tls: {}}}}\n\
            providers: {docker: {exposedByDefault: false}, file: {filename: /routes.TOML}}";
        let routes = "[http.routers.nas]\nrule = 'Host(`nas.example`)'\nentryPoints = ['web']\nservice = 'nas'\n\
            [http.services.nas.loadBalancer]\nservers = [{url = 'http://10.0.0.9:5000'}]";
        std::fs::write(root.path().join("traefik.yml"), main).unwrap();
        std::fs::write(root.path().join("routes.TOML"), routes).unwrap();
        let app = |name: &str, enable: &str, more: Value, status: &str| {
            let mut labels = json!({ enable: "true", "traefik.http.routers.a.rule": format!("Host(`{name}.example`)") });
            labels.as_object_mut().unwrap().extend(more.as_object().cloned().unwrap_or_default());
            service(
                "shop",
                name,
                "172.18.0.3",
                &[("Config>Labels", labels), ("State>Status", json!(status))],
            )
        };
        let all = containers(&[
            service("shop", "traefik", "172.18.0.2", &[]),
            app(
                "shop",
                "traefik.enable",
                json!({ "traefik.http.routers.a.entrypoints": "secure" }),
                "running",
            ),
            app(
                "mail",
                "traefik.enable",
                json!({ "traefik.tcp.routers.smtp.rule": "HostSNI(`*`)" }),
                "running",
            ),
            app("old", "traefik.enable", Value::Null, "exited"),
            app("off", "other", Value::Null, "running"),
            app(
                "down",
                "traefik.enable",
                json!({ "traefik.http.routers.a.entrypoints": "web" }),
                "exited",
            ),
            app(
                "typo",
                "traefik.enabel",
                json!({ "traefik.http.routers.a.tls.certresolver": "le" }),
                "running",
            ),
        ]);
        let mut files = Files { root: Root(root.path().to_owned()), ..Files::default() };
        let has_answered =
            |it: &WrittenSite| matches!(it.name.as_deref(), Some("down.example" | "typo.example"));
        let sites = read(&mut files, all.named("shop-traefik-1").unwrap(), &all, &has_answered);
        let urls = sites
            .iter()
            .flat_map(|site| site.ports.iter().map(|it| it.url(site.name.as_ref().unwrap())));
        assert_eq!(
            Vec::from_iter(urls).join(" ").replace(".example", ""),
            "http://nas https://shop https://mail http://mail http://down https://typo"
        );
        assert_eq!(sites[0].backends, Vec::from_iter(Target::parse("10.0.0.9:5000")));
        assert_eq!(files.problems, ["the router smtp is not asked, because it is not for HTTP"]);
    }
}
