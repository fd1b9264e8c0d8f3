//! Lists the units, containers or file systems that the pattern of a check covers.

use crate::{
    checks::result::CheckRun,
    containers,
    system::{Facts, mounts, systemd_units::Unit},
};
use protocol::{
    document::spec::{ItemsSpec, ProbeSpec},
    types::verdict::Verdict,
};

/// The check itself never fails, because a repair needs an item.
pub(super) async fn list(
    facts: &Facts,
    items: ItemsSpec<'_>,
) -> Result<(CheckRun, Vec<String>), String> {
    let (noun, mut names) = if let ProbeSpec::Container(probe) = items.probe {
        let mut names = containers::running(probe.socket.as_deref())
            .await
            .map_err(|error| error.to_string())?;
        // One may be between two runs, or have ended while the agent was down.
        for engine in containers::keys("", probe.socket.as_deref()) {
            names.extend(facts.services().expected(&engine));
        }
        names.sort();
        names.dedup();
        ("containers", names)
    } else if let ProbeSpec::Unit(_) = items.probe {
        ("units", units(facts.units().await.as_ref().as_ref()?))
    } else {
        let points = mounts::mount_points(&facts.places().proc, |point| items.covers(point));
        (
            "file systems",
            points.map_err(|error| format!("the mount table cannot be read: {error}"))?,
        )
    };
    names.retain(|name| items.covers(name));
    let (count, max) = (names.len(), items.max);
    let run = if count > usize::try_from(max).unwrap_or(usize::MAX) {
        CheckRun::new(
            Verdict::Unknown,
            format!(
                "{count} {noun} match, but only {max} are checked: raise \"max_items\", or add \"except\""
            ),
        )
    } else {
        CheckRun::new(Verdict::Pass, format!("{noun} that it covers: {count}"))
    };
    Ok((CheckRun { output: names.iter().map(|name| format!("{name}\n")).collect(), ..run }, names))
}

/// The units that have failed, and then the services that run. All others would pass anyway.
fn units(all: &[Unit]) -> Vec<String> {
    let runs = |unit: &Unit| {
        unit.name.ends_with(".service") && unit.active != "inactive" && unit.sub != "exited"
    };
    let mut units: Vec<&Unit> = all
        .iter()
        .filter(|unit| runs(unit) || (unit.active == "failed" && !unit.name.ends_with(".scope")))
        .collect();
    units.sort_by_key(|unit| (unit.active != "failed", &unit.name));
    units.into_iter().map(|unit| unit.name.clone()).collect()
}
