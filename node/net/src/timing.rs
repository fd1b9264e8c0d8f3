//! How soon a host gives up a connection, and how closely it monitors others.
//!
//! A small mesh opens a new connection at the first doubt. In a large one, hundreds of hosts would do that together, and
//! their handshakes would keep a busy voter from ever catching up.

use crate::address_book::Book;

use std::time::Duration;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    /// Time limit for opening a connection.
    pub(crate) dial: Duration,
    /// Time limit for the handshake of a caller.
    pub(crate) handshake: Duration,
    /// After a timeout, a connection is replaced if no packet arrives for this long.
    pub(crate) replace_after: Duration,
    /// How long a probe waits for the open connection before it tries a new one as well.
    pub(crate) open_first: Duration,
    /// Time between two knocks while all monitored peers answer.
    pub(crate) knock_every: Duration,
    /// Time between two pings to an agent that answers. Each ping costs both sides three packets.
    pub(crate) ping_every: Duration,
}

const SMALL: Timing = Timing {
    dial: Duration::from_secs(1),
    handshake: Duration::from_secs(3),
    replace_after: Duration::ZERO,
    open_first: Duration::from_millis(60),
    // With half of it, a crash would be detected a sixteenth of a second sooner, but an idle agent would cost an eighth more.
    knock_every: Duration::from_millis(250),
    ping_every: Duration::from_millis(750),
};

const LARGE: Timing = Timing {
    dial: Duration::from_secs(5),
    handshake: Duration::from_secs(8),
    replace_after: Duration::from_secs(10),
    open_first: Duration::from_millis(300),
    knock_every: Duration::from_millis(500),
    ping_every: Duration::from_millis(1_500),
};

impl Timing {
    pub(crate) fn of(book: &Book) -> Self {
        if book.is_large() { LARGE } else { SMALL }
    }
}
