//! The local users and groups, from `/etc/passwd` and `/etc/group`.
//!
//! The C library would load the modules of `nsswitch.conf`, and that crashes a static binary. Only `getent` knows the
//! accounts of a directory server.

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub uid: u32,
    pub gid: u32,
    pub home: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub name: String,
    pub gid: u32,
    pub members: Vec<String>,
}

impl User {
    /// Reads a line of `/etc/passwd`, or of `getent passwd`.
    pub fn parse(line: &str) -> Option<Self> {
        let [name, _password, uid, gid, _comment, home, ..] = Vec::from_iter(line.split(':'))[..]
        else {
            return None;
        };
        Some(Self { name: name.into(), uid: id(uid)?, gid: id(gid)?, home: home.into() })
    }

    pub fn all() -> Vec<Self> {
        read("/etc/passwd", Self::parse)
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::all().into_iter().find(|it| it.name == name)
    }

    pub fn with_id(uid: u32) -> Option<Self> {
        Self::all().into_iter().find(|it| it.uid == uid)
    }

    /// The name of a local user, or else its number.
    pub fn name_of(uid: u32) -> String {
        Self::with_id(uid).map_or_else(|| uid.to_string(), |it| it.name)
    }

    /// The primary group comes first.
    pub fn groups(&self) -> Vec<u32> {
        let others = Group::all().into_iter().filter(|it| it.members.contains(&self.name));
        [self.gid].into_iter().chain(others.map(|it| it.gid)).collect()
    }
}

impl Group {
    /// Reads a line of `/etc/group`, or of `getent group`.
    pub fn parse(line: &str) -> Option<Self> {
        let [name, _password, gid, members] = Vec::from_iter(line.split(':'))[..] else {
            return None;
        };
        let members = members.split_terminator(',').map(str::to_owned).collect();
        Some(Self { name: name.into(), gid: id(gid)?, members })
    }

    pub fn all() -> Vec<Self> {
        read("/etc/group", Self::parse)
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::all().into_iter().find(|it| it.name == name)
    }

    /// The name of a local group, or else its number.
    pub fn name_of(gid: u32) -> String {
        Self::all()
            .into_iter()
            .find(|it| it.gid == gid)
            .map_or_else(|| gid.to_string(), |it| it.name)
    }
}

/// The number of a user or a group. For the kernel, the highest one means "unchanged", so a command would stay root.
pub fn id(text: &str) -> Option<u32> {
    text.parse().ok().filter(|id| *id != u32::MAX)
}

/// An image of a container can lack the file.
fn read<T>(path: &str, parse: fn(&str) -> Option<T>) -> Vec<T> {
    let bytes = std::fs::read(path).unwrap_or_default();
    String::from_utf8_lossy(&bytes).lines().filter_map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn comment_in_latin_1_and_odd_lines_hide_no_user() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lines: &[u8] = b"rene:x:1000:100:Ren\xe9:/home/rene:/bin/sh\n+::::::\n\n\
            same:x:4294967295:0::/:/bin/sh\nshop:x:33:34::/srv/shop:\n";
        std::fs::write(&file, lines).unwrap();
        let users = read(file.path().to_str().unwrap(), User::parse);
        let seen = Vec::from_iter(users.iter().map(|it| (&*it.name, it.uid, it.gid, &*it.home)));
        assert_eq!(seen, [("rene", 1000, 100, "/home/rene"), ("shop", 33, 34, "/srv/shop")]);
    }

    #[test]
    fn each_user_has_the_groups_that_id_prints() {
        assert_eq!(User::name_of(0), "root");
        for user in User::all() {
            let printed = Command::new("id").args(["-G", "--", &user.name]).output().unwrap();
            let printed = String::from_utf8(printed.stdout).unwrap();
            let mut expected = Vec::from_iter(printed.split_whitespace().filter_map(id));
            let mut groups = user.groups();
            for list in [&mut expected, &mut groups] {
                list.sort_unstable();
                list.dedup();
            }
            assert_eq!(groups, expected, "{}", user.name);
        }
    }
}
