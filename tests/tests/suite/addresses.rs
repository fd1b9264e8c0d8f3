//! Hosts whose addresses change or that are far away.

use anyhow::{Result, ensure};
use std::{fs, time::Duration};
use tests::{
    Host, Mesh,
    lab::{Lab, Manners, Wire, bed, require},
    parts::free_port,
    until,
};

fn edit_settings(host: &Host, old: &str, new: &str) -> Result<()> {
    let file = host.data.join("hearten.toml");
    Ok(fs::write(&file, fs::read_to_string(&file)?.replace(old, new))?)
}

fn knows_address(mesh: &Mesh, host: usize, address: &str) -> Result<()> {
    until("the log has the new address", || {
        mesh[0]
            .peer(&mesh[host].name)
            .filter(|row| row["address"] == address && row["state"] == "up")
            .map(drop)
    })
}

#[test]
#[ignore = "needs root"]
fn hosts_find_each_other_when_dhcp_changes_all_addresses() -> Result<()> {
    require(&[])?;
    let mut lab = Lab::sized(5)?;
    for host in lab.mesh.hosts.iter_mut().rev() {
        host.stop()?;
        // This is the default.
        edit_settings(host, &format!("listen = \"{}", host.address.ip()), "listen = \"0.0.0.0")?;
        host.start()?;
    }
    lab.settled()?;

    // One host moves while it runs.
    lab.bed.renumber(4)?;
    knows_address(&lab, 4, &format!("{}:4327", lab.bed.address(4)))?;

    lab.mesh.hosts.iter_mut().try_for_each(Host::kill)?;
    (0..4).try_for_each(|host| lab.bed.renumber(host))?;
    lab.mesh.hosts[..4].iter_mut().try_for_each(|host| host.spawn(&["run"], &[]))?;
    (0..4).try_for_each(|host| {
        knows_address(&lab, host, &format!("{}:4327", lab.bed.address(host)))
    })?;

    // This one has missed everything.
    lab.mesh.hosts[4].start()?;
    lab.settled()
}

#[test]
#[ignore = "slow"]
fn hosts_find_the_voters_by_the_names_in_their_seeds() -> Result<()> {
    let mut mesh = Mesh::sized(4)?;
    for host in &mut mesh.hosts {
        host.kill()?;
        let old = host.address.to_string();
        host.address.set_port(free_port()?);
        edit_settings(host, &old, &host.address.to_string())?;
    }
    let seeds: String =
        mesh.hosts[..3].iter().map(|host| format!("localhost:{}\n", host.address.port())).collect();
    for host in &mut mesh.hosts {
        fs::write(host.data.join("seeds"), &seeds)?;
        host.spawn(&["run"], &[])?;
    }
    (0..4).try_for_each(|host| knows_address(&mesh, host, &mesh[host].address.to_string()))?;
    assert_eq!(mesh[0].counter("own_name")?, 0);
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn distant_voter_helps_to_elect_a_leader_and_to_confirm_a_silence() -> Result<()> {
    require(&[])?;
    let mut lab = Lab::sized(3)?;
    let leader = lab.leader()?;
    let far = (leader + 1) % 3;
    lab.mesh.hosts[far].stop()?;
    let _wire = Wire::stretch(
        &lab.bed,
        far,
        Manners { delay: Duration::from_millis(200), jitter: Duration::ZERO, twice_percent: 0 },
    )?;
    lab.mesh.hosts[far].start()?;
    lab.settled()?;
    lab[far].diagnoses("keep the voters close together")?;
    lab.hang(leader)?;
    let incident = lab.incident(far, "the new leader misses the old one", |one| {
        one["host"] == lab[leader].name
    })?;
    ensure!(incident["trigger"]["kind"] == "silent", "{incident:#}");
    Ok(())
}

fn nft(lab: &Lab, host: usize, command: &str) -> Result<String> {
    bed::run("ip", &["netns", "exec", &lab.bed.host(host), "nft", command])
}

#[test]
#[ignore = "needs root"]
fn hosts_find_the_voters_by_their_names_in_dns() -> Result<()> {
    require(&[("dnsmasq", "dnsmasq-base")])?;
    let mut lab = Lab::sized(4)?;
    until("the member has stored the names", || {
        lab[3].data.join("replica").exists().then_some(())
    })?;
    let resolver = lab.folder().join("resolv.conf");
    fs::write(&resolver, format!("nameserver {}\n", lab.bed.hub_address()))?;
    let mut server = format!(
        "netns exec {} dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --pid-file=",
        lab.bed.hub()
    );
    for number in 0..4 {
        // As between networks, no beacon arrives.
        nft(
            &lab,
            number,
            "table ip far { chain input { type filter hook input priority 0; ip daddr 224.0.0.0/4 drop; }; }",
        )?;
        let host = &mut lab.mesh.hosts[number];
        host.kill()?;
        let script =
            format!("mount --bind '{}' /etc/resolv.conf && exec \"$@\"", resolver.display());
        host.through.extend(["sh", "-c", &script, "sh"].map(str::to_owned));
        let old = format!("{}:", lab.bed.address(number));
        lab.bed.renumber(number)?;
        edit_settings(&lab[number], &old, &format!("{}:", lab.bed.address(number)))?;
        server = format!("{server} --host-record={},{}", lab[number].name, lab.bed.address(number));
    }
    // The server ends with its namespace.
    bed::run("ip", &Vec::from_iter(server.split(' ')))?;
    lab.mesh.hosts.iter_mut().try_for_each(|host| host.spawn(&["run"], &[]))?;
    (0..4)
        .try_for_each(|host| knows_address(&lab, host, &format!("{}:4327", lab.bed.address(host))))
}

/// The kernel gives each connection a random port, and lets no call in.
const NAT: &str = "table ip gateway {
    chain out { type nat hook postrouting priority 100; oif eth0 meta l4proto udp masquerade to :40000-50000 random; }
    chain in { type filter hook input priority 0; iif eth0 ct state != { established, related } counter drop; }
}";

#[test]
#[ignore = "needs root"]
fn host_behind_nat_is_silent_only_when_it_loses_its_voter() -> Result<()> {
    require(&[])?;
    let mut lab = Lab::of(&["zone=a"; 8])?;
    lab.mesh.hosts[7].stop()?;
    nft(&lab, 7, NAT)?;
    lab.mesh.hosts[7].start()?;
    let dropped = || {
        nft(&lab, 7, "list table ip gateway")
            .ok()?
            .split_once("packets ")?
            .1
            .split(' ')
            .next()?
            .parse::<u32>()
            .ok()
    };
    let calls_fail = || {
        let before = until("the gateway counts", dropped)?;
        until("the others keep calling in vain", || dropped().filter(|count| *count > before + 120))
    };
    calls_fail()?;
    lab.make_large()?;
    until("it stops gossiping", || (lab[7].logged("NoOne") > 0).then_some(()))?;
    calls_fail()?;
    let is_about_it = |one: &serde_json::Value| one["host"] == "h8";
    ensure!(!lab.incidents(0)?.iter().any(is_about_it), "{:#?}", lab.incidents(0));
    lab.unplug(7)?;
    assert_eq!(lab.incident(0, "it is missed", is_about_it)?["trigger"]["kind"], "silent");
    Ok(())
}
