//! Finds the service that has taken most of the memory.

use super::{members::text, uptime};
use crate::facts::{
    Facts,
    load::{kilobytes, memory_use},
    processes,
};
use node_disk::blocking::run_blocking;
use std::{collections::BTreeMap, path::Path};

/// The unit that has more than half of the used memory, with its MiB. A database uses memory on purpose, and a unit
/// with guests doesn't own theirs. Neither counts.
pub async fn memory_hog(facts: &Facts) -> Option<(String, u64)> {
    let ((percent, total), proc) = (memory_use(facts).ok()?, facts.places().proc.clone());
    let (name, used) = run_blocking(move || largest_unit(&proc)).await.ok()??;
    let state = facts.active_unit(&name).await.ok()??;
    let has_programs = crate::managers::programs::manager_in(facts, &name).await.ok()?.is_some();
    let counts = 200 * used > total * u64::from(percent)
        && !(has_programs || state.spares_children() || state.delegate)
        && !facts.services().get(&state.id()).is_database
        && facts.services().ask(|it| it.is_open_to_restart(&name, uptime()));
    counts.then_some((name, used / 1_024))
}

/// With its KiB. The pages of files can be dropped, so they don't count. This call blocks.
fn largest_unit(proc: &Path) -> Option<(String, u64)> {
    let mut sizes = BTreeMap::<String, u64>::new();
    for process in processes::list(proc).ok()? {
        if let Some(unit) = processes::unit_of(proc, process.pid) {
            // Workers share pages, and each has its part of those.
            let own = kilobytes(&text(proc, process.pid, "smaps_rollup"), "Pss_Anon");
            *sizes.entry(unit).or_default() += own.unwrap_or_default();
        }
    }
    sizes.into_iter().max_by_key(|(_, size)| *size)
}
