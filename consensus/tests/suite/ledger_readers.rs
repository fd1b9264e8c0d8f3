//! A change waits for the readers of a large ledger, so that it needs no copy.

#[allow(dead_code, reason = "the benchmarks use the rest")]
#[path = "../../../protocol/benches/ledger/large.rs"]
mod large;

use consensus::wait_for_readers;
use futures::FutureExt;
use large::Large;
use protocol::ledger::Ledger;
use std::{sync::Arc, time::Duration};

#[tokio::test(start_paused = true)]
async fn change_waits_only_for_a_reader_of_a_large_ledger_and_not_forever() {
    let waits =
        |ledger: &Arc<Ledger>| wait_for_readers(|| Arc::clone(ledger)).now_or_never().is_none();
    let mut mesh = Large::founded();
    let small = Arc::new(mesh.ledger.clone());
    assert!(!waits(&Arc::clone(&small)));

    mesh.apply_documents(mesh.bundle());
    for _ in 0..5_000 {
        for (position, entry) in mesh.life() {
            mesh.ledger.apply(position, &entry).expect("a valid entry");
        }
    }
    let owned = Arc::new(mesh.ledger);
    let reader = Arc::clone(&owned);
    assert!(waits(&owned));
    let waiting = wait_for_readers(|| Arc::clone(&owned));
    tokio::time::timeout(Duration::from_secs(3_600), waiting).await.expect("it gives up");
    drop(reader);
    assert!(!waits(&owned));
}
