//! Finds an address of the web interface that is up.

use futures::{StreamExt, stream::FuturesOrdered};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_millis(1_500);
/// A browser needs another invitation for an address that it has skipped. So a busy host gets more time.
const SIGN_IN_WITHIN: Duration = Duration::from_secs(8);

/// The first of these addresses that answers.
pub async fn first_up(urls: Vec<String>) -> Option<String> {
    first_within(urls, ANSWER_WITHIN).await
}

pub(crate) async fn next_for_sign_in(urls: Vec<String>) -> Option<String> {
    first_within(urls, SIGN_IN_WITHIN).await
}

async fn first_within(urls: Vec<String>, within: Duration) -> Option<String> {
    // An error means that the provider is installed already.
    drop(node_net::crypto_provider().install_default());
    // The request has no secret, and most of these certificates are self-signed.
    let client =
        reqwest::Client::builder().no_proxy().http1_only().tls_danger_accept_invalid_certs(true);
    let client = client.dns_resolver(node_system::name_resolver::NameResolver);
    let client = client.redirect(reqwest::redirect::Policy::none()).timeout(within).build();
    let client = client
        .inspect_err(|error| tracing::warn!(%error, "the addresses in web_url can't be tried"))
        .ok()?;
    let probe = async |url: String| {
        let answer = client.get(format!("{url}/livez")).send().await;
        // A proxy may ask for a login, but it reports a dead agent with 5xx.
        answer.is_ok_and(|answer| !answer.status().is_server_error()).then_some(url)
    };
    let mut answers: FuturesOrdered<_> = urls.into_iter().map(probe).collect();
    loop {
        if let Some(url) = answers.next().await? {
            return Some(url);
        }
    }
}
