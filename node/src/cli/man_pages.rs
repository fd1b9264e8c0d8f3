//! Shell completions and manual pages, generated from the definitions of the commands.

use super::{arguments::Cli, format};
use clap::CommandFactory;
use node_api::{Exit, Failure};
use std::path::Path;

pub(super) fn completions(shell: clap_complete::Shell) -> Result<(), Failure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "hearten", &mut script);
    format::data(&String::from_utf8_lossy(&script))
}

/// `hearten man`
pub(super) fn pages(folder: &Path) -> Result<(), Failure> {
    std::fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), folder))
        .map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", folder.display())))?;
    format::message(&format!("the manual pages are in {}", folder.display()));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn man_pages_are_written_for_commands_and_subcommands() {
        let folder = tempfile::tempdir().unwrap();
        pages(folder.path()).unwrap();
        for page in ["hearten.1", "hearten-apply.1", "hearten-incident-explain.1"] {
            assert!(folder.path().join(page).exists(), "{page}");
        }
    }
}
