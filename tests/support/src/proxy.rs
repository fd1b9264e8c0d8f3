//! An HTTP proxy that knows every name, and finds each on 127.0.0.1.

use std::{
    io::{self, Read, Write},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, PoisonError},
    thread,
};

#[derive(Debug)]
pub struct MockProxy {
    pub address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
}

impl MockProxy {
    /// `login` is the user and the password that it demands, in Base64.
    pub fn listen(login: Option<&'static str>) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let proxy = Self { address: listener.local_addr()?, requests: Arc::default() };
        let requests = Arc::clone(&proxy.requests);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let requests = Arc::clone(&requests);
                thread::spawn(move || serve(client, login, &requests));
            }
        });
        Ok(proxy)
    }

    /// The first line of each request.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn serve(
    mut client: TcpStream,
    login: Option<&str>,
    requests: &Mutex<Vec<String>>,
) -> io::Result<()> {
    let (mut head, mut byte) = (String::new(), [0]);
    while !head.ends_with("\r\n\r\n") {
        client.read_exact(&mut byte)?;
        head.push(byte[0].into());
    }
    let first = head.lines().next().unwrap_or_default();
    requests.lock().unwrap_or_else(PoisonError::into_inner).push(first.to_owned());
    let target = first.split(' ').nth(1).unwrap_or_default();
    let server = target.trim_start_matches("http://").split('/').next().unwrap_or_default();
    let port = server.rsplit(':').next().and_then(|port| port.parse().ok()).unwrap_or(0);
    if login.is_some_and(|login| !head.contains(&format!("Basic {login}\r\n"))) {
        return client
            .write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\ncontent-length: 0\r\n\r\n");
    }
    let Ok(mut upstream) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) else {
        return client.write_all(b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n");
    };
    if first.starts_with("CONNECT ") {
        client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n")?;
    } else {
        upstream.write_all(head.replacen(&format!("http://{server}"), "", 1).as_bytes())?;
    }
    let (from_client, to_server) = (client.try_clone()?, upstream.try_clone()?);
    thread::spawn(move || pass_on(from_client, to_server));
    pass_on(upstream, client)
}

fn pass_on(mut from: TcpStream, mut to: TcpStream) -> io::Result<()> {
    let copied = io::copy(&mut from, &mut to);
    to.shutdown(Shutdown::Write).and(copied.map(drop))
}
