"""A server outside the host. It is the registry of its images, and the archive of its WAL."""

import hashlib
import http.server
import io
import json
import random
import re
import socket
import socketserver
import tarfile
import threading
import time
from pathlib import Path

from ...host import GATEWAY
from .layout import MEBIBYTE, OUTSIDE_PORT

MANIFEST = "application/vnd.oci.image.manifest.v1+json"
DAY = 24 * 3600
# The images of the set-up have these tags, and this size.
FIRST_TAGS, FIRST_BYTES = ("3.1.0", "3.1.1"), 4 * MEBIBYTE


def digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def layer(name: str, content: bytes) -> bytes:
    entry, archive = tarfile.TarInfo(name), io.BytesIO()
    entry.size, entry.mode = len(content), 0o755
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.addfile(entry, io.BytesIO(content))
    return archive.getvalue()


class Outside(socketserver.ThreadingTCPServer):
    """Has an image for each tag: BusyBox, and a layer of `image_bytes`. It makes a layer again for each request, to save memory."""

    daemon_threads = allow_reuse_address = True

    def __init__(self, busybox: Path, image_bytes: int = FIRST_BYTES) -> None:
        super().__init__((GATEWAY, OUTSIDE_PORT), Handler)
        self.base, self.image_bytes, self.takes_wal = layer("bin/busybox", busybox.read_bytes()), image_bytes, True
        self.documents, self.tags_of_layers = {digest(self.base): self.base}, dict[str, str]()
        for tag in FIRST_TAGS:
            self.manifest(tag)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def payload(self, tag: str) -> bytes:
        return layer("app/bundle", random.Random(tag).randbytes(FIRST_BYTES if tag in FIRST_TAGS else self.image_bytes))

    def manifest(self, tag: str) -> bytes:
        def describe(kind: str, content: bytes) -> dict[str, object]:
            return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest(content), "size": len(content)}

        if tag not in self.documents:
            layers = [describe("layer.v1.tar", content) for content in (self.base, self.payload(tag))]
            # All sides must get the same image, and a higher version is newer.
            created = time.strftime("%FT%TZ", time.gmtime(time.time() // DAY * DAY + int(tag.rpartition(".")[2])))
            settings = json.dumps({"created": created, "architecture": "amd64", "os": "linux", "config": {},
                                   "rootfs": {"type": "layers", "diff_ids": [one["digest"] for one in layers]}}).encode()
            manifest = json.dumps({"schemaVersion": 2, "mediaType": MANIFEST, "config": describe("config.v1+json", settings), "layers": layers}).encode()
            self.tags_of_layers[str(layers[1]["digest"])] = tag
            self.documents |= {tag: manifest, digest(manifest): manifest, digest(settings): settings}
        return self.documents[tag]

    def content(self, name: str) -> bytes | None:
        if re.fullmatch(r"\d+\.\d+\.\d+", name):
            return self.manifest(name)
        return self.payload(self.tags_of_layers[name]) if name in self.tags_of_layers else self.documents.get(name)


class Handler(http.server.BaseHTTPRequestHandler):
    server: Outside

    def handle(self) -> None:
        # Docker first tries TLS.
        if self.connection.recv(1, socket.MSG_PEEK) != b"\x16":
            super().handle()

    def do_GET(self) -> None:
        content = b"{}" if self.path == "/v2/" else self.server.content(self.path.rpartition("/")[2])
        self.answer(404 if content is None else 200, content or b"")

    do_HEAD = do_GET

    def do_PUT(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(201 if self.server.takes_wal else 403, b"")

    def answer(self, status: int, content: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", MANIFEST if "/manifests/" in self.path else "application/octet-stream")
        self.send_header("Content-Length", str(len(content)))
        self.send_header("Docker-Content-Digest", digest(content))
        self.end_headers()
        if self.command == "GET":
            try:
                self.wfile.write(content)
            except ConnectionError:
                # A host with a full disk gives its download up.
                self.close_connection = True

    def log_message(self, *_: object) -> None:
        """The journal of the host has the errors of Docker."""
