//! `hearten audit verify`: checks the files of this host against their hashes, the signatures of the
//! operators, and the checkpoints of the voters.

use super::{
    archive::{ACTIONS, Archive, REJECTIONS},
    chain_file::Reader,
    checkpoints, repair, writer,
};
use crate::audit::checkpoints::AuditLog;
use node_api::{
    Answer,
    views::{audit::VerificationView, envelope::SCHEMA},
};
use protocol::{
    audit::{
        chain_check::{ChainCheck, Problem},
        rejections::Rejection,
        signature_check::SignatureCheck,
    },
    ledger::changes::Change,
    types::hash_chain::Head,
};
use std::io;

pub(crate) async fn verify(log: &AuditLog) -> Answer {
    let audit = &log.audit;
    let lengths = checkpoints::lengths(log).await;
    writer::write_actions(log).await?;
    writer::write_rejections(log).await?;
    repair::fill_gap(log).await?;
    let opening = audit.with_archive(|archive| {
        let reader = Reader::open(&archive.folder.join(ACTIONS), 0)?;
        Ok((reader, archive.state.clone(), check_rejections(archive)?))
    });
    let (reader, state, in_rejections) = opening.await?;
    let voters = checkpoints::collect(log).await?;
    let mut check = ChainCheck::new(Head::default(), state.actions);
    for voter in &voters {
        check.compare_with(&voter.name, voter.checkpoint.map(|one| one.head).unwrap_or_default());
    }
    let mesh = log.trust.chain().mesh_id();
    let in_actions = audit.blocking(move || check_actions(reader, check, mesh)).await?;
    let conflict = audit.with_archive(|archive| Ok(archive.state.conflict.clone())).await?;
    let own = state.actions.number;
    let is_behind = lengths.values().filter(|length| **length > own).count() * 2 > voters.len();
    let behind =
        is_behind.then(|| format!("most voters have entries after {own} that this host lacks"));
    let problems = conflict
        .into_iter()
        .chain(behind)
        .chain(in_actions.iter().map(|problem| format!("{ACTIONS}: {problem}")))
        .chain(in_rejections.iter().map(|problem| format!("{}: {problem}", REJECTIONS[1])));
    let complete = voters
        .iter()
        .filter(|voter| lengths.get(&voter.key.0).is_some_and(|length| *length <= own));
    let confirming = complete.filter(|voter| voter.confirms(state.actions)).count();
    Ok(serde_json::json!(VerificationView {
        schema: SCHEMA,
        actions: state.actions.number,
        hash: state.actions.hash,
        rejections: state.rejections.number.saturating_sub(state.rejections_after.number),
        confirmed: confirming * 2 > voters.len(),
        voters,
        problems: problems.collect()
    }))
}

fn check_actions(
    mut reader: Reader,
    mut check: ChainCheck,
    mesh: [u8; 32],
) -> io::Result<Vec<Problem>> {
    let (mut signatures, mut head) = (SignatureCheck::new(mesh), Head::default());
    while let Some(line) = reader.line::<Change>()? {
        let Some(link) = line else {
            check.push_unreadable();
            continue;
        };
        check.push(&link);
        // After a break, a trust document may be missing. Valid entries would then look forged.
        if link.follows(head) && link.is_intact() {
            head = link.head();
            if let Err(why) = signatures.push(&link.entry) {
                check.report(Problem::Forged(link.number, why));
            }
        }
    }
    Ok(check.finish())
}

fn check_rejections(archive: &Archive) -> io::Result<Vec<Problem>> {
    let start = archive.state.rejections_after;
    let mut check = ChainCheck::new(start, archive.state.rejections);
    for name in REJECTIONS {
        let mut reader = Reader::open(&archive.folder.join(name), 0)?;
        while let Some(line) = reader.line::<Rejection>()? {
            match line {
                // A crash during the rotation can leave older entries behind.
                Some(link) if name == REJECTIONS[0] && link.number <= start.number => {}
                Some(link) => check.push(&link),
                None => check.push_unreadable(),
            }
        }
    }
    Ok(check.finish())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::types::time::Timestamp;

    #[test]
    fn rejections_use_limited_space_and_stay_verifiable() {
        let folder = tempfile::tempdir().unwrap();
        let [kind, caller, reason] = ["http", "10.0.0.9", &"x".repeat(100_000)].map(str::to_owned);
        let rejection = Rejection { at: Timestamp::default(), count: 1, kind, caller, reason };
        let open = || Archive::open(folder.path()).unwrap();
        for _ in 0..12 {
            open().append_rejections(vec![rejection.clone(); 11], 0).unwrap();
        }
        let files = REJECTIONS.map(|name| folder.path().join(name));
        assert!(files.iter().all(|file| file.metadata().unwrap().len() < 5 << 20));
        assert_eq!(open().state.rejections.number, 132);
        assert_eq!(check_rejections(&open()).unwrap(), []);
        std::fs::remove_file(&files[0]).unwrap();
        assert_eq!(check_rejections(&open()).unwrap(), [Problem::Gap(45, 88)]);
    }
}
