//! HAProxy with a hanging server: the queue grows, and a runbook empties it.
//!
//! HAProxy gives each server two requests at a time and queues the others. If the server hangs,
//! clients give up and try again, but their old requests stay in the queue. An operator would take
//! the server out, end its requests and enable the spare server. Here, a runbook does this.

use anyhow::{Context, Result, ensure};
use std::{
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tests::{
    Mesh, PATIENCE,
    parts::{evidence, free_port, get, program},
    until,
};

/// The check fails with more waiting requests than this.
const QUEUE_MAX: u32 = 5;

/// Timeout of impatient clients.
const HURRY: Duration = Duration::from_millis(100);

#[test]
#[ignore = "needs haproxy"]
fn queue_of_a_hanging_server_is_emptied() -> Result<()> {
    let haproxy = program("haproxy", "haproxy")?;
    let socat = program("socat", "socat")?;
    let mesh = Mesh::of(&["role=proxy", "", ""])?;
    let server = Server::listen()?;
    let spare = Server::listen()?;
    let proxy = Proxy::start(&haproxy, &socat, &mesh.folder(), &server, &spare)?;
    assert_eq!(get(proxy.port, PATIENCE)?, 200);
    assert_eq!(proxy.queue()?, 0);
    mesh.apply(&documents(&proxy))?;
    until("the check passes", || {
        let status = mesh[0].status()?;
        let peers = status["hosts"].as_array()?;
        peers.iter().any(|peer| peer["name"] == "h1" && peer["health"] == "passing").then_some(())
    })?;

    server.hangs.store(true, Ordering::SeqCst);
    let (port, mut waiting) = (proxy.port, Vec::new());
    // Two requests occupy the server. The next ones wait.
    for place in 1..=3 {
        waiting.push(std::thread::spawn(move || get(port, PATIENCE)));
        until("it is on its way", || (proxy.requests().ok()? == place).then_some(()))?;
    }
    while proxy.queue()? <= QUEUE_MAX + 1 {
        if get(port, HURRY).is_ok() {
            // The repair can overtake this loop.
            ensure!(!mesh.incidents(0)?.is_empty(), "the server hangs, and yet it answered");
            break;
        }
    }

    let incident = mesh
        .incident(0, "the queue's incident is resolved", |incident| {
            incident["runbook"] == "empty-the-queue" && incident["state"] == "resolved"
        })
        .with_context(|| format!("{} requests wait", proxy.queue().unwrap_or(u32::MAX)))?;
    let attempts = incident["attempts"].as_array().context("it has attempts")?;
    assert_eq!(attempts.len(), 1, "{incident:#}");
    assert_eq!(attempts[0]["step"], "let the spare server in");
    assert_eq!(attempts[0]["worker"], "h1");
    assert_eq!(attempts[0]["outcome"], "succeeded", "{incident:#}");
    let summary = incident["trigger"]["summary"].as_str().unwrap_or_default();
    assert!(summary.ends_with(" requests wait"), "{summary}");

    // The evidence has the statistics from before the repair.
    let bundle = evidence(&mesh[0], &incident)?;
    assert!(bundle.contains("Name: HAProxy"), "{bundle}");
    let waited = waiting_requests(&bundle).context("the evidence holds the statistics")?;
    assert!(waited > QUEUE_MAX, "{waited} waited\n{bundle}");

    // The queue is empty. The patient client and new clients get an answer.
    until("the queue is empty", || (proxy.queue().ok()? == 0).then_some(()))?;
    assert_eq!(get(port, PATIENCE)?, 200);
    let answers: Vec<Option<u16>> =
        waiting.into_iter().map(|client| client.join().ok()?.ok()).collect();
    assert_eq!(answers.last(), Some(&Some(200)), "{answers:?}");
    assert!(answers[..2].iter().all(|answer| *answer != Some(200)), "{answers:?}");
    // Only one incident was opened.
    assert_eq!(mesh.incidents(0)?.len(), 1);
    Ok(())
}

/// The shipped example, with the socket and the limits of this test.
fn documents(proxy: &Proxy) -> String {
    include_str!("../../../node/documents/haproxy-queue.toml")
        .replace("/run/haproxy/admin.sock", &proxy.folder.join("stats.sock").to_string_lossy())
        .replace("every   = \"10s\"", "every = \"500ms\"")
        .replace("-le 100", &format!("-le {QUEUE_MAX}"))
}

/// HAProxy with two servers. The second one is a spare.
struct Proxy {
    process: Child,
    folder: PathBuf,
    port: u16,
}

impl Proxy {
    fn start(
        haproxy: &Path,
        socat: &Path,
        folder: &Path,
        server: &Server,
        spare: &Server,
    ) -> Result<Self> {
        let folder = folder.join("haproxy");
        std::fs::create_dir(&folder)?;
        let port = free_port()?;
        let (socket, socat) = (folder.join("stats.sock"), socat.display());
        let socket = socket.display();
        let configuration = format!(
            "global
    stats socket {socket} mode 600 level admin
    maxconn 200
defaults
    mode http
    timeout connect 5s
    timeout client 120s
    timeout server 120s
    timeout queue 120s
frontend web
    bind 127.0.0.1:{port}
    default_backend app
backend app
    server s1 127.0.0.1:{} maxconn 2
    server s2 127.0.0.1:{} maxconn 2 disabled
",
            server.port, spare.port
        );
        std::fs::write(folder.join("haproxy.cfg"), configuration)?;
        let ask = format!("echo \"$*\" | {socat} -t 5 - UNIX-CONNECT:{socket}\n");
        std::fs::write(folder.join("ask"), ask)?;
        let log = std::fs::File::create(folder.join("haproxy.log"))?;
        let process = Command::new(haproxy)
            .args(["-db", "-f"])
            .arg(folder.join("haproxy.cfg"))
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()?;
        let proxy = Self { process, folder, port };
        until("HAProxy answers on its socket", || proxy.queue().ok())?;
        Ok(proxy)
    }

    fn ask(&self, question: &str) -> Result<String> {
        let mut command = Command::new("/bin/sh");
        let output = command.arg(self.folder.join("ask")).arg(question).output()?;
        ensure!(output.status.success(), "HAProxy was not asked: {output:?}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Returns the number of waiting requests.
    fn queue(&self) -> Result<u32> {
        waiting_requests(&self.ask("show stat")?).context("there are no statistics")
    }

    /// Returns the number of requests that wait or are at a server.
    fn requests(&self) -> Result<u32> {
        let stat = self.ask("show stat")?;
        let row = backend(&stat).context("there are no statistics")?;
        Ok(row[4].parse()?)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // Ends the process with the test. An error means that it has already ended.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// Returns the row of the statistics for all servers: name, part, waiting requests, most waiting
/// requests, all current requests, and so on.
fn backend(stat: &str) -> Option<Vec<&str>> {
    let row = stat.lines().find(|line| line.starts_with("app,BACKEND,"))?;
    Some(row.split(',').collect())
}

fn waiting_requests(stat: &str) -> Option<u32> {
    backend(stat)?.get(2)?.parse().ok()
}

/// A web server that can hang: it then accepts connections but does not answer.
struct Server {
    port: u16,
    hangs: Arc<AtomicBool>,
}

impl Server {
    fn listen() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let port = listener.local_addr()?.port();
        let hangs = Arc::<AtomicBool>::default();
        let hanging = Arc::clone(&hangs);
        std::thread::spawn(move || {
            let mut held = Vec::new();
            for stream in listener.incoming().flatten() {
                if hanging.load(Ordering::SeqCst) {
                    held.push(stream);
                } else {
                    std::thread::spawn(move || answer(stream));
                }
            }
        });
        Ok(Self { port, hangs })
    }
}

fn answer(mut stream: TcpStream) -> Result<()> {
    let mut request = BufReader::new(stream.try_clone()?);
    let mut line = String::new();
    while request.read_line(&mut line)? > 2 {
        line.clear();
    }
    let answer = "HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: close\r\n\r\nwell\n";
    Ok(stream.write_all(answer.as_bytes())?)
}
