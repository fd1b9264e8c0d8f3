"""A mail server refuses its clients after an edit of its list of users."""

import re

from ..host import Host
from .approval import UNDO
from .broken_servers import wait_for_record
from .scene import Scene, happens
from .situation import Missed
from .units import Unit, put, wait_until

USERS = "/etc/dovecot/users"
SETTINGS = """dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
protocols = imap
ssl = no
mail_driver = maildir
mail_path = ~/Maildir
passdb passwd-file {
  passwd_file_path = /etc/dovecot/users
}
userdb static {
  fields {
    uid = post
    gid = post
    home = /home/post/%{user}
  }
}"""


def login(name: str) -> str:
    return f"curl -fsm 20 -u {name}:{name}-quince imap://127.0.0.1/"


def damaged_logins(scene: Scene, host: Host) -> str:
    """Bob is revoked, and keeps trying: no one is woken. Then Anna's line is damaged too, and one approval brings back only hers."""
    put(host, "/etc/dovecot/dovecot.conf", SETTINGS)
    put(host, USERS, "anna:{PLAIN}anna-quince", "bob:{PLAIN}bob-quince")
    host.run("useradd -m post; systemctl -q enable dovecot; systemctl restart dovecot")
    wait_until(host, login("anna"))
    for name in ["anna", "bob"]:
        host.run(f"systemd-run -q sh -c 'while sleep 3; do {login(name)}; done'")
    scene.protect()
    wait_for_record(host)
    host.run(f"sed -i /^bob/d {USERS}; systemctl reload dovecot")
    happens(scene.problems, 100)
    scene.has_been_quiet()
    host.run(f"sed -i s/^anna/ana/ {USERS}")
    message = scene.reports(Unit(host, "dovecot"), UNDO, f"an old password, key or user in {USERS}", seconds=240)
    host.run(*re.findall(UNDO, message)[:1])
    if not happens(lambda: host.succeeds(login("anna"))) or host.succeeds(login("bob")):
        raise Missed(f"the logins are not as before: {scene.messages()}")
    return message
