"""`hearten power add`, and the dead host that its runbook brings back."""

import signal
from pathlib import Path
from types import SimpleNamespace

from ..controllers import guid_of, start_controller
from ..host import GATEWAY
from ..system import Wrong, run, wait_for
from .layouts import LAYOUTS, OUTSIDE, shell
from .mesh import DOCUMENTS, FOLDER, PATIENCE, SHOP, expect, until
from .outside import IDS, SECRET

# `ipmi_sim` has no GUID of the device, so that of the system takes its place.
IPMITOOL, WRAPPER = FOLDER / "ipmitool", '#!/bin/sh\nexec /usr/bin/ipmitool $(echo "$*" | sed "s/raw 6 8$/raw 6 0x37/")\n'
CONTROLLERS = {name: f"10.8.0.{number}" for name, number in IDS.items()}
# The arguments, and the answers after the secret. The hosts are asked for in the order of their names.
ARGUMENTS = {
    "ipmi": (["username=ops", "cipher=3", f"ipmitool_path={IPMITOOL}"], [CONTROLLERS[name] for name in sorted(IDS)]),
    "proxmox": ([f"ip={OUTSIDE}", "username=fence@pve", "ssl_insecure=1", *(f"--host={name}={it}" for name, it in IDS.items())], []),
    "hetzner": ([f"url=http://{OUTSIDE}/v1"], []),
    "digitalocean": ([f"url=http://{OUTSIDE}/v2"], []),
}
LONE_STARTS = DOCUMENTS.replace(f'"{SHOP}"', str(["hearten", "repair", "start-with", *SHOP.split()]))
LONE_STARTS += "[limits]\nat_once = 1\nstarts_without_quorum = true\n"


def attempt_to_add(host, kind, *more, secret=SECRET):
    arguments, answers = ARGUMENTS[kind]
    return host.says("power", "add", kind, *arguments, *more, input="\n".join([secret, *answers, ""]))


def add(host, kind):
    return expect("only reading was tested", attempt_to_add(host, kind))


def expect_switched(mesh, *expected):
    if mesh.outside.switched != list(expected):
        raise Wrong(f"the power switches should be {expected}")
    mesh.outside.switched.clear()


def refuse_mistakes(mesh, one, kind):
    revision = one.status()["revision"]
    expect("nothing was applied", attempt_to_add(one, kind, secret="wrong"))
    mesh.outside.off.add("two")
    expect("is off, but the host is up", attempt_to_add(one, kind))
    mesh.outside.off.clear()
    if kind in ("hetzner", "digitalocean"):
        expect("the machine of one too", attempt_to_add(one, kind, "--host=one=101", "--host=two=101"))
        expect("with other addresses", attempt_to_add(one, kind, "--host=two=101"))
        own, mesh.outside.addresses["two"] = mesh.outside.addresses["two"], "192.0.2.9"
        expect("add --host two=ID", attempt_to_add(one, kind))
        mesh.outside.addresses["two"] = own
    elif kind == "ipmi":
        expect("controller of another machine", attempt_to_add(one, kind, f"--host=two={CONTROLLERS['one']}"))
    else:
        account = [word for word in ARGUMENTS[kind][0] if not word.startswith("--host")]
        expect('101 is named "one"', one.says("power", "add", kind, *account, "--host=two=101", input=f"{SECRET}\n"))
    if one.status()["revision"] != revision:
        raise Wrong("a refused command has changed the documents")


def cycle(mesh, kind):
    for name in IDS if kind == "ipmi" else []:
        mesh.add_device(name, "ipmi/ipmi0/device/bmc/guid", guid_of(name))
    one, two, three = mesh.set_up(LAYOUTS["lan"], LONE_STARTS)
    if kind == "ipmi":
        IPMITOOL.write_text(WRAPPER)
        IPMITOOL.chmod(0o755)
        shell(f"ip link add name switch up type bridge; ip address add {GATEWAY}/32 dev switch")
        for name, address in CONTROLLERS.items():
            start_controller(SimpleNamespace(fleet=mesh, name=name, controller=address))
    refuse_mistakes(mesh, one, kind)
    # The second time is what adds new hosts.
    said = add(one, kind) + add(one, kind) + one.run("document", "show", f"runbook/power-{kind}")
    if SECRET in said or "warning" in said:
        raise Wrong(said)
    wait_for_pings(mesh)
    two.agent.send_signal(signal.SIGSTOP)
    until("the hung agent", lambda: any(row["state"] == "agent-down" for row in one.status()["hosts"]))
    two.agent.send_signal(signal.SIGCONT)
    mesh.settle()
    expect_switched(mesh)
    one.power_off()
    until("the power cycle", lambda: one.is_on)
    mesh.settle()
    expect_switched(mesh, "off one", "on one")
    mesh.outside.switch("two", "off")
    # A provider may refuse the first step, which then still waits for a boot.
    wait_for("the power", lambda: two.is_on, PATIENCE + 180, pause=1)
    mesh.settle()
    expect_switched(mesh, *["off two"] * (1 + (kind == "hetzner")), "on two")
    for host in one, two:
        host.agent.kill()
    three.crash_and_recover()
    return "a crashed host and one without power are back, a hung agent was left alone, and a lone host starts its service"


def wait_for_pings(mesh):
    files = [host.home / "data/pings.json" for host in mesh.hosts.values()]
    until("the first pings", lambda: all(it.exists() and it.read_text().count("true") == 2 for it in files))


def other_machine(mesh, kind):
    """The host is gone, and its ID names another machine by now."""
    one, _, three = mesh.set_up(LAYOUTS["lan"])
    add(one, kind)
    wait_for_pings(mesh)
    mesh.outside.names["three"], mesh.outside.addresses["three"] = "billing", "192.0.2.9"
    three.power_off()
    message = expect("nothing was switched, because 103 is", mesh.message("three: "))
    expect_switched(mesh)
    return message


def stays_off(mesh):
    one, _, three = mesh.set_up(LAYOUTS["lan"])
    add(one, "proxmox")
    wait_for_pings(mesh)
    # The steps would try for minutes.
    one.run("document", "export", mesh.folder / "export")
    run("find", mesh.folder / "export", "-type", "f", "-exec", "sed", "-Ei", 's/"[13]m"/"20s"/', "{}", "+")
    one.run("apply", mesh.folder / "export")
    mesh.outside.refuses_on = True
    three.power_off()
    return mesh.message("three: the host was switched off, and not on again")[:52]


def aws(mesh):
    """The real agent reads from a mock. It has no parameter for that, so a copy gets the address."""
    def add_instance(host, *more):
        return one.says("power", "add", "aws", f"--host={host}", *more, input=f"eu-west-1\nAKIA1\n{SECRET}\n")

    for path in "xvda/size", "xvda1/partition", "xvdf/size":
        mesh.add_device("one", f"block/{path}")
    mesh.add_device("two", "block/xvdb/size")
    mesh.add_device("three", "nvme/nvme1/model", "Amazon EC2 NVMe Instance Storage")
    one, _, _ = mesh.set_up(LAYOUTS["lan"])
    real, copy, call = Path("/usr/sbin/fence_aws"), mesh.folder / "fence_aws", "boto3.resource('ec2',"
    copy.write_text(expect(call, real.read_text()).replace(call, f"{call} endpoint_url='http://{OUTSIDE}/ec2',"))
    copy.chmod(0o755)
    run("mount", "--bind", copy, real)
    revision = one.status()["revision"]
    expect("belongs to i-101, not to i-102", add_instance("one=i-102"))
    expect('would erase its disk "xvdb"', add_instance("two=i-102"))
    expect('would erase its disk "Amazon EC2', add_instance("three=i-103"))
    mesh.outside.without_elastic_ip.add("one")
    refusal = expect("would change its public address", add_instance("one=i-101"))
    if one.status()["revision"] != revision:
        raise Wrong("a refused command has changed the documents")
    mesh.outside.without_elastic_ip.clear()
    if "warning" in (said := expect("only reading was tested", add_instance("one=i-101"))):
        raise Wrong(said)
    expect("only reading was tested", expect("warning: two: a stop would erase", add_instance("two=i-102", "--force")))
    return refusal.splitlines()[-1]
