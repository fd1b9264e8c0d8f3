//! Only a document chooses a proxy, for checks, notifiers, steps and the check-in alike.

use anyhow::{Result, ensure};
use test_support::MockProxy;
use tests::{Hook, Host, Mesh, until};

#[test]
fn everything_but_a_local_check_goes_through_its_proxy() -> Result<()> {
    // The login is `a:correct-horse`.
    let (proxy, of_environment) =
        (MockProxy::listen(Some("YTpjb3JyZWN0LWhvcnNl"))?, MockProxy::listen(None)?);
    let (mut mesh, hook) = (Mesh::empty()?, Hook::listen()?);
    let mut host = Host::new(&mesh.folder(), "h1")?;
    let variables = ["http_proxy", "HTTP_PROXY", "ALL_PROXY"]
        .map(|name| format!("{name}=http://{}", of_environment.address));
    host.through = ["env".to_owned()].into_iter().chain(variables).collect();
    mesh.add_host(host, "")?;
    mesh.settled()?;
    let secrets = mesh[0].data.join("secrets.toml");
    std::fs::write(&secrets, "proxy = 'correct-horse'")?;
    std::fs::set_permissions(&secrets, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    let (local, through) =
        (hook.url(), format!("proxy = 'http://a:${{secret:proxy}}@{}'", proxy.address));
    let url = |name: &str| local.replace("127.0.0.1", &format!("{name}.test"));
    mesh.apply(&format!(
        "[mesh]\ncheck_in = {{ url = '{}', method = 'POST', every = '1s', {through} }}\n\
         [[notifier]]\nname = 'ops'\nkind = 'webhook'\nurl = '{}'\n{through}\n\
         [[check]]\nname = 'far'\nhttp = '{}'\nrequest_body = '{{}}'\nstatus = '2xx'\n{through}\n\
         [[check]]\nname = 'near'\nhttp = '{local}'\nrequest_body = '{{}}'\nstatus = '2xx'\n\
         [[runbook]]\nname = 'ticket'\non = {{ operator = true }}\n\
         step = [{{ name = 'a', http = {{ method = 'POST', url = '{}', body = '{{}}', {through} }} }}]",
        url("check-in"), url("notifier"), url("check"), url("step"),
    ))?;
    for command in [["check", "run", "far"], ["check", "run", "near"], ["notifier", "test", "ops"]]
    {
        mesh[0].ok(&command)?;
    }
    mesh[0].ok(&[
        "runbook",
        "run",
        "ticket",
        "--host",
        "h1",
        "--reason",
        "test",
        "--key",
        &mesh.key(),
    ])?;
    mesh.incident(0, "the step has succeeded", |one| one["state"] == "resolved")?;
    for name in ["check-in", "notifier", "check", "step"] {
        until(name, || {
            proxy.requests().iter().any(|line| line.contains(&url(name))).then_some(())
        })?;
    }
    ensure!(of_environment.requests().is_empty(), "{:?}", of_environment.requests());
    let doctor = String::from_utf8(mesh[0].hearten(&["doctor"])?.stdout)?;
    ensure!(
        doctor.contains("reaches their servers") && !doctor.contains("cannot reach"),
        "{doctor}"
    );
    Ok(())
}
