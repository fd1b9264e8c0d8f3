//! The scenes about changes: one is found before it does harm, and one breaks a service and is undone.

use super::{cluster::Stage, narrator::Narrator};
use anyhow::{Context, ensure};
use node_changes::{WatchedFolder, folder::risks_of_folder};
use std::{
    fs,
    net::TcpStream,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

/// The times of files come from a coarse clock, and a change must be later than the start.
const CLOCK_OF_FILES: Duration = Duration::from_millis(100);

pub(super) fn tell(stage: &Stage, teller: &Narrator) -> anyhow::Result<()> {
    teller.line("\nAn edit breaks a service, so no restart can help.")?;
    teller.say(
        "an agent needs systemd or containers for this, so the demo calls its code directly",
    )?;
    let folder = stage.folder().canonicalize()?.join("etc");
    let (file, good) = (folder.join("shop.conf"), format!("listen {}\n", stage.shop));
    fs::create_dir(&folder)?;
    fs::write(&file, &good)?;
    let mut watched = WatchedFolder::open(stage.folder(), &folder.to_string_lossy());
    serve(stage, &file)?;
    teller.say("the shop answers, and its settings are recorded")?;

    std::thread::sleep(CLOCK_OF_FILES);
    fs::write(&file, good.replace(':', "."))?;
    teller.say("someone edits shop.conf, and restarts the shop")?;
    let errors = start(stage, &file)?.wait_with_output()?.stderr;
    let errors = String::from_utf8_lossy(&errors);
    let found = watched.explain(errors.lines().next().context("the shop prints an error")?);
    ensure!(!found.undo.is_empty(), "the edit was found: {}", found.diagnosis.text());
    teller.indented("cause:", &found.diagnosis.text())?;
    for line in found.diagnosis.differences.iter().flat_map(|one| &one.lines) {
        teller.indented("", line)?;
    }
    teller
        .say(&format!("a person would now be asked to undo change {}", found.diagnosis.change))?;
    watched.undo(&found.undo)?;
    serve(stage, &file)?;
    teller.say("the file is restored, the edit is kept, and the shop answers again")
}

pub(super) fn tell_of_risk(stage: &Stage, teller: &Narrator) -> anyhow::Result<()> {
    teller.line("\nA change does no harm today, but would after a reboot.")?;
    let home = stage.folder().canonicalize()?.join("mailer");
    let file = home.join("etc/mailer.conf");
    fs::create_dir_all(home.join("etc"))?;
    fs::write(&file, "relay 127.0.0.1\n")?;
    let mut watched = WatchedFolder::open(&home, &home.join("etc").to_string_lossy());
    std::thread::sleep(CLOCK_OF_FILES);
    fs::remove_file(&file)?;
    teller.say("someone tidies up, and deletes mailer.conf; the mailer has read it already")?;
    let risks =
        risks_of_folder(&mut watched, "mailer", &format!("mailer --config {}", file.display()));
    let risk = risks.first().context("the risk was found")?;
    teller.indented("risk:", &format!("{}: {}", risk.effect, risk.cause))?;
    teller.indented("try:", &risk.command)?;
    teller.say("such a warning has the lowest priority, so it wakes no one")
}

/// The undo on three hosts.
pub(super) fn tell_of_rollout(teller: &Narrator) -> anyhow::Result<()> {
    teller.line("\nA deploy brings such an edit to three hosts.")?;
    teller.say("the simulator plays this with the agent's own decisions, in virtual time")?;
    let lines = simulator::narrate(include_str!("../../../scenarios/bad-edit-on-three-hosts.toml"));
    let is_shown = |line: &&String| {
        [" breaks ", "one message", "approves", "works again"].iter().any(|it| line.contains(it))
    };
    for line in lines.map_err(anyhow::Error::msg)?.iter().filter(is_shown) {
        teller.indented("", line.trim_start())?;
    }
    teller.say("one message, one approval, and one host has tried the undo first")
}

fn start(stage: &Stage, file: &Path) -> anyhow::Result<Child> {
    let (text, mut shop) = (fs::read_to_string(file)?, Command::new(&stage.program));
    shop.args(["demo-service", "--listen", text.trim_start_matches("listen ").trim()]);
    shop.arg("--pid-file").arg(stage.folder().join("shop.pid")).stderr(Stdio::piped());
    stage.curtain.start(&mut shop).context("starting the shop")
}

/// Runs the shop until it has answered.
fn serve(stage: &Stage, file: &Path) -> anyhow::Result<()> {
    let mut shop = start(stage, file)?;
    stage.until("the shop answers", || TcpStream::connect(stage.shop).ok())?;
    shop.kill()?;
    Ok(shop.wait().map(drop)?)
}
