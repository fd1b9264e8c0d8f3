//! Resolves names for HTTP clients. Each one needs this, because its own resolver can crash a static binary.

use reqwest::dns::{Addrs, Name, Resolve, Resolving};

#[derive(Debug)]
pub struct NameResolver;

impl Resolve for NameResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let all = node_net::lookup(&format!("{}:0", name.as_str())).await?;
            let all: Addrs = Box::new(all.into_iter());
            Ok(all)
        })
    }
}
