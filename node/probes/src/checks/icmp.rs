//! The `icmp` check: a host must answer echo requests (RFC 792, RFC 4443).

use super::result::CheckRun;
use node_net::echo::{ECHO_V4, ECHO_V6, echo, open};
use protocol::{
    document::{Thresholds, spec::IcmpSpec},
    types::verdict::Verdict,
};
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};
use tokio::time;

pub(super) async fn probe(probe: &IcmpSpec, timeout: Duration) -> CheckRun {
    let (host, started) = (probe.host.as_str(), Instant::now());
    let failed = |why: String| CheckRun::new(Verdict::Fail, format!("{host}: {why}"));
    let address = match node_net::lookup(&format!("{host}:0")).await.map(|all| all.first().copied())
    {
        Ok(Some(address)) => SocketAddr::new(address.ip().to_canonical(), 0),
        Ok(None) => return failed("the name has no IP address".to_owned()),
        Err(error) => return failed(error.to_string()),
    };
    let socket = match open(address) {
        Ok(socket) => socket,
        Err(error) => {
            let hint = "the agent needs CAP_NET_RAW, or a group in net.ipv4.ping_group_range";
            let summary = format!("cannot open an ICMP socket: {error}; {hint}");
            return CheckRun::new(Verdict::Unknown, summary);
        }
    };
    if let Err(error) = socket.connect(address).await {
        return failed(error.to_string());
    }
    let types = if address.is_ipv4() { ECHO_V4 } else { ECHO_V6 };
    // One share remains, so that lost requests are reported before the check times out.
    let share = timeout.saturating_sub(started.elapsed()) / probe.count.saturating_add(1);
    let (mut times, mut reason) = (Vec::new(), String::new());
    for _ in 0..probe.count {
        match time::timeout(share, echo(&socket, types)).await {
            Ok(Ok(took)) => times.push(took),
            Ok(Err(error)) => reason = format!("; {error}"),
            Err(_lost) => reason = format!("; no reply within {} ms", share.as_millis()),
        }
    }
    let mut run = judge(probe, &times);
    run.summary.push_str(&reason);
    run
}

fn judge(probe: &IcmpSpec, times: &[Duration]) -> CheckRun {
    let IcmpSpec { host, count, loss_percent, rtt_millis, .. } = probe;
    let limits = |of: &Thresholds| [of.warn, of.fail].map(|limit| limit.map(f64::from));
    let answered = u32::try_from(times.len()).unwrap_or(*count);
    let loss = (count - answered) * 100 / count;
    let summary = format!("{host} answered {answered} of {count} pings");
    let run = match times.iter().sum::<Duration>().checked_div(answered) {
        None => CheckRun::new(Verdict::Fail, summary),
        Some(average) => {
            let micros = u32::try_from(average.as_micros()).unwrap_or(u32::MAX);
            let verdict = loss_percent.judge(loss).worse(rtt_millis.judge(micros / 1_000));
            let millis = f64::from(micros) / 1_000.0;
            let summary = format!("{summary}, in {millis:.2} ms on average");
            CheckRun::new(verdict, summary).with("rtt", millis, "ms", limits(rtt_millis))
        }
    };
    run.with("loss", f64::from(loss), "%", limits(loss_percent))
}
