"""What `.ci/run` and `.ci/cached` do. `.ci/steps.toml` lists the steps."""
