//! Plays cases on all cores.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The results have the order of the cases. `progress` gets the number of those that are done.
pub(crate) fn map<C: Sync, R: Send>(
    cases: &[C],
    progress: impl Fn(usize) + Sync,
    play: impl Fn(&C) -> R + Sync,
) -> Vec<R> {
    let (next, done) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let work = || {
        let places = std::iter::repeat_with(|| next.fetch_add(1, Relaxed));
        let results = places.map_while(|place| Some((place, play(cases.get(place)?))));
        results.inspect(|_| progress(done.fetch_add(1, Relaxed) + 1)).collect::<Vec<_>>()
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut results: Vec<(usize, R)> = std::thread::scope(|threads| {
        let running: Vec<_> = (0..cores).map(|_| threads.spawn(work)).collect();
        running
            .into_iter()
            .flat_map(|thread| {
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            })
            .collect()
    });
    results.sort_by_key(|(place, _)| *place);
    results.into_iter().map(|(_, result)| result).collect()
}
