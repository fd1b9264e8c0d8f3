"""`hearten power add`, and the dead host that its runbook brings back."""

import signal
from types import SimpleNamespace

from ..controllers import start_controller
from ..host import GATEWAY
from ..system import Wrong, run
from .layouts import LAYOUTS, OUTSIDE, shell
from .mesh import DOCUMENTS, SHOP, expect, until
from .outside import IDS, SECRET

CONTROLLERS = {name: f"10.8.0.{number}" for name, number in IDS.items()}
# The arguments, and the answers after the secret. The hosts are asked for in the order of their names.
ARGUMENTS = {
    "ipmi": (["username=ops", "cipher=3"], [CONTROLLERS[name] for name in sorted(IDS)]),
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
    if one.status()["revision"] != revision:
        raise Wrong("a refused command has changed the documents")


def cycle(mesh, kind):
    one, two, three = mesh.set_up(LAYOUTS["lan"], LONE_STARTS)
    if kind == "ipmi":
        shell(f"ip link add name switch up type bridge; ip address add {GATEWAY}/32 dev switch")
        for name, address in CONTROLLERS.items():
            start_controller(SimpleNamespace(fleet=mesh, name=name, controller=address))
    refuse_mistakes(mesh, one, kind)
    # The second time is what adds new hosts.
    said = add(one, kind) + add(one, kind) + one.run("document", "show", f"runbook/power-{kind}")
    if SECRET in said or "warning" in said:
        raise Wrong(said)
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
    until("the power", lambda: two.is_on)
    mesh.settle()
    expect_switched(mesh, *["off two"] * (1 + (kind == "hetzner")), "on two")
    for host in one, two:
        host.agent.kill()
    three.crash_and_recover()
    return "a crashed host and one without power are back, a hung agent was left alone, and a lone host starts its service"


def stays_off(mesh):
    one, _, three = mesh.set_up(LAYOUTS["lan"])
    add(one, "proxmox")
    # The steps would try for minutes.
    one.run("document", "export", mesh.folder / "export")
    run("find", mesh.folder / "export", "-type", "f", "-exec", "sed", "-Ei", 's/"[13]m"/"20s"/', "{}", "+")
    one.run("apply", mesh.folder / "export")
    mesh.outside.refuses_on = True
    three.power_off()
    return mesh.message("three: the host was switched off, and not on again")[:52]


def aws(mesh):
    """The real agent can't be sent to a mock, so a script stands in for it."""
    one, _, _ = mesh.set_up(LAYOUTS["lan"])
    script = mesh.folder / "fence_aws"
    script.write_text(f"#!/bin/sh\nsort >{mesh.folder}/asked; echo 'Status: ON'\n")
    script.chmod(0o755)
    run("mount", "--bind", script, "/usr/sbin/fence_aws")
    one.run("power", "add", "aws", "--host=two=i-2", input=f"eu-west-1\nAKIA1\n{SECRET}\n")
    expect(f"access_key=AKIA1\naction=status\nplug=i-2\nregion=eu-west-1\nsecret_key={SECRET}\n", (mesh.folder / "asked").read_text())
    return "the agent gets its parameters"
