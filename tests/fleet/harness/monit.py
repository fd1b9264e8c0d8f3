"""Runs monit on a host, for comparisons."""

from .admins.units import put

NGINX = 'check process nginx pidfile /run/nginx.pid start program = "/usr/bin/systemctl start nginx"'


def unpack(host, folder):
    """`folder` has the Debian package."""
    host.run(f"dpkg-deb --fsys-tarfile {folder}/monit_*.deb | tar -x --keep-directory-symlink -C /")


def start(host, *settings):
    put(host, "/etc/monitrc", *settings)
    host.run("chmod 600 /etc/monitrc; systemd-run --quiet monit -Ic /etc/monitrc")
