//! What a host knows about its machine. `hearten power add` compares that with the answers of a power switch.

use node_disk::{blocking::run_blocking, file_names::matching};
use std::{collections::BTreeMap, fs, time::Duration};

const VOLATILE_DISK: &str = "volatile_disk";
const XEN_DISKS: &str = "xen_disks";
const CONTROLLER: &str = "controller_guid";

/// The kernel asks the controller, which may hang. The first report of the host waits for it.
const CONTROLLER_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct Machine {
    /// The model of a disk that a stop would erase.
    pub volatile_disk: Option<String>,
    /// Such as `xvda`. They have no model, so only the provider knows whether they last.
    pub xen_disks: Vec<String>,
    /// The GUID of its IPMI controller.
    pub controller: Option<String>,
}

impl Machine {
    pub async fn read_controller() -> Option<String> {
        let path = matching("/sys/class/ipmi/*/device/bmc/guid").next()?;
        let reading = run_blocking(move || fs::read_to_string(path));
        match tokio::time::timeout(CONTROLLER_WITHIN, reading).await {
            Ok(Ok(Ok(guid))) => Some(guid.trim().to_owned()),
            result => {
                tracing::info!(?result, "the GUID of the IPMI controller is not known");
                None
            }
        }
    }

    /// Reads the disks of this host.
    pub fn with_controller(controller: Option<String>) -> Self {
        let mut models = matching("/sys/class/nvme/*/model").flat_map(fs::read_to_string);
        let volatile_disk = models.find(|it| it.contains("Instance Storage"));
        let disks = matching("/sys/class/block/xvd*").filter(|it| !it.join("partition").exists());
        Self {
            volatile_disk: volatile_disk.map(|it| it.trim().to_owned()),
            xen_disks: disks.filter_map(|it| Some(it.file_name()?.to_str()?.to_owned())).collect(),
            controller,
        }
    }

    pub fn into_facts(self) -> impl Iterator<Item = (String, String)> {
        let disks = Some(self.xen_disks.join(" ")).filter(|it| !it.is_empty());
        [(VOLATILE_DISK, self.volatile_disk), (XEN_DISKS, disks), (CONTROLLER, self.controller)]
            .into_iter()
            .filter_map(|(fact, value)| Some((fact.to_owned(), value?)))
    }

    pub fn from_facts(facts: &BTreeMap<String, String>) -> Self {
        let disks = facts.get(XEN_DISKS).into_iter().flat_map(|it| it.split_whitespace());
        Self {
            volatile_disk: facts.get(VOLATILE_DISK).cloned(),
            xen_disks: disks.map(str::to_owned).collect(),
            controller: facts.get(CONTROLLER).cloned(),
        }
    }
}
