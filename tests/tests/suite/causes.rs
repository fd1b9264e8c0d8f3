//! What a notification says first, and where it links to.

use anyhow::{Result, ensure};
use tests::{Hook, Mesh, until};

#[test]
fn message_starts_with_the_redacted_cause_and_links_to_an_address_that_is_up() -> Result<()> {
    let (mesh, quoting, discreet) = (Mesh::with_http(1)?, Hook::listen()?, Hook::listen()?);
    let (down, up) = (tests::parts::free_port()?, mesh[0].http.unwrap_or_default());
    mesh.apply(&format!(
        r#"
[mesh]
web_url = ["http://127.0.0.1:{down}", "http://127.0.0.1:{up}"]

[[notifier]]
name = "phone"
kind = "webhook"
url  = "{}"

[[notifier]]
name   = "chat"
kind   = "webhook"
url    = "{}"
quotes = false

[[check]]
name       = "web"
every      = "200ms"
fail_after = 1
command    = "echo Connection refused; exit 2"

[[runbook]]
name     = "restart-web"
on       = {{ check = "web" }}
evidence = [{{ run = "true", redact = ['customer \d+'] }}]

[[runbook.step]]
name   = "restart"
settle = "0s"
run    = '''
echo 'reading the configuration'
echo 'error: no database at db-9 for customer 4711, password=hunter2'
exit 1
'''
"#,
        quoting.url(),
        discreet.url()
    ))?;
    let [quoted, plain] = [quoting, discreet].map(|hook| until("a message", || hook.taken().pop()));
    let (quoted, plain) = (quoted?, plain?);
    let text = quoted["text"].as_str().unwrap_or_default();
    let start = format!("{}.\nerror: no database at db-9", quoted["title"].as_str().unwrap_or("?"));
    ensure!(text.starts_with(&start) && text.contains("h1") && text.contains("web"), "{quoted:#}");
    ensure!(text.lines().nth(1) == quoted["story"]["cause"].as_str(), "{quoted:#}");
    ensure!(!quoted.to_string().contains("hunter2") && !text.contains("customer"), "{quoted:#}");
    ensure!(!plain.to_string().contains("db-9"), "{plain:#}");
    for message in [quoted, plain] {
        assert_eq!(
            message["link"],
            format!(
                "http://127.0.0.1:{up}/incidents/{}",
                message["incident"].as_str().unwrap_or("?")
            )
        );
        ensure!(!message.to_string().contains(&format!(":{down}")), "{message:#}");
    }
    Ok(())
}
