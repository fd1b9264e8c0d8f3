//! No part of a secret is left in the result of a check, wherever its text is cut.

use super::*;
use axum::{Router, routing::get};
use protocol::types::health_report::STARTING;
use tokio::net::TcpListener;

const SECRET: &str = "Qx7#tulip-staple-93";

async fn run_with_file(secrets: &str, lines: &str) -> CheckRun {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, secrets).unwrap();
    let (check, secrets) =
        (Check { timeout: LONG, ..spec(lines) }, Secrets::at(file.path().into()));
    let (mut run, _) = run_spec(&check, &Environment::default(), &tools(), Some(&secrets)).await;
    run.command.clear();
    assert!(!format!("{run:?}").contains("Qx7#"), "{run:?}");
    run
}

async fn run_script(kind: &str, secret: &str, script: &str) -> CheckRun {
    run_with_file(&format!("key = {secret:?}"), &format!("{kind} = ['/bin/sh', '-c', {script:?}]"))
        .await
}

#[tokio::test]
async fn secret_at_a_cut_is_masked_for_commands_and_plugins() {
    for before in [0, 55, 195, 4_091] {
        let padding = "x".repeat(before);
        let script = format!("line='{padding}{SECRET}'; echo $line; echo $line >&2");
        for kind in ["command", "plugin"] {
            let ran = run_script(kind, SECRET, &script).await;
            assert_eq!(ran.output, format!("{padding}***\n"));
            assert_eq!(ran.errors, ran.output);
        }
    }
}

#[tokio::test]
async fn secret_is_masked_before_the_output_is_parsed() {
    for secret in ["Qx7#\nrest", "Qx7#|a=1"] {
        let ran = run_script("command", secret, &format!("echo 'bad {secret}'; exit 2")).await;
        assert_eq!((ran.verdict, ran.summary.as_str()), (Verdict::Fail, "bad ***"));
    }
    let ran = run_script("command", &format!("{SECRET}\nrest"), &format!("echo '{SECRET}'")).await;
    assert_eq!(ran.summary, "***");
}

#[tokio::test]
async fn findings_and_labels_are_masked_but_numbers_stay() {
    let finding = serde_json::json!({ "finding": SECRET, "tried": [{ "with": SECRET }] });
    is(&run_script("plugin", SECRET, &format!("echo '{finding}'")).await, Verdict::Fail, "***");
    let ran = run_script("command", "12", "echo 'fine | a12=3120'").await;
    assert_eq!(ran.summary, "fine | a***=3***0");
    assert_eq!((ran.data[0].label.as_str(), ran.data[0].value), ("a***", Some(3_120.0)));
}

#[tokio::test]
async fn page_is_masked_although_the_check_names_no_secret() {
    for (before, keys, verdict) in
        [(4_090, "", Verdict::Pass), (55, "json = { at = '', is = 'up' }", Verdict::Fail)]
    {
        let page = format!("\"{}{SECRET}\"", "x".repeat(before));
        let shown = page.replace(SECRET, "***");
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let lines = format!("http = 'http://{}/'\n{keys}", listener.local_addr().unwrap());
        let routes: Router =
            Router::new().route("/", get(move || std::future::ready(page.clone())));
        tokio::spawn(async move { axum::serve(listener, routes).await });
        let ran = run_with_file(&format!("key = '{SECRET}'"), &lines).await;
        assert_eq!((ran.verdict, ran.output), (verdict, shown));
    }
}

#[tokio::test]
async fn damaged_secrets_file_hides_quotes_but_no_verdict() {
    let ran = run_with_file("key =", &format!("command = 'echo {SECRET}; exit 2'")).await;
    is(&ran, Verdict::Fail, "secrets cannot be masked");
    assert!(!run_with_file("key =", "swap = {}").await.summary.contains("masked"));
}

#[test]
fn summary_that_looks_like_a_start_is_masked_like_any_other() {
    let mut ran = CheckRun::new(Verdict::Unknown, format!("{STARTING}art"));
    masking::mask_and_cut(&mut ran, &Mask::of(["art"].into_iter()));
    assert_eq!(ran.summary, "st***ing: ***");
}
