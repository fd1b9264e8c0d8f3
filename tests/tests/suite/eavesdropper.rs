//! Someone on the network records all packets between two agents.

use anyhow::{Result, ensure};
use socket2::{Domain, Protocol, Socket, Type};
use std::{io::Read, net::UdpSocket};
use tests::{Mesh, until};

const SECRET: &str = "only-for-members";

#[test]
#[ignore = "needs root"]
fn labels_and_documents_cannot_be_read_on_the_network() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let address = mesh[0].address;
    let mut tap = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::UDP))?;
    // Returns the first readable packet of the founder's port, and how many came before it.
    let listener = std::thread::spawn(move || {
        let (mut packet, mut count) = (vec![0; 1 << 16], 0);
        loop {
            let length = tap.read(&mut packet)?;
            // The ports follow 20 bytes of the IP header, and the data follows 8 bytes later.
            if packet[20..24].chunks(2).any(|port| port == address.port().to_be_bytes()) {
                let text = String::from_utf8_lossy(&packet[28..length]);
                if text.contains(SECRET) {
                    return anyhow::Ok((text.into_owned(), count));
                }
                count += 1;
            }
        }
    });
    mesh.add(&format!("role={SECRET}"))?;
    mesh.apply(&format!("[[check]]\nname = '{SECRET}'\ncommand = 'true'\n"))?;
    until("the documents have arrived", || (mesh[1].revision().ok()? == 1).then_some(()))?;
    // This packet proves that the listener would find the text.
    let plain = UdpSocket::bind("127.0.0.1:0")?;
    until("the listener has read everything", || {
        plain.send_to(SECRET.as_bytes(), address).ok().filter(|_| listener.is_finished())
    })?;
    let (first, before) = listener.join().expect("no panic")?;
    ensure!(first == SECRET && before > 10, "after {before} packets: {first:?}");
    Ok(())
}
