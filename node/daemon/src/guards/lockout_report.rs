//! Keeps both versions of the network, and tells people what was taken back.

use crate::{context::Daemon, outgoing};
use node_changes::lockout::{self, Lockout, Network};
use node_disk::{blocking::run_blocking, durable_file};
use protocol::text::printable;
use std::{collections::BTreeSet, fs, io, path::PathBuf};

const FOLDERS_MAX: usize = 10;
const NAMED_MAX: usize = 4;
const LINE_BYTES_MAX: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Ending {
    /// The version with which the neighbors have returned.
    pub(super) kept: Option<Network>,
    pub(super) has_disabled_ufw: bool,
    pub(super) errors: Vec<String>,
}

pub(super) async fn keep_versions(daemon: &Daemon, lockout: &Lockout) -> io::Result<PathBuf> {
    let top = daemon.data.join("lockouts");
    let (folder, texts) = (
        top.join(daemon.log_now().to_string()),
        [("before", lockout.good.text()), ("after", lockout.bad.text())],
    );
    let keeping = run_blocking(move || {
        durable_file::create_private_dir(&top)?;
        let old: BTreeSet<_> =
            fs::read_dir(&top)?.map(|it| Ok(it?.path())).collect::<io::Result<_>>()?;
        old.iter().rev().skip(FOLDERS_MAX - 1).try_for_each(fs::remove_dir_all)?;
        durable_file::create_private_dir(&folder)?;
        for (name, text) in texts {
            durable_file::write_durably(
                &folder.join(name),
                text.as_bytes(),
                durable_file::PRIVATE,
            )?;
        }
        Ok(folder)
    });
    keeping.await.map_err(io::Error::other)?
}

fn first_of(all: &[String]) -> String {
    let (named, rest) = all.split_at(all.len().min(NAMED_MAX));
    named.join(", ")
        + &if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) }
}

pub(super) async fn send(
    daemon: &Daemon,
    lockout: &Lockout,
    ending: Ending,
    folder: io::Result<PathBuf>,
) {
    let is_back = ending.kept.is_some();
    let (title, mut text, lines) = words(daemon, lockout, ending, folder).await;
    text.extend(
        is_back.then_some(" If you mean this change, run `hearten pause` there, and repeat it."),
    );
    let now = daemon.now();
    daemon.agent().tell_of_lockout(now, title, &printable(&text), &printable(&lines));
}

/// The title, what to know, and the changed lines.
pub(super) async fn words(
    daemon: &Daemon,
    lockout: &Lockout,
    ending: Ending,
    folder: io::Result<PathBuf>,
) -> (&'static str, String, String) {
    let tried = ending.kept.as_ref().or(lockout.ways_back.last()).unwrap_or(&lockout.good);
    let (title, mut sentences) = match &ending.kept {
        Some(kept) => ("it had locked itself out, and has taken the change back", advice(lockout, kept, ending.has_disabled_ufw).await),
        None => (
            "it was cut off, and taking back a change did not help",
            vec!["Its neighbors did not return with the earlier firewall and routes, so it put the change back.".to_owned()],
        ),
    };
    sentences.push(match folder {
        Ok(folder) => format!("Both versions are in {}.", folder.display()),
        Err(error) => format!("The two versions could not be saved: {error}."),
    });
    let quote = |line: &String| {
        format!("`{}`", outgoing::cut(&outgoing::redacted(daemon, line), LINE_BYTES_MAX))
    };
    let mut changed = tried.difference(&lockout.bad);
    changed.iter_mut().take(NAMED_MAX).for_each(|line| *line = quote(line));
    let mut lines = format!(" The change was: {}.", first_of(&changed));
    lines.extend(
        ending
            .errors
            .first()
            .map(|it| format!(" Not all has worked: {}.", &*outgoing::redacted(daemon, it))),
    );
    let text = sentences.join(" ");
    tracing::warn!(text, lines, errors = ?ending.errors, "{title}");
    (title, text, lines)
}

async fn advice(
    Lockout { good, bad, .. }: &Lockout,
    kept: &Network,
    has_disabled_ufw: bool,
) -> Vec<String> {
    let (of_firewall, of_routing) =
        (kept.tables != bad.tables, kept.routing.entries != bad.routing.entries);
    let files = run_blocking(move || lockout::changed_since_boot(of_firewall, of_routing)).await;
    let mut all = vec!["Its neighbors reach it again.".to_owned()];
    let files = files.map(|all| {
        Vec::from_iter(all.into_iter().filter(|it| !(has_disabled_ufw && it.contains("/ufw"))))
    });
    all.extend(has_disabled_ufw.then(|| "ufw is off again, also in /etc/ufw/ufw.conf.".to_owned()));
    all.push(match files.as_deref() {
        Ok([]) => "None of the usual files has this change, so only a script could repeat it after a reboot.".to_owned(),
        Ok(files) => format!("A reboot or a reload may lock it again: correct {}, and then reload.", first_of(files)),
        Err(error) => format!("A reboot may lock it again; its files could not be read: {error}."),
    });
    if lockout::is_owned_by_firewalld(bad, kept) {
        all.push(
            "firewalld was stopped for this, and the earlier rules are loaded without it."
                .to_owned(),
        );
    }
    let missing = good.routing.addresses.iter().filter(|it| !kept.routing.addresses.contains(it));
    let missing = first_of(&Vec::from_iter(missing.map(|it| it.text())));
    all.extend(
        (!missing.is_empty())
            .then(|| format!("It has not put back {missing}, which another host may have now.")),
    );
    all
}
