"""Causes the problems of the recipes that belong to no package. No setting is changed."""

import re

from .host import GATEWAY
from .play import keep_logs
from .system import Wrong, wait_for

PREPARE = r"""cd /etc/systemd/system
    printf '[Service]\nType=oneshot\nExecStart=/bin/sh -c "echo once >>/run/backups; echo no tape; exit 1"\n' >backup.service
    printf '[Timer]\nOnCalendar=yearly\n' >backup.timer
    printf '[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n' >worker.service
    systemctl enable --now worker
    systemctl start backup.timer
    faketime '-88 days' openssl req -x509 -newkey ed25519 -nodes -days 90 -subj /CN=shop -keyout /etc/shop.key -out /etc/shop.pem
    echo 'ssl_certificate /etc/shop.pem; ssl_certificate_key /etc/shop.key;' >/etc/nginx/conf.d/tls.conf"""

# For each problem: its cause, the message that must follow, and a script that must succeed.
PROBLEMS = {
    "certificate expires": ("true", r"shop.pem expires.*CN ?= ?shop", "true"),
    "daemon killed": ("systemctl kill --signal KILL worker", "", "systemctl is-active worker"),
    "job fails": ("! systemctl start backup", r"backup.service.*no tape", 'test "$(cat /run/backups)" = once'),
    "timer stopped": ("systemctl stop backup.timer", "", "hearten status | grep 'backup.timer  *stopped'; ! systemctl is-active backup.timer"),
    "disk full": ("fallocate -l $(($(df --output=avail -k / | tail -n 1) - 12000))K /srv/data", r"/ is \d+ % full",
                  "test -s /srv/data"),
}


def main(fleet_of, order, ready):
    """Returns a name, whether it was right, and what happened, for each problem."""
    fleet, results = fleet_of(["web-1"], {}), []
    host, lines = fleet.admin, fleet.provider.notifications
    try:
        fleet.boot()
        host.run(PREPARE)
        host.run(f"hearten up --service; hearten notifier add ntfy http://{GATEWAY}/ops")
        if "problem: certificate on web-1" not in (printed := host.run("hearten discover --apply")):
            raise Wrong(f"the certificate is not pointed out:\n{printed}")
        ready()
        for name, (cause, message, proof) in PROBLEMS.items():
            host.run(cause)
            if message:
                wait_for(f"`{message}`", lambda: any(re.search(message, line.replace('"', "")) for line in lines), 420, pause=2)
            wait_for(f"`{proof}`", lambda: host.succeeds(proof), 180, pause=2)
            results.append([name, True, "notified with the cause" if message else "repaired or shown"])
    except Wrong as wrong:
        results += [[name, False, f"{wrong} {lines}"] for name in list(PROBLEMS)[len(results):]]
    keep_logs(fleet, order, order["name"], all(is_right for _, is_right, _ in results))
    return results
