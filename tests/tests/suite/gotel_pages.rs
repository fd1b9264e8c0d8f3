//! GoTel's pages: the form for reservations, the ranking of jobs, and the coordinator.

use anyhow::Result;
use serde_json::json;
use tests::{
    Mesh, post, until,
    web::{exchange, get},
};

#[test]
fn reservation_can_be_made_in_the_form_and_worst_jobs_come_first() -> Result<()> {
    let mesh = Mesh::with_http(1)?;
    let port = mesh[0].http.unwrap_or_default();
    until("the host coordinates", || {
        (get(port, "/is-coordinator", "").ok()?.body == "true").then_some(())
    })?;
    for (component, exit_codes) in [("a", [1, 0, 0]), ("b", [1, 0, 2])] {
        // A browser also sends the fields that are left empty.
        let form = format!(
            "app=shop&component={component}&frequency=5&time_units=hours&owner=Anna+B\
             &notify=&level=&alerters=&host=&alert_msg="
        );
        let head = format!(
            "POST /status HTTP/1.1\r\nhost: localhost\r\norigin: http://localhost\r\n\
             sec-fetch-site: same-origin\r\ncontent-length: {}\r\n",
            form.len()
        );
        assert_eq!(exchange(port, &head, form.as_bytes())?, (303, String::new()));
        for code in exit_codes {
            let run = json!({ "app": "shop", "component": component, "exit_code": code });
            assert_eq!(post(port, "/checkin", run.to_string().as_bytes())?.0, 200);
        }
    }
    let shows = |path: &str, text: &str| {
        until(text, || get(port, path, "").ok()?.body.contains(text).then_some(()))
    };
    shows("/status", "Anna B")?;
    shows("/badguests", "<td>b<td>2<td>2<tr><td>shop<td>a<td>1")
}
