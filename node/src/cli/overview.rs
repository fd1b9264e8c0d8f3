//! `hearten` without a command: all commands on one screen, grouped by task.

const TASKS: [(&str, &str); 12] = [
    ("Try it", "demo"),
    ("Set up hosts", "up init token join run leave host agentless"),
    ("Find services", "discover recipe import"),
    ("See the state", "status top doctor stats audit debug"),
    ("Write documents", "apply review document test drill simulate schema"),
    ("Watch services", "check job alert stream notifier"),
    ("Handle incidents", "incident explain runbook approve deny"),
    ("Hold repairs", "maintenance pause unpause freeze unfreeze"),
    ("Manage access", "operator connect secret certificate"),
    ("Keep the mesh", "backup restore recover upgrade migrate"),
    ("Read the manual", "help"),
    ("Extend the shell", "completions man"),
];

pub(super) fn text() -> String {
    let line =
        |(task, commands): (&str, &str)| format!("  {task:<18}{}\n", commands.replace(' ', ", "));
    format!(
        "Hearten repairs your hosts while you sleep.\n\nUsage: hearten COMMAND\n\n{}\n\
         Start with `hearten demo`, or with `hearten up --service` on your first host.\n\
         `hearten --help` describes all commands, and `hearten COMMAND --help` one.",
        TASKS.map(line).concat()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::arguments::Cli;
    use clap::CommandFactory;

    #[test]
    fn overview_names_each_command_once_and_fits_on_a_small_screen() {
        let root = Cli::command();
        let visible = root.get_subcommands().filter(|command| !command.is_hide_set());
        let mut commands: Vec<&str> = visible.map(clap::Command::get_name).collect();
        let mut listed: Vec<&str> = TASKS.iter().flat_map(|(_, names)| names.split(' ')).collect();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
        assert!(text().lines().count() < 24 && text().lines().all(|line| line.len() <= 80));
    }
}
