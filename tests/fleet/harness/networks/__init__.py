"""The parts of `tests/fleet/networks`. Each runs in namespaces without a way out."""

from functools import partial

from ..system import Wrong, folder_for_logs
from . import first_host, losses, power
from .layouts import LAYOUTS
from .mesh import Mesh

PARTS = {
    **{name: partial(losses.each_host, layout=layout) for name, layout in LAYOUTS.items()},
    **{name: partial(losses.firewall, name=name) for name in losses.FIREWALLS},
    "harmless-firewall": losses.harmless_firewall,
    "spare-voter": losses.spare_voter,
    "first-host": first_host.play,
    **{f"power-{kind}": partial(power.cycle, kind=kind) for kind in power.ARGUMENTS},
    **{f"power-of-another-{kind}": partial(power.other_machine, kind=kind) for kind in ("proxmox", "hetzner")},
    "power-stays-off": power.stays_off,
    "power-aws": power.aws,
}


def main(_fleet_of, order, ready):
    ready()
    mesh = Mesh(order["binary"], order["old"])
    is_right = False
    try:
        remark = PARTS[order["name"]](mesh)
        is_right = True
        return True, remark
    except Wrong as wrong:
        return False, f"{wrong}\n{mesh.describe()}"
    finally:
        if order["logs"]:
            mesh.save_logs(f"{order['logs']}/{order['name']}")
        elif not is_right:
            mesh.save_logs(folder_for_logs(order["name"]))
