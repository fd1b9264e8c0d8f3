//! What operators say about a host: its labels and its address.
//!
//! A host also reports labels and an address itself, and it can lie. So a step that runs on another
//! host uses only the facts in documents. Otherwise, a compromised host could let its neighbors
//! switch off a host of its choice.

use crate::parse::standing_approval::StandingApproval;
use protocol_types::id::{Labels, Name};
use std::net::IpAddr;

pub use crate::host_facts::HostFacts;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    pub name: Name,
    /// They win over the labels that the host reports.
    pub labels: Labels,
    pub address: Option<IpAddr>,
    pub description: Option<String>,
    /// The services, sites, checks and risks that it leaves alone.
    pub ignore: Vec<String>,
    pub standing_approvals: Vec<StandingApproval>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::needed_variables;
    use std::collections::BTreeMap;

    #[test]
    fn variables_without_a_default_are_needed() {
        let text = "ping $HEARTEN_HOST_ADDRESS; echo ${HEARTEN_LABEL_RACK:-none} ${HEARTEN_GROUP} \
            $HOME $HEARTEN_LABEL_BMC-x é$";
        let needed: Vec<&str> = needed_variables(text).collect();
        assert_eq!(needed, ["HEARTEN_HOST_ADDRESS", "HEARTEN_GROUP", "HEARTEN_LABEL_BMC"]);
    }

    #[test]
    fn missing_fact_names_the_entry_to_add() {
        let name = Name::parse("db-1").unwrap();
        let documents = BTreeMap::new();
        let refusal = HostFacts::signed(&documents, &name).label("ip", "bmc").unwrap_err();
        assert_eq!(
            refusal.to_string(),
            "parameter \"ip\" has no value: add labels = { bmc = \"…\" } to the [[host]] document of db-1"
        );
    }
}
