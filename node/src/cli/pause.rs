//! `hearten pause` and `hearten unpause`: hold the repairs of a host. On the host itself, root needs no key.

use super::{
    arguments::{
        PauseOptions, REASON_OF_ROOT,
        later::{LaterPauseOptions, OtherHost},
    },
    format,
    session::{Session, needs_host},
};
use node_api::{
    Exit, Failure, Query, Request, client,
    host_requests::HostRequest,
    views::{MeshView, PausedView, PeerView, envelope::read},
};
use node_daemon::local_pause;
use node_setup::data_dir;
use protocol::{
    record::{
        operator_command::Action,
        pause::{Pause, PauseSource},
    },
    types::{id::IncidentId, time::format_span},
};
use std::time::Duration;

pub(super) fn pause(session: &Session, options: PauseOptions) -> Result<(), Failure> {
    let PauseOptions { lasts, reason, apt } = options;
    if order(session, lasts, &reason)? {
        return Ok(());
    }
    let source = if apt { PauseSource::Apt } else { PauseSource::Manual };
    // A step can run this command, for example through apt. It must not hold its own incident.
    let except = std::env::var("HEARTEN_INCIDENT").ok().and_then(|id| IncidentId::parse(&id).ok());
    let is_quiet = session.later.options::<LaterPauseOptions>().quiet;
    let ends_quiet = !apt && !is_quiet && local_pause::holds_messages(session.data());
    let note = send(session, Pause { source, lasts, reason, except }, is_quiet)?;
    let held = if is_quiet { "repairs and messages" } else { "repairs" };
    format::message(&format!(
        "the {held} of this host are paused for {}; `hearten unpause` ends that{note}",
        format_span(lasts)
    ));
    if ends_quiet {
        format::message(
            "this replaces a quiet pause, so messages are sent again; to hold them, add --quiet",
        );
    }
    Ok(())
}

/// Returns `false` if the command is about this host.
fn order(session: &Session, lasts: Duration, reason: &str) -> Result<bool, Failure> {
    let OtherHost { host, key } = session.later.options();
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

pub(super) fn unpause(session: &Session) -> Result<(), Failure> {
    if order(session, Duration::ZERO, "")? {
        return Ok(());
    }
    let end = |source| {
        let reason = "the pause was ended".to_owned();
        send(session, Pause { source, lasts: Duration::ZERO, reason, except: None }, false)
    };
    end(PauseSource::Apt)?;
    let note = end(PauseSource::Manual)?;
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

/// Returns a note for the user if the mesh does not know the change yet.
fn send(session: &Session, pause: Pause, is_quiet: bool) -> Result<&'static str, Failure> {
    pause.validate().map_err(|why| Failure::new(Exit::Usage, why.to_string()))?;
    let is_member = data_dir::config_path(session.data()).exists();
    let answer = if is_quiet {
        client::call_host(session.data(), &HostRequest::PauseQuietly(pause.clone()))
            .and_then(|it| read(&it))
    } else {
        session.ask_for(Request::PauseHost { pause: pause.clone() })
    };
    match answer {
        Ok(PausedView { logged: true, .. }) => Ok(""),
        Ok(_) => Ok("\nthe other hosts learn of it when the mesh has a leader"),
        Err(failure) if failure.exit_code == Exit::Unavailable && is_member => {
            local_pause::save_with(session.data(), &pause, is_quiet).map_err(|error| {
                Failure::unavailable(format!(
                    "{failure}; the pause could not be saved either: {error}"
                ))
            })?;
            Ok("\nthe agent does not answer: it reads this change when it starts")
        }
        Err(failure) => Err(failure),
    }
}
