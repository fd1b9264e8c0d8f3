//! Says in advance what an undo could take back for a service, and what it could not.

use crate::{
    change::shortened,
    history::History,
    service::{Scope, Service},
    version::{Kind, Subject},
};
use protocol_types::numbered;

const PATH_CHARACTERS_MAX: usize = 100;

numbered! {
    pub struct Coverage {
        1 => service: String, since WaysBack;
        /// How many of its settings and files of code are recorded.
        2 => files: u32, since WaysBack;
        /// Each names something that can't go back, and says why.
        3 => gaps: Vec<String>, since WaysBack;
    }
}

/// `unkept` says why the packages of the service are not kept.
pub fn coverage_of(
    history: &History,
    (name, service): (&str, &Service),
    unkept: Option<&str>,
) -> Coverage {
    let is_file = |subject: &&Subject| {
        history.current(subject).is_some_and(|it| it.kind == Kind::File && !it.content.is_empty())
    };
    let is_own = |path: &&str| {
        (!service.only_accesses(path) || service.served_root(path).is_some())
            && !service.written.contains(*path)
    };
    let files = history.subjects().filter(is_file).filter_map(Subject::path).filter(is_own).count();
    let short = |path: &str| shortened(path, PATH_CHARACTERS_MAX);
    let crowded = history.incomplete.iter().map(String::as_str).find(is_own);
    let large = history.without_space().filter_map(Subject::path).find(is_own);
    let has_application = service.roots.iter().any(|it| it.scope == Scope::Application);
    let gaps = [
        (files == 0 && !service.is_container)
            .then(|| "its settings, because the host has found none".to_owned()),
        crowded.map(|it| format!("some files in {}, because it has too many", short(it))),
        large.map(|it| format!("{}, because the record has no room for it", short(it))),
        (history.lacks_fanotify && has_application)
            .then(|| "files that it could write, because the host lacks fanotify".to_owned()),
        service
            .manager
            .as_ref()
            .filter(|_| service.is_container)
            .map(|unit| format!("its container, because {unit} manages that")),
        match (service.refuses_older_program(), service.is_container) {
            (true, _) => Some("its program, because an older one can damage its data".to_owned()),
            (false, false) => unkept.map(|why| format!("its packages, because {why}")),
            (false, true) => None,
        },
    ];
    Coverage {
        service: name.to_owned(),
        files: files.try_into().unwrap_or(u32::MAX),
        gaps: gaps.into_iter().flatten().collect(),
    }
}
