//! The `dns` check: asks a name server directly, as `dig` does. No cache and no `/etc/hosts` is involved.

use crate::checks::result::{CheckRun, timed_out};
use protocol::{
    document::{network_probes::RecordType, spec::DnsSpec},
    types::verdict::Verdict,
};
use resolv_conf::{Config, ScopedIp};
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE, rdata::RData};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    time,
};

const PORT: u16 = 53;

/// The resolver of the C library uses no more servers.
const SERVERS_MAX: usize = 3;

/// A datagram can get lost.
const RESEND_AFTER: Duration = Duration::from_secs(1);

pub(super) async fn probe(probe: &DnsSpec, timeout: Duration) -> CheckRun {
    let (id, began) = (rand::random(), Instant::now());
    let mut query = Packet::new_query(id);
    query.set_flags(PacketFlag::RECURSION_DESIRED);
    let address = probe.name.parse().ok().filter(|_| probe.record_type == RecordType::Ptr);
    let name = address.map_or_else(|| probe.name.clone(), reversed);
    let name = Name::new_unchecked(name.trim_end_matches('.'));
    query.questions.push(Question::new(
        name,
        type_of(probe.record_type).into(),
        CLASS::IN.into(),
        false,
    ));
    let (query, servers) = match (query.build_bytes_vec(), servers(probe.server.as_deref()).await) {
        (Ok(query), Ok(servers)) => (query, servers),
        (Err(error), _) => {
            return CheckRun::new(Verdict::Unknown, format!("{}: {error}", probe.name));
        }
        (_, Err(why)) => return CheckRun::new(Verdict::Unknown, why),
    };
    let share = timeout * 49 / 50 / u32::try_from(servers.len()).unwrap_or(u32::MAX).max(1);
    let mut reasons = Vec::new();
    for server in servers {
        let reply = time::timeout(share, ask(server, &query, probe.tcp)).await;
        let reply = reply.map_or_else(
            |_elapsed| Err(timed_out(share)),
            |reply| reply.map_err(|error| error.to_string()),
        );
        match reply.and_then(|reply| judge(probe, &reply)) {
            Ok(run) => return run.timed(began.elapsed(), probe.response_millis),
            Err(why) => reasons.push(format!("{server}: {why}")),
        }
    }
    CheckRun::new(Verdict::Fail, reasons.join("; "))
}

/// The name under which the DNS has an address.
fn reversed(address: IpAddr) -> String {
    let (parts, zone): (String, _) = match address {
        IpAddr::V4(address) => {
            (address.octets().iter().rev().map(|byte| format!("{byte}.")).collect(), "in-addr.arpa")
        }
        IpAddr::V6(address) => {
            let digits = |byte: &u8| format!("{:x}.{:x}.", byte & 15, byte >> 4);
            (address.octets().iter().rev().map(digits).collect(), "ip6.arpa")
        }
    };
    parts + zone
}

async fn servers(written: Option<&str>) -> Result<Vec<SocketAddr>, String> {
    let Some(server) = written else {
        let bytes = tokio::fs::read("/etc/resolv.conf")
            .await
            .map_err(|error| format!("/etc/resolv.conf: {error}: set \"server\""))?;
        return Some(name_servers(&bytes))
            .filter(|all| !all.is_empty())
            .ok_or_else(|| "/etc/resolv.conf names no server: set \"server\"".to_owned());
    };
    let has_port = server.contains(':') && !server.ends_with(']');
    let found =
        node_net::lookup(&if has_port { server.to_owned() } else { format!("{server}:{PORT}") })
            .await;
    Ok(found.map_err(|error| format!("{server}: {error}"))?.into_iter().take(SERVERS_MAX).collect())
}

/// The servers in a `resolv.conf`, without those that need the name of an interface.
fn name_servers(file: &[u8]) -> Vec<SocketAddr> {
    // The C library ignores indented and invalid lines.
    let lines = file.split(|byte| *byte == b'\n').filter(|line| line.starts_with(b"nameserver"));
    lines
        .flat_map(|line| Config::parse_with_errors(line).0.nameservers)
        .filter(|server| !matches!(server, ScopedIp::V6(_, Some(_))))
        .take(SERVERS_MAX)
        .map(|server| SocketAddr::new(server.into(), PORT))
        .collect()
}

async fn ask(server: SocketAddr, query: &[u8], uses_tcp: bool) -> io::Result<Vec<u8>> {
    if !uses_tcp {
        let reply = ask_over_udp(server, query).await?;
        if !simple_dns::header_buffer::has_flags(&reply, PacketFlag::TRUNCATION).unwrap_or(false) {
            return Ok(reply);
        }
    }
    let mut stream = TcpStream::connect(server).await?;
    let length = u16::try_from(query.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), query].concat()).await?;
    let mut reply = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut reply).await?;
    Ok(reply)
}

async fn ask_over_udp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let any: IpAddr =
        if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(server).await?;
    let mut reply = vec![0; 4_096];
    loop {
        socket.send(query).await?;
        if let Ok(length) = time::timeout(RESEND_AFTER, socket.recv(&mut reply)).await {
            let reply = &reply[..length?];
            if reply.get(..2) == query.get(..2) {
                return Ok(reply.to_vec());
            }
        }
    }
}

/// An error means that another server may know better.
fn judge(probe: &DnsSpec, reply: &[u8]) -> Result<CheckRun, String> {
    let reply =
        Packet::parse(reply).map_err(|error| format!("its answer is malformed: {error}"))?;
    let (name, kind, code) = (&probe.name, probe.record_type.as_str(), reply.rcode());
    if !reply.has_flags(PacketFlag::RESPONSE) {
        return Err("its answer is no DNS reply".to_owned());
    } else if probe.any_reply {
        return Ok(CheckRun::new(Verdict::Pass, format!("the server has replied ({code:?})")));
    } else if code == RCODE::NameError {
        return Ok(CheckRun::new(Verdict::Fail, format!("{name} does not exist (NXDOMAIN)")));
    } else if code != RCODE::NoError {
        return Err(format!("answered {code:?} for {name}"));
    }
    let wanted_type = reply
        .answers
        .iter()
        .filter(|record| record.rdata.type_code() == type_of(probe.record_type));
    let mut records: Vec<String> =
        wanted_type.filter_map(|record| text_of(&record.rdata)).collect();
    records.sort();
    if records.is_empty() {
        return Ok(CheckRun::new(Verdict::Fail, format!("{name} has no {kind} record")));
    }
    let normal = |text: &str| match text.parse::<IpAddr>() {
        _ if probe.record_type == RecordType::Txt => text.to_owned(),
        Ok(address) => address.to_string(),
        Err(_) => text.trim_end_matches('.').to_ascii_lowercase(),
    };
    let missing = probe
        .expect
        .iter()
        .find(|wanted| !records.iter().any(|record| normal(record) == normal(wanted)));
    Ok(match missing {
        Some(wanted) => CheckRun::new(
            Verdict::Fail,
            format!("{name} lacks the {kind} record {wanted}; it has {}", records.join(", ")),
        ),
        None => CheckRun::new(Verdict::Pass, format!("{name} has {kind} {}", records.join(", "))),
    })
}

const fn type_of(record_type: RecordType) -> TYPE {
    match record_type {
        RecordType::A => TYPE::A,
        RecordType::Aaaa => TYPE::AAAA,
        RecordType::Cname => TYPE::CNAME,
        RecordType::Mx => TYPE::MX,
        RecordType::Ns => TYPE::NS,
        RecordType::Ptr => TYPE::PTR,
        RecordType::Soa => TYPE::SOA,
        RecordType::Srv => TYPE::SRV,
        RecordType::Txt => TYPE::TXT,
    }
}

/// The address, name or text of a record, without priorities and ports.
#[expect(clippy::wildcard_enum_match_arm, reason = "a check asks for no other type")]
fn text_of(record: &RData<'_>) -> Option<String> {
    Some(match record {
        RData::A(record) => Ipv4Addr::from(record.address).to_string(),
        RData::AAAA(record) => Ipv6Addr::from(record.address).to_string(),
        RData::CNAME(record) => record.0.to_string(),
        RData::MX(record) => record.exchange.to_string(),
        RData::NS(record) => record.0.to_string(),
        RData::PTR(record) => record.0.to_string(),
        RData::SOA(record) => record.mname.to_string(),
        RData::SRV(record) => record.target.to_string(),
        RData::TXT(record) => String::try_from(record.clone()).ok()?,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn question_for_the_name_of_an_address_goes_to_the_reverse_zone() {
        let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let long = format!("b.a.{}8.b.d.0.1.0.0.2.ip6.arpa", "0.".repeat(22));
        for (address, expected) in
            [("192.0.2.10", "10.2.0.192.in-addr.arpa"), ("2001:db8::ab", &long)]
        {
            let lines = format!(
                "dns = {{ name = '{address}', type = 'PTR', server = '{}' }}",
                server.local_addr().unwrap()
            );
            let mut query = [0; 512];
            tokio::select! {
                run = crate::checks::tests::run(&lines) => panic!("{run:?}"),
                length = server.recv(&mut query) => {
                    let query = Packet::parse(&query[..length.unwrap()]).unwrap();
                    assert_eq!(query.questions[0].qname.to_string(), expected);
                }
            }
        }
    }

    #[test]
    fn unusable_line_hides_no_name_server() {
        let file = b"# caf\xe9\noptions new\nnameserver x\n nameserver 127.0.0.9\n\
                     nameserver fe80::1%eth0\nnameserver 127.0.0.1 more\nnameserver ::1\r\n\
                     nameserver\t127.0.0.3 # third\nnameserver 127.0.0.4\n";
        let found: Vec<String> = name_servers(file).iter().map(ToString::to_string).collect();
        assert_eq!(found, ["127.0.0.1:53", "[::1]:53", "127.0.0.3:53"]);
    }
}
