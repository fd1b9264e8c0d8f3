"""Drives Chromium through WebDriver, in the network of the fleet."""

import base64
import json
import subprocess
import urllib.request

from .system import wait_for

PORT = 9515
ARGUMENTS = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--disable-component-update", "--no-proxy-server"]


class Browser:
    def __enter__(self):
        self.driver = subprocess.Popen(["chromedriver", f"--port={PORT}"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.session = f"http://127.0.0.1:{PORT}/session"
        wanted = {"acceptInsecureCerts": True, "goog:chromeOptions": {"args": ARGUMENTS, "mobileEmulation": {"deviceMetrics": {"width": 390, "height": 720}}}}
        self.session += "/" + wait_for("a browser", lambda: self.attempt("", {"capabilities": {"alwaysMatch": wanted}}))["sessionId"]
        return self

    def __exit__(self, *_):
        self.call("", None, "DELETE")
        self.driver.kill()
        self.driver.wait()

    def call(self, path, body, method="POST"):
        request = urllib.request.Request(self.session + path, body and json.dumps(body).encode(), method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
            return json.load(answer)["value"]

    def attempt(self, path, body):
        """`None` while the driver starts, or a page loads."""
        try:
            return self.call(path, body)
        except OSError:
            return None

    def run(self, script):
        return self.attempt("/execute/sync", {"script": script, "args": []})

    def open(self, url):
        self.call("/url", {"url": url})

    def text(self):
        return self.run("return document.body.innerText") or ""

    def press(self, selector):
        script = f"const button = document.readyState == 'complete' && document.querySelector('{selector}'); if (button) button.click(); return !!button"
        wait_for(selector, lambda: self.run(script))

    def resize(self, width, height):
        """Returns the height of the page."""
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": size})
        return self.run("return Math.ceil(document.body.getBoundingClientRect().height)")

    def picture(self):
        return base64.b64decode(self.call("/goog/cdp/execute", {"cmd": "Page.captureScreenshot", "params": {}})["data"])
