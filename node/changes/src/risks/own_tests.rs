//! Lets servers test their settings, and languages their code. Each test runs again only after a change.

use super::{
    container_view::ContainerView,
    look::{Look, Occasion, blocking},
    running::{Running, arguments_of, program_of},
    sandbox::SandboxRun,
    server_tests::{test_in_container, test_of_server},
};
use crate::{
    actor::user_of,
    loads::before_now,
    reload,
    scan::{Found, Walk, time_of},
};
use node_system::{
    HostResult,
    access::Writer,
    facts::{FRESH, processes},
    managers::{
        engines::listing::{self, Entry},
        systemd::settings_test::{self, test_command},
    },
    services::{configuration::changed_at, members, open_logs::is_log_path, uptime},
};
use protocol::types::time::Timestamp;
use protocol_changes::{OwnTest, Role, Scope, TestRun, log_lines, log_quote::last_words};
use std::{
    collections::BTreeMap,
    fs::Metadata,
    hash::{DefaultHasher, Hash, Hasher},
    path::{Path, PathBuf},
};

/// A deploy changes many files, and has its own tests.
const FILE_TESTS_MAX: usize = 6;
const PARSES_PYTHON: &str = "import ast, sys; ast.parse(open(sys.argv[1], 'rb').read())";

/// Each test depends on these too.
const SHARED: [&str; 4] = ["/etc/hosts", "/etc/passwd", "/etc/group", "/etc/ld.so.cache"];

struct Plan {
    name: String,
    /// The one file that it tests, with its earlier text.
    file: Option<(String, String)>,
    is_thorough: bool,
    run: SandboxRun,
    /// Users can write these files, so it doesn't run as root.
    foreign: Vec<String>,
    /// It has passed when the service started.
    has_passed: bool,
    fingerprint: u64,
}

/// By the service and the test. Each has the load and the fingerprint of its run.
#[derive(Debug, Default)]
pub(super) struct Results(BTreeMap<(String, String), (Option<Timestamp>, u64, OwnTest)>);

/// All calls block.
struct Planner<'a> {
    one: &'a Running,
    proc: &'a Path,
    private: &'a [PathBuf],
}

fn stamp_of<'a>(paths: impl IntoIterator<Item = &'a str>) -> DefaultHasher {
    let mut hasher = DefaultHasher::new();
    for path in paths {
        Path::new(path).metadata().ok().map(|it| changed_at(&it)).hash(&mut hasher);
    }
    hasher
}

impl Plan {
    fn new(name: &str, words: &[&str], user: Writer, fingerprint: u64) -> Self {
        let run = SandboxRun::new(words.iter().copied().map(str::to_owned).collect(), user);
        let (name, foreign) = (name.to_owned(), Vec::new());
        Self { name, file: None, is_thorough: false, run, foreign, has_passed: false, fingerprint }
    }
}

impl Planner<'_> {
    /// `None` for root, whose programs no user has chosen.
    fn user_of(&self, pid: i32) -> Option<Writer> {
        user_of(self.proc, pid)
            .map_or(Some(Writer::Unclear), |uid| (uid != 0).then_some(Writer::User(uid)))
    }

    /// Also returns the files that have changed since its start, and those that are missing.
    fn of_server(&self) -> Option<(Plan, [Vec<String>; 2])> {
        let Running { service, pids, unit, .. } = self.one;
        let (unit, pid) = (unit.as_ref()?, *pids.first()?);
        let (start, variables) = (unit.exec_start.first()?, reload::variables_of(unit)?);
        let of_unit = || {
            let Some(mut words) = test_command(unit, &variables) else {
                return test_of_server(
                    &start.program,
                    &settings_test::arguments_of(start, &variables)?,
                );
            };
            // With it, HAProxy hides its errors.
            words.retain(|it| it != "-q");
            let option = if words.iter().any(|it| it == "-t") { "-t" } else { "-c" };
            let name = start.program.rsplit('/').next()?;
            Some((format!("{name} {option}"), words, name != "apachectl" && name != "httpd"))
        };
        // A process can give itself any arguments, so those only run with its own rights.
        let ((name, words, is_thorough), user) = match of_unit() {
            Some(test) => (test, self.user_of(pid).filter(|_| !unit.user.is_empty())),
            None => {
                let program = program_of(self.proc, pid)?;
                (
                    test_of_server(program.to_str()?, &arguments_of(self.proc, pid))?,
                    self.user_of(pid),
                )
            }
        };
        let mut roots = service.roots.clone();
        roots.retain(|it| {
            !service.served.contains(&it.path)
                && (it.role != Role::Program || it.scope == Scope::Tree)
        });
        let walk = Walk::of(&roots, self.private);
        let mut hasher = stamp_of(SHARED.into_iter().chain([start.program.as_str()]));
        walk.fingerprint(&mut hasher);
        let files = walk.paths.iter().filter(|(_, it)| it.has_content);
        let files = files.filter_map(|(path, it)| Some((path, it.file.as_ref()?)));
        let writers = files.map(|(path, _)| (path, Writer::of(Path::new(path))));
        let writers =
            Vec::from_iter(writers.filter(|(_, it)| user.is_none() && *it != Writer::Agent));
        let writer = writers.iter().fold(Writer::Agent, |all, (_, one)| all.and(*one));
        let open = pids.iter().take(4).flat_map(|pid| members::written_files(self.proc, *pid));
        let logs =
            open.filter(|it| it.is_file()).filter_map(|it| it.into_os_string().into_string().ok());
        let run = SandboxRun {
            variables,
            folder: Some(unit.working_directory())
                .filter(|it| it.starts_with('/'))
                .unwrap_or("/")
                .to_owned(),
            logs: std::collections::BTreeSet::from_iter(logs.filter(|it| is_log_path(it)))
                .into_iter()
                .collect(),
            ..SandboxRun::new(words, user.unwrap_or(writer))
        };
        let foreign = writers.into_iter().map(|(path, _)| path.clone()).collect();
        let plan =
            Plan { is_thorough, run, foreign, ..Plan::new(&name, &[], writer, hasher.finish()) };
        Some((plan, self.suspects(&walk, pid)?))
    }

    /// Like [`Self::of_server`]. Its entry point may make further settings at the start, so no such test is thorough.
    fn of_container(&self, container: &Entry) -> Option<(Plan, [Vec<String>; 2])> {
        let Running { service, pids, .. } = self.one;
        let mut pids = pids.clone();
        pids.sort_by_cached_key(|pid| processes::started_after(self.proc, *pid));
        let (pid, (name, words)) = pids.iter().take(4).find_map(|pid| {
            let line = members::text(self.proc, *pid, "cmdline");
            let words =
                Vec::from_iter(line.split('\0').filter(|it| !it.is_empty()).map(str::to_owned));
            Some((*pid, test_in_container(program_of(self.proc, *pid)?.to_str()?, &words)?))
        })?;
        let mut roots = service.roots.clone();
        roots.retain(|it| it.scope != Scope::Access);
        let (mut walk, mut hasher) = (Walk::of(&roots, self.private), DefaultHasher::new());
        walk.paths.retain(|path, _| !service.written.contains(path) && !is_log_path(path));
        if walk.paths.is_empty() {
            return None;
        }
        walk.fingerprint(&mut hasher);
        let view = ContainerView::of(container, self.proc, pid).inspect_err(
            |error| tracing::debug!(%error, "the settings of a container can't be tested"),
        );
        let run = SandboxRun {
            container: Some(view.ok()?),
            variables: container.details.environment_and_command().0.to_vec(),
            folder: self.proc.join(format!("{pid}/cwd")).read_link().ok()?.to_str()?.to_owned(),
            ..SandboxRun::new(words, Writer::Unclear)
        };
        let plan = Plan { run, ..Plan::new(&name, &[], Writer::Unclear, hasher.finish()) };
        Some((plan, self.suspects(&walk, pid)?))
    }

    /// The files that have changed since the start of this process, and those that are missing.
    fn suspects(&self, walk: &Walk, pid: i32) -> Option<[Vec<String>; 2]> {
        let started = processes::started_after(self.proc, pid)?;
        let started_at = before_now(uptime().saturating_sub(started));
        let is_edited = |it: &Metadata| !it.is_dir() && time_of(changed_at(it)) > started_at;
        let those = |holds: &dyn Fn(&Found) -> bool| {
            walk.paths.iter().filter(|(_, it)| holds(it)).map(|(path, _)| path.clone()).collect()
        };
        Some([
            those(&|it| it.has_content && it.file.as_ref().is_some_and(is_edited)),
            those(&|it| it.file.is_none()),
        ])
    }

    /// Code is parsed by the interpreter that runs it, but never run.
    fn of_file(&self, (path, earlier): (String, String)) -> Option<Plan> {
        let Running { name, service, pids, .. } = self.one;
        let fingerprint = stamp_of([path.as_str()]).finish();
        let plan = if service.role_of(&path) == Some(Role::Unit) && self.one.unit.is_some() {
            let words = ["systemd-analyze", "verify", "--man=no", "--", name];
            Plan::new("systemd-analyze verify", &words, Writer::of(Path::new(&path)), fingerprint)
        } else {
            let (language, options): (_, &[&str]) = match path.rsplit_once('.')?.1 {
                "py" => ("python", &["-I", "-S", "-c", PARSES_PYTHON]),
                "js" | "mjs" | "cjs" => ("node", &["--check"]),
                "rb" | "ru" => ("ruby", &["-c"]),
                _ => return None,
            };
            let (program, pid) = pids.iter().take(4).find_map(|pid| {
                let program = program_of(self.proc, *pid)?.into_os_string().into_string().ok()?;
                program.rsplit('/').next()?.starts_with(language).then_some((program, *pid))
            })?;
            let user = self.user_of(pid).unwrap_or_else(|| Writer::of(Path::new(&path)));
            Plan::new(
                language,
                &[&[program.as_str()], options, &[path.as_str()]].concat(),
                user,
                fingerprint,
            )
        };
        Some(Plan { file: Some((path, earlier)), ..plan })
    }

    /// Only after a library has vanished. An update leaves another version behind.
    fn of_libraries(&self) -> Option<Plan> {
        let pid = *self.one.pids.first()?;
        let maps = members::text(self.proc, pid, "maps");
        let mut removed =
            maps.lines().filter_map(|it| it.strip_suffix(" (deleted)")?.get(it.find('/')?..));
        let path = removed.find(|it| it.contains(".so") && !Path::new(it).exists())?;
        let program = program_of(self.proc, pid)?.into_os_string().into_string().ok()?;
        let words = ["sh", "-c", r#"! ldd "$0" | grep 'not found'"#, &program];
        let fingerprint = stamp_of(SHARED.into_iter().chain([path, &program])).finish();
        let mut plan =
            Plan::new("ldd", &words, self.user_of(pid).unwrap_or(Writer::Agent), fingerprint);
        plan.run.variables = self.one.unit.as_ref().and_then(|it| reload::variables_of(it))?;
        Some(Plan { has_passed: true, ..plan })
    }
}

impl Results {
    pub(super) fn keep_only(&mut self, running: &[Running]) {
        self.0.retain(|(name, _), _| running.iter().any(|it| it.name == *name));
    }

    /// Returns the tests of a service, and its files that have changed since its start.
    pub(super) async fn update(
        &mut self,
        look: &Look<'_>,
        one: &Running,
        rewritten: Vec<(String, String)>,
    ) -> HostResult<(Vec<OwnTest>, Vec<String>)> {
        if !look.policy.may_run {
            return Ok(Default::default());
        }
        let (own, proc, private) =
            (one.clone(), look.facts.places().proc.clone(), look.changes.private.clone());
        let containers = listing::all(look.facts, FRESH).await;
        let (plans, [mut edited, missing]) = blocking(move || {
            let planner = Planner { one: &own, proc: &proc, private: &private };
            if own.service.is_container {
                let container = containers.iter().find_map(|all| all.named(&own.name));
                let (server, paths) = container.and_then(|it| planner.of_container(it)).unzip();
                return (Vec::from_iter(server), paths.unwrap_or_default());
            }
            let (server, paths) = planner.of_server().unzip();
            let files =
                rewritten.into_iter().filter_map(|it| planner.of_file(it)).take(FILE_TESTS_MAX);
            (
                Vec::from_iter(server.into_iter().chain(planner.of_libraries()).chain(files)),
                paths.unwrap_or_default(),
            )
        })
        .await?;
        let (load, mut tests) = (one.service.loads().last().copied(), Vec::new());
        let mut known =
            BTreeMap::from_iter(self.0.extract_if(.., |(name, _), _| *name == one.name));
        for plan in plans {
            let key = (one.name.clone(), plan.file.as_ref().map_or(&plan.name, |it| &it.0).clone());
            // The time of one load differs a little each time.
            let is_same_load =
                |at: Option<Timestamp>| at.zip(load).is_some_and(|(a, b)| b.since(a).as_secs() < 2);
            let test = match known.remove(&key).filter(|it| is_same_load(it.0)) {
                Some((_, fingerprint, test))
                    if fingerprint == plan.fingerprint && test.run == TestRun::Passed =>
                {
                    test
                }
                Some((_, fingerprint, test))
                    if fingerprint == plan.fingerprint && look.occasion == Occasion::Routine =>
                {
                    test
                }
                earlier => {
                    let suspects = [&edited[..], &missing].concat();
                    plan.carry_out(look, earlier.and_then(|it| it.2.usual), &suspects).await
                }
            };
            if let TestRun::Failed(error) = &test.run {
                edited.extend(missing.iter().filter(|it| error.contains(*it)).cloned());
            }
            self.0.insert(key, (load, plan.fingerprint, test.clone()));
            tests.push(test);
        }
        Ok((tests, edited))
    }
}

impl Plan {
    async fn carry_out(
        &self,
        look: &Look<'_>,
        usual: Option<TestRun>,
        suspects: &[String],
    ) -> OwnTest {
        let proc = &look.facts.places().proc;
        let named = |text: &str, paths: &[String]| {
            let is_named =
                |path: &&String| path.rsplit('/').next().is_some_and(|it| text.contains(it));
            paths
                .iter()
                .find(|it| text.contains(*it))
                .or_else(|| paths.iter().find(is_named))
                .cloned()
        };
        let containers = listing::all(look.facts, FRESH).await;
        let is_container = &|name: &str| {
            self.run.container.is_some() && containers.iter().any(|all| all.is_inside(name))
        };
        let mut usual = usual.or(self.has_passed.then_some(TestRun::Passed));
        let run = self.run.run(proc, is_container).await;
        let run = match (run, &self.file) {
            (TestRun::Failed(_), Some(file)) => {
                match (SandboxRun { replaced: Some(file.clone()), ..self.run.clone() })
                    .run(proc, is_container)
                    .await
                {
                    // The output would quote the code.
                    TestRun::Passed => {
                        usual = Some(TestRun::Passed);
                        TestRun::Failed("the new text has an error".to_owned())
                    }
                    TestRun::Failed(_) | TestRun::Impossible(_) => {
                        TestRun::Impossible(format!("it also fails for the earlier {}", file.0))
                    }
                }
            }
            // A user can't open keys and logs. So only an error in a file of that user counts.
            (TestRun::Failed(output), None)
                if !self.foreign.is_empty()
                    && output
                        .lines()
                        .all(|it| it.contains("denied") || named(it, &self.foreign).is_none()) =>
            {
                TestRun::Impossible(format!(
                    "a user can write {}, so it can't run as root",
                    self.foreign[0]
                ))
            }
            (TestRun::Failed(output), None) => {
                let suspect = named(&output, suspects);
                let error = if look.occasion == Occasion::Discovery {
                    suspect
                        .as_ref()
                        .map_or("run it to see why".to_owned(), |it| format!("it names {it}"))
                } else {
                    excerpt(&look.policy.mask.redact_log(&output), suspect.as_deref())
                };
                usual = usual.or(suspect.is_none().then(|| TestRun::Failed(error.clone())));
                TestRun::Failed(error)
            }
            (TestRun::Passed, _) => {
                usual = Some(TestRun::Passed);
                TestRun::Passed
            }
            (impossible @ TestRun::Impossible(_), _) => impossible,
        };
        let path = self.file.as_ref().map(|it| it.0.clone());
        OwnTest { name: self.name.clone(), path, is_thorough: self.is_thorough, run, usual }
    }
}

/// A server may end with a general complaint. The line about the changed file says more, and shows that it is the cause.
fn excerpt(output: &str, changed: Option<&str>) -> String {
    let name = changed.and_then(|it| it.rsplit('/').next());
    let line = output.lines().find(|line| name.is_some_and(|it| line.contains(it)));
    let text = line.unwrap_or(output);
    let errors = log_lines::new_lines(text, "", "").join("\n");
    let error = last_words(&errors).or_else(|| last_words(text));
    let error = error.unwrap_or_else(|| "it doesn't say why".to_owned());
    match name.filter(|it| !error.contains(it)) {
        Some(name) => format!("{name}: {error}"),
        None => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_about_the_changed_file_is_quoted_and_not_the_last_one() {
        let output = "[ALERT] unable to load certificate from '/etc/a.pem'\n[ALERT] Fatal errors found in configuration.";
        assert_eq!(
            excerpt(output, Some("/etc/a.pem")),
            "[ALERT] unable to load certificate from '/etc/a.pem'"
        );
    }
}
