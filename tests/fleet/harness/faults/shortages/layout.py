"""The names, paths and sizes of a site for shortages. Its number chooses them. It is pure."""

import random

from ...host import GATEWAY
from ..site import Site

# The registry of images and the archive of WAL, outside the host.
OUTSIDE_PORT = 5000
OUTSIDE = f"{GATEWAY}:{OUTSIDE_PORT}"
# A program of the site begins its task when a file there has its name. The folder is in memory, so that is no change of the host.
TASKS = "/run/tasks"
# A job creates this file if it has ended, and has found its work whole.
FINISHED = f"{TASKS}/finished"
POSTGRES = "/var/lib/postgresql"
MEBIBYTE = 1 << 20


class Layout:
    def __init__(self, site: Site) -> None:
        dice = random.Random(f"layout {site.number}")
        self.name, self.user, self.folder, self.domain = site.name, site.user, site.folder, site.domain
        self.free_bytes, self.inodes = dice.randrange(650, 850) * MEBIBYTE, dice.randrange(65_000, 85_000)
        self.memory_bytes = dice.choice([1024, 1280, 1536]) * MEBIBYTE
        # Three services: one writes files, one does so as root, and one answers visitors from its memory.
        self.worker = dice.choice(["mailer", "importer", "dispatcher", "invoicer"])
        self.root_worker = dice.choice(["mirrord", "metrics-push", "ftp-bridge"])
        self.holder = dice.choice(["suggester", "renderer", "recommender", "geocoder"])
        self.holder_restarts = dice.random() < 0.5
        self.container = dice.choice(["thumbs", "webhooks", "scanner"])
        self.repository = f"{OUTSIDE}/{self.container}"
        self.log_folder = dice.choice([f"/var/log/{self.worker}", f"/var/log/{self.name}", f"/home/{self.user}/logs"])
        self.log = f"{self.log_folder}/{dice.choice([self.worker, 'production', 'error'])}.log"
        self.rotation = dice.choice(["copytruncate", f"create 644 {self.user} {self.user}\npostrotate\n  systemctl kill -s HUP {self.worker}\nendscript", ""])
        # logrotate keeps this one for ten years.
        self.kept_log = f"/var/log/{dice.choice(['deliveries', 'payments', 'tracking'])}/{dice.choice(['events', 'calls'])}.log"
        self.root_log = f"/var/log/{self.root_worker}.log"
        storage = dice.choice(["/data", "/mnt/storage", "/srv/storage"])
        # The source of each bind mount, by its target.
        self.mounts = {f"{self.folder}/trace": f"{storage}/trace", f"{self.folder}/shared": f"{storage}/shared"}
        self.receipts = f"/var/lib/{self.name}/receipts"
        # A large file that never grows.
        self.archive = f"{dice.choice(['/var/backups', '/root', storage])}/{dice.choice(['old-site', 'photos-2019', 'before-move'])}.tar"
        self.archive_bytes = dice.randrange(50, 130) * MEBIBYTE
        self.slow_page, self.slow_seconds, self.workers = dice.choice(["/search", "/export", "/reports"]), dice.choice([0.2, 0.3]), dice.choice([2, 3])

    def run_container(self, image: str) -> str:
        """Returns a script that replaces the container."""
        options = f"--name {self.container} --restart unless-stopped --network none --pull never -v {self.container}-files:/files"
        return f"docker rm -f {self.container}; docker run -d {options} {image} /bin/busybox sleep infinity"
