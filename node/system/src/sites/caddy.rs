//! The site blocks of a Caddyfile.

use super::files::{Files, Port, WrittenSite, backends, host_name, words};
use std::path::Path;

pub(super) fn read(files: &mut Files, main: &Path) -> Vec<WrittenSite> {
    if main.extension().is_some_and(|ending| ending == "json") {
        return super::caddy_json::read(files, main);
    }
    let root = files.root.clone();
    let lines = files.lines(main, 0, &mut |file, words| {
        let ["import", path] = words else { return None };
        // Any other name is that of a snippet.
        Some(file.parent()?.join(path))
            .filter(|found| path.contains('*') || root.outside(found).is_file())
    });
    let (mut sites, mut nesting, mut has_seen_line) = (Vec::<WrittenSite>::new(), 0_usize, false);
    let mut first_of_block = 0;
    let (mut http_port, mut https_port, mut continues) = (80, 443, false);
    for line in &lines {
        let words = words(line);
        match words.as_slice() {
            [] => continue,
            ["http_port", number] => http_port = number.parse().unwrap_or(http_port),
            ["https_port", number] => https_port = number.parse().unwrap_or(https_port),
            ["import", name, arguments @ ..]
                if nesting == 0
                    && (sites.is_empty() || lines.iter().any(|it| it.trim() == "}")) =>
            {
                // Further arguments can be passwords.
                let first =
                    arguments.first().filter(|it| it.contains('.') && site(it, [0, 0]).is_some());
                files.skip(first.unwrap_or(name), &format!("it comes from the import of {name}"));
                continue;
            }
            ["import", ..] => continue,
            ["reverse_proxy" | "php_fastcgi" | "to", arguments @ ..] => {
                sites[first_of_block..]
                    .iter_mut()
                    .for_each(|site| site.backends.extend(backends(arguments)));
            }
            // A file with one site needs no braces.
            [.., last]
                if nesting == 0
                    && (*last == "{" || last.ends_with(',') || continues || !has_seen_line) =>
            {
                first_of_block = if continues { first_of_block } else { sites.len() };
                let addresses = words
                    .iter()
                    .flat_map(|word| word.split(','))
                    .filter(|word| !["", "{"].contains(word));
                for address in addresses.filter(|address| !address.starts_with(['(', '&'])) {
                    match site(address, [http_port, https_port]) {
                        Some(site) => sites.push(site),
                        None => files.complain(format!(
                            "{address} is not asked, because it is no single address"
                        )),
                    }
                }
                continues = last.ends_with(',');
                has_seen_line |= words != ["{"] && !words[0].starts_with('(');
            }
            _ => {}
        }
        nesting = (nesting + usize::from(words.last() == Some(&"{")))
            .saturating_sub(usize::from(words[0] == "}"));
    }
    sites
}

/// Caddy uses HTTPS for each address with a host, unless its scheme or port says otherwise.
fn site(address: &str, [http_port, https_port]: [u16; 2]) -> Option<WrittenSite> {
    let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
    let rest = rest.split('/').next()?;
    let (host, number) = match rest.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')) {
        Some((host, number)) => (host, Some(number.parse().ok()?)),
        None => (rest, None),
    };
    let has_tls = scheme == "https"
        || (scheme.is_empty()
            && number != Some(http_port)
            && (!host.is_empty() || number == Some(https_port)));
    let number = number.unwrap_or(if has_tls { https_port } else { http_port });
    let name = if host.is_empty() { None } else { Some(host_name(host)?) };
    Some(WrittenSite {
        name,
        ports: vec![Port { ip: None, number, has_tls }],
        ..WrittenSite::default()
    })
}
