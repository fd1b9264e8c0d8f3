//! The web interface in a real browser, while things fail.

use anyhow::{Context, Result, ensure};
use protocol::types::time::Timestamp;
use serde_json::json;
use std::{
    fs,
    io::{BufRead, BufReader},
    process::Stdio,
};
use tests::{
    browser::Browser,
    shop::{ATTACK, Shop},
    until,
};

#[test]
#[ignore = "needs Chromium"]
fn pages_are_accessible_and_follow_the_mesh() -> Result<()> {
    let mut shop = Shop::start(3)?;
    let browser = Browser::start(&shop.mesh.folder())?;
    let site = format!("http://127.0.0.1:{}", shop.port(0));
    let visit = |path: &str, text: &str, name: &str| {
        browser.open(&format!("{site}{path}"))?;
        browser.sees(text)?;
        browser.inspect(name)
    };
    visit("/", "the available memory", "first-steps")?;
    shop.open()?;
    browser.sees("3 of 3 hosts healthy")?;
    let repaired = shop.fail("web-1", "web", "Connection refused", "resolved")?;
    browser.sees("Ended by step \"restart nginx\"")?;
    visit(&format!("/incidents/{repaired}"), "restart nginx helped", "incident-repaired")?;
    shop.fail("web-1", "web", ATTACK, "resolved")?;
    let waiting = shop.fail("db-1", "replica", ATTACK, "waiting")?;
    visit("/", "1 incident needs action", "overview")?;
    visit(&format!("/incidents/{waiting}"), ATTACK, "incident-approval")?;
    visit("/hosts?q=role%3D", "web-2", "hosts")?;
    visit("/hosts/db-1", ATTACK, "host")?;
    visit("/services?name=shop", "No host watches", "unknown-service")?;
    visit("/runbooks", "2 of 2", "runbooks")?;
    visit("/runbooks/restart-web?host=web-2", "No rule holds back", "runbook")?;
    visit("/jobs", ATTACK, "jobs")?;
    visit("/incidents", "web-1: web", "history")?;
    visit("/sign-in", "Sign in", "sign-in")?;
    visit("/incidents/INC-9999", "There is no incident", "not-found")?;

    browser.open(&site)?;
    browser.sees("Live.")?;
    browser.run("new MutationObserver(() => { if (document.querySelector('.notice')) window.shown ??= Date.now() })\
        .observe(document.body, { childList: true, subtree: true })")?;
    shop.mesh[0].ok(&["freeze", "--reason", ATTACK])?;
    browser.sees("Repairs are frozen")?;
    let logged: Timestamp = serde_json::from_value(
        shop.mesh[0].status().context("a status")?["frozen"]["since"].take(),
    )?;
    let shown =
        Timestamp::from_millis(browser.run("return window.shown")?.as_u64().context("a time")?);
    eprintln!("the page showed the freeze {:?} after its log entry", shown.since(logged));
    shop.fail("web-2", "web", "Connection refused", "waiting")?;
    for host in [1, 2] {
        shop.mesh.hosts[host].kill()?;
    }
    browser.sees("Start or reconnect web-1, web-2")?;
    browser.inspect("no-quorum")?;
    ensure!(tests::web::get(shop.port(0), "/readyz", "")?.status == 503);
    shop.mesh.hosts[0].kill()?;
    browser.sees("Disconnected since")
}

/// Lets a host serve HTTPS, and returns its address.
fn with_https(shop: &mut Shop, place: usize) -> Result<String> {
    let host = &mut shop.mesh.hosts[place];
    let file = host.data.join("hearten.toml");
    fs::write(&file, host.ok(&["certificate", "127.0.0.1"])? + &fs::read_to_string(&file)?)?;
    host.stop()?;
    host.start()?;
    shop.mesh.settled()?;
    Ok(format!("https://127.0.0.1:{}", shop.port(place)))
}

/// Returns the command that waits for the browser, and its link.
fn invite(shop: &Shop, place: usize, site: &str) -> Result<(std::process::Child, String)> {
    let mut invite = shop.mesh[place].command(&[
        "operator",
        "invite",
        "anna",
        "--url",
        site,
        "--key",
        &shop.mesh.key(),
    ]);
    let mut invite = invite.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let link = BufReader::new(invite.stdout.take().context("its output")?)
        .lines()
        .next()
        .context("a link")??;
    Ok((invite, link))
}

fn sign_in(shop: &Shop, place: usize, site: &str, browser: &Browser) -> Result<()> {
    let (mut invite, link) = invite(shop, place, site)?;
    for answer in ["You are signed in as anna", "this link has expired"] {
        browser.open("about:blank")?;
        browser.open(&link)?;
        browser.enter("main > form button", "")?;
        browser.sees(answer)?;
    }
    ensure!(invite.wait()?.success());
    Ok(())
}

#[test]
#[ignore = "needs Chromium"]
fn browser_signs_actions_even_while_the_leader_dies() -> Result<()> {
    let mut shop = Shop::start(3)?;
    let browser = Browser::start(&shop.mesh.folder())?;
    let place = shop.mesh.follower()?;
    let (site, name, key) =
        (with_https(&mut shop, place)?, shop.mesh[place].name.clone(), shop.mesh.key());
    shop.open()?;
    let id = shop.fail(&name, "replica", ATTACK, "waiting")?;
    let (page, link) =
        (format!("{site}/incidents/{id}"), format!("https://hearten.example.com/incidents/{id}"));
    until("the notification has a link", || {
        json!(shop.hook.taken()).to_string().contains(&link).then_some(())
    })?;
    browser.open(&page)?;
    browser.enter(".approve button", "")?;
    browser.sees("this browser is not signed in")?;
    sign_in(&shop, place, &site, &browser)?;

    browser.open(&page)?;
    // This copy of the form gets no updates, like a page on a phone that has slept.
    browser.run(
        "const copy = document.querySelector('.approve form').cloneNode(true);\
        copy.className = 'stale'; document.querySelector('.about').append(copy)",
    )?;
    let leader = shop.mesh.leader()?;
    // On a busy machine, the host that serves the page may have been elected.
    let victim = if leader == place { 0 } else { leader };
    shop.mesh.hosts[victim].kill()?;
    browser.enter(".approve button", "")?;
    browser.sees("Run step \"rebuild from primary\"?")?;
    shop.mesh.hosts[victim].start()?;
    browser.enter(".stale button", "")?;
    browser.sees("this request is no longer open")?;
    browser.enter(".approve button", "")?;
    browser.sees("approved in a browser")?;
    browser.inspect("second-signature")?;
    // This fails if the signature of the browser was enough.
    shop.mesh[place].ok(&["approve", &id, "--key", &key])?;
    browser.sees("Ended by step \"rebuild from primary\"")?;

    let act = |id: &str, result: &str| {
        browser.enter(&format!("#{id} summary"), "")?;
        browser.enter(
            &format!("#{id} :is([name=reason], button)"),
            if id == "acknowledge" { "" } else { ATTACK },
        )?;
        browser.sees(result)
    };
    browser.open(&format!("{site}/runbooks/rebuild-replica?host={name}"))?;
    act("run", "was ordered")?;
    act("deny", "denied")?;
    act("acknowledge", "Acknowledged by anna")?;
    act("close", "Closed by an operator")?;
    browser.open(&format!("{site}/hosts/{name}"))?;
    act("maintenance", &format!("Maintenance on {name}"))?;
    browser.enter(".notice button", "")?;
    until("it has ended", || {
        (shop.mesh[place].status()?["maintenances"] == json!([])).then_some(())
    })?;
    browser.open(&site)?;
    act("freeze", "Repairs are frozen")?;
    browser.open(&format!("{site}/incidents"))?;
    browser.sees("anna froze all repairs")?;
    browser.inspect("changes")?;

    shop.mesh[place].ok(&["operator", "remove", "anna", "--key", &key])?;
    browser.enter(".notice button", "")?;
    browser.sees("this browser may not take actions")?;
    browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": true }))?;
    browser.open(&site)?;
    browser.enter(".notice button", "")?;
    browser.sees("turn on JavaScript")?;
    ensure!(shop.mesh[place].status().context("a status")?["frozen"].is_object());
    Ok(())
}

#[test]
#[ignore = "needs Chromium"]
fn phone_signs_in_at_each_address_and_sees_history_output_and_evidence() -> Result<()> {
    let mut shop = Shop::start(3)?;
    let browser = Browser::start(&shop.mesh.folder())?;
    let sites = [with_https(&mut shop, 1)?, with_https(&mut shop, 2)?];
    let (site, folder) = (&sites[1], shop.mesh.folder());
    shop.open()?;
    shop.mesh.apply(&format!(
        r#"
[mesh]
web_url = {sites:?}

[[check]]
name       = "queue"
every      = "500ms"
fail_after = 1
command    = "n=$(cat {0}/$HEARTEN_HOST.queue || echo 12); echo \"$n waiting | length=$n;40;80\"; test $n -lt 80 || exit 2"

[[runbook]]
name     = "drain"
on       = {{ check = "queue" }}
evidence = [{{ run = "printf 'oldest job: %s' 4711" }}]

[[runbook.step]]
name = "drain the queue"
run  = "printf '%s of 95 done\\n' 30; until test -e {0}/go-on; do sleep 0.1; done; rm {0}/$HEARTEN_HOST.queue"
"#,
        folder.display()
    ))?;
    let (mut invite, link) = invite(&shop, 0, &sites[0])?;
    browser.open(&link)?;
    browser.enter("main > form button", "")?;
    browser.sees(&format!("You are signed in as anna, here and at {}", sites[0]))?;
    ensure!(invite.wait()?.success());

    let id = shop.fail("web-1", "queue", "95", "acting")?;
    let page = format!("/incidents/{id}");
    browser.open(&format!("{site}{page}"))?;
    browser.sees("30 of 95 done")?;
    browser.inspect("incident-running")?;
    fs::write(folder.join("go-on"), "")?;
    browser.sees("Ended by step \"drain the queue\"")?;

    // Reading the page is not enough for the evidence.
    ensure!(!tests::web::get(shop.port(0), &page, "")?.body.contains("oldest job: 4711"));
    browser.open(&format!("http://localhost:{}{page}", shop.port(0)))?;
    browser.enter("#evidence button", "")?;
    browser.sees("this browser is not signed in")?;
    for site in &sites {
        browser.open(&format!("{site}{page}"))?;
        browser.enter("#evidence button", "")?;
        browser.sees("oldest job: 4711")?;
    }
    browser.inspect("incident-evidence")?;
    let audit = shop.mesh[0].ok(&["audit"])?;
    ensure!(
        audit.lines().any(|line| line.contains("anna") && line.contains("evidence")),
        "{audit}"
    );

    let visit = |path: &str, text: &str, name: &str| {
        browser.open(&format!("{site}{path}"))?;
        browser.sees(text)?;
        browser.inspect(name)
    };
    shop.mesh[0].fails(&["drill"])?;
    visit("/drill", "second notifier", "drill")?;
    visit("/runbooks/drain", "Too few to judge", "record")?;
    visit("/checks", "queue", "checks")?;
    visit("/checks/queue?period=hour&host=web-1", "fails above 80", "check")?;
    browser.enter("#check summary", "")?;
    browser.enter("#check button", "")?;
    browser.sees("queue on web-1: pass")?;
    visit("/incidents?by=runbook", "drain", "by-runbook")?;
    visit("/incidents?by=runbook&runbook=drain&zone=fra", "web-1", "by-host")?;
    visit("/hosts/web-1", "length", "host-charts")?;
    browser.enter("#pause summary", "")?;
    browser.enter("#pause [name=reason]", ATTACK)?;
    until("the host is paused", || {
        shop.mesh[0].status()?.to_string().contains("onerror").then_some(())
    })?;

    let metrics = tests::web::get(shop.port(0), "/metrics", "")?.body;
    for line in [
        r#"hearten_check_value{check="queue",metric="length",unit=""} 12"#,
        r#"hearten_check_availability_ratio{check="queue",period="day"} 1"#,
    ] {
        ensure!(metrics.contains(line), "{metrics}");
    }
    Ok(())
}

#[test]
#[ignore = "needs Chromium"]
fn one_command_lets_a_phone_in_and_no_one_else() -> Result<()> {
    let mut shop = Shop::start(3)?;
    let browser = Browser::start(&shop.mesh.folder())?;
    shop.open()?;
    shop.mesh.apply("[mesh]\nstorm_calm = '7m'")?;
    let port = tests::parts::free_port()?;
    let site = format!("https://127.0.0.1:{port}");
    let invite_phone = |shop: &Shop| {
        let mut invite =
            shop.mesh[0].command(&["operator", "invite", "anna", "--phone", "--url", &site]);
        let mut invite = invite.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let mut printed = BufReader::new(invite.stdout.take().context("its output")?).lines();
        let link = printed.find_map(|line| line.ok().filter(|it| it.starts_with(&site)));
        anyhow::Ok((invite, link.context("a link")?))
    };
    let (mut invite, link) = invite_phone(&shop)?;

    // Not even root gets in without the key of a browser.
    let ask = |path: &str, more: &[&str]| {
        let usual = ["-sk", "--noproxy", "*", "-w", " %{http_code}", "-H", "Accept: text/html"];
        tests::web::pipe("curl", &[&usual, more, &[&format!("{site}{path}")]].concat(), "")
    };
    let guess = format!("code=1&key={}", "0".repeat(64));
    for (path, more, status) in [
        ("/", &[][..], "403"),
        ("/v1/hosts", &[], "403"),
        ("/metrics", &["-b", "__Host-hearten=99999.00.00"], "403"),
        ("/actions/prepare", &["-d", "do=unfreeze"], "403"),
        ("/actions/sign-in", &["-d", &guess], "410"),
        ("/v1/passive", &["-d", "x"], "404"),
        ("/sign-in", &[], "200"),
    ] {
        let answer = ask(path, more)?;
        ensure!(answer.ends_with(status) && !answer.contains("web-1"), "{path}: {answer}");
    }
    browser.open(&site)?;
    browser.sees("this browser is not signed in")?;
    browser.inspect("locked")?;
    browser.open(&link)?;
    browser.enter("main > form button", "")?;
    browser.sees("You are signed in as anna")?;
    ensure!(invite.wait()?.success());
    ensure!(shop.mesh[0].ok(&["document", "show", "mesh/mesh"])?.contains("storm_calm"));

    let id = shop.fail("db-1", "replica", "lag", "waiting")?;
    let page = format!("{site}/incidents/{id}");
    until("the notification has a link", || {
        json!(shop.hook.taken()).to_string().contains(&page).then_some(())
    })?;
    browser.open(&page)?;
    browser.sees("Approve")?;
    // A restart makes the proof invalid, as a new network of the phone does.
    shop.mesh.hosts[0].stop()?;
    shop.mesh.hosts[0].start()?;
    shop.mesh.settled()?;
    until("the address is open", || ask("/livez", &[]).ok())?;
    browser.enter(".approve button", "")?;
    until("the approval", || {
        shop.mesh[0].ok(&["incident", "explain", &id]).ok().filter(|text| text.contains("anna"))
    })?;
    ensure!(tests::web::get(shop.port(0), "/v1/hosts", "")?.status == 200, "it needs no token");

    // A new invitation replaces the key.
    let (mut again, link) = invite_phone(&shop)?;
    browser.open(&link)?;
    browser.enter("main > form button", "")?;
    browser.sees("You are signed in as anna")?;
    ensure!(again.wait()?.success());
    browser.open(&page)?;
    browser.sees("Live.")?;
    shop.mesh.hosts[0].stop()?;
    browser.sees("Disconnected")?;
    shop.mesh.hosts[0].start()?;
    shop.mesh.settled()?;
    browser.sees("Live.")?;
    shop.mesh[0].ok(&["operator", "remove", "anna"])?;
    browser.sees("Disconnected")?;
    until("the address is closed", || ask("/livez", &[]).is_err().then_some(()))
}
