//! All commands, grouped by task: on one screen for `hearten`, and described for `hearten --help`.

use clap::Command;

/// These come first, and are not repeated under their tasks.
const DAILY: [(&str, &str); 3] = [
    ("See what is up", "status top incident changes"),
    ("Steer repairs", "approve deny undo try pause unpause"),
    ("Choose services", "watch unwatch ignore apply"),
];

const TASKS: [(&str, &str); 12] = [
    ("Try it", "demo"),
    ("Set up hosts", "up init token join run leave host agentless power"),
    ("Find services", "discover recipe import"),
    ("Look closer", "explain doctor stats audit debug"),
    ("Write documents", "review document test drill simulate schema"),
    ("Watch services", "check job alert stream notifier"),
    ("Handle incidents", "runbook hold"),
    ("Hold repairs", "maintenance freeze unfreeze"),
    ("Manage access", "operator connect secret certificate"),
    ("Keep the mesh", "backup restore recover upgrade migrate"),
    ("Read the manual", "help"),
    ("Extend the shell", "completions man"),
];

pub(super) fn text() -> String {
    let line =
        |(task, commands): (&str, &str)| format!("  {task:<18}{}\n", commands.replace(' ', ", "));
    format!(
        "Hearten repairs your hosts while you sleep.\nUsage: hearten COMMAND\n\nEvery day:\n{}More:\n{}\n\
         Start with `hearten demo`, or with `hearten up --service` on your first host.\n\
         `hearten --help` describes all commands, and `hearten COMMAND --help` one.",
        DAILY.map(line).concat(),
        TASKS.map(line).concat()
    )
}

/// Groups the commands in the help of `root`. clap has only one heading for all of them.
pub(super) fn with_grouped_help(root: Command) -> Command {
    let daily =
        group(&root, "Every day", DAILY.into_iter().flat_map(|(_, names)| names.split(' ')));
    let groups = TASKS.map(|(task, names)| group(&root, task, names.split(' '))).join("\n");
    root.help_template(format!(
        "{{about}}\n\nUsage: {{usage}}\n\n{daily}\n{groups}\nOptions:\n{{options}}{{after-help}}"
    ))
}

/// Lets clap align and wrap the descriptions of these commands.
fn group(root: &Command, task: &str, names: impl Iterator<Item = &'static str>) -> String {
    let described = names.map(|name| {
        let about = root.find_subcommand(name).and_then(Command::get_about);
        Command::new(name).about(about.cloned().unwrap_or_default())
    });
    Command::new("hearten")
        .disable_help_subcommand(true)
        .subcommands(described)
        .help_template(format!("{task}:\n{{subcommands}}"))
        .render_help()
        .to_string()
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
        let mut commands: Vec<&str> = visible.map(Command::get_name).collect();
        let mut listed: Vec<&str> =
            DAILY.iter().chain(&TASKS).flat_map(|(_, names)| names.split(' ')).collect();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
        assert!(text().lines().count() < 24 && text().lines().all(|line| line.len() <= 80));
    }

    #[test]
    fn help_describes_the_commands_under_their_tasks() {
        let help = with_grouped_help(Cli::command()).render_long_help().to_string();
        let words = help.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in [
            "Every day: status",
            "Try it: demo Run a small mesh",
            "Hold repairs: maintenance Put",
            "Options: --data-dir",
            "Exit codes:",
        ] {
            assert!(words.contains(part), "{part}: {help}");
        }
    }
}
