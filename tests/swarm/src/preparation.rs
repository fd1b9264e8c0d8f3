//! Applies records to the ledger of a stopped mesh. Through Raft, they would take a quarter of an hour.

use crate::light_member;
use anyhow::{Context, Result, bail};
use node_setup::{data_dir, operator_key};
use protocol::{
    codec,
    ledger::{Ledger, outcome::Effect},
    record::{
        Entry, Position, Record, Trigger,
        operator_command::{Action, Order},
        token::{TokenGrant, TokenId},
    },
    types::{id::Name, time::Timestamp, verdict::Verdict},
};
use std::{fs, path::Path, time::Duration};

pub(crate) fn run(incidents: u64, light: u16) -> Result<()> {
    let mut ledger: Ledger = node_disk::durable_file::unseal(&fs::read("h1/replica")?)
        .context("reading the ledger of h1")?;
    let (first, member) = ledger.roster().by_name("h1").context("finding h1")?;
    let (info, at, mesh) =
        (member.info().clone(), ledger.last_at(), ledger.mesh().context("no mesh")?.id);
    let mut write = |record| {
        let position = Position { index: ledger.position().index + 1, ..ledger.position() };
        ledger.apply(position, &Entry { at, by: first, term: position.term, record })
    };
    write(Record::PeerStarted { peer: info })?;
    for number in 1..=incidents {
        let (since, summary) =
            (Timestamp::from_millis(number), "no answer within 10 s; ".repeat(8));
        let trigger = Trigger::Check {
            check: Name::parse("service")?,
            verdict: Verdict::Fail,
            since,
            summary,
        };
        let Effect::Opened(incident) = write(Record::Opened { peer: first, trigger })? else {
            bail!("no incident was opened")
        };
        write(Record::Resolved { incident, reason: "the check passes again".to_owned() })?;
    }
    let (token, expires) = (TokenId(1), at.plus(Duration::from_secs(60)));
    let grant = TokenGrant {
        id: token,
        verifying_key: [1; 32],
        expires,
        uses: light.max(1).into(),
        name: None,
        votes_under: None,
    };
    let order = Order { mesh, nonce: 1, expires, action: Action::CreateToken(grant) };
    write(Record::Ordered { order: order.sign(&operator_key::load(Path::new("operator.key"))?) })?;
    for number in 0..light {
        write(Record::PeerJoined { token, peer: light_member::identity(number)?.1, vote: None })?;
    }
    let store = data_dir::store_path(Path::new("h1"));
    fs::remove_dir_all(&store)?;
    consensus::bootstrap(&store, first, &ledger)?;
    eprintln!(
        "the ledger has {} incidents and {} MiB",
        ledger.incidents().len(),
        codec::size(&ledger) >> 20
    );
    Ok(())
}
