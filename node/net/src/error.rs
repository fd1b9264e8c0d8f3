//! Errors in the communication between two hosts, and the codes that they send each other.

use crate::stream_kind::StreamKind;
use protocol::types::{id::PeerId, time::Timestamp};
use quinn::{ConnectionError, VarInt};
use std::{net::SocketAddr, time::Duration};

/// Why the communication with a peer failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NetError {
    #[error(
        "cannot listen on {address}: {reason}; stop the program that uses this address, or set another `listen` in hearten.toml"
    )]
    Listen { address: SocketAddr, reason: String },
    #[error("cannot set up TLS: {reason}")]
    Tls { reason: String },
    #[error("host {peer} is not in the roster")]
    Unknown { peer: PeerId },
    #[error("host {peer} cannot be reached at {address}: {reason}")]
    Unreachable { peer: PeerId, address: SocketAddr, reason: String },
    /// The peer did not answer in time. It may still have executed the request.
    #[error("host {peer} did not answer within {:.1} s", after.as_secs_f64())]
    NoAnswer { peer: PeerId, after: Duration },
    /// The peer refused the connection or the stream.
    #[error("host {peer} refused: {reason}")]
    Refused { peer: PeerId, reason: String },
    /// The peer knows when this host was removed from the mesh.
    #[error("host {peer} refused: this host was removed from the mesh at {at}")]
    Removed { peer: PeerId, at: Timestamp },
    /// The connection was lost. The peer may still have executed the request.
    #[error("the connection to host {peer} was lost: {reason}")]
    Lost { peer: PeerId, reason: String },
    /// A sent or received frame is larger than its kind allows.
    #[error("a {kind} frame of {bytes} bytes is larger than the {limit} that are allowed")]
    TooLarge { kind: StreamKind, bytes: usize, limit: usize },
    /// The peer's agent answered the request with an error.
    #[error("host {peer} answered: {message}")]
    Failed { peer: PeerId, message: String },
    #[error("the network endpoint of this host is closed")]
    Closed,
}

impl NetError {
    /// Whether the peer closed the connection because this host is not in its member list.
    pub fn says_not_in_roster(&self) -> bool {
        matches!(self, Self::Removed { .. })
            || matches!(self, Self::Refused { reason, .. } if reason == Close::NotInRoster.reason())
    }
}

/// Comes between the reason of [`Close::NotInRoster`] and the time at which the caller was removed.
/// It is part of the wire format, so it never changes.
const REMOVED_AT: &str = "; it was removed at ";

/// Why a connection was closed. Sent as an application error code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Close {
    Stopping,
    /// The caller is not in the member list.
    NotInRoster,
    /// A newer connection replaced it. Sent only when nothing was in progress.
    Superseded,
    /// It was not used for a long time. Sent only when nothing was in progress.
    Idle,
    /// It was used for something that its protocol does not allow.
    Misused,
    Done,
    TooMany,
    /// The caller has the same identity as the host that it calls.
    OwnName,
}

impl Close {
    const ALL: [Self; 8] = [
        Self::Stopping,
        Self::NotInRoster,
        Self::Superseded,
        Self::Idle,
        Self::Misused,
        Self::Done,
        Self::TooMany,
        Self::OwnName,
    ];

    /// The code that is sent. Never reuse one for another reason.
    pub(crate) fn code(self) -> VarInt {
        VarInt::from_u32(match self {
            Self::Stopping => 1,
            Self::NotInRoster => 2,
            Self::Superseded => 4,
            Self::Idle => 5,
            Self::Misused => 6,
            Self::Done => 7,
            Self::TooMany => 8,
            Self::OwnName => 9,
        })
    }

    pub(crate) const fn reason(self) -> &'static str {
        match self {
            Self::Stopping => "its agent is stopping",
            Self::NotInRoster => "the caller is not in its roster",
            Self::Superseded => "a newer connection replaced this one",
            Self::Idle => "the connection was not used",
            Self::Misused => "the connection was used for something that is not allowed on it",
            Self::Done => "the connection is no longer needed",
            Self::TooMany => "there are too many connections",
            Self::OwnName => {
                "the caller has the same identity as the host that it calls: was a host cloned?"
            }
        }
    }

    pub(crate) fn close(self, connection: &quinn::Connection) {
        connection.close(self.code(), self.reason().as_bytes());
    }

    /// Closes the connection of a caller that is not in the member list. If it was removed, it
    /// receives the time.
    pub(crate) fn close_not_in_roster(connection: &quinn::Connection, removed: Option<Timestamp>) {
        connection.close(Self::NotInRoster.code(), not_in_roster(removed).as_bytes());
    }

    /// The reason that the other side sent when it closed the connection. `None` if it sent none.
    pub(crate) fn from_close(error: &ConnectionError) -> Option<Self> {
        match error {
            ConnectionError::ApplicationClosed(close) => {
                Self::ALL.into_iter().find(|known| known.code() == close.error_code)
            }
            ConnectionError::VersionMismatch
            | ConnectionError::TransportError(_)
            | ConnectionError::ConnectionClosed(_)
            | ConnectionError::Reset
            | ConnectionError::TimedOut
            | ConnectionError::LocallyClosed
            | ConnectionError::CidsExhausted => None,
        }
    }

    /// Whether the other side certainly did not start the requests that were in progress.
    pub(crate) const fn nothing_was_begun(self) -> bool {
        match self {
            Self::Superseded | Self::Idle => true,
            Self::Stopping
            | Self::NotInRoster
            | Self::Misused
            | Self::Done
            | Self::TooMany
            | Self::OwnName => false,
        }
    }
}

/// Why a stream was refused. Sent as an error code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// A frame is larger than its kind allows.
    Oversized,
    UnknownKind,
    /// This kind of stream is not allowed on this connection.
    Misplaced,
    /// The agent cannot do its work at the moment, so it does not answer probes.
    Unwilling,
}

impl Refusal {
    const ALL: [Self; 4] = [Self::Oversized, Self::UnknownKind, Self::Misplaced, Self::Unwilling];

    pub(crate) fn code(self) -> VarInt {
        VarInt::from_u32(match self {
            Self::Oversized => 1,
            Self::UnknownKind => 2,
            Self::Misplaced => 3,
            Self::Unwilling => 4,
        })
    }

    pub(crate) fn explain(code: VarInt) -> String {
        let known = Self::ALL.into_iter().find(|refusal| refusal.code() == code);
        match known {
            Some(Self::Oversized) => "the frame is larger than it accepts".to_owned(),
            Some(Self::UnknownKind) => "it does not know this kind of stream".to_owned(),
            Some(Self::Misplaced) => {
                "this kind of stream is not allowed on this connection".to_owned()
            }
            Some(Self::Unwilling) => "its agent cannot answer at the moment".to_owned(),
            None => format!("the stream was stopped with code {code}"),
        }
    }
}

fn not_in_roster(removed: Option<Timestamp>) -> String {
    let reason = Close::NotInRoster.reason();
    removed.map_or_else(|| reason.to_owned(), |at| format!("{reason}{REMOVED_AT}{at}"))
}

/// The time at which this host was removed, if the other side has sent it.
fn removed_at(error: &ConnectionError) -> Option<Timestamp> {
    let ConnectionError::ApplicationClosed(close) = error else { return None };
    if close.error_code != Close::NotInRoster.code() {
        return None;
    }
    let (_, at) = std::str::from_utf8(&close.reason).ok()?.split_once(REMOVED_AT)?;
    Timestamp::from_rfc3339(at).ok()
}

/// Converts a connection error for the caller that was using the connection.
pub(crate) fn lost(peer: PeerId, error: &ConnectionError) -> NetError {
    if let Some(at) = removed_at(error) {
        return NetError::Removed { peer, at };
    }
    match (Close::from_close(error), error) {
        (Some(close), _) => NetError::Refused { peer, reason: close.reason().to_owned() },
        (None, ConnectionError::LocallyClosed) => {
            NetError::Lost { peer, reason: "this host closed it".to_owned() }
        }
        (None, other) => NetError::Lost { peer, reason: other.to_string() },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removal_time_is_parsed_from_the_close_reason() {
        let peer = PeerId::from_random(1);
        let reported = |code: VarInt, reason: &str| {
            let reason = reason.as_bytes().to_vec().into();
            let close = quinn::ApplicationClose { error_code: code, reason };
            lost(peer, &ConnectionError::ApplicationClosed(close))
        };
        let code = Close::NotInRoster.code();
        let at = Timestamp::from_millis(1_795_226_400_000);
        let removed = reported(code, &not_in_roster(Some(at)));
        assert_eq!(removed, NetError::Removed { peer, at });
        let unknown = reported(code, &not_in_roster(None));
        assert!(matches!(unknown, NetError::Refused { .. }), "{unknown}");
        assert!(removed.says_not_in_roster() && unknown.says_not_in_roster());
        // The time has no meaning with another code, and must be valid.
        let other = reported(Close::Stopping.code(), &not_in_roster(Some(at)));
        assert!(!other.says_not_in_roster(), "{other}");
        let damaged = reported(code, &format!("{REMOVED_AT}yesterday"));
        assert!(matches!(damaged, NetError::Refused { .. }), "{damaged}");
    }
}
