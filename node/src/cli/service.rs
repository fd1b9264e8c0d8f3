//! Installs the agent as a service of systemd.

use super::format;
use anyhow::{Context, Result, ensure};
use node_disk::durable_file::write_durably;
use node_setup::data_dir;
use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

const UNIT: &str = include_str!("../../packaging/hearten.service");
const UNIT_FILE: &str = "/etc/systemd/system/hearten.service";
const PACKAGED_PROGRAM: &str = "/usr/bin/hearten";

/// Root must not run a program that another user can replace, such as one in `~/.cargo/bin`.
const OWN_PROGRAM: &str = "/usr/local/bin/hearten";

/// What is left to do on this host.
pub(super) struct Installation {
    data: PathBuf,
    has_unit: bool,
}

impl Installation {
    /// Changes nothing.
    pub(super) fn prepare(data: &Path) -> Result<Self> {
        ensure!(rustix::process::geteuid().is_root(), "--service needs root: use sudo");
        ensure!(
            Path::new("/run/systemd/system").exists(),
            "this host doesn't run systemd: leave out --service, and let your init system run `hearten run`"
        );
        let data = std::path::absolute(data)?;
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
        ensure!(
            data.to_str().is_some_and(|path| path.chars().all(is_plain)),
            "--service needs a --data-dir of only letters, digits and /._-"
        );
        let has_unit =
            systemctl(&["show", "--value", "--property=LoadState"])?.trim() != "not-found";
        if has_unit {
            ensure!(
                uses_directory(&systemctl(&["cat"])?, &data),
                "hearten.service exists, and has another data directory: see `systemctl cat hearten`, and name that one with --data-dir"
            );
        }
        Ok(Self { data, has_unit })
    }

    /// Returns when the agent is ready. An existing unit stays as it is.
    pub(super) fn start(self) -> Result<()> {
        if !self.has_unit {
            let text = unit(&install_program()?, &self.data);
            install(Path::new(UNIT_FILE), text.as_bytes(), 0o644)?;
        }
        // This also reloads the units.
        systemctl(&["enable"])?;
        systemctl(&["start"])?;
        let state = systemctl(&["show", "--value", "--property=ActiveState"])?;
        ensure!(
            state.trim() == "active",
            "the service is {}: see `systemctl status hearten`",
            state.trim()
        );
        format::message("the service \"hearten\" runs, and starts at boot");
        Ok(())
    }
}

fn uses_directory(unit: &str, data: &Path) -> bool {
    let lines = unit.lines().filter(|line| !line.starts_with(['#', ';']));
    let words: Vec<&str> = lines
        .flat_map(|line| line.split([' ', '=', '"']))
        .filter(|word| !word.is_empty())
        .collect();
    let named =
        words.windows(2).rfind(|pair| ["--data-dir", "HEARTEN_DATA_DIR"].contains(&pair[0]));
    Path::new(named.map_or(data_dir::DEFAULT, |pair| pair[1])) == data
}

fn install_program() -> Result<PathBuf> {
    let own = std::env::current_exe().context("finding this program")?;
    if own == Path::new(PACKAGED_PROGRAM) || own == Path::new(OWN_PROGRAM) {
        return Ok(own);
    }
    install(Path::new(OWN_PROGRAM), &fs::read(&own).context("reading this program")?, 0o755)?;
    Ok(OWN_PROGRAM.into())
}

fn install(path: &Path, bytes: &[u8], mode: u32) -> Result<()> {
    // The umask must not hide it from the users of `hearten job run`.
    write_durably(path, bytes, mode)
        .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(mode)))
        .with_context(|| format!("writing {}", path.display()))?;
    format::message(&format!("installed {}", path.display()));
    Ok(())
}

fn unit(program: &Path, data: &Path) -> String {
    let (program, shown) = (program.display(), data.display().to_string());
    if data == Path::new(data_dir::DEFAULT) {
        return UNIT.replace(PACKAGED_PROGRAM, &program.to_string());
    }
    let lines = UNIT.split_inclusive('\n').filter(|line| !line.starts_with("StateDirectory"));
    let text = lines.collect::<String>().replace(data_dir::DEFAULT, &shown);
    text.replace(PACKAGED_PROGRAM, &format!("{program} --data-dir {shown}"))
}

fn systemctl(arguments: &[&str]) -> Result<String> {
    let output = Command::new("systemctl")
        .args(arguments)
        .arg("hearten.service")
        .output()
        .context("running systemctl")?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "`systemctl {} hearten` failed: {}",
        arguments[0],
        errors.trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_names_the_program_and_the_data_directory_of_this_host() {
        assert_eq!(unit(Path::new(PACKAGED_PROGRAM), Path::new(data_dir::DEFAULT)), UNIT);
        let own = unit(Path::new(OWN_PROGRAM), Path::new("/srv/mesh"));
        assert!(
            own.contains("ExecStart=/usr/local/bin/hearten --data-dir /srv/mesh run\n"),
            "{own}"
        );
        assert!(own.contains("ConditionPathExists=/srv/mesh/hearten.toml\n"), "{own}");
        assert!(!own.contains("/var/lib") && !own.contains("StateDirectory"), "{own}");
    }

    #[test]
    fn existing_unit_counts_only_for_its_own_data_directory() {
        let (usual, other) = (Path::new(data_dir::DEFAULT), Path::new("/srv/mesh"));
        let own = unit(Path::new(OWN_PROGRAM), other);
        assert!(uses_directory(UNIT, usual) && !uses_directory(UNIT, other));
        assert!(uses_directory(&own, other) && !uses_directory(&own, usual));
    }
}
