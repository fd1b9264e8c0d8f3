//! Reads the lines of release 0.5.0, which had the command in quotes, as an argument of a wrapper.
//!
//! A job took that wrapper for a second run of itself. `watch --cron` also wrote the earlier line above, as a comment.

use crate::cron_line::split_once;

const MARK: &[u8] = b"# hearten ";

/// The checksum of the next line, and the earlier line.
pub(crate) fn earlier_line(comment: &[u8]) -> Option<(u32, &[u8])> {
    let (sum, line) = split_once(comment.strip_prefix(MARK)?, " was: ")?;
    Some((u32::from_str_radix(str::from_utf8(sum).ok()?, 16).ok()?, line))
}

/// The line without its wrapper. `None` for any other form.
pub(crate) fn unquoted(line: &[u8]) -> Option<Vec<u8>> {
    let (head, wrapper) = split_once(line, "$(test -x ")?;
    let (_, shell) = split_once(split_once(wrapper, " job run ")?.1, " --) ")?;
    let (mut whole, mut rest) = (head.to_vec(), split_once(shell, " -c '")?.1);
    loop {
        let (part, after) = split_once(rest, "'")?;
        whole.extend(part);
        let Some(more) = after.strip_prefix(br#""'"'"#) else {
            let end = after.split(|byte| *byte == b'%').next()?.trim_ascii_end();
            let is_known = matches!(end, b"" | b" >/dev/null 2>&1" | b" > /dev/null 2>&1");
            return is_known.then(|| [&whole, after].concat());
        };
        whole.push(b'\'');
        rest = more;
    }
}

/// Whether a line without its wrapper is a copy of this one. The wrapper had other spaces and guards.
pub(crate) fn is_copy_of(unquoted: &[u8], line: &[u8]) -> bool {
    let [one, other] = [unquoted, line].map(|it| {
        String::from_iter(
            String::from_utf8_lossy(it).replace("|| exit 0;", "&&").split_whitespace(),
        )
    });
    one == other
}
