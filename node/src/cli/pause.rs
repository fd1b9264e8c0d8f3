//! `hearten pause` and `hearten unpause`: hold the repairs of a host. On the host itself, root needs no key.

use super::{
    arguments::{PauseOptions, REASON_OF_ROOT, UnpauseOptions, common::OtherHost},
    format,
    session::{Session, needs_host},
};
use node_api::{
    Exit, Failure, Query, Request, client,
    host_requests::{ChangedPause, HostRequest},
    views::{MeshView, PausedView, PeerView, envelope::read},
};
use node_daemon::{local_pause, steps::pause_holders::change_saved_pause};
use node_setup::data_dir;
use protocol::{
    agent::local_pause::holders::{PauseCaller, PauseChange},
    record::{
        operator_command::Action,
        pause::{Pause, PauseSource},
    },
    types::{id::IncidentId, time::format_span},
};
use std::{io::IsTerminal, time::Duration};

pub(super) fn pause(session: &Session, options: PauseOptions) -> Result<(), Failure> {
    let PauseOptions { lasts, reason, apt, quiet: is_quiet, other } = options;
    if order(session, other, lasts, &reason)? {
        return Ok(());
    }
    let source = if apt { PauseSource::Apt } else { PauseSource::Manual };
    // A step can run this command, for example through apt. It must not hold its own incident.
    let except = std::env::var("HEARTEN_INCIDENT").ok().and_then(|id| IncidentId::parse(&id).ok());
    let was_quiet = !apt && !is_quiet && local_pause::holds_messages(session.data());
    let (now, note) = send(session, Pause { source, lasts, reason, except }, is_quiet, false)?;
    let held = if is_quiet { "repairs and messages" } else { "repairs" };
    format::message(&format!(
        "the {held} of this host are paused for {}; `hearten unpause` ends that{note}",
        format_span(lasts)
    ));
    if let Some(other) = now.filter(|it| it.lasts > lasts) {
        format::message(&other_pause(&other));
    }
    if was_quiet && !local_pause::holds_messages(session.data()) {
        format::message(
            "this replaces a quiet pause, so messages are sent again; to hold them, add --quiet",
        );
    }
    Ok(())
}

fn other_pause(Pause { lasts, reason, .. }: &Pause) -> String {
    format!(
        "another pause goes on for {} ({}); `hearten unpause --all` ends that too",
        format_span(*lasts),
        format::table::one_line(reason)
    )
}

/// Returns `false` if the command is about this host.
fn order(
    session: &Session,
    other: OtherHost,
    lasts: Duration,
    reason: &str,
) -> Result<bool, Failure> {
    let OtherHost { host, key } = other;
    let Some(host) = host else {
        return if session.is_remote() { Err(needs_host()) } else { Ok(false) };
    };
    let reason =
        if reason == REASON_OF_ROOT { "an operator works on this host" } else { reason }.to_owned();
    let action =
        Action::PauseRepairs { peer: super::runbooks::find(session, host.clone())?, lasts, reason };
    let done = if lasts.is_zero() {
        format!("the repairs of {host} go on, unless root has paused them there")
    } else {
        format!(
            "the repairs of {host} are paused for {}; `hearten unpause --host {host}` ends that",
            format_span(lasts)
        )
    };
    session.order_and_say(key, action, &done).map(|()| true)
}

pub(super) fn unpause(session: &Session, options: UnpauseOptions) -> Result<(), Failure> {
    if order(session, options.other, Duration::ZERO, "")? {
        return Ok(());
    }
    let end = |source| {
        let reason = "the pause was ended".to_owned();
        let pause = Pause { source, lasts: Duration::ZERO, reason, except: None };
        send(session, pause, false, options.all)
    };
    end(PauseSource::Apt)?;
    let (other, note) = end(PauseSource::Manual)?;
    if let Some(other) = other {
        format::message(&format!("your pause has ended, but {}{note}", other_pause(&other)));
        return Ok(());
    }
    // Without an agent, no one knows.
    let own = session.ask_for::<MeshView>(Query::Mesh);
    let own = own
        .and_then(|mesh| session.ask_for::<PeerView>(Query::Peer { name: mesh.host.to_string() }));
    format::message(&match own.ok().filter(|own| !own.paused_for.is_empty()) {
        Some(own) => format!(
            "an operator has paused this host too: `hearten unpause --host {}` ends that{note}",
            own.row.name
        ),
        None => format!("the repairs of this host go on{note}"),
    });
    Ok(())
}

/// Returns the manual pause that is in effect now, and a note for the user if the mesh does not know the change yet.
fn send(
    session: &Session,
    pause: Pause,
    is_quiet: bool,
    ends_all: bool,
) -> Result<(Option<Pause>, &'static str), Failure> {
    pause.validate().map_err(|why| Failure::new(Exit::Usage, why.to_string()))?;
    let (data, ancestors) = (session.data(), node_system::facts::ancestors::own_ancestors());
    let caller = PauseCaller { ancestors, has_terminal: std::io::stdin().is_terminal() };
    let change = PauseChange { pause: pause.clone(), is_quiet, caller, ends_all };
    let is_manual = pause.source == PauseSource::Manual;
    let answer = is_manual.then(|| {
        client::call_host(data, &HostRequest::ChangePause(change.clone())).and_then(|it| read(&it))
    });
    let answer = match answer {
        // An older agent doesn't know that request.
        None | Some(Err(Failure { exit_code: Exit::Failed, .. })) => {
            replace(session, pause.clone(), is_quiet)
        }
        Some(answer) => answer,
    };
    match answer {
        Ok(ChangedPause { logged: true, in_effect }) => Ok((in_effect, "")),
        Ok(changed) => {
            Ok((changed.in_effect, "\nthe other hosts learn of it when the mesh has a leader"))
        }
        Err(failure)
            if failure.exit_code == Exit::Unavailable && data_dir::config_path(data).exists() =>
        {
            let saved = match is_manual {
                true => change_saved_pause(data, change).map(|it| it.in_effect),
                false => local_pause::save(data, &pause).map(|()| None),
            };
            let in_effect = saved.map_err(|error| {
                Failure::unavailable(format!(
                    "{failure}; the pause could not be saved either: {error}"
                ))
            })?;
            Ok((in_effect, "\nthe agent does not answer: it reads this change when it starts"))
        }
        Err(failure) => Err(failure),
    }
}

/// Replaces the pause of its source, whoever has started that.
fn replace(session: &Session, pause: Pause, is_quiet: bool) -> Result<ChangedPause, Failure> {
    let PausedView { logged, .. } = if is_quiet {
        read(&client::call_host(session.data(), &HostRequest::PauseQuietly(pause))?)?
    } else {
        session.ask_for(Request::PauseHost { pause })?
    };
    Ok(ChangedPause { logged, in_effect: None })
}
