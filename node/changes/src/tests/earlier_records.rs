//! The records of earlier releases open, whole.

use super::*;
use serde_json::{Value, json};

/// Whether each value of the first is also in the second.
fn is_part_of(part: &Value, whole: &Value) -> bool {
    match part {
        Value::Object(all) => all.iter().all(|(key, it)| is_part_of(it, &whole[key])),
        Value::Array(all) => all.iter().enumerate().all(|(at, it)| is_part_of(it, &whole[at])),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => part == whole,
    }
}

#[test]
fn record_of_release_0_4_0_keeps_its_authors_touches_and_identities() {
    let at = json!(wall_clock());
    let state = |kind: &str| json!({ "kind": kind, "uid": 1, "gid": 2, "mode": 420, "content": "ab", "attributes": { "user.a": "00" }, "inode": 7, "title": "Pad" });
    let versions = json!([
        { "since": at, "state": state("File"), "author": { "User": "anna" } },
        { "since": at, "state": state("Folder"), "author": { "Unit": "cron.service" }, "identity": "Commit" },
        { "since": at, "state": null },
    ]);
    let touch = json!({ "at": at, "kind": "Access", "author": { "User": "anna" }, "state": state("Link"), "read_by": { "shop.service": at }, "repeats": 1 });
    let stored = json!({
        "scanned_at": at, "roots": [{ "path": "/srv/a", "scope": "Application", "role": "Program" }],
        "incomplete": ["/srv/a"], "left_out": ["/srv/a/data"], "touches": { "/srv/a/b": touch },
        "entries": { "/srv/a/.git": { "stamp": 1, "lacks_space": true, "versions": versions } },
    });
    let folder = Folder::new(":");
    folder.store.save(HISTORY, &stored).unwrap();
    let opened = json!(folder.store.read::<History>(HISTORY).unwrap());
    assert!(is_part_of(&stored, &opened), "{opened}");
}

#[test]
fn record_of_release_0_3_0_opens_whole_and_gains_no_change() {
    let mut folder = Folder::new("echo 'port 1' >main; mkdir -p site-packages/flask");
    let undo = folder.undo_of("main", "echo 'port 2' >main");
    let version = |since: &str, kind: &str, State { uid, gid, mode, content, .. }| json!({ "since": since, "state": { "kind": kind, "uid": uid, "gid": gid, "mode": mode, "content": content } });
    let entry = |versions| json!({ "stamp": 1, "lacks_space": false, "versions": versions });
    let (first, now) = ("1970-01-01T00:00:00.000Z", json!(wall_clock()));
    let packages = State { content: String::new(), ..folder.state("site-packages").unwrap() };
    let entries = json!({
        undo.path: entry(vec![version(first, "File", undo.good.unwrap()), version(now.as_str().unwrap(), "File", undo.replaced.unwrap())]),
        folder.path("site-packages"): entry(vec![version(first, "Folder", packages)]),
    });
    let roots =
        json!([{ "path": folder.top.join("etc"), "scope": "Tree", "role": "Configuration" }]);
    let history =
        json!({ "scanned_at": now, "roots": roots, "incomplete": [], "entries": entries });
    let services = json!({ "shop.service": { "roots": roots, "ports": [80], "run": "a", "seen_at": now, "loads": [now] } });
    folder.store.save(HISTORY, &history).unwrap();
    folder.store.save("services.json", &services).unwrap();
    let lives = json!({ "version": 1, "boot": "", "services": {} });
    fs::write(folder.top.join("services.json"), lives.to_string()).unwrap();
    folder.store = Store::of(&folder.top);
    folder.recorder = Recorder::open(&folder.store, folder.top.join("etc").to_str().unwrap());
    folder.work("true");
    assert_eq!(folder.changes(), ["main changed port 1 → 2"]);
    assert_eq!(folder.recorder.services["shop.service"].loads().len(), 1);
}
