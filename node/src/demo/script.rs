//! The script of the demo: a service is repaired, an edit is undone, a risk is foreseen, a neighbor restarts a dead
//! agent, and a repair survives the death of the leader.

use super::{bad_edit, cluster::Stage, documents, narrator::Narrator};
use anyhow::{Context, ensure};
use node_api::{
    Query,
    views::{Health, IncidentRow, IncidentView, PeerState, Role, TimelineRow, envelope},
};
use protocol::types::time::Timestamp;
use std::time::Instant;

/// Runs the script.
pub(super) fn tell(stage: &mut Stage, teller: &Narrator) -> anyhow::Result<()> {
    gather(stage, teller)?;
    heal_a_service(stage, teller)?;
    bad_edit::tell(stage, teller)?;
    bad_edit::tell_of_rollout(teller)?;
    bad_edit::tell_of_risk(stage, teller)?;
    help_a_neighbor(stage, teller)?;
    outlive_the_leader(stage, teller)?;
    teller.line("\nThe incident log:\n")?;
    let (witness, _) = leader(stage)?;
    teller.line(&stage.hearten(witness, &["incident", "list"])?)?;
    teller.say("done: the mesh healed itself three times, and nobody was woken")
}

fn gather(stage: &mut Stage, teller: &Narrator) -> anyhow::Result<()> {
    let count = stage.hosts.len();
    teller.say(&format!(
        "{count} hosts on loopback, each with its own agent: real QUIC, TLS, disks"
    ))?;
    for host in 0..count {
        stage.enter(host)?;
        let name = &stage.hosts[host].name;
        if host == 0 {
            teller.say(&format!("{name} founded the mesh"))?;
        } else {
            teller.say(&format!("{name} joined with a token that works once"))?;
        }
    }
    // The first three hosts may vote because of their tokens.
    let voters = 3;
    stage.until("all hosts are up and enough of them can vote", || {
        let peers = stage.status(0)?.hosts;
        let alive = peers.iter().filter(|peer| peer.state == PeerState::Up).count();
        let votes =
            peers.iter().filter(|peer| matches!(peer.role, Role::Leader | Role::Voter)).count();
        (alive == count && votes == voters).then_some(())
    })?;
    teller.say(&format!("all {count} hosts are up, and {voters} of them vote"))?;
    for host in stage.hosts.iter().filter(|host| host.role == "app") {
        std::fs::write(stage.folder().join(format!("{}.index", host.name)), "")?;
    }
    let file = stage.folder().join("documents.toml");
    let text = documents::text(&stage.program, stage.folder(), stage.service);
    std::fs::write(&file, text)?;
    let mut service = std::process::Command::new(&stage.program);
    service.args(["demo-service", "--listen", &stage.service.to_string(), "--pid-file"]);
    service.arg(stage.folder().join("web.pid"));
    stage.curtain.start(&mut service).context("starting the web service")?;
    stage.until("the web service has started", || {
        stage.folder().join("web.pid").exists().then_some(())
    })?;
    let applied = stage.hearten(0, &["apply", &file.to_string_lossy()])?;
    teller.say(&format!(
        "checks and runbooks are signed by the operator and committed: {}",
        applied.trim()
    ))?;
    stage.until("every check passes", || {
        let peers = stage.status(0)?.hosts;
        peers.iter().all(|peer| peer.health == Health::Passing).then_some(())
    })?;
    teller.say("every check passes")
}

fn heal_a_service(stage: &Stage, teller: &Narrator) -> anyhow::Result<()> {
    teller.line("\nA service breaks.")?;
    let web = stage.hosts.iter().find(|host| host.role == "web").context("there is a web host")?;
    let pid = std::fs::read_to_string(stage.folder().join("web.pid"))?;
    let began = Instant::now();
    teller.say(&format!("kill -9 {}: the web service on {} is dead", pid.trim(), web.name))?;
    let pid =
        rustix::process::Pid::from_raw(pid.trim().parse()?).context("web.pid names no process")?;
    rustix::process::kill_process(pid, rustix::process::Signal::KILL)
        .context("killing the service")?;
    let incident = resolved(stage, 0, &web.name, "restart-web")?;
    tell_incident(teller, &incident, began)?;
    ensure!(incident.row.attempts.len() == 1, "one attempt was enough");
    teller.say("the service answers again, without any help from a person")
}

fn help_a_neighbor(stage: &mut Stage, teller: &Narrator) -> anyhow::Result<()> {
    teller.line("\nA host falls silent.")?;
    let (leading, _) = leader(stage)?;
    let victim = (0..stage.hosts.len())
        .rev()
        .find(|host| *host != leading && stage.hosts[*host].role == "app")
        .context("there is a host to kill")?;
    let name = stage.hosts[victim].name.clone();
    let began = Instant::now();
    teller.say(&format!("kill -9: the agent of {name} is dead"))?;
    stage.kill(victim)?;
    let incident = resolved(stage, leading, &name, "host-is-silent")?;
    tell_incident(teller, &incident, began)?;
    let worker = incident.row.attempts.first().map(|one| one.worker.clone()).unwrap_or_default();
    ensure!(worker != name && !worker.is_empty(), "a neighbor acted");
    teller.say(&format!("{worker} restarted the agent of its neighbor, and {name} is back"))
}

fn outlive_the_leader(stage: &mut Stage, teller: &Narrator) -> anyhow::Result<()> {
    teller.line("\nThe leader dies in the middle of a repair.")?;
    let (leading, led_by) = leader(stage)?;
    let patient = (0..stage.hosts.len())
        .find(|host| *host != leading && stage.hosts[*host].role == "app")
        .context("there is a host to break")?;
    let name = stage.hosts[patient].name.clone();
    let began = Instant::now();
    teller.say(&format!("the index of {name} is deleted; rebuilding it takes 4 s"))?;
    std::fs::remove_file(stage.folder().join(format!("{name}.index")))?;
    stage.until("the repair is under way", || {
        stage.folder().join("rebuilds").exists().then_some(())
    })?;
    teller.say(&format!("the repair is under way; kill -9: {led_by}, the leader, is dead"))?;
    let killed = Instant::now();
    stage.kill(leading)?;
    let successor = stage.until("there is another leader", || {
        let status = stage.status(patient)?;
        let name = status.leader?;
        (status.quorum && name != led_by).then_some(name)
    })?;
    let took = killed.elapsed().as_secs_f64();
    teller.say(&format!("{successor} leads now, {took:.1} s later"))?;
    let incident = resolved(stage, patient, &name, "rebuild-index")?;
    tell_incident(teller, &incident, began)?;
    let rebuilds = std::fs::read_to_string(stage.folder().join("rebuilds"))?;
    ensure!(
        rebuilds.lines().count() == incident.row.attempts.len(),
        "each attempt was executed once"
    );
    teller.say("the repair survived the death of the leader, and ran exactly once")?;
    resolved(stage, patient, &led_by, "host-is-silent")?;
    teller.say(&format!("and {led_by} was brought back by a neighbor, too"))
}

/// Finds the leader by asking the first host that answers.
fn leader(stage: &Stage) -> anyhow::Result<(usize, String)> {
    stage.until("there is a leader", || {
        let status = (0..stage.hosts.len()).find_map(|host| stage.status(host))?;
        let name = status.leader?;
        let place = stage.hosts.iter().position(|host| host.name == name)?;
        (status.quorum).then_some((place, name))
    })
}

/// Waits until `witness` knows a resolved incident of this host and runbook.
fn resolved(
    stage: &Stage,
    witness: usize,
    peer: &str,
    runbook: &str,
) -> anyhow::Result<IncidentView> {
    stage.until(&format!("the incident of {peer} is resolved"), || {
        let list = Query::Incidents { open: false, peer: Some(peer.to_owned()), since: None };
        let list = stage.ask(witness, list)?;
        let list: Vec<IncidentRow> = envelope::rows(&list).ok()?;
        let is_it = |one: &&IncidentRow| {
            one.runbook.as_ref().is_some_and(|name| name.as_str() == runbook)
                && one.state == "resolved"
        };
        let id = list.iter().find(is_it)?.id;
        stage.ask(witness, Query::Incident { id })
    })
}

/// Prints the timeline of an incident, with the time between its events.
fn tell_incident(teller: &Narrator, incident: &IncidentView, began: Instant) -> anyhow::Result<()> {
    let id = incident.row.id;
    let mut before: Option<Timestamp> = None;
    // The next line says what a step has done.
    for TimelineRow { at, text, .. } in incident.timeline.iter().filter(|it| it.event != "assigned")
    {
        let after = before
            .replace(*at)
            .map(|before| format!("+{} ms", at.since(before).as_millis()))
            .unwrap_or_default();
        teller.indented(&after, &crate::cli::with_local_times(text))?;
    }
    let took = began.elapsed().as_secs_f64();
    teller.say(&format!("{id} is resolved, {took:.1} s after it began"))
}
