//! Samples who connects to this host, and blocks a few addresses in a table of nftables whose entries expire.

use super::state::Shortages;
use node_disk::blocking::run_blocking;
use node_system::{
    HostError, HostResult,
    access::Writer,
    facts::{Facts, service_memory::wall_clock, sockets},
};
use protocol_changes::lockout::TABLE_OF_BLOCKS;
use protocol_watch::shortage::{BLOCKED_FOR, Connection, Flood};
use std::{collections::BTreeSet, fs, net::IpAddr};

const NFT_SECONDS: u32 = 10;

/// `PassiveOpens` in `/proc/net/snmp`, which has a line with names, and then one with numbers.
fn accepted_in(snmp: &str) -> Option<u64> {
    let mut lines = snmp.lines().filter(|it| it.starts_with("Tcp:")).map(str::split_whitespace);
    lines.next()?.zip(lines.next()?).find(|(name, _)| *name == "PassiveOpens")?.1.parse().ok()
}

/// It comes before the translation of addresses, and is the same for each block.
fn script(port: u16, addresses: &[IpAddr]) -> String {
    let (table, seconds) = (TABLE_OF_BLOCKS, BLOCKED_FOR.as_secs());
    let mut lines = vec![
        format!("add table {table}"),
        format!("add chain {table} block {{ type filter hook prerouting priority -310; }}"),
        format!("flush chain {table} block"),
    ];
    for (set, family) in [("ipv4", "ip"), ("ipv6", "ip6")] {
        lines.push(format!(
            "add set {table} {set}_clients {{ type {set}_addr . inet_service; flags timeout; }}"
        ));
        lines
            .push(format!("add rule {table} block {family} saddr . tcp dport @{set}_clients drop"));
    }
    lines.extend(addresses.iter().map(|address| {
        let set = if address.is_ipv4() { "ipv4" } else { "ipv6" };
        format!("add element {table} {set}_clients {{ {address} . {port} timeout {seconds}s }}")
    }));
    lines.join("; ")
}

impl Shortages {
    /// The connections from outside the mesh, and how many the kernel has accepted since its boot.
    async fn connections(&self, facts: &Facts) -> HostResult<(Vec<Connection>, u64)> {
        let (proc, mesh) = (facts.places().proc.clone(), self.visitors.lock().mesh.clone());
        let read = run_blocking(move || {
            let all = sockets::connections()?;
            let ports = BTreeSet::from_iter(
                all.iter().filter(|it| it.state == "listen").map(|it| it.local.port()),
            );
            let foreign =
                all.iter().filter_map(|it| {
                    let (client, port) = (it.remote.ip().to_canonical(), it.local.port());
                    let is_own = client.is_loopback()
                        || it.remote.ip() == it.local.ip()
                        || mesh.contains(&client);
                    (it.state != "listen" && ports.contains(&port) && !is_own)
                        .then_some(Connection { client, port, is_open: it.state == "established" })
                });
            let accepted =
                accepted_in(&fs::read_to_string(proc.join("net/snmp"))?).unwrap_or_default();
            Ok::<_, HostError>((foreign.collect(), accepted))
        });
        read.await?
    }

    pub async fn sample_visitors(&self, facts: &Facts, mesh: BTreeSet<IpAddr>) -> HostResult<()> {
        self.visitors.lock().mesh = mesh;
        let (all, accepted) = self.connections(facts).await?;
        self.visitors.lock().usual.note(wall_clock(), &all, accepted);
        Ok(())
    }

    /// A flood that goes on now, on a port that is wanted.
    pub async fn flood(
        &self,
        facts: &Facts,
        is_wanted: impl Fn(u16) -> bool,
    ) -> HostResult<Option<Flood>> {
        let (mut all, accepted) = self.connections(facts).await?;
        all.retain(|it| is_wanted(it.port));
        Ok(self.visitors.lock().usual.flood(wall_clock(), &all, accepted))
    }

    pub async fn block(&self, flood: &Flood) -> HostResult<()> {
        let script = script(flood.port, &flood.culprits);
        run_blocking(move || Writer::Agent.output(NFT_SECONDS, &["nft", &script])).await??;
        self.visitors.lock().usual.note_block(flood, wall_clock());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_changes::lockout::without_blocks;
    use std::process::Command;

    #[test]
    fn count_of_accepted_connections_is_read() {
        let snmp = "Ip: Forwarding\nIp: 1\nTcp: MaxConn ActiveOpens PassiveOpens\nTcp: -1 7 42\n";
        assert_eq!(accepted_in(snmp), Some(42));
    }

    #[test]
    #[ignore = "needs root"]
    fn second_block_adds_entries_that_expire_and_is_no_change_of_the_firewall() {
        let [first, second] =
            ["192.0.2.9", "2001:db8::9"].map(|it| script(80, &[it.parse().unwrap()]));
        let ran = Command::new("unshare")
            .args([
                "--net",
                "sh",
                "-ec",
                r#"nft "$0"; nft "$1"; nft list ruleset"#,
                &first,
                &second,
            ])
            .output()
            .unwrap();
        let rules = String::from_utf8_lossy(&ran.stdout);
        let counts = [" drop", " . 80 timeout 1h"].map(|it| rules.matches(it).count());
        assert_eq!(counts, [2, 2], "{ran:?}");
        assert_eq!(without_blocks(&rules), "");
    }
}
