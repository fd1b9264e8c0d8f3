//! Writes the table of calls into the manual.

use super::{Interface, table::CALLS};

const HEADER: &str = "| Interface | Who may call | Calls |\n| --- | --- | --- |\n";

#[test]
fn manual_shows_the_table_of_calls() {
    let rows = CALLS.chunk_by(|one, next| (one.interface, one.who) == (next.interface, next.who));
    let rows = rows.map(|calls| {
        let interface = match calls[0].interface {
            Interface::Control => "control socket",
            Interface::Order => "signed order",
            Interface::Http => "HTTP",
            Interface::Stream => "QUIC stream",
            Interface::Peer => "QUIC request",
            Interface::Remote => "remote command",
        };
        let names: Vec<&str> = calls.iter().map(|call| call.name).collect();
        format!("| {interface} | {} | `{}` |\n", calls[0].who.description(), names.join("`, `"))
    });
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../book/reference/http-api.md");
    let page = std::fs::read_to_string(path).unwrap();
    let wanted = [page.split_once(HEADER).unwrap().0, HEADER, &rows.collect::<String>()].concat();
    if std::env::var_os("HEARTEN_WRITE_FIXTURES").is_some() {
        std::fs::write(path, wanted).unwrap();
    } else {
        assert!(page == wanted, "http-api.md: run the tests with HEARTEN_WRITE_FIXTURES=1");
    }
}
