//! `site`: the sites in the configuration of the local web servers.

use crate::{
    parse::forms::SITES,
    schema::{Table, table},
    spec::kind::{Kind, Secrets},
};

table! {
    KEYS = "[[check]]" => SiteSpec {
        name: String = |check| check.string("site"),
    };
    /// The sites of nginx, Apache, Caddy and HAProxy on this host whose address matches, such as `https://*.example.com`.
    site: SITES, example = "*";
}

impl Kind for SiteSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 7;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }

    fn item(&self) -> Option<&str> {
        Some(&self.name)
    }

    fn set_item(&mut self, item: &str) {
        item.clone_into(&mut self.name);
    }
}
