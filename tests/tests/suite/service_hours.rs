//! Service hours of checks and jobs.

use anyhow::{Result, ensure};
use std::time::UNIX_EPOCH;
use tests::{Mesh, until, web::get};

const DOCUMENTS: &str = r#"
[[check]]
name          = "NAME-check"
command       = "exit 2"
fail_after    = 1
service_hours = { times = ["TIMES"], time_zone = "Asia/Tokyo" }

[[check]]
name          = "NAME-job"
job           = "NAME"
service_hours = { times = ["TIMES"], time_zone = "Asia/Tokyo" }
"#;

/// A failing check and a job. Their service hours begin in `hours`, and last for four hours.
fn documents(name: &str, hours: u64) -> Result<String> {
    // Tokyo is nine hours ahead of UTC all year.
    let from = UNIX_EPOCH.elapsed()?.as_secs() / 3_600 + 9 + hours;
    let times = format!("{:02}:00-{:02}:00", from % 24, (from + 4) % 24);
    Ok(DOCUMENTS.replace("NAME", name).replace("TIMES", &times))
}

#[test]
fn checks_and_jobs_open_incidents_only_within_their_service_hours() -> Result<()> {
    let mesh = Mesh::with_http(1)?;
    let office = documents("office", 23)?;
    mesh.apply(&(documents("shop", 12)? + &office))?;
    for job in ["shop", "office"] {
        let answer = get(mesh[0].http.unwrap_or_default(), &format!("/ping/key/{job}/fail"), "")?;
        assert_eq!(answer.status, 200);
    }
    let reported = |check: &str| mesh.incident(0, check, |one| one["trigger"]["check"] == check);
    reported("office-check")?;
    reported("office-job")?;
    for check in ["shop-check", "shop-job"] {
        let why = mesh[0].ok(&["explain", "--check", check, "--host", &mesh[0].name])?;
        ensure!(why.contains("is outside its service hours until"), "{why}");
    }
    assert_eq!(mesh.incidents(0)?.len(), 2);
    mesh.apply(&(documents("shop", 23)? + &office))?;
    until("the shop is reported too", || (mesh.incidents(0).ok()?.len() == 4).then_some(()))
}
