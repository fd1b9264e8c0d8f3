//! `hearten top` in a real terminal of 80 by 24 characters.

use anyhow::{Context, Result, ensure};
use tests::{hearten, parts::program, shop::Shop, until, web::pipe};

#[test]
#[ignore = "needs tmux"]
fn top_shows_an_incident_and_takes_actions() -> Result<()> {
    program("tmux", "tmux")?;
    let shop = Shop::start(1)?;
    let (host, socket) = (&shop.mesh[0], shop.mesh.folder().join("tmux").display().to_string());
    host.refused(&["top"], 2, &["needs a terminal"])?;
    let tmux = |arguments: &[&str]| pipe("tmux", &[&["-u", "-S", &socket], arguments].concat(), "");
    let press = |keys: &[&str], result: &str| {
        tmux(&[&["send-keys"], keys].concat())?;
        let screen = || tmux(&["capture-pane", "-p"]);
        until(result, || screen().ok().filter(|it| it.contains(result)))
            .with_context(|| screen().unwrap_or_default())
    };
    // The time limit ends the terminal if the test fails.
    let command =
        format!("timeout --foreground 300 {:?} --data-dir {:?} top", hearten(), host.data);
    tmux(&["new-session", "-d", "-x", "80", "-y", "24", &command])?;
    press(&["Down"], "no incidents")?;
    shop.open()?;
    shop.fail("db-1", "replica", "1843 s behind", "waiting")?;
    eprintln!("{}", press(&["Up"], "waits for approval")?);
    for command in [&["status"][..], &["incident", "list"]] {
        let text = host.ok(command)?;
        ensure!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }
    press(&["a"], "for db-1? It runs cat")?;
    press(&["Enter"], "Done.")?;
    eprintln!("{}", press(&["Enter"], "| 1843 s behind")?);
    press(&["c", "quite fine", "Enter"], "closed")?;
    press(&["f", "new switch", "Enter"], "FROZEN")?;
    tmux(&["send-keys", "q"])?;
    until("it has ended", || tmux(&["has-session"]).err()).map(drop)
}
