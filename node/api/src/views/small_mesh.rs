//! Advice for a mesh with fewer than three hosts. It never makes the status a warning.

pub const fn note(hosts: usize) -> Option<&'static str> {
    match hosts {
        1 => Some(
            "no one is notified if the only host dies, unless `check_in` lets an external service watch it",
        ),
        2 => Some("only one of the two hosts votes, so most repairs wait while it is down"),
        _ => None,
    }
}
