//! Finds the machine of a host, and reads its power state. Nothing here switches it.

use super::providers::{Account, Api, Switch};
use node_actions::{
    fence::{
        self, FenceOrder,
        likeness::{KnownHost, Likeness},
        risks::{self, Findings},
    },
    http_request,
};
use node_system::{environment::Environment, http_client::HttpClient};
use protocol::document::{HttpCall, Power};
use serde_json::Value;
use std::{collections::BTreeMap, time::Duration};

/// Some controllers need 15 seconds for a login.
const ANSWER_WITHIN: Duration = Duration::from_secs(40);

/// An answer must fit into 64 KiB, and one machine can take 10.
const PER_PAGE: u32 = 5;
const PAGES_MAX: u32 = 1_000;

/// Its errors may contain the secret.
pub(super) struct Machines<'a> {
    pub(super) account: &'a Account,
    pub(super) secret: &'a str,
    pub(super) http: HttpClient,
    pub(super) listed: tokio::sync::OnceCell<Vec<Value>>,
}

impl Machines<'_> {
    /// The ID of the machine that has the addresses of this host. Names repeat, and need not be those of the hosts.
    pub(super) async fn find(&self, api: &Api, host: &KnownHost) -> Result<Option<String>, String> {
        let all = self.listed.get_or_try_init(|| self.list(api)).await?;
        let own = all.iter().filter(|it| host.compare(it) == Likeness::Same);
        match Vec::from_iter(own)[..] {
            [] if !all.iter().any(|it| host.has_name_of(it)) => Ok(None),
            [machine] => Ok(Some(machine["id"].to_string())),
            _ => Err(format!(
                "its addresses don't show which {} it is: add --host {}=ID",
                api.machine, host.name
            )),
        }
    }

    async fn list(&self, api: &Api) -> Result<Vec<Value>, String> {
        let mut all = Vec::new();
        for page in 1..=PAGES_MAX {
            let answer =
                self.get(api, &format!("?per_page={PER_PAGE}&page="), &page.to_string()).await?;
            all.extend_from_slice(
                answer[format!("{}s", api.machine)].as_array().ok_or("the answer has no list")?,
            );
            if answer["meta"]["pagination"]["next_page"].is_null()
                && answer["links"]["pages"]["next"].is_null()
            {
                return Ok(all);
            }
        }
        Err("the account has too many machines: add --host NAME=ID".to_owned())
    }

    pub(super) async fn examine(&self, id: &str, host: &KnownHost) -> Result<Findings, String> {
        match &self.account.provider.switch {
            Switch::FenceAgent { agent, id: (key, _) } => {
                risks::of_order(&self.order(agent, (key, id)), id, host).await
            }
            Switch::Api(api) => {
                Ok(risks::of_description(&self.description(api, id).await?, id, host))
            }
        }
    }

    /// How the API describes a machine.
    async fn description(&self, api: &Api, id: &str) -> Result<Value, String> {
        Ok(self.get(api, "/", id).await?[api.machine].clone())
    }

    /// The parameters of the account, and one more.
    fn order(&self, agent: &str, parameter: (&str, &str)) -> FenceOrder {
        let mut params = self.account.values.clone();
        let own = [parameter, (self.account.provider.secret.0, self.secret)];
        params.extend(own.map(|(key, value)| (key.to_owned(), value.to_owned())));
        FenceOrder { agent: agent.to_owned(), power: Power::Reboot, params, timeout: ANSWER_WITHIN }
    }

    pub(super) async fn is_on(&self, id: &str) -> Result<bool, String> {
        match &self.account.provider.switch {
            Switch::FenceAgent { agent, id: (key, _) } => {
                fence::is_on(&self.order(agent, (key, id))).await
            }
            Switch::Api(api) => {
                let machine = self.description(api, id).await?;
                Ok(machine["status"].as_str().ok_or("the answer has no status")? == api.on)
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
