//! The `icmp` and `smart` checks on real agents.

use anyhow::Result;
use serde_json::{Value, json};
use std::fs;
use tests::{
    Host, Lab, Mesh,
    lab::{
        bed::{feed, run},
        require,
    },
    until,
};

/// Runs a check once, and returns its verdict and its summary.
fn result(host: &Host, check: &str) -> Result<String> {
    until("the host knows the check", || {
        let output = host.hearten(&["check", "run", check, "--json"]).ok()?;
        let run: Value = serde_json::from_slice(&output.stdout).ok()?;
        Some(format!("{}: {}", run["verdict"].as_str()?, run["summary"].as_str()?))
    })
}

/// Test machines have no failing drives. So the drive is a file with the report of `smartctl`.
#[test]
fn smart_check_judges_ata_nvme_and_scsi_reports() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let folder = mesh.folder();
    mesh.hosts[0].stop()?;
    mesh.hosts[0].start_with(&["run"], &[("PATH", &folder.to_string_lossy())])?;
    mesh.leader()?;
    let drive = folder.join("sda").display().to_string();
    mesh.apply(&format!(
        r#"
[[check]]
name     = "drive"
smart    = {{ device = "{drive}", type = "sat", defects_fail = 50, temperature_warn = 60 }}
every    = "200ms"
flapping = false

[[check]]
name    = "slow"
smart   = "{drive}"
timeout = "100ms"
"#
    ))?;
    let missing = result(&mesh[0], "drive")?;
    assert!(missing.starts_with("unknown") && missing.contains("smartmontools"), "{missing}");

    let program = folder.join("smartctl");
    test_support::write_script(
        &program,
        "#!/bin/sh\n[ $6 = --device=sat ] || exec /bin/sleep 60\n/bin/cat $7\nexit 64\n",
    )?;
    let passed =
        |key: &str, value: Value| json!({ "smart_status": { "passed": true }, key: value });
    let ata = |reallocated: &str, pending: &str| {
        let table = json!([
            { "id": 5, "name": "Reallocated_Sector_Ct", "raw": { "string": reallocated } },
            { "id": 9, "name": "Power_On_Hours", "raw": { "string": "31000" } },
            { "id": 197, "name": "Current_Pending_Sector", "raw": { "string": pending } },
        ]);
        passed("ata_smart_attributes", json!({ "table": table }))
    };
    let nvme = |log| passed("nvme_smart_health_information_log", log);
    let absent = json!({ "smartctl": { "messages": [{ "string": "No such device" }] } });
    for (report, verdict, words) in [
        (ata("0 (2000 0)", "0"), "pass", "defects 0"),
        (ata("3 (2000 0)", "4"), "warn", "defects 7 (too high)"),
        (nvme(json!({ "media_errors": 0, "percentage_used": 89 })), "pass", "defects 0, wear 89%"),
        (nvme(json!({ "percentage_used": 90 })), "warn", "wear 90% (too high)"),
        (passed("temperature", json!({ "current": 60 })), "warn", "temperature 60C (too high)"),
        (absent, "unknown", "No such device"),
        (passed("scsi_grown_defect_list", json!(50)), "fail", "defects 50 (too high)"),
        (json!({ "smart_status": { "passed": false } }), "fail", "fails its self-assessment"),
    ] {
        fs::write(&drive, report.to_string())?;
        until(&format!("the result is {verdict}: {words}"), || {
            let found = result(&mesh[0], "drive").ok()?;
            (found.starts_with(verdict) && found.ends_with(words)).then_some(())
        })?;
    }
    assert_eq!(result(&mesh[0], "slow")?, "unknown: timed out after 100ms");
    mesh.incident(0, "the drive is reported", |one| one["trigger"]["check"] == "drive").map(drop)
}

#[test]
#[ignore = "needs root and Debian packages"]
fn icmp_check_counts_replies_with_raw_and_unprivileged_sockets() -> Result<()> {
    require(&[])?;
    let lab = Lab::sized(1)?;
    let (space, hub) = (lab.bed.host(0), lab.bed.hub_address());
    lab.apply(&format!(
        r#"check = [
    {{ name = "hub", icmp = "{hub}", every = "200ms" }},
    {{ name = "v6", icmp = "::1" }},
    {{ name = "lossy", icmp = {{ host = "127.0.0.2", count = 2 }}, timeout = "1s" }},
    {{ name = "mute", icmp = "127.0.0.1", timeout = "500ms" }},
]"#
    ))?;
    let firewall = |rules: &str| {
        let table = format!(
            "table ip ping {{\nchain out {{\ntype filter hook output priority 0\n{rules}\n}}\n}}\n"
        );
        feed("ip", &["netns", "exec", &space, "nft", "-f", "-"], &table)
    };
    let expect = |check: &str, words: &str| {
        until(words, || result(&lab[0], check).ok()?.starts_with(words).then_some(()))
    };
    // On loopback, a raw socket also receives its own requests. They must not count as replies.
    firewall("ip saddr 127.0.0.1 icmp type echo-reply drop")?;
    firewall("ip saddr 127.0.0.2 icmp type echo-reply numgen inc mod 2 == 0 drop")?;
    let has_v6 = run("ip", &["-n", &space, "address"])?.contains("::1/128");
    for groups in ["1 0", "0 0"] {
        lab.bed.inside(&space, || fs::write("/proc/sys/net/ipv4/ping_group_range", groups))??;
        expect("hub", &format!("pass: {hub} answered 3 of 3 pings"))?;
        expect("lossy", "warn: 127.0.0.2 answered 1 of 2 pings")?;
        expect("mute", "fail: 127.0.0.1 answered 0 of 3 pings")?;
        if has_v6 {
            expect("v6", "pass: ::1 answered 3 of 3 pings")?;
        }
    }
    firewall(&format!("ip daddr {hub} drop"))?;
    lab.incident(0, "the hub is reported", |one| one["trigger"]["check"] == "hub").map(drop)
}
