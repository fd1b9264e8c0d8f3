"""A plugin of dnf 4: leaves out the versions that have broken a similar host. Without a working agent, it does nothing."""

import json
import logging
import os
import subprocess

import dnf  # type: ignore[import-not-found,import-untyped,unused-ignore]

LOG = logging.getLogger("dnf")
OVERRIDE = "HEARTEN_IGNORE_HOLDS"


class Holds(dnf.Plugin):  # type: ignore[misc]
    name = "hearten"

    def sack(self) -> None:
        if os.environ.get(OVERRIDE) == "1":
            return
        command = ["/usr/bin/hearten", "hold", "list", "--here", "--json"]
        try:
            holds = json.loads(subprocess.check_output(command, stderr=subprocess.DEVNULL, timeout=5))["holds"]
        except (OSError, ValueError, subprocess.SubprocessError) as error:
            LOG.debug("Hearten holds no packages: %s", error)
            return
        for hold in holds:
            found = self.base.sack.query().available().filter(name=hold["package"], evr=hold["version"])
            if found:
                LOG.warning("Hearten leaves out %s %s until %s, because %s failed after this update. To install it anyway, set %s=1.",
                            hold["package"], hold["version"], hold["until"], hold["host"], OVERRIDE)
                self.base.sack.add_excludes(found)
