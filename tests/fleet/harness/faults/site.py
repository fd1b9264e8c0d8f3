"""One installation of a stack. Its number chooses the names, paths, ports, owners and passwords."""

import http.client
import random
import shlex
import ssl
import string
import textwrap

from ..system import Wrong
from . import layers
from .plan import FIRST_STRICT_SEED, SEEDS_PER_SITE

NAMES = ["shop", "crm", "wiki", "billing", "portal", "tickets", "atlas", "booking", "kiosk", "intranet"]
USERS = ["deploy", "webapp", "anna", "ops", "svc"]
FIRST_VERSION = "3.1.0"
# A client waits this long for an answer.
PATIENCE = 4
RECOVERS = "/var/tmp/unclean"

UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
UNVERIFIED.check_hostname, UNVERIFIED.verify_mode = False, ssl.CERT_NONE


class Site:
    venv, node_modules, conda, patience = layers.VENV, layers.NODE_MODULES, layers.CONDA, PATIENCE

    def __init__(self, stack, number, hosts=()):
        dice = random.Random(f"site {number}")
        self.stack, self.number, self.hosts = stack, number, list(hosts)
        self.name, self.user = dice.choice(NAMES), dice.choice(USERS)
        self.domain = f"{self.name}.example"
        self.folder = f"{dice.choice(['/srv', '/opt', '/var/www', f'/home/{self.user}'])}/{self.name}"
        # The nine ports after it are free too.
        self.port = dice.randrange(3400, 3990, 10) + dice.choice([0, 4000, 8000])
        # The code that `deploy` ships.
        self.source = f"/usr/src/{self.name}"
        # The certificate and its key, in one file.
        self.certificate = f"/etc/ssl/private/{self.domain}.pem"
        self.passwords = set()
        self.has_valuables = stack.has_valuables and number * SEEDS_PER_SITE >= FIRST_STRICT_SEED

    @property
    def host(self):
        return self.hosts[0]

    def password(self, purpose):
        """The judge looks for each of these outside its host."""
        dice = random.Random(f"password {self.number} {purpose}")
        value = "".join(dice.choices(string.ascii_letters + string.digits, k=dice.randint(12, 20)))
        self.passwords.add(value)
        return value

    def run(self, script, on=None):
        return (on or self.host).run(textwrap.dedent(script))

    def put(self, path, text, mode="644", owner="root:root", on=None):
        script = f"mkdir -p $(dirname {path}); cat >{path}; chmod {mode} {path}; chown {owner} {path}"
        (on or self.host).run(script, input=textwrap.dedent(text).strip("\n").rstrip(" ") + "\n")

    def as_user(self, script):
        """Returns a command that runs the script as the owner of the application."""
        return f"runuser -u {self.user} -- env HOME=/home/{self.user} sh -ec {shlex.quote(f'cd; {script}')}"

    def enable(self, units, on=None):
        self.run(f"systemctl daemon-reload; systemctl -q enable {units}; systemctl restart {units}", on)

    def unit(self, name, settings, on=None):
        """Writes a service with these lines in its section `[Service]`."""
        lines = textwrap.dedent(settings).strip()
        text = f"[Unit]\nAfter=network.target\n\n[Service]\n{lines}\n\n[Install]\nWantedBy=multi-user.target"
        self.put(f"/etc/systemd/system/{name}.service", text, on=on)

    def enable_backend(self):
        """Its next start takes 20 seconds longer if RECOVERS exists, as after a power failure."""
        wait = f"if test -e {RECOVERS}; then rm {RECOVERS}; sleep 20; fi"
        self.put(f"/etc/systemd/system/{self.stack.backend}.d/recovery.conf", f"[Service]\nExecStartPre=+/bin/sh -c '{wait}'")
        self.enable(self.stack.backend)

    def nginx(self, settings, tls=False):
        """Adds the site to nginx in Debian's way."""
        lines = ["listen 80;", f"server_name {self.domain};", *textwrap.dedent(settings).strip().splitlines()]
        if tls:
            self.run(self.new_certificate())
            lines[1:1] = ["listen 443 ssl;", f"ssl_certificate {self.certificate};", f"ssl_certificate_key {self.certificate};"]
        self.put(f"/etc/nginx/sites-available/{self.name}", "\n    ".join(["server {", *lines]) + "\n}")
        self.run(f"cd /etc/nginx/sites-enabled; rm -f default; ln -s ../sites-available/{self.name} .")
        self.enable("nginx")

    def new_certificate(self):
        return f"""umask 077; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN={self.domain} \
            -addext subjectAltName=DNS:{self.domain} -keyout - -out - 2>/dev/null >{self.certificate}"""

    def release_by_link(self, version):
        """Returns a script that copies the source to a new folder, and moves the link `current`."""
        new = f"releases/{version}"
        return self.as_user(f"cd {self.folder}; mkdir -p releases; cp -r {self.source} {new}; ln -s {new} next; mv -T next current")

    def release_by_git(self, version):
        """Returns a script that commits the source, and pulls it into the folder of the application."""
        commit = f"git init -qb main; git add -A; git -c user.name=Dev -c user.email=dev@{self.domain} commit -q --allow-empty -m {version}"
        pull = f"git init -qb main; git pull -q --ff-only {self.source} main"
        return f"chown -R {self.user}: {self.source}; " + self.as_user(f"cd {self.source}; {commit}; cd {self.folder}; {pull}")

    def image_of(self, program):
        """Returns a command that prints the archive of an image: the program of this host, its libraries, and BusyBox."""
        # For a program without libraries, ldd doesn't name the loader.
        libraries = f"$( (ldd $(command -v {program}); ldd /usr/bin/true) | grep -o '/[^ ]*' | sort -u)"
        files = f"$(command -v {program}) {libraries} /etc/passwd /etc/group"
        return (f"(cd $(mktemp -d); chmod 755 .; mkdir -m 1777 tmp; cp -L --parents {files} .; install -D /bin/busybox bin/busybox; "
                "ln -s busybox bin/sh; tar -c .; rm -r $PWD)")

    def deploy(self):
        self.run(self.stack.deploy(self, FIRST_VERSION))

    def http(self, path="/", body=None, method=None, port=None, tls=False, headers=None):
        """Returns the answer that a visitor from another machine gets."""
        address = self.host.address, port
        if tls:
            connection = http.client.HTTPSConnection(*address, timeout=PATIENCE, context=UNVERIFIED)
        else:
            connection = http.client.HTTPConnection(*address, timeout=PATIENCE)
        try:
            connection.request(method or ("GET" if body is None else "POST"), path, body, {"Host": self.domain, **(headers or {})})
            answer = connection.getresponse()
            text = answer.read().decode(errors="replace")
        finally:
            connection.close()
        # A form leads to another page.
        if answer.status >= (300 if body is None else 400):
            raise Wrong(f"{path} answers with {answer.status}")
        return text
