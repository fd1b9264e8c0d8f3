"""The daily wishes, with the commands and the deploy script of the manual."""

import json
import re

from ..documents import example
from ..system import REPOSITORY
from .bad_changes import expect, protect, serves
from .scene import happens
from .situation import FalseAlarm, Harm, Missed, Topic

situation = Topic()


def says(host, command, *parts):
    printed = host.attempt(command).stdout
    if not all(part in printed for part in parts):
        raise Missed(f"{command}: {printed}")
    return printed


@situation(seconds=240)
def quiet_deploy(scene, host):
    """A deploy breaks the site, and restarts the agent. The script fails with the cause, and then the message comes."""
    protect(scene, [host])
    script = re.search(r"```sh\n(set -e\nhearten pause.*?)```", (REPOSITORY / "node/book/guides/applications.md").read_text(), re.DOTALL)[1]
    host.run("cat >/usr/local/bin/deploy-shop; chmod +x /usr/local/bin/deploy-shop", input="""#!/bin/sh
        systemctl restart hearten; sleep 30; sed -i s/8080/8081/ /etc/nginx/sites-enabled/default; systemctl reload nginx; sleep 70""")
    host.run("cat >deploy; (set +e; sh deploy; echo $? >code) >printed 2>&1 </dev/null &", input=script)
    expect(lambda: host.succeeds("grep 7 code"), lambda: host.run("cat printed"), 400)
    if scene.messages():
        raise FalseAlarm(scene.messages()[0])
    says(host, "cat printed", "8081")
    message = expect(lambda: scene.problems("problem: localhost is down on web-1\\.", "8081"), scene.messages)[0]
    shown = host.run("hearten status; hearten incident list --open")
    explained = host.run(re.search(r"`(hearten\s+incident\s+explain\s+\S+)`", shown)[1].replace("\n", " "))
    host.run(re.search(r"To undo it: (.*)", explained)[1])
    return f"{message} {shown} {expect(lambda: scene.messages('localhost works again on web-1'), scene.messages)}"


@situation(seconds=150)
def daily_wishes(scene, host):
    """A service is ignored and watched again, a watch and a notifier end, and an own runbook replaces those of nginx."""
    protect(scene, [host])
    says(host, "hearten ignore corn.service", "cron.service")
    printed = says(host, "hearten ignore cron", "cron.service on web-1 is no longer watched")
    host.run("sleep 3; systemctl kill -s KILL cron; systemctl stop cron")
    if happens(lambda: scene.messages() or ":cron.service" in host.run("hearten host show web-1"), 15):
        raise Harm(f"{scene.messages()} {host.run('hearten host show web-1')}")
    host.run("systemctl start cron; " + re.search("`(.*--undo)`", printed)[1])
    expect(lambda: ":cron.service" in host.run("hearten host show web-1"), lambda: "cron stays ignored")

    before = json.loads(host.run("hearten document list --json"))["documents"]
    printed += says(host, "hearten watch shop http://127.0.0.1:8080/", "shop.service on web-1 gains check/shop-health, runbook/shop-health")
    says(host, "hearten watch http://127.0.0.1:8080/health; hearten unwatch http://127.0.0.1:8080/health; hearten unwatch shop", "loses")
    says(host, "hearten unwatch nginx", "hearten ignore")
    host.run("echo http://10.0.0.254/hook | hearten notifier add webhook --name chat")
    printed += says(host, "hearten notifier list; hearten notifier remove chat", "chat  webhook", "- secret/chat")
    if json.loads(host.run("hearten document list --json"))["documents"] != before:
        raise Harm(host.run("hearten document list"))
    host.run("hearten document export git; hearten document export git; hearten apply --check git")

    own = example("README.md#restart-web").replace("/health", "/")
    host.run("cat >web.toml", input=own + "".join(f"\n[[remove]]\nkind = 'runbook'\nname = '{name}'" for name in ["nginx", "nginx-runs"]))
    printed += says(host, "hearten apply web.toml", "nginx.service on web-1 loses runbook/nginx, runbook/nginx-runs, and gains check/web, runbook/restart-web")
    host.run("sleep 10; systemctl kill -s KILL nginx; sleep 1")
    expect(lambda: serves(host), scene.messages)
    if alarms := happens(lambda: scene.problems("nginx"), 15):
        raise FalseAlarm(alarms[0])
    return f"{printed} {scene.messages()}"
