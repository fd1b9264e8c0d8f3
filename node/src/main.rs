//! `hearten`: the agent and its commands in one binary.

fn main() -> std::process::ExitCode {
    node::cli::main()
}
