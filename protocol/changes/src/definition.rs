//! The definition of a container as a text: `image NAME ID`, and then lines such as `variable KEY=VALUE`.
//!
//! A comment at its end has all that the host needs to create that container. Release 0.4.0 has no such comment.

use crate::{
    change::{Change, shortened},
    credentials::has_replaced_password,
    host_texts::is_whole,
    redaction::is_sensitive,
    statements::statement,
    version::{Kind, State},
};
use protocol_types::text::counted;
use sha2::{Digest, Sha256};
use std::{collections::BTreeSet, net::IpAddr};

const IMAGE: &str = "image ";
pub(crate) const VARIABLE: &str = "variable ";
const DIGEST_BYTES: usize = 8;
const VALUE_CHARACTERS_MAX: usize = 60;

/// The options of the engine that give a container more rights, and those that take some away.
const GRANTS: [&str; 5] = ["Privileged", "CapAdd", "Devices", "GroupAdd", "PublishAllPorts"];
const LIMITS: [&str; 4] = ["CapDrop", "SecurityOpt", "ReadonlyRootfs", "User"];

/// One side of the undo of a container. It travels as a [`State`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ContainerVersion<'a> {
    pub image: &'a str,
    /// The beginning of the ID.
    pub image_id: &'a str,
    /// The fingerprint of its text, and the hash of its copy. `None` if only the image is known.
    pub definition: Option<(&'a str, &'a str)>,
}

impl<'a> ContainerVersion<'a> {
    pub fn of(state: &'a State) -> Option<Self> {
        let mut words = state.content.split(' ');
        Some(Self {
            image: words.next()?,
            image_id: words.next()?,
            definition: state.title.split_once(' '),
        })
    }

    /// Whether this text describes it. The host may have created it anew since.
    pub fn is_described_by(self, text: &str) -> bool {
        match self.definition {
            Some((known, _)) => known == digest(text.lines().filter_map(statement)),
            None => image_in(text).is_some_and(|it| it.split(' ').nth(1) == Some(self.image_id)),
        }
    }
}

fn digest<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    data_encoding::HEXLOWER
        .encode(&Sha256::digest(Vec::from_iter(lines).join("\n"))[..DIGEST_BYTES])
}

fn image_in(text: &str) -> Option<&str> {
    text.lines().next()?.strip_prefix(IMAGE)
}

fn parts(line: &str) -> (&str, &str) {
    let image = line.strip_prefix(IMAGE).map(|it| (IMAGE.trim_end(), it));
    image.or_else(|| line.split_once('=')).unwrap_or((line, ""))
}

/// The addresses of the host that lead to the container, such as `("127.0.0.1", "8081", "tcp")`.
fn bindings(text: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    let ports = text.lines().filter_map(|it| it.strip_prefix("port ")?.split_once('='));
    ports.flat_map(|(inner, all)| {
        let (number, kind) = inner.split_once('/').unwrap_or((inner, "tcp"));
        all.split(',').map(move |one| {
            let (address, port) = one.rsplit_once(':').unwrap_or(("", one));
            // The engine chooses a port that is not given.
            (address, if port.is_empty() { number } else { port }, kind)
        })
    })
}

impl Change {
    /// The ports that the earlier definition offers to the network, and the present one doesn't.
    pub(crate) fn closed_ports(&self) -> BTreeSet<&str> {
        let Some([before, after]) = &self.texts else { return BTreeSet::new() };
        let is_local = |address: &str| address.parse().is_ok_and(|it: IpAddr| it.is_loopback());
        let is_closed = |&(address, port, kind): &(&str, &str, &str)| {
            !is_local(address)
                && !bindings(after).any(|it| {
                    (it.1, it.2) == (port, kind) && ["", "0.0.0.0", address].contains(&it.0)
                })
        };
        bindings(before).filter(is_closed).map(|it| it.1).collect()
    }

    /// The options and mounts with which the earlier definition may have more rights on its host.
    pub(crate) fn removed_rights(&self) -> BTreeSet<&str> {
        fn name(line: &str) -> Option<&str> {
            Some(parts(line).0.split_once(' ')?.1)
        }
        let grants = |line: &&str| {
            let is_option = line.starts_with("option ");
            (is_option
                && (name(line).is_some_and(|it| GRANTS.contains(&it))
                    || line.ends_with("=\"host\"")))
                || (line.starts_with("mount ")
                    && (line.contains(".sock") || self.added.contains(&format!("{line}:ro"))))
        };
        let limits = self.added.iter().filter(|it| it.starts_with("option "));
        let limits = limits.filter_map(|it| name(it)).filter(|it| LIMITS.contains(it));
        let granted = self.removed.iter().map(String::as_str).filter(grants);
        granted.filter_map(name).chain(limits).collect()
    }

    /// Whether the `other` change has each of its lines, as when one edit has reached two containers.
    pub(crate) fn is_part_of(&self, other: &Self) -> bool {
        self.added.iter().all(|it| other.added.contains(it))
            && self.removed.iter().all(|it| other.removed.contains(it))
    }

    /// Whether both have got the same new word, such as the port of a server and the address in its client.
    pub(crate) fn shares_new_word_with(&self, other: &Self) -> bool {
        fn new_words(change: &Change) -> BTreeSet<&str> {
            let [old, new] = [&change.removed, &change.added].map(|lines| {
                let words =
                    lines.iter().flat_map(|it| parts(it).1.split(|c: char| !c.is_alphanumeric()));
                BTreeSet::from_iter(words.filter(|it| it.len() > 1))
            });
            &new - &old
        }
        !new_words(self).is_disjoint(&new_words(other))
    }

    pub(crate) fn has_other_image(&self) -> bool {
        self.added.iter().any(|it| it.starts_with(IMAGE))
    }

    /// The states before and after it. Two hosts with the same changed lines have the same contents.
    pub(crate) fn container_states(&self) -> Option<[State; 2]> {
        let [before, after] = self.texts.as_ref()?;
        let state = |text: &str, copy: &Option<State>, changed: &[String]| {
            let others = Vec::from_iter(
                changed.iter().map(String::as_str).filter(|it| !it.starts_with(IMAGE)),
            );
            let mut state = State {
                kind: Kind::Image,
                content: image_in(text)?.to_owned(),
                ..State::default()
            };
            if is_whole(text) {
                state.content.extend(
                    (!others.is_empty()).then(|| format!(" {}", digest(others.into_iter()))),
                );
                state.title = format!(
                    "{} {}",
                    digest(text.lines().filter_map(statement)),
                    copy.as_ref()?.content
                );
            }
            Some(state)
        };
        let all =
            [state(before, &self.before, &self.removed)?, state(after, &self.after, &self.added)?];
        (all[0].content != all[1].content).then_some(all)
    }

    /// Whether the earlier definition has a password that was replaced since, or lacks one that was added.
    pub(crate) fn has_new_credentials(&self) -> bool {
        let Some([before, after]) = &self.texts else { return false };
        let variables = |text: &str| {
            Vec::from_iter(text.lines().filter_map(|it| it.strip_prefix(VARIABLE))).join("\n")
        };
        let words = |line| {
            Vec::from_iter(
                str::split(line, [' ', '=', '"', ',', '[', ']']).filter(|it| !it.is_empty()),
            )
        };
        let known = BTreeSet::from_iter(before.lines().filter_map(statement).flat_map(words));
        let has_new_secret = |line| {
            words(line).windows(2).any(|pair| is_sensitive(pair[0]) && !known.contains(pair[1]))
        };
        has_replaced_password(".env", [&variables(before), &variables(after)])
            || self
                .added
                .iter()
                .map(String::as_str)
                .filter(|it| !it.starts_with(IMAGE))
                .any(has_new_secret)
    }

    /// Such as `DB_HOST has another value`. A new image comes first, and then the line that has this `word`.
    pub(crate) fn definition_summary(&self, word: Option<&str>) -> Option<String> {
        let all = || self.added.iter().chain(&self.removed);
        let is_named =
            |line: &&String| word.is_some_and(|it| !it.contains(' ') && parts(line).1.contains(it));
        let line = all()
            .find(|it| it.starts_with(IMAGE))
            .or_else(|| all().find(is_named))
            .or(all().next())?;
        let name = parts(line).0;
        let [old, new] = [&self.removed, &self.added].map(|lines| {
            let line = self.privacy.shown(lines.iter().find(|it| parts(it).0 == name)?);
            Some(shortened(parts(&line).1, VALUE_CHARACTERS_MAX))
        });
        let rest = BTreeSet::from_iter(all().map(|it| parts(it).0)).len() - 1;
        if let ([old], [new]) = (&self.removed[..], &self.added[..])
            && let [(old, value), (new, same)] = [parts(old), parts(new)]
            && old != new
            && value == same
        {
            let [old, new] = [old, new].map(|it| it.trim_start_matches(VARIABLE));
            return Some(format!("{old} was renamed to {new}"));
        }
        let name = name.trim_start_matches(VARIABLE);
        let text = match (old, new) {
            (Some(old), Some(new)) if old == new => format!("{name} has another value"),
            (Some(old), Some(new)) => format!("{name} {old} → {new}"),
            (Some(_), None) => format!("{name} was removed"),
            (None, _) => format!("{name} was added"),
        };
        Some(if rest == 0 {
            text
        } else {
            format!("{text} (and {})", counted(rest, "more setting"))
        })
    }
}
