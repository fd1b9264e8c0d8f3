//! Changes the network from one version to another.

use node_system::{
    facts::service_memory::uptime,
    network::{self, tool::run},
};
use protocol_changes::lockout::{Entry, Link, Network, Routing, Table, TableId, ipsets};
use std::collections::BTreeSet;

/// Returns the errors. It goes on after each, because the rest may be enough.
pub async fn write(now: &Network, wanted: &Network) -> Vec<String> {
    let (mut results, mut tables) = (Vec::new(), now.tables.clone());
    let stops_firewalld = is_owned_by_firewalld(now, wanted);
    let starts_firewalld = is_owned_by_firewalld(wanted, now) && !stops_firewalld;
    if stops_firewalld {
        results.push(run("systemctl stop firewalld.service", "").await);
        // All its tables end with it.
        tables
            .iter_mut()
            .filter(|(id, it)| is_of_firewalld(id, it))
            .for_each(|(_, it)| *it = Table::default());
    }
    // A table of iptables can replace one of nftables with its name.
    for id in tables.keys().filter(|id| !wanted.tables.contains_key(id)) {
        results.push(write_table(id.in_nftables().as_ref().unwrap_or(id), None, None).await);
    }
    for (id, table) in wanted.tables.iter().filter(|(id, it)| tables.get(id) != Some(it)) {
        let wanted = Some(table).filter(|it| !(starts_firewalld && is_of_firewalld(id, it)));
        results.push(write_table(id, tables.get(id), wanted).await);
    }
    // The host must not be left without a firewall.
    if starts_firewalld || (stops_firewalld && results.iter().any(Result::is_err)) {
        results.push(run("systemctl start firewalld.service", "").await);
    }
    if now.routing != wanted.routing {
        write_routing(&now.routing, &wanted.routing, &mut results).await;
    }
    results.into_iter().filter_map(Result::err).collect()
}

/// Returns whether the way back has removed ufw. While its setting says otherwise, its next command would load only a
/// part of its rules, and call that active. `ufw disable` would also reset the policies of other programs.
pub async fn disable_ufw(bad: &Network, kept: &Network) -> Result<bool, String> {
    if [bad, kept].map(|it| it.has_chain("ufw-user-input")) != [true, false] {
        return Ok(false);
    }
    run("sed --in-place --follow-symlinks s/^ENABLED=.*/ENABLED=no/ /etc/ufw/ufw.conf", "")
        .await
        .map(|_| true)
}

/// Whether firewalld has to stop for this change. From version 2.2, it lets no one else change its tables.
pub fn is_owned_by_firewalld(now: &Network, wanted: &Network) -> bool {
    now.tables.iter().any(|(id, it)| is_of_firewalld(id, it) && wanted.tables.get(id) != Some(it))
}

fn is_of_firewalld(id: &TableId, table: &Table) -> bool {
    table.has_owner() && id.name.contains(" firewalld")
}

async fn write_table(
    id: &TableId,
    now: Option<&Table>,
    wanted: Option<&Table>,
) -> Result<String, String> {
    if *id == ipsets::table_id() {
        let Some((now, wanted)) = now.zip(wanted) else { return Ok(String::new()) };
        return run("ipset -exist restore", &ipsets::script(now, wanted)).await;
    } else if id.iptables.is_none() && now.is_some() && wanted.is_none() {
        return run(&format!("nft delete table {}", id.name), "").await;
    }
    let command =
        id.iptables.as_ref().map_or("nft --file -".to_owned(), |it| format!("{it}-restore --wait"));
    let changes = now.zip(wanted).and_then(|(now, wanted)| id.script_of_changes(now, wanted));
    run(&command, &changes.unwrap_or_else(|| id.script(wanted))).await
}

async fn write_routing(now: &Routing, wanted: &Routing, results: &mut Vec<Result<String, String>>) {
    let mut lines = Vec::new();
    for (name, link) in &wanted.links {
        if now.links.get(name).is_some_and(|it| (*it == Link::Down) != (*link == Link::Down)) {
            lines.push(format!(
                "ip link set dev {name} {}",
                if *link == Link::Down { "down" } else { "up" }
            ));
        }
    }
    let unwanted = now.addresses.iter().rev().filter(|it| !wanted.addresses.contains(it));
    lines.extend(unwanted.map(|it| format!("ip address delete {}", it.text())));
    run_all(lines, results).await;
    // An address takes others and its routes with it, so each stage looks again.
    for stage in [missing_addresses, other_entries] {
        match network::routing().await {
            Ok(now) => run_all(stage(&now, wanted), results).await,
            Err(why) => results.push(Err(why)),
        }
    }
}

async fn run_all(lines: Vec<String>, results: &mut Vec<Result<String, String>>) {
    for line in lines {
        results.push(run(&line, "").await);
    }
}

fn missing_addresses(now: &Routing, wanted: &Routing) -> Vec<String> {
    let lines = wanted.addresses.iter().filter(|it| !now.addresses.contains(it)).map(|it| {
        let left =
            wanted.leases.get(&it.ip).map(|end| end.saturating_sub(uptime()).as_secs().max(1));
        let lease = left.map(|it| format!("valid_lft {it} preferred_lft {it}")).unwrap_or_default();
        // A route can't use an address of IPv6 while that is tested.
        format!(
            "ip address add {} {lease} {}",
            it.text(),
            if it.ip.is_ipv6() { "nodad" } else { "" }
        )
    });
    lines.collect()
}

fn other_entries(now: &Routing, wanted: &Routing) -> Vec<String> {
    let lines = |verb: &str, one: &BTreeSet<Entry>, other: &BTreeSet<Entry>| {
        let mut all = Vec::from_iter(one.difference(other));
        // A gateway needs the route to itself first.
        all.sort_by_key(|it| it.after("via").next().is_some());
        Vec::from_iter(all.iter().map(|it| {
            format!(
                "ip -{} {} {verb} {}",
                if it.is_ipv6 { 6 } else { 4 },
                it.kind.as_str(),
                it.words.join(" ")
            )
        }))
    };
    [lines("delete", &now.entries, &wanted.entries), lines("add", &wanted.entries, &now.entries)]
        .concat()
}
