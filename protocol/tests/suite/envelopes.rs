//! New records and new state wait for format 7, and leave the bytes of format 6 as they are.

use crate::common::{Mesh, driver::Driver, founding, id, info_in, newest_info};
use protocol::{
    codec,
    internal::{AnyEntry, Envelope},
    ledger::{Ledger, cover::FORMAT_OF_COVER, record_limits::may_forward_any},
    record::{
        Entry, Record,
        internal::{NewRecord, RecordFields},
    },
    types::{format::Format, time::Timestamp},
};

fn extended(record: Record) -> AnyEntry {
    let record = Envelope::New(NewRecord::Extended(Box::new(record), RecordFields::default()));
    AnyEntry { at: Timestamp::default(), by: id(2), term: 1, record }
}

fn reboot(boot_id: &str) -> Record {
    Record::HostRebooted { peer: id(2), boot_id: boot_id.to_owned() }
}

fn mesh_in(format: Format) -> Mesh {
    let mut mesh = Mesh::of(2);
    mesh.upgrade_to(format);
    mesh
}

#[test]
fn entry_without_further_fields_keeps_its_bytes() {
    let released = Entry { at: Timestamp::default(), by: id(2), term: 1, record: reboot("b") };
    let record = RecordFields::default().add_to(reboot("b"), Format::NEWEST);
    let entry = AnyEntry { record, ..released.clone().into() };
    assert_eq!(codec::encode(&entry), codec::encode(&released));
    assert_eq!(codec::decode(&codec::encode(&released)), Ok(entry));
}

#[test]
fn extended_record_has_fixed_bytes() {
    let entry = extended(Record::LogKeepalive);
    assert_eq!(codec::encode(&entry.record), [1, 250, 0, 24, 0]);
    assert_eq!(codec::decode(&codec::encode(&entry)), Ok(entry));
}

#[test]
fn all_agents_refuse_a_new_record_in_format_6_and_apply_it_in_format_7() {
    for (format, boot_id) in [(Format(6), None), (Format(7), Some("b"))] {
        let mut driver = Driver::from_mesh(mesh_in(format), 2);
        let (_, outcome) = driver.commit(extended(reboot("b")));
        assert_eq!(outcome.is_ok(), boot_id.is_some(), "{outcome:?}");
        driver.settle();
        for host in driver.hosts.values() {
            let member = host.agent.ledger().roster().member(id(2)).unwrap();
            assert_eq!(member.boot_id.as_deref(), boot_id);
        }
    }
}

#[test]
fn extended_record_obeys_the_rules_of_its_released_record() {
    assert_eq!(may_forward_any(id(2), &extended(reboot("b"))), Ok(()));
    assert!(may_forward_any(id(1), &extended(reboot("b"))).is_err());
    assert!(may_forward_any(id(2), &extended(reboot(&"b".repeat(65)))).is_err());
    assert!(may_forward_any(id(2), &extended(Record::LogKeepalive)).is_err());
    let signed = extended(Record::TrustChanged { trust: founding().trust });
    let (_, outcome) = Driver::from_mesh(mesh_in(Format(7)), 2).commit(signed);
    assert!(outcome.unwrap_err().to_string().contains("don't cover its further fields"));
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

#[test]
fn cover_has_only_the_fields_of_format_4_and_gives_back_the_whole_ledger() {
    let ledger =
        Driver::newest(3, "[[check]]\nname = 'a'\ntcp = 'a:1'\nproxy = 'http://a:1'").ledger;
    let mut bytes = ledger.encode_for_any_release();
    assert_eq!(codec::decode::<Ledger>(&bytes).unwrap(), ledger);
    assert!(bytes.starts_with(&codec::encode(&FORMAT_OF_COVER)));
    // With this number, it is read as the releases read it.
    bytes[1] = 4;
    let cover: Ledger = codec::decode(&bytes).unwrap();
    let shown = |one: &Ledger| {
        (one.changes().head(), one.documents().revision(), one.roster().members().count())
    };
    assert_eq!(shown(&cover), shown(&ledger));
    assert_eq!(cover.documents().check_specs().count(), 0);
}
