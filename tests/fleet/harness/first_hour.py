"""Types the first commands of the README on three stock hosts. No setting is changed."""

import re
import time

from .documents import ADDRESSES
from .play import reboot, keep_logs
from .services import SERVICES, fault
from .system import REPOSITORY, Wrong, wait_for

STOCK = """rm /etc/systemd/system/*.service.d/hosts.conf
    systemctl daemon-reload
    systemctl start postgresql redis-server
    echo '* * * * * www-data touch /tmp/cron-has-run' >/etc/cron.d/shop"""

# As after `cargo install`.
WITHOUT_PACKAGE = "cp /usr/bin/hearten /usr/local/sbin; dpkg --purge hearten"


def follow_readme(fleet):
    block = re.search(r"```console\n(web-1# hearten up .*?)```", (REPOSITORY / "README.md").read_text(), re.S)[1]
    commands, token = re.findall(r"^(web-\d)# (.*)", block, re.M), None
    if len(commands) > 6:
        raise Wrong(f"the README needs {len(commands)} commands")
    for host, command in commands:
        command = re.sub(r"hearten1-\S+", lambda _: token, command)
        for old, new in ADDRESSES.items():
            command = command.replace(old, new)
        printed = fleet.hosts[host].run(command)
        token = token or re.search(r"hearten1-\S+", printed)[0]
    if not any("this is a test" in line for line in fleet.provider.notifications):
        raise Wrong("the phone got no message")
    fleet.provider.notifications.clear()
    for service in ["nginx", "postgresql", "redis", "cron"]:
        if not re.search(rf"^{service} +passes +web-1,web-2,web-3 ", printed, re.M):
            raise Wrong(f"{service} was not found on all hosts:\n{printed}")
    fleet.wait_for_checks(fleet.hosts)
    if "Nothing new" not in (again := fleet.admin.run("hearten discover")):
        raise Wrong(f"a second run finds more:\n{again}")
    return f"{len(commands)} commands"


def report_a_job(fleet):
    fleet.admin.run("""hearten import cron /etc/cron.d/shop >jobs.toml
        hearten apply jobs.toml
        sed -n 's/^#   //p' jobs.toml >/etc/cron.d/shop""")
    reported = "hearten job show web-1-shop-touch | grep -q success"
    wait_for("the report of the cron job", lambda: fleet.admin.succeeds(reported), pause=2)


def stay_quiet(fleet, minutes, packages):
    report_a_job(fleet)
    start = time.monotonic()

    def at(share):
        time.sleep(max(0, start + minutes * 60 * share - time.monotonic()))

    at(0.2)
    upgrade = f"apt-get install --yes --reinstall -o Dpkg::Options::=--force-confold {packages}/*.deb /var/cache/shop-2.deb"
    fleet.hosts["web-2"].run(upgrade)
    at(0.5)
    leader = fleet.roles()["leader"]
    reboot(fleet.hosts[leader])
    at(1)
    fleet.wait_for_checks(fleet.hosts)
    acted = [one for one in fleet.admin.api("incidents")["incidents"] if one["attempts"]]
    if acted or fleet.provider.notifications:
        raise Wrong(f"false alarms: {acted} {fleet.provider.notifications}")
    return f"no repair and no message in {minutes} minutes, with an upgrade and a reboot of {leader}"


def main(fleet_of, order, ready):
    """Returns a name, whether it was right, and what happened, for each part."""
    fleet, results = fleet_of(["web-1", "web-2", "web-3"], {}), []
    try:
        fleet.boot()
        for host in fleet.hosts.values():
            host.run(STOCK)
            wait_for("the databases", lambda: host.succeeds("pg_isready; redis-cli ping"))
        fleet.hosts["web-3"].run(WITHOUT_PACKAGE)
        ready()
        results.append(["readme", True, follow_readme(fleet)])
        if "minutes" in order:
            results.append(["quiet", True, stay_quiet(fleet, order["minutes"], order["packages"])])
        else:
            for name, host, what in [("nginx", "web-3", "killed"), ("postgresql", "web-2", "killed"), ("nginx", "web-1", "misconfigured")]:
                results.append([f"readme: {name} {what}", True, fault(fleet, fleet.hosts[host], SERVICES[name], what)])
    except Wrong as wrong:
        results.append([order["name"], False, str(wrong)])
    keep_logs(fleet, order, order["name"], all(is_right for _, is_right, _ in results))
    return results
