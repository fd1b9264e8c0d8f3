//! The command's side of the control socket: sends a request and reads the answer.

use crate::{
    exit_code::Exit,
    host_requests::HostRequest,
    requests::{Answer, Failure, Request},
    server::REQUEST_BYTES_MAX,
    socket_path::Place,
};
use node_setup::{SetupError, data_dir, departure_marker::DepartureMarker};
use std::{
    io::{self, Read, Write},
    net::Shutdown,
    os::unix::net::UnixStream,
    path::Path,
    time::Duration,
};

/// Sends a request to the agent of a data directory.
pub fn call(data: &Path, request: &Request) -> Answer {
    send(data, request, request.patience())
}

pub fn call_host(data: &Path, request: &HostRequest) -> Answer {
    send(data, request, request.patience())
}

fn send(data: &Path, request: &impl serde::Serialize, patience: Duration) -> Answer {
    let bytes = serde_json::to_vec(request)
        .map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    if bytes.len() > REQUEST_BYTES_MAX {
        let message = format!("the request is larger than {REQUEST_BYTES_MAX} bytes: split it");
        return Err(Failure::new(Exit::Failed, message));
    }
    let socket = data_dir::control_path(data);
    let stream = Place::of(&socket).and_then(|place| UnixStream::connect(place.path()));
    let mut stream = stream.map_err(|error| unreachable_daemon(data, &error))?;
    let reply = exchange(&mut stream, &bytes, patience).map_err(|error| {
        let late = [io::ErrorKind::WouldBlock, io::ErrorKind::TimedOut].contains(&error.kind());
        Failure::unavailable(if late {
            let seconds = patience.as_secs();
            format!("the agent did not answer within {seconds} s: look at its log")
        } else {
            format!("the agent went away before it answered: {error}")
        })
    })?;
    if reply.is_empty() {
        return Err(Failure::unavailable(
            "the agent went away before it answered: look at its log",
        ));
    }
    serde_json::from_slice(&reply).unwrap_or_else(|error| {
        let message = format!("the agent's answer cannot be read: {error}");
        Err(Failure::new(Exit::Failed, message))
    })
}

fn exchange(stream: &mut UnixStream, request: &[u8], within: Duration) -> io::Result<Vec<u8>> {
    stream.set_read_timeout(Some(within))?;
    stream.set_write_timeout(Some(within))?;
    let written = stream.write_all(request).and_then(|()| stream.shutdown(Shutdown::Write));
    let mut reply = Vec::new();
    // An agent that refuses a request early doesn't read all of it. The kernel then resets the
    // connection. So errors only count if there is no answer.
    let read = stream.read_to_end(&mut reply);
    if reply.is_empty() {
        read.and(written)?;
    }
    Ok(reply)
}

fn unreachable_daemon(data: &Path, error: &io::Error) -> Failure {
    let shown = data.display();
    if error.kind() == io::ErrorKind::PermissionDenied {
        let message = format!(
            "you may not talk to the agent of {shown}: run this as root or as the agent's user"
        );
        return Failure::new(Exit::NotAllowed, message);
    }
    if let Ok(Some(how)) = DepartureMarker::of(data) {
        let gone = SetupError::Gone { path: data.to_owned(), how };
        return Failure::unavailable(gone.to_string());
    }
    if data_dir::config_path(data).exists() {
        return Failure::unavailable(format!(
            "the agent of {shown} does not run: start it with `hearten run --data-dir {shown}`"
        ));
    }
    Failure::unavailable(format!(
        "{shown} holds no host: run `hearten up --service` first, or name another --data-dir; on a laptop, run `hearten connect`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Query;

    #[test]
    fn error_without_a_running_agent_says_what_to_do() {
        let folder = tempfile::tempdir().unwrap();
        let fails = |hint: &str| {
            let failure = call(folder.path(), &Query::Status.into()).unwrap_err();
            assert_eq!(failure.exit_code, Exit::Unavailable);
            assert!(failure.message.contains(hint) && !failure.message.contains('\n'), "{failure}");
        };
        fails("hearten up --service");
        std::fs::write(data_dir::config_path(folder.path()), "").unwrap();
        fails("hearten run");
        DepartureMarker::Removed(None).keep(folder.path()).unwrap();
        fails("was removed");
    }
}
