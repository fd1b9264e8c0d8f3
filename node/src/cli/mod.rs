//! The command line of operators.
//!
//! A command sends a request to the agent of this host over its control socket, or to any host over
//! the network (`connection`), and prints the answer. Changes to the mesh are signed here with the operator's key, which the agent never has.
//! Data goes to standard output, messages go to standard error.
//!
//! - `arguments`: every command and its options.
//! - `session`: the data directory, the agent and the operator's key.
//! - `signing`: signs a change, and sends or proposes it.
//! - `format`: tables, YAML and ages. All other modules are commands.

mod arguments;
mod overview;

mod agentless_hosts;
mod alerts;
mod audit;
mod backup;
mod browsers;
mod changes;
mod check_history;
mod checks;
mod connect;
mod connection;
mod crontabs;
mod discover;
mod doctor;
mod documents;
mod drill;
mod dry_run;
mod editor_schema;
mod evidence;
mod export;
mod failures;
mod follow;
mod format;
mod holds;
mod host_changes;
mod host_choice;
mod host_status;
mod hosts;
mod ignore;
mod import;
mod incident_list;
mod incidents;
mod job_run;
mod jobs;
mod leave;
mod live_mesh;
mod man_pages;
mod manual;
#[cfg(test)]
mod manual_tests;
mod migrate;
mod newer_binary;
mod notifier_list;
mod notifier_trust;
mod notifiers;
mod operator_commands;
mod operator_keys;
mod operators;
mod pause;
mod phones;
mod power;
#[cfg(test)]
mod printed_commands_tests;
mod prompt;
mod proposal_text;
mod recipes;
mod recover;
mod reference;
mod rehearsal;
mod review;
mod revisions;
mod risks;
mod rolling_run;
mod rollout;
mod runbooks;
mod secrets;
mod service;
mod service_status;
mod session;
mod settling;
mod setup;
mod signing;
mod standing_approvals;
mod stats;
mod status;
mod step_processes;
mod streams;
#[cfg(test)]
mod tests;
mod top;
mod track_record;
mod trial;
mod undo;
mod update_hooks;
mod upgrade;
mod valid_documents;
mod voters;
mod watch;
mod waves;

pub(crate) use format::{age::with_local_times, data as print, table::wrapped};

use arguments::{
    AgentlessCommand, AlertCommand, CheckCommand, Cli, Command, DebugCommand, DocumentCommand,
    HoldCommand, HostCommand, IncidentCommand, JobCommand, MaintenanceCommand, OperatorCommand,
    PauseOptions, PowerCommand, RunbookCommand, StreamCommand, TokenCommand, UnwatchOptions,
    WatchOptions, common::named_key,
};
use clap::{CommandFactory, FromArgMatches};
use failures::failure;
use node_actions::steps::launcher;
use node_api::{Exit, Failure, Query, Request, views::CountersView};
use node_daemon::logging::{self, LogFormat};
use node_system::process::watchdog;
use protocol::{
    record::operator_command::Action,
    types::document_key::{DocumentKey, DocumentKind},
};
use session::Session;
use std::{path::Path, process::ExitCode};

/// Runs the command that this process was started with.
pub fn main() -> ExitCode {
    if std::env::args_os().len() == 1 {
        if let Some(code) = job_run::cron_hook::run_if_handed_over() {
            return ExitCode::from(code);
        }
        format::message(&overview::text());
        return ExitCode::from(Exit::Usage.code());
    }
    if let Some(result) = step_processes::run_if_named() {
        return exit_code(result.map(|()| 0));
    }
    // clap exits the process itself: with 2 for wrong usage, with 0 for --help.
    let matches = overview::with_grouped_help(Cli::command()).get_matches();
    if let Some((data, command)) =
        matches.get_one::<std::path::PathBuf>("data_dir").zip(matches.subcommand_name())
    {
        newer_binary::hand_over(data, command);
    }
    let Cli { data_dir, log_format, command } =
        Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let session = if is_about_this_machine(&command) {
        Ok(Session::new(data_dir))
    } else {
        Session::find(data_dir, named_key(&matches))
    };
    exit_code(session.and_then(|session| carry_out(&session, command, log_format)))
}

/// Such a command never goes to another host.
const fn is_about_this_machine(command: &Command) -> bool {
    matches!(
        command,
        Command::Run
            | Command::Up(_)
            | Command::Demo(_)
            | Command::Init(_)
            | Command::Join(_)
            | Command::Restore(_)
            | Command::Migrate(_)
            | Command::Connect(_)
            | Command::Import { .. }
            | Command::Job { command: JobCommand::Run { .. } }
            | Command::Changes(_)
            | Command::Undo(_)
            | Command::Try(_)
            | Command::Hold { command: HoldCommand::Hook { .. } }
            | Command::Help { .. }
            | Command::Guard(_)
            | Command::Supervise
            | Command::Launch { .. }
            | Command::Pause(PauseOptions { apt: true, .. })
    )
}

fn exit_code(result: Result<u8, Failure>) -> ExitCode {
    match result {
        Ok(code) => ExitCode::from(code),
        Err(failure) => {
            // The message can contain the answer of a server or a program.
            let said = format::table::indented(&failure.message, "");
            format::message(&format!("hearten: {}", said.trim_end()));
            ExitCode::from(failure.exit_code.code())
        }
    }
}

fn run_agent(data: &Path, log_format: LogFormat) -> anyhow::Result<()> {
    logging::start(log_format)?;
    watchdog::enable();
    node_daemon::run(data)
}

fn carry_out(session: &Session, command: Command, log_format: LogFormat) -> Result<u8, Failure> {
    match command {
        Command::Demo(options) => {
            crate::demo::run(options.hosts.into(), options.keep).map_err(failure)?
        }
        Command::Run => run_agent(session.data(), log_format).map_err(failure)?,
        Command::Up(options) if options.service => setup::up_as_service(session, options)?,
        Command::Up(options) => {
            setup::up(session, options)?;
            run_agent(session.data(), log_format).map_err(failure)?;
        }
        Command::Init(options) => setup::init(session, options)?,
        Command::Join(options) => setup::join(session, options)?,
        Command::Leave => leave::leave(session)?,
        Command::Backup(options) => backup::backup(session, &options).map_err(failure)?,
        Command::Restore(options) => backup::restore(session, &options).map_err(failure)?,
        Command::Recover(options) => recover::recover(session, options)?,
        Command::Status(options) => return status::status(session, &options),
        Command::Doctor(options) => return doctor::run(session, &options),
        Command::Upgrade(options) => upgrade::upgrade(session, options).map_err(failure)?,
        Command::Migrate(options) => migrate::migrate(session, options)?,
        Command::Top(key) => top::run(session, key)?,
        Command::Token { command: TokenCommand::Create(options) } => {
            operator_commands::create_token(session, options)?;
        }
        Command::Host { command } => match command {
            HostCommand::List(shown) => {
                session.show_rows(Query::Peers, shown, hosts::table)?;
            }
            HostCommand::Show { name, output } => {
                session.show(Query::Peer { name }, output, hosts::host)?;
            }
            HostCommand::Label { name, labels, change } => {
                host_changes::label(session, name, labels, change)?
            }
            HostCommand::Rename { name, new_name, key } => {
                host_changes::rename(session, name, new_name, key)?
            }
            HostCommand::Promote { name, key } => voters::promote(session, name, key)?,
            HostCommand::Demote { name, key } => voters::demote(session, name, key)?,
            HostCommand::Remove { name, force, key } => {
                operator_commands::remove_peer(session, name, force, key)?;
            }
        },
        Command::Apply(options) => documents::apply(session, options)?,
        Command::Discover(options) => discover::run(session, options)?,
        Command::Watch(WatchOptions { cron: Some(files), yes, change, .. }) => {
            crontabs::watch(session, files, yes, change)?
        }
        Command::Watch(options) => watch::run(session, options)?,
        Command::Unwatch(UnwatchOptions { cron: Some(files), change, .. }) => {
            crontabs::unwatch(session, files, change)?
        }
        Command::Unwatch(options) => watch::end(session, options)?,
        Command::Ignore(options) => ignore::run(session, options)?,
        Command::Changes(options) => changes::run(session.data(), &options)?,
        Command::Undo(options) => undo::run(session.data(), &options)?,
        Command::Try(options) => return trial::run(session.data(), &options),
        Command::Power { command: PowerCommand::Add(options) } => power::add(session, options)?,
        Command::Hold { command } => match command {
            HoldCommand::List { here, shown } => holds::list(session, here, shown)?,
            HoldCommand::Lift { package, key } => holds::lift(session, &package, key)?,
            HoldCommand::Extend { package, lasts, key } => {
                holds::extend(session, &package, lasts, key)?
            }
            HoldCommand::Hook { stage } => update_hooks::run(session.data(), stage)?,
        },
        Command::Recipe { command } => return recipes::run(command),
        Command::Import { command } => return import::run(session, command),
        Command::Drill(options) => return drill::run(session, options),
        Command::Review(options) => review::review(session, options)?,
        Command::Document { command } => match command {
            DocumentCommand::List(shown) => documents::list(session, shown)?,
            DocumentCommand::Show { document: key, output } => {
                session.show(Query::Document { key }, output, documents::document)?;
            }
            DocumentCommand::History(shown) => {
                session.list(Query::History, shown, "no revisions", documents::history_row)?;
            }
            DocumentCommand::Diff { from, to, output } => {
                session.show(Query::Difference { from, to }, output, revisions::difference)?;
            }
            DocumentCommand::Rollback(options) => revisions::rollback(session, options)?,
            DocumentCommand::Upgrade { files } => migrate::upgrade_documents(&files)?,
            DocumentCommand::Validate { files } => documents::validate(session, &files)?,
            DocumentCommand::Export { folder } => export::run(session, &folder)?,
        },
        Command::Check { command } => match command {
            CheckCommand::List(shown) => checks::list(session, shown)?,
            CheckCommand::Show { name, host, labels, period, output } => {
                check_history::show(
                    session,
                    name,
                    (host, labels.into_iter().collect()),
                    period,
                    output,
                )?;
            }
            CheckCommand::Run(options) => return checks::run(session, options),
        },
        Command::Incident { command } => match command {
            IncidentCommand::List(options) => incident_list::list(session, options)?,
            IncidentCommand::Show { id, output } => {
                session.show(Query::Incident { id }, output, incidents::incident)?;
            }
            IncidentCommand::Explain { id, output } => {
                session.show(Query::Explain { id }, output, incidents::explanation)?;
            }
            IncidentCommand::Test { id } => rehearsal::print_test(session, id)?,
            IncidentCommand::Follow { id } => return follow::follow(session, id),
            IncidentCommand::Evidence(options) => evidence::show(session, options)?,
            IncidentCommand::Search(options) => return evidence::search(session, options),
            IncidentCommand::Ack { id, key } => {
                let said = format!("{id} is acknowledged");
                session.order_and_say(key, Action::Acknowledge { incident: id }, &said)?;
            }
            IncidentCommand::Open(options) => return runbooks::run(session, options),
            IncidentCommand::Close { id, reason, key } => {
                operator_commands::close(session, id, reason, key)?;
            }
        },
        Command::Stats(options) => stats::show(session, options)?,
        Command::Audit(options) => audit::run(session, options)?,
        Command::Explain(options) => incidents::why_not(session, options)?,
        Command::Runbook { command } => match command {
            RunbookCommand::List(shown) => runbooks::list(session, shown)?,
            RunbookCommand::Show { name, output } => {
                let key = DocumentKey { kind: DocumentKind::Runbook, name };
                session.show(Query::Document { key }, output, documents::document)?;
            }
            RunbookCommand::Record { name, output } => track_record::show(session, name, output)?,
            RunbookCommand::Promote(options) => track_record::promote(session, options)?,
            RunbookCommand::Run(options) => return runbooks::run(session, options),
        },
        Command::Notifier { command } => notifiers::run(session, command)?,
        Command::Secret { command } => secrets::run(session, command)?,
        Command::Approve(options) => standing_approvals::approve(session, options)?,
        Command::Deny { id, reason, key } => {
            let said = format!("{id} is denied and handed over to a person");
            session.order_and_say(key, Action::Deny { incident: id, reason }, &said)?;
        }
        Command::Maintenance { command } => match command {
            MaintenanceCommand::Start(options) => runbooks::start_maintenance(session, options)?,
            MaintenanceCommand::List(shown) => runbooks::list_maintenance(session, shown)?,
            MaintenanceCommand::End { name, key } => {
                let said = format!("maintenance \"{name}\" is over");
                session.order_and_say(key, Action::EndMaintenance { name }, &said)?;
            }
        },
        Command::Agentless { command } => match command {
            AgentlessCommand::List(shown) => agentless_hosts::list(session, shown)?,
            AgentlessCommand::New(options) => agentless_hosts::new(options)?,
        },
        Command::Stream { command: StreamCommand::List(shown) } => {
            session.show(Request::Streams, shown, streams::table)?;
        }
        Command::Job { command } => match command {
            JobCommand::List(shown) => jobs::list(session, shown)?,
            JobCommand::Show { name, shown } => jobs::show(session, name, shown)?,
            JobCommand::Pause { name } => jobs::pause(session, name, true)?,
            JobCommand::Resume { name } => jobs::pause(session, name, false)?,
            JobCommand::Run { name, cron: true, .. } => {
                job_run::cron_hook::print(session.data(), name)?
            }
            JobCommand::Run { name, command, .. } => {
                return Ok(job_run::run(session, &name, &command));
            }
        },
        Command::Alert { command } => match command {
            AlertCommand::List(shown) => alerts::list(session, shown)?,
            AlertCommand::Raise(options) => alerts::raise(session, options)?,
            AlertCommand::Clear(options) => alerts::clear(session, options)?,
            AlertCommand::End(options) => alerts::end(session, options)?,
        },
        Command::Operator { command } => match command {
            OperatorCommand::Key { create, key } => operator_keys::show(session, create, key)?,
            OperatorCommand::Add(new) => operators::add(session, new)?,
            OperatorCommand::Remote { name, off, key } => connect::allow(session, name, !off, key)?,
            OperatorCommand::Require(options) => operators::require(session, options)?,
            OperatorCommand::Recover { name, key } => operator_keys::recover(session, &name, key)?,
            OperatorCommand::List(shown) => operators::list(session, shown)?,
            OperatorCommand::Invite(options) => browsers::invite(session, options)?,
            OperatorCommand::Remove { name, key } => operators::remove(session, &name, key)?,
            OperatorCommand::Rotate { new: None, key, .. } => {
                operator_keys::rotate_recovery_key(session, key)?
            }
            OperatorCommand::Rotate { new: Some(new), key, .. } => {
                operator_keys::rotate(session, &new, key)?
            }
        },
        Command::Connect(options) => connect::connect(session, options)?,
        Command::Certificate { names } => browsers::certificate(session, names)?,
        Command::Pause(options) => pause::pause(session, options)?,
        Command::Unpause(options) => pause::unpause(session, options)?,
        Command::Freeze { reason, key } => operator_commands::freeze(session, reason, key)?,
        Command::Unfreeze { key } => operator_commands::unfreeze(session, key)?,
        Command::Debug { command } => match command {
            DebugCommand::Release => {
                format::data(&format!(
                    "{:#}\n",
                    serde_json::json!(node_setup::release::Release::own())
                ))?;
            }
            DebugCommand::Raft(shown) => {
                session.show(Query::RaftMembers, shown, hosts::members)?;
            }
            DebugCommand::Network(shown) => {
                session.show(Query::Counters, shown, |CountersView { counters, .. }| {
                    counters
                        .iter()
                        .map(|(name, count)| format!("{name:<32}{count}\n"))
                        .collect::<String>()
                })?;
            }
        },
        Command::Test(options) => return Ok(simulator::cli::test_documents(&options)),
        Command::Simulate(options) => return Ok(simulator::cli::run_scenarios(&options)),
        Command::Help { topic } => manual::help(topic.as_deref())?,
        Command::Schema => format::data(&format!("{:#}", editor_schema::schema()))?,
        Command::Completions { shell } => man_pages::completions(shell)?,
        Command::Man { folder } => man_pages::pages(&folder)?,
        Command::DemoService(options) => {
            crate::demo::service::serve(options.listen, &options.pid_file).map_err(failure)?;
        }
        Command::Guard(options) => step_processes::guard(options)?,
        Command::Supervise => step_processes::supervise()?,
        Command::Launch { restrictions, command } => {
            launcher::launch(&restrictions, &command).map_err(failure)?;
        }
    }
    Ok(0)
}
