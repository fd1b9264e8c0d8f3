//! Simulated BMCs (IPMI controllers), one per host, that really switch their host off and on.
//!
//! Debian's `ipmi_sim` speaks IPMI over the network and runs a script of ours to switch the power.
//! *Off* kills all processes of the host and removes its addresses, firewall and link. *On* starts
//! the network with a new boot id, and then the agent.

use super::bed::{Bed, feed};
use crate::{Host, hearten};
use anyhow::{Context, Result};
use std::{
    fs::{self, File},
    net::Ipv4Addr,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

pub const USER: &str = "ops";
pub const PASSWORD: &str = "correct-horse";

/// IPMI 2.0 sessions need a GUID.
const GUID: &str = "a123456789abcdefa123456789abcdef";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Manner {
    /// Follows all commands and reports the real state.
    Honest,
    /// Accepts all commands but does nothing, and reports that the power is on.
    Lies,
    Refuses,
    /// Does not answer.
    Mute,
}

/// A running BMC. It stops when dropped.
#[derive(Debug)]
pub struct Bmc {
    /// Its address. It uses the standard IPMI port.
    pub address: Ipv4Addr,
    folder: PathBuf,
    simulator: Child,
}

impl Bmc {
    /// Starts the BMC of a host whose agent is running.
    pub fn attach(bed: &Bed, host: &Host, place: usize, manner: Manner) -> Result<Self> {
        let address = bed.bmc_address(place);
        let folder = host.data.with_extension("bmc");
        fs::create_dir_all(folder.join("state"))?;
        fs::write(folder.join("power"), "1\n")?;
        fs::write(folder.join("orders"), "")?;
        let chassis = folder.join("chassis");
        test_support::write_script(&chassis, &chassis_program(bed, host, place, manner, &folder)?)?;
        let password = if manner == Manner::Refuses { "something-else" } else { PASSWORD };
        let levels = ["callback", "user", "operator", "admin"];
        let auths =
            levels.map(|level| format!("allowed_auths_{level} none md2 md5 straight\n")).concat();
        fs::write(
            folder.join("lan.conf"),
            format!(
                "name \"{}\"\nset_working_mc 0x20\nstartlan 1\naddr {address} 623\n\
                 priv_limit admin\n{auths}guid {GUID}\nendlan\nchassis_control \"{} 0x20\"\n\
                 user 2 true \"{USER}\" \"{password}\" admin 10 none md2 md5 straight\n",
                host.name,
                chassis.display()
            ),
        )?;
        fs::write(
            folder.join("commands"),
            "mc_setbmc 0x20\n\
             mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr\n\
             sel_enable 0x20 1000 0x0a\nmc_enable 0x20\n",
        )?;
        let space = bed.management();
        if manner == Manner::Mute {
            let table = format!("table inet mute{place}");
            let rule = format!("ip daddr {address} drop");
            let rules = format!(
                "{table} {{\nchain packets {{\ntype filter hook input priority 0\n{rule}\n}}\n}}\n"
            );
            feed("ip", &["netns", "exec", &space, "nft", "-f", "-"], &rules)?;
        }
        let log = File::create(folder.join("log"))?;
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &space, "ipmi_sim", "-n", "-c"]);
        command.arg(folder.join("lan.conf")).arg("-f").arg(folder.join("commands"));
        command.arg("-s").arg(folder.join("state"));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let simulator = command.spawn().context("starting ipmi_sim")?;
        Ok(Self { address, folder, simulator })
    }

    /// Returns the received power commands, in order: `0` for off, `1` for on.
    pub fn orders(&self) -> Result<Vec<String>> {
        let text = fs::read_to_string(self.folder.join("orders"))?;
        Ok(text.lines().map(str::to_owned).collect())
    }

    pub fn power(&self) -> Result<bool> {
        Ok(fs::read_to_string(self.folder.join("power"))?.trim() == "1")
    }
}

impl Drop for Bmc {
    fn drop(&mut self) {
        // Ends the simulator with the test. An error means that it has already ended.
        drop(self.simulator.kill());
        drop(self.simulator.wait());
    }
}

/// Returns the script that `ipmi_sim` runs to read or switch the power, with arguments such as
/// `0x20 get power` or `0x20 set power 0`.
fn chassis_program(
    bed: &Bed,
    host: &Host,
    place: usize,
    manner: Manner,
    folder: &std::path::Path,
) -> Result<String> {
    let lies = if manner == Manner::Lies { "yes" } else { "no" };
    let (off, on) = (power_off(bed, place), power_on(bed, host, place, "run")?);
    Ok(format!(
        r#"#!/bin/sh
# What the management controller of {name} does to its host.
cd '{folder}' || exit 1
if [ "$2 $3" = "get power" ]; then
    echo "power:$(cat power)"
    exit 0
fi
[ "$2 $3" = "set power" ] || exit 0
echo "$4" >> orders
[ {lies} = no ] || exit 0
if [ "$4" = 0 ]; then
{off}    echo 0 > power
elif [ "$(cat power)" = 0 ]; then
{on}    echo 1 > power
fi
"#,
        name = host.name,
        folder = folder.display(),
    ))
}

/// Returns shell commands that kill all processes of a host and disconnect it.
pub(super) fn power_off(bed: &Bed, place: usize) -> String {
    let space = bed.host(place);
    // The link goes first. Otherwise, the kernel could still report that only the agent is down.
    format!(
        "ip -n {space} link set eth0 down\n\
         while pids=$(ip netns pids {space}) && [ -n \"$pids\" ]; do kill -KILL $pids; done\n\
         ip netns exec {space} nft flush ruleset\n\
         ip -n {space} addr flush dev eth0\n"
    )
}

/// Returns shell commands that start the network of a host with a new boot ID, and then its agent
/// with these arguments.
pub(super) fn power_on(bed: &Bed, host: &Host, place: usize, arguments: &str) -> Result<String> {
    let through: Vec<String> = bed.through(place)?.iter().map(|word| quoted(word)).collect();
    Ok(format!(
        "ip -n {space} -batch '{network}'\n\
         cat /proc/sys/kernel/random/uuid > '{boot}.new'\n\
         mv '{boot}.new' '{boot}'\n\
         setsid {through} '{hearten}' --data-dir '{data}' {arguments} < /dev/null >> '{log}' 2>&1 &\n",
        space = bed.host(place),
        network = bed.network_file(place).display(),
        boot = bed.boot_file(place)?,
        through = through.join(" "),
        hearten = hearten().display(),
        data = host.data.display(),
        log = host.log().display(),
    ))
}

/// Quotes a word for the shell.
fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}
