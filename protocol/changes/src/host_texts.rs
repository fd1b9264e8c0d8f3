//! Prepares two texts of a host for comparison, without the lines that change as a side effect.

use crate::version::Subject;
use regex::Regex;
use std::sync::LazyLock;

/// Whether the definition of a container has all its parts. Release 0.4.0 has kept only some.
pub(crate) fn is_whole(definition: &str) -> bool {
    definition.lines().last().is_some_and(|it| it.starts_with("# "))
}

pub(crate) fn comparable(subject: &Subject, texts: [String; 2]) -> [String; 2] {
    match subject {
        // An upgrade of the agent has added the other lines.
        Subject::Container(_) if is_whole(&texts[0]) != is_whole(&texts[1]) => {
            texts.map(|it| it.lines().next().unwrap_or_default().to_owned())
        }
        Subject::Firewall => texts.map(|it| without_containers(&it)),
        Subject::Container(_) | Subject::File(_) | Subject::Mounts | Subject::Packages => texts,
    }
}

/// Docker's rules for a network or a port come and go with their container. Its chains stay, so a flush still shows.
fn without_containers(rules: &str) -> String {
    static OF_DOCKER: LazyLock<Regex> = LazyLock::new(|| {
        let text = r#"ifname (?:!= )?"(?:br-[0-9a-f]{12}|docker0)"|^\s*ip6? saddr \S+ ip6? daddr \S+ .*dport [0-9]+ .*(?i:masquerade)"#;
        Regex::new(text).expect("the tests use it")
    });
    let mut is_of_admin = false;
    let is_kept = |line: &&str| {
        if let Some(chain) = line.trim().strip_prefix("chain ") {
            is_of_admin = chain.starts_with("DOCKER-USER ");
        }
        let blocks = line.contains(" drop") || line.contains(" reject");
        // Docker itself only drops what doesn't come from its bridge.
        is_of_admin || !OF_DOCKER.is_match(line) || (blocks && !line.contains("ifname != "))
    };
    rules.lines().filter(is_kept).flat_map(|it| [it, "\n"]).collect()
}
