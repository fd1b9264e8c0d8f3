use super::{admins::DeviceKind, *};
use protocol_types::id::PeerId;
use std::time::Duration;

const ROUTES: [&str; 2] = [
    "default via 10.0.0.254 dev eth0",
    "10.0.0.0/24 dev eth0 proto kernel scope link src 10.0.0.1",
];
const BAN: &str = ":f2b-sshd -\n-A INPUT -p tcp -m multiport --dports 22 -j f2b-sshd\n-A f2b-sshd -s 192.0.2.7/32 -j REJECT\n-A f2b-sshd -j RETURN\n";
const DOCKER: &str = ":DOCKER -\n-A FORWARD -o docker0 -j DOCKER\n-A DOCKER -j DROP\n";
const LOCK: &str = "-A INPUT -j DROP\n";

fn network(rules: &str, addresses: &[&str], routes: &[&str]) -> Network {
    let address = |ip: &&str| Address {
        device: "eth0".to_owned(),
        ip: ip.parse().unwrap(),
        prefix: 24,
        peer: None,
    };
    let routing = Routing {
        links: [("eth0".to_owned(), Link::Up)].into(),
        addresses: addresses.iter().map(address).collect(),
        entries: routes.iter().filter_map(|it| Entry::parse(EntryKind::Route, false, it)).collect(),
        ..Routing::default()
    };
    let text = format!("*filter\n:INPUT ACCEPT [0:0]\n:FORWARD ACCEPT [0:0]\n{rules}COMMIT\n");
    Network { tables: parse_iptables("iptables-nft", &text), routing }
}

fn with_rules(rules: &str) -> Network {
    network(rules, &["10.0.0.1"], &ROUTES)
}

fn look(second: u64, network: &Network, contacts: [Contact; 3]) -> Look {
    Look {
        at: Duration::from_secs(second),
        networks: [network.clone(), network.clone()],
        contacts: (2..).map(PeerId::from_random).zip(contacts).collect(),
        addresses: ["10.0.0.1", "10.0.0.2"].map(|it| it.parse().unwrap()).into(),
        ssh_port: 22,
        devices: [("wg0", DeviceKind::Tunnel), ("docker0", DeviceKind::OfGuests)]
            .map(|(name, it)| (name.to_owned(), it))
            .into(),
        is_intended: false,
    }
}

fn after_change(
    watch: &mut Watch,
    [good, bad]: [&Network; 2],
    contacts: [Contact; 3],
) -> Option<Lockout> {
    assert!((0..2).all(|second| watch.look(look(second, good, [Contact::Inward; 3])).is_none()));
    assert!(watch.look(look(5, bad, contacts)).is_none(), "it may only be a restart");
    watch.look(look(25, bad, contacts))
}

fn way_back(good: &Network, bad: &Network) -> Option<Network> {
    after_change(&mut Watch::default(), [good, bad], [Contact::None; 3])?.ways_back.pop()
}

#[test]
fn rules_of_others_stay_and_are_no_suspects() {
    for others in
        [BAN, DOCKER, "-A INPUT -i tun0 -j DROP\n", "-A INPUT -p udp --dport 1194 -j ACCEPT\n"]
    {
        let back = way_back(&with_rules(""), &with_rules(&format!("{LOCK}{others}")));
        assert_eq!(back, Some(with_rules(others)));
        assert_eq!(way_back(&with_rules(""), &with_rules(others)), None);
    }
    let ended = BAN.replace("-A f2b-sshd -s 192.0.2.7/32 -j REJECT\n", "");
    assert_eq!(
        way_back(&with_rules(BAN), &with_rules(&format!("{ended}{LOCK}"))),
        Some(with_rules(&ended))
    );
}

#[test]
fn each_kind_of_rule_that_locks_goes_back() {
    let good = format!("-A INPUT -s 10.0.0.0/24 -j ACCEPT\n{LOCK}");
    for first in [
        "! -s 192.0.2.7/32 -j DROP",
        "-s 10.0.0.0/8 -j REJECT",
        "-i eth+ -j DROP",
        "-j RETURN",
        "-m comment --comment \"do not accept -s 1.1.1.1 \" -j DROP",
    ] {
        assert_eq!(
            way_back(&with_rules(&good), &with_rules(&format!("-A INPUT {first}\n{good}"))),
            Some(with_rules(&good)),
            "{first}"
        );
    }
    assert_eq!(way_back(&with_rules(&good), &with_rules(LOCK)), Some(with_rules(&good)));
}

#[test]
fn set_of_nftables_loses_only_the_neighbor() {
    let banning = |all: &str| {
        let text = format!(
            "table inet f {{\n\tset banned {{\n\t\ttype ipv4_addr\n\t\telements = {{ {all} }}\n\t}}\n\n\tchain input {{\n\t\t\
            type filter hook input priority filter; policy accept;\n\t\tip saddr @banned drop\n\t}}\n}}\n"
        );
        Network { tables: parse_nftables(&text), ..with_rules("") }
    };
    let (good, more) = (banning("192.0.2.1"), banning("192.0.2.1, 192.0.2.2"));
    assert_eq!(way_back(&good, &more), None);
    let wide = banning("10.0.0.0/8, 192.0.2.1");
    assert_eq!(
        way_back(&wide, &banning("10.1.0.0/16")),
        Some(wide),
        "a narrowed one returns whole"
    );
    assert_eq!(way_back(&good, &banning("10.0.0.2, 192.0.2.1,\n\t\t\t     192.0.2.2")), Some(more));
}

#[test]
fn routes_return_but_neither_a_floating_address_nor_an_expired_lease() {
    let (mut good, vpn) =
        (network("", &["10.0.0.1", "10.0.0.100"], &ROUTES), "10.8.0.0/24 dev tun0");
    let mut flushed = network("", &[], &[vpn]);
    assert_eq!(
        way_back(&good, &flushed),
        Some(network("", &["10.0.0.1"], &[ROUTES[0], ROUTES[1], vpn]))
    );
    assert_eq!(way_back(&good, &with_rules("")), None, "it has only given up the floating address");
    good.routing.leases.insert(good.routing.addresses[0].ip, Duration::from_secs(3));
    assert_eq!(way_back(&good, &flushed), None);
    flushed.routing.links.insert("eth0".to_owned(), Link::NoCarrier);
    assert_eq!(way_back(&with_rules(""), &flushed), None, "the cable was pulled");
}

#[test]
fn only_a_loss_of_most_neighbors_after_a_change_counts_and_only_once() {
    use Contact::{Inward, None as Lost, Outward};
    let (good, bad, watch) = (&with_rules(""), &with_rules(LOCK), &mut Watch::default());
    let bastion =
        &with_rules(&format!("-A INPUT -s 192.0.2.1/32 -p tcp --dport 22 -j ACCEPT\n{LOCK}"));
    assert!(after_change(watch, [good, bad], [Lost, Inward, Inward]).is_none());
    assert!(after_change(watch, [good, bastion], [Outward; 3]).is_none());
    for (second, is_blamed) in [(30, true), (60, false)] {
        assert!(after_change(watch, [good, good], [Lost; 3]).is_none());
        watch.look(look(second, good, [Lost; 3]));
        watch.look(look(second + 5, bad, [Lost; 3]));
        assert_eq!(watch.look(look(second + 25, bad, [Lost; 3])).is_some(), is_blamed);
    }
    let [old, locked] =
        ["", LOCK].map(|it| with_rules(&format!("-A INPUT -s 172.17.0.0/16 -j ACCEPT\n{it}")));
    assert!(after_change(watch, [&old, &locked], [Outward; 3]).is_some(), "that is no bastion");

    watch.look(look(0, good, [Inward; 3]));
    watch.look(Look { is_intended: true, ..look(5, bad, [Lost; 3]) });
    assert!(
        [30, 60].iter().all(|second| watch.look(look(*second, bad, [Lost; 3])).is_none()),
        "it outlasts the pause"
    );

    let lockout = after_change(watch, [good, bad], [Outward, Lost, Inward]).expect("a lockout");
    watch.record_end(&lockout, true);
    assert!(after_change(watch, [good, bad], [Lost; 3]).is_none());
}

#[test]
fn change_that_is_put_back_keeps_a_ban_from_the_meantime() {
    let back = with_rules(LOCK).with_changes(&with_rules(""), &with_rules(BAN));
    assert_eq!(back, with_rules(&format!("{BAN}{LOCK}")));
}

#[test]
fn way_back_opens_no_new_port_and_restores_what_a_flush_has_removed() {
    let narrow = "-A INPUT ! -s 192.0.2.7/32 -j DROP\n-A INPUT -p tcp --dport 5432 -j ACCEPT\n-A INPUT -j DROP\n";
    assert_eq!(way_back(&with_rules(""), &with_rules(narrow)), Some(with_rules("")));
    let nat = "COMMIT\n*nat\n:POSTROUTING ACCEPT\n";
    let good = with_rules(&format!("{DOCKER}{nat}-A POSTROUTING -j MASQUERADE\n"));
    let back = way_back(&good, &with_rules(&format!("{LOCK}-A FORWARD -j DROP\n{nat}")));
    assert_eq!(back.map(|it| it.difference(&good)), Some(Vec::new()));
}

#[test]
fn new_firewall_goes_whole_even_if_its_first_half_was_seen() {
    let half =
        ":ufw-in -\n:ufw-on -\n-A INPUT -j ufw-in\n-A FORWARD -j ufw-on\n-A ufw-on -j RETURN\n";
    let (mut watch, bad) =
        (Watch::default(), with_rules(&format!("{half}-A ufw-in -j DROP\n{BAN}")));
    watch.look(look(0, &with_rules(""), [Contact::Inward; 3]));
    watch.look(look(5, &with_rules(half), [Contact::Inward; 3]));
    watch.look(look(10, &bad, [Contact::None; 3]));
    assert_eq!(
        watch.look(look(30, &bad, [Contact::None; 3])).unwrap().ways_back,
        [with_rules(BAN)]
    );
}

fn with_interfaces(mut network: Network) -> Network {
    for (device, ip) in [
        ("wg0", "10.7.0.2"),
        ("eth1", "192.168.1.2"),
        ("docker0", "172.17.0.1"),
        ("eth0", "2001:db8::1"),
    ] {
        network.routing.links.insert(device.to_owned(), Link::Up);
        network.routing.addresses.push(Address {
            device: device.to_owned(),
            ip: ip.parse().unwrap(),
            prefix: 24,
            peer: None,
        });
    }
    network
}

#[test]
fn firewall_stays_if_and_only_if_an_admin_gets_in() {
    use Contact::{None as Lost, Outward};
    let of_iptables = |rules: &str| {
        with_rules(&format!(":OUTPUT ACCEPT\n:user -\n-A {}\n{LOCK}", rules.replace('|', "\n-A ")))
    };
    let of_nftables = |rules: &str| {
        let head = "table inet f {\n\tset admins {|elements = { 192.0.2.7 }\n\t}\n\tchain in {|type filter hook input priority 0; policy drop;";
        Network {
            tables: parse_nftables(&format!("{head}|{rules}\n\t}}\n}}\n").replace('|', "\n\t\t")),
            ..with_rules("")
        }
    };
    for (rules, contact, stays) in [
        ("INPUT -j user|user -i wg0 -p tcp -m tcp --dport 22 -j ACCEPT", Outward, true),
        ("INPUT -i wg+ -j ACCEPT|INPUT -p udp --dport 51820 -j ACCEPT", Lost, true),
        ("INPUT -d 192.168.1.2/32 -p tcp -m multiport --dports 80,20:25 -j ACCEPT", Lost, true),
        ("INPUT ! -s 192.0.2.7/32 -j DROP|INPUT -j ACCEPT", Lost, true),
        ("ct state established,related accept|iifname != \"eth0\" accept", Outward, true),
        ("iifname vmap { \"lo\" : accept, \"eth1\" : accept }", Lost, true),
        ("ip saddr @admins tcp dport { 22, 80 } limit rate 3/minute accept", Lost, true),
        ("ip6 saddr 2001:db8:7::/48 tcp dport 22 ct state new accept", Outward, true),
        ("INPUT -i wg0 -j ACCEPT", Lost, false),
        ("INPUT -i wg0 -p tcp --dport 80 -j ACCEPT|INPUT -i wg0 -p icmp -j ACCEPT", Outward, false),
        (
            "INPUT -i docker0 -j ACCEPT|INPUT -i lo -j ACCEPT|INPUT -i tun9 -j ACCEPT",
            Outward,
            false,
        ),
        ("INPUT -j DROP|INPUT -s 192.0.2.7/32 -p tcp --dport 22 -j ACCEPT", Outward, false),
        ("INPUT -i eth1 -j ACCEPT|OUTPUT -j DROP", Lost, false),
        ("user -i eth1 -j ACCEPT", Outward, false),
        ("meta mark 7 accept|iif \"eth1\" ct state established,related accept", Outward, false),
    ] {
        let bad = if rules.contains("-j") { of_iptables(rules) } else { of_nftables(rules) };
        let both = [with_rules(""), bad].map(with_interfaces);
        assert_eq!(
            after_change(&mut Watch::default(), both.each_ref(), [contact; 3]).is_none(),
            stays,
            "{rules}"
        );
    }
}

#[test]
fn ipset_loses_only_the_network_of_the_neighbors() {
    let blocking = |saved: &str| {
        let mut network = with_rules("-A INPUT -m set --match-set bad src -j DROP\n");
        ipsets::add(&mut network.tables, "bad", saved);
        network
    };
    let (good, bad) = (blocking(""), blocking("add bad 10.0.0.0/8\nadd bad 192.0.2.7 timeout 5"));
    let (back, id) = (way_back(&good, &bad).unwrap(), ipsets::table_id());
    assert_eq!(ipsets::script(&bad.tables[&id], &back.tables[&id]), "del bad 10.0.0.0/8\n");
    assert_eq!(way_back(&good, &back), None);
}
