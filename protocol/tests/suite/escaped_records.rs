//! Records and state of format 7 and later wait for their format, and leave the bytes of format 6 as they are.

use crate::common::{Mesh, id, info_in, newest_info};
use protocol::{
    codec,
    formats::records::limited_to,
    ledger::{Ledger, record_limits::may_forward},
    record::{Entry, Record, local_start::LocalStart},
    types::{format::Format, id::IncidentId, time::Timestamp},
};

fn entry_of(record: Record) -> Entry {
    Entry { at: Timestamp::default(), by: id(2), term: 1, record }
}

fn restarted(is_for_undo: bool) -> Record {
    Record::Restarted { incident: IncidentId(7), is_for_undo }
}

fn mesh_in(format: Format) -> Mesh {
    let mut mesh = Mesh::of(2);
    mesh.upgrade_to(format);
    mesh
}

#[test]
fn escaped_records_have_fixed_bytes() {
    for (record, bytes) in [
        (restarted(false), &[1, 18, 7][..]),
        (restarted(true), &[1, 250, 0, 18, 7, 1, 1, 1]),
        (Record::StartedLocally(Box::default()), &[1, 250, 1, 0]),
        (Record::PackagesHeld(Box::default()), &[1, 250, 2, 0]),
        (Record::UpdateProgressed(Box::default()), &[1, 250, 3, 0]),
        (Record::Announced(Box::default()), &[1, 250, 4, 0]),
        (Record::Narrated(Box::default()), &[1, 250, 5, 0]),
    ] {
        assert_eq!(codec::encode(&record), bytes);
        assert_eq!(codec::decode(bytes), Ok(record));
    }
}

#[test]
fn empty_extension_changes_no_record_and_an_escaped_one_gets_none() {
    assert_eq!(codec::decode(&[1, 250, 0, 24, 0]), Ok(Record::LogKeepalive));
    assert!(codec::decode::<Record>(&[1, 250, 0, 250, 1, 0, 0]).is_err());
}

#[test]
fn field_waits_for_its_format() {
    assert_eq!(limited_to(restarted(true), Format(7)), restarted(false));
    assert_eq!(limited_to(restarted(true), Format(8)), restarted(true));
    let is_too_new = |format| {
        let outcome = mesh_in(format).apply(1, restarted(true));
        outcome.unwrap_err().to_string().contains("upgrade all hosts first")
    };
    assert_eq!([Format(7), Format(8)].map(is_too_new), [true, false]);
}

#[test]
fn member_forwards_only_its_own_small_start() {
    let start = |summary: String| {
        entry_of(Record::StartedLocally(Box::new(LocalStart { summary, ..LocalStart::default() })))
    };
    assert_eq!(may_forward(id(2), &start(String::new())), Ok(()));
    assert!(may_forward(id(1), &start(String::new())).is_err());
    assert!(may_forward(id(2), &start("s".repeat(100_000))).is_err());
}

#[test]
fn upgraded_host_can_go_back_while_the_mesh_has_format_6() {
    let mut mesh = mesh_in(Format(6));
    mesh.done(1, Record::PeerStarted { peer: newest_info(1) });
    mesh.done(1, Record::PeerStarted { peer: info_in(1, Format(6)) });
    assert_eq!(mesh.ledger.format(), Format(6));
}

#[test]
fn snapshot_of_format_7_is_that_of_format_6_and_the_new_state() {
    let mut bytes = codec::encode(&mesh_in(Format(6)).ledger);
    assert_eq!(std::mem::replace(&mut bytes[1], 7), 6);
    assert!(codec::decode::<Ledger>(&bytes).is_err());
    bytes.push(0);
    assert_eq!(codec::encode(&codec::decode::<Ledger>(&bytes).unwrap()), bytes);
}
