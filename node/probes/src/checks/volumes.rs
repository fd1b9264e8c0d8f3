//! Remembers the volumes of `/etc/fstab` that were mounted, so that one is missed if a boot leaves it out.

use node_system::facts::{Facts, mounts};
use protocol::types::text::of_raw_bytes;
use protocol_watch::{
    ServiceId, ServiceKind,
    life::{Life, ServiceHistory},
};
use std::path::Path;

/// A container has no such file.
pub(super) async fn fstab() -> String {
    of_raw_bytes(&tokio::fs::read("/etc/fstab").await.unwrap_or_default())
}

/// Adds the mount points that are missing. One that was never mounted may be a spare disk with `nofail`.
pub(super) async fn with_missing(
    facts: &Facts,
    fstab: &str,
    mut points: Vec<String>,
) -> Vec<String> {
    let is_permanent = |point: &str| mounts::is_permanent(fstab, Path::new(point));
    for point in points.iter().filter(|it| *it != "/" && is_permanent(it)) {
        facts.services().live(&ServiceId::volume(point), Life::Mounted);
    }
    let is_expected = |id: &ServiceId, it: &ServiceHistory| {
        id.kind == ServiceKind::Volume && it.expected.should_run
    };
    for point in facts.services().ask(|it| it.names(is_expected)) {
        if !is_permanent(&point) {
            facts.services().live(&ServiceId::volume(&point), Life::Unwanted);
        } else if !points.contains(&point) && !is_being_mounted(facts, &point).await {
            points.push(point);
        }
    }
    points.sort();
    points
}

async fn is_being_mounted(facts: &Facts, point: &str) -> bool {
    facts.places().systemd.exists()
        && facts.systemd().unit(&mounts::unit_of_mount(point)).await.is_ok_and(|it| it.has_job())
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_system::facts::places::Places;

    #[tokio::test]
    async fn volume_is_missed_after_a_boot_until_its_line_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let none = folder.path().join("none");
        let booted = || {
            let facts = Facts::of(Places { systemd: none.clone(), ..Places::default() });
            facts.services().resume(folder.path(), &none);
            facts
        };
        let fstab = "a /data ext4 nofail\nb /spare ext4 nofail";
        let before = booted();
        with_missing(&before, fstab, vec!["/data".to_owned(), "/usb".to_owned()]).await;
        before.services().save().await.unwrap();
        let after = booted();
        assert_eq!(with_missing(&after, fstab, Vec::new()).await, ["/data"]);
        assert_eq!(with_missing(&after, "", Vec::new()).await, [""; 0]);
        assert_eq!(with_missing(&after, fstab, Vec::new()).await, [""; 0]);
    }
}
