//! Finds the words and the paths in settings and in command lines. A path can have spaces and commas.

use node_disk::file_names::path_of;

/// The words of a line, without their quotes and without its comment.
pub fn words(line: &str) -> Vec<&str> {
    let (mut rest, mut all) = (line.trim_start(), Vec::new());
    while let Some(first) = rest.chars().next().filter(|it| *it != '#') {
        let quoted = rest.strip_prefix(['"', '\'']).and_then(|it| it.split_once(first));
        let (word, after) = quoted.or(rest.split_once(char::is_whitespace)).unwrap_or((rest, ""));
        all.push(word.trim_matches(['"', '\'']));
        rest = after.trim_start();
    }
    all
}

/// The absolute paths in an argument or a variable. A value that exists is one path, and any other may be a script.
/// This call blocks.
pub fn paths_in(argument: &str) -> Vec<&str> {
    let exists = |it: &&str| it.starts_with('/') && path_of(it).symlink_metadata().is_ok();
    // After a space, a `=` belongs to a further word.
    let first = argument.split(char::is_whitespace).next().unwrap_or_default();
    let values = first.match_indices('=').map(|(at, _)| &argument[at + 1..]);
    if let Some(path) = [argument].into_iter().chain(values).find(exists) {
        return vec![path];
    }
    let quoted = argument.lines().flat_map(words).filter(|it| it.contains(' ')).filter(exists);
    let parts = argument.split([' ', '\n', '=', '"']).filter(|it| it.starts_with('/'));
    quoted.chain(parts).collect()
}

/// The arguments in `/proc/PID/cmdline`. A program that has set its title has only spaces between them.
pub fn arguments_in(command_line: &str) -> Vec<&str> {
    let all = command_line.trim_end_matches('\0');
    all.split(if all.contains('\0') { '\0' } else { ' ' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_word_keeps_its_spaces() {
        assert_eq!(
            words(r#" Include "/srv/my site/*.conf" 'a#b' c # d"#),
            ["Include", "/srv/my site/*.conf", "a#b", "c"]
        );
        assert_eq!(words("it's \"open"), ["it's", "open"]);
        assert_eq!(arguments_in("nginx\0-c\0/my site\0"), ["nginx", "-c", "/my site"]);
        assert_eq!(arguments_in("nginx: master -c /a\0\0"), ["nginx:", "master", "-c", "/a"]);
    }

    #[test]
    fn argument_that_exists_is_one_path_and_any_other_is_a_script() {
        let folder = tempfile::tempdir().unwrap();
        let path = format!("{}/my shop,1.conf", folder.path().display());
        std::fs::write(&path, "").unwrap();
        for argument in
            [path.clone(), format!("--config={path}"), format!("exec shop -c '{path}' -v")]
        {
            assert_eq!(paths_in(&argument)[0], path);
        }
        assert_eq!(paths_in("cd /srv && run --config=/etc/a.conf"), ["/srv", "/etc/a.conf"]);
        assert_eq!(paths_in("ARGS=-c /etc/a.conf --data=/tmp"), ["/etc/a.conf", "/tmp"]);
    }
}
