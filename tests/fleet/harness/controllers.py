"""Management controllers for the real `fence_ipmilan`. Debian's `ipmi_sim` speaks IPMI for them."""

import subprocess
import uuid

from .host import GATEWAY
from .system import attempt, run, wait_for

SETTINGS = """name "{name}"
set_working_mc 0x20
startlan 1
addr {address} 623
priv_limit admin
allowed_auths_callback none md2 md5 straight
allowed_auths_user none md2 md5 straight
allowed_auths_operator none md2 md5 straight
allowed_auths_admin none md2 md5 straight
guid {guid}
endlan
chassis_control "{chassis} 0x20"
user 2 true "ops" "correct-horse" admin 10 none md2 md5 straight
"""

COMMANDS = """mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr
mc_enable 0x20
"""

# `ipmi_sim` passes arguments such as `0x20 get power` or `0x20 set power 0`.
CHASSIS = """#!/bin/sh
[ "$3" = power ] || exit 0
exec curl --silent --fail --noproxy '*' http://{gateway}/power --data "host={name}&set=${{4:-}}"
"""


def guid_of(name):
    return uuid.uuid5(uuid.NAMESPACE_DNS, name)


def start_controller(host):
    """The controller ends with the namespaces of its fleet."""
    folder = host.fleet.folder / f"{host.name}.controller"
    folder.mkdir()
    chassis = folder / "chassis"
    chassis.write_text(CHASSIS.format(gateway=GATEWAY, name=host.name))
    chassis.chmod(0o755)
    (folder / "settings").write_text(SETTINGS.format(name=host.name, address=host.controller, chassis=chassis, guid=guid_of(host.name).bytes_le.hex()))
    (folder / "commands").write_text(COMMANDS)
    run("ip", "address", "add", f"{host.controller}/32", "dev", "switch")
    with open(folder / "log", "w") as log:
        subprocess.Popen(["ipmi_sim", "-c", "settings", "-f", "commands", "-s", ".", "-n"],
                         cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    listening = ["ss", "--udp", "--listening", "--no-header", "src", f"{host.controller}:623"]
    wait_for(f"the controller of {host.name}", lambda: attempt(*listening).stdout)
