//! Finds the machine of a host, and reads its power state. Nothing here switches it.

use super::providers::{Account, Api, Switch};
use node_host::{
    environment::Environment,
    fence::{self, FenceOrder},
    http_client::HttpClient,
    http_request,
};
use protocol::document::{HttpCall, Power};
use serde_json::Value;
use std::{collections::BTreeMap, net::IpAddr, time::Duration};

/// Some controllers need 15 seconds for a login.
const ANSWER_WITHIN: Duration = Duration::from_secs(40);

/// Its errors may contain the secret.
pub(super) struct Machines<'a> {
    pub(super) account: &'a Account,
    pub(super) secret: &'a str,
    pub(super) http: HttpClient,
}

impl Machines<'_> {
    /// The ID of the machine with this name. It must also have an address of the host, because names repeat.
    pub(super) async fn find(
        &self,
        api: &Api,
        host: &str,
        addresses: &[IpAddr],
    ) -> Result<Option<String>, String> {
        let answer = self.get(api, "?name=", host).await?;
        let named =
            answer[format!("{}s", api.machine)].as_array().ok_or("the answer has no list")?;
        let own =
            named.iter().filter(|machine| addresses.iter().any(|ip| has_address(machine, *ip)));
        match Vec::from_iter(own)[..] {
            [] if named.is_empty() => Ok(None),
            [machine] => Ok(Some(machine["id"].to_string())),
            _ => Err(format!(
                "its addresses don't show which {} with this name it is: add --host {host}=ID",
                api.machine
            )),
        }
    }

    pub(super) async fn is_on(&self, id: &str) -> Result<bool, String> {
        let provider = &self.account.provider;
        match &provider.switch {
            Switch::FenceAgent { agent, id: (key, _) } => {
                let mut params = self.account.values.clone();
                params.extend(
                    [(*key, id), (provider.secret.0, self.secret)]
                        .map(|(key, value)| (key.to_owned(), value.to_owned())),
                );
                let (agent, power) = ((*agent).to_owned(), Power::Reboot);
                fence::is_on(&FenceOrder { agent, power, params, timeout: ANSWER_WITHIN }).await
            }
            Switch::Api(api) => {
                let answer = self.get(api, "/", id).await?;
                Ok(answer[api.machine]["status"].as_str().ok_or("the answer has no status")?
                    == api.on)
            }
        }
    }

    /// Sends the request as a step would, which also escapes the value.
    async fn get(&self, api: &Api, separator: &str, value: &str) -> Result<Value, String> {
        let request = HttpCall {
            method: "GET".to_owned(),
            url: format!("{}{separator}${{HEARTEN_VALUE}}", self.account.machines_url(api)),
            headers: [("authorization".to_owned(), "Bearer ${secret:token}".to_owned())].into(),
            body: None,
            status: (200, 200),
            answer_contains: None,
        };
        let variables = [("HEARTEN_VALUE", value), ("secret:token", self.secret)];
        let variables =
            BTreeMap::from(variables.map(|(name, it)| (name.to_owned(), it.to_owned())));
        let answer =
            http_request::call(&self.http, &request, &Environment::from(variables), ANSWER_WITHIN)
                .await;
        let answer = answer.map_err(|(_, why)| format!("{}: {why}", self.account.values["url"]))?;
        let body = answer.split_once('\n').map_or("", |(_status, body)| body);
        serde_json::from_str(body).map_err(|error| format!("the answer is not JSON: {error}"))
    }
}

/// Whether this address, or its IPv6 network, is anywhere in the description of a machine.
fn has_address(value: &Value, ip: IpAddr) -> bool {
    match value {
        Value::String(text) => match (text.strip_suffix("/64").map(str::parse), ip) {
            (Some(Ok(IpAddr::V6(network))), IpAddr::V6(ip)) => {
                network.segments()[..4] == ip.segments()[..4]
            }
            _ => text.parse() == Ok(ip),
        },
        Value::Array(all) => all.iter().any(|it| has_address(it, ip)),
        Value::Object(all) => all.values().any(|it| has_address(it, ip)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}
