"""Plays one outage with each stand-in on real hosts, and checks the verdicts of the judge."""

import concurrent.futures
import dataclasses

from ..system import FLEET, Wrong
from . import stand_ins
from .campaign import Installation, workplace
from .generator import Generator
from .plan import Event, Plan, path_names
from .rounds import Round
from .site import Site
from .stack import Stack
from .visits import LAST_SECONDS

SECONDS = LAST_SECONDS + 10


def prove():
    """Returns whether all verdicts are as expected."""
    stack = Stack(FLEET / "stacks/_uploads.py")
    layers, site = stack.layers(), Site(stack, 0)
    with workplace("/bin/false") as folder, concurrent.futures.ThreadPoolExecutor(len(stand_ins.ALL) + 3) as pool:
        installation = Installation(folder, stack, layers, site.number)
        installation.prepare(has_agent=False)
        if why := installation.world.get("void"):
            raise Wrong(why)
        generator, path = Generator(0, site, installation.world), f"/etc/nginx/sites-enabled/{site.name}"
        rename = generator.script(f"mv {path} /root/site; systemctl reload nginx")
        plan = Plan(Event("file", f"move {path} away", [rename], path_names(path), [path]), generator.new_name())
        sides = {name: pool.submit(installation.side, plan, name, SECONDS) for name in [None, *stand_ins.ALL]}
        # The same file, broken or with a comment, and nothing loads it.
        edits = {survives: Plan(Event("edit", line, [generator.script(f"echo '{line}' >>{path}")])) for line, survives in [("nonsense", False), ("# ok", True)]}
        rebooted = {survives: pool.submit(installation.side, edit, None, 1, reboots=True) for survives, edit in edits.items()}
        facts = [("cure", sides[None], "files"), *(("survives_reboot", side, survives) for survives, side in rebooted.items())]
        are_right = [side.result().get(fact) == expected for fact, side, expected in facts]
        for fact, side, expected in facts:
            print(f"{fact:<18}{side.result().get(fact, side.result().get('void'))}, and should be {expected}", flush=True)
        for kind, (result, harms) in stand_ins.EXPECTED.items():
            played = Round(0, stack.name, "", dataclasses.asdict(plan), installation.world, sides[kind.__name__].result(), sides[None].result())
            found = [] if played.void else played.verdict.harm
            are_right.append(played.result() == result and len(found) == len(harms) and all(map(str.__contains__, found, harms)))
            print(f"{kind.__name__:<18}{played.result():<24}{'; '.join(found)}", flush=True)
            if not are_right[-1]:
                print(f"The judge is wrong. Expected: {result} {harms}\n{played.story()}")
    return all(are_right)
