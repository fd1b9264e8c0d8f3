//! `command`: a program, such as a monitoring plugin.

use crate::{
    command::Command,
    host_probes::ExitCodes,
    schema::{Table, Value, table, words},
    spec::kind::{Kind, Secrets},
};

table! {
    KEYS = "[[check]]" => CommandSpec {};
    /// A command with the exit codes of monitoring plugins: 0 pass, 1 warn, 2 fail, 3 unknown.
    command -> Command: Value::Command, example = "/usr/lib/nagios/plugins/check_load -w 5 -c 10";
    /// With `plain`, every exit code but 0 fails. Use it for programs that are no monitoring plugins. Default: `plugin`.
    exit_codes -> Option<ExitCodes>: Value::Choice(&words(&ExitCodes::WORDS)), since = 6, needs = "command", example = "plain";
}

impl Kind for CommandSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }
}
