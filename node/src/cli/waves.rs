//! Splits the hosts of an upgrade into waves, and works on the hosts of one wave at the same time.

use anyhow::Result;

/// Each host takes a thread, and a connection to the agent.
pub(super) const AT_ONCE: usize = 16;

/// The waves double up to a tenth of the hosts. A host that `goes_alone` is a wave of its own.
pub(super) fn split<T>(hosts: &[T], goes_alone: impl Fn(&T) -> bool) -> Vec<&[T]> {
    let (mut waves, mut rest, mut size) = (Vec::new(), hosts, 1);
    while !rest.is_empty() {
        let count = rest.iter().take(size).take_while(|host| !goes_alone(host)).count().max(1);
        waves.extend(rest.split_off(..count));
        size = (size * 2).min(hosts.len() / 10).max(1);
    }
    waves
}

/// The results have the order of the hosts. After an error, no further hosts are begun.
pub(super) fn each<T: Sync, R: Send>(
    hosts: &[T],
    work: impl Fn(&T) -> Result<R> + Sync,
) -> Result<Vec<R>> {
    let mut results = Vec::new();
    for some in hosts.chunks(AT_ONCE) {
        results.extend(std::thread::scope(|threads| {
            let running: Vec<_> = some.iter().map(|host| threads.spawn(|| work(host))).collect();
            running
                .into_iter()
                .map(|thread| {
                    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                })
                .collect::<Result<Vec<R>>>()
        })?);
    }
    Ok(results)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waves_double_up_to_a_tenth_and_voters_go_alone() {
        let sizes = |count| {
            Vec::from_iter(
                split(&Vec::from_iter(0..count), |host| host + 3 >= count)
                    .iter()
                    .map(|wave| wave.len()),
            )
        };
        assert_eq!(sizes(19), [1; 19]);
        assert_eq!(sizes(100), [1, 2, 4, 8, 10, 10, 10, 10, 10, 10, 10, 10, 2, 1, 1, 1]);
    }
}
