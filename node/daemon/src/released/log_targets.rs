//! Lets `RUST_LOG` select modules by the names that they have in releases.

use tracing_subscriber::filter::{LevelFilter, Targets};

/// The modules that `node` exports or has had, and the crates that log for them.
const MODULES: [(&str, &str); 17] = [
    ("node::access", "node_api::access"),
    ("node::audit", "node_daemon::audit"),
    ("node::cluster", "node_daemon::cluster"),
    ("node::control", "node_api"),
    ("node::daemon", "node_daemon"),
    ("node::durable_file", "node_disk::durable_file"),
    ("node::exec", "node_host"),
    ("node::host", "node_host::system"),
    ("node::http", "node_http"),
    ("node::identity", "node_net::identity"),
    ("node::integrations", "node_http::integrations"),
    ("node::integrations", "node_daemon::kafka"),
    ("node::net", "node_net"),
    ("node::recovery", "node_daemon::recovery"),
    ("node::setup", "node_setup"),
    ("node::upgrade", "node_daemon::upgrade"),
    ("node::web", "node_http::web"),
];

/// The folders of this crate, and their modules that releases log for without the folder.
const FOLDERS: &[(&str, &[&str])] = &[
    ("checks", &["discovery"]),
    ("cluster", &["mesh_secrets"]),
    ("control", &["commit", "control_service", "http_backend", "remote_access", "renaming"]),
    ("intake", &["event_programs", "job_reports", "job_spool"]),
    ("lifecycle", &["assembly", "service_manager", "service_socket", "start_counter", "startup"]),
    ("monitoring", &["own_problems", "problem_board"]),
    ("notifications", &["causes", "web_addresses"]),
    ("recovery", &["old_copy", "other_epochs"]),
    ("steps", &["local_pause", "run_step", "service_steps", "supervised_steps"]),
    ("storage", &["full_disk", "replica_cache", "saved_state", "state_saver", "store_upkeep"]),
];

/// Adds the modules that `targets` selects by a released name.
pub(crate) fn with_released_names(targets: Targets) -> Targets {
    let mut targets = with_crates(targets);
    for (folder, modules) in FOLDERS {
        for module in *modules {
            let current = format!("node_daemon::{folder}::{module}");
            targets = with_module(targets, &format!("node_daemon::{module}"), &current);
        }
    }
    with_module(targets, "node_uplinks::shared_agent", "node_agent::shared_agent")
}

/// Gives a module the level of the longest target that selects only its released name.
fn with_module(targets: Targets, released: &str, current: &str) -> Targets {
    let level = targets
        .iter()
        .filter(|&(target, _)| released.starts_with(target) && !current.starts_with(target))
        .max_by_key(|(target, _)| target.len())
        .map(|(_, level)| level);
    targets.with_targets(level.map(|level| (current, level)))
}

/// Lets a target such as `node::net` also select the crate `node_net`. Targets match by their
/// beginning, so `node` selects all these crates.
fn with_crates(targets: Targets) -> Targets {
    let renamed = |(target, level): (&str, LevelFilter)| {
        let names = MODULES.iter().filter_map(|(module, name)| {
            Some((format!("{name}{}", target.strip_prefix(module)?), level))
        });
        names.collect::<Vec<_>>()
    };
    let more: Vec<_> = targets.iter().flat_map(renamed).collect();
    targets.with_targets(more)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    #[test]
    fn filter_with_the_paths_of_node_selects_its_crates() {
        let filter = "warn,node=info,node::cluster::gossip=debug,node::net=trace";
        let targets = with_crates(filter.parse().unwrap());
        assert!(targets.would_enable(module_path!(), &Level::INFO));
        assert!(targets.would_enable("node_daemon::cluster::gossip", &Level::DEBUG));
        assert!(targets.would_enable("node_net::dialer", &Level::TRACE));
        assert!(!targets.would_enable("node_daemon::cluster::probe", &Level::DEBUG));
    }

    #[test]
    fn filter_with_the_released_name_of_a_module_selects_it() {
        let filter = "node=warn,node_daemon::run_step=debug,node::daemon::startup=off,\
            node_uplinks=debug,node_daemon::storage=info";
        let targets = with_released_names(filter.parse().unwrap());
        assert!(targets.would_enable("node_daemon::steps::run_step", &Level::DEBUG));
        assert!(!targets.would_enable("node_daemon::steps::service_steps", &Level::INFO));
        assert!(!targets.would_enable("node_daemon::lifecycle::startup", &Level::ERROR));
        assert!(targets.would_enable("node_agent::shared_agent", &Level::DEBUG));
        assert!(targets.would_enable("node_daemon::storage::full_disk", &Level::INFO));
    }
}
