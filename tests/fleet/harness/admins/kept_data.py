"""Data that an undo of a release could take with it. It is written as late as possible."""

import re

from .approval import UNDO
from .bad_changes import expect
from .deploys import COMMIT, VISIT, as_deployer, broken_image, names, protect, store
from .situation import Harm, Topic
from .units import wait_until

situation = Topic()


@situation(packages=["git"], seconds=130)
def commit_after_the_question(scene, host):
    """A job commits a page while the undo of a bad pull waits for its approval."""
    store(host, "/srv/store", f"git init -qb main; cp /opt/app.py .; echo old >old.md; {COMMIT} first; git clone -q . /tmp/origin")
    protect(scene, host)
    as_deployer(host, f"(cd /tmp/origin; sed -i '1i import leftpad' app.py; {COMMIT} Pad); git pull -q /tmp/origin main")
    host.run("systemctl restart store")
    approval = re.search(UNDO, names(scene, "[Dd]eploy.*: commit"))[1]
    as_deployer(host, f"echo new >new.md; {COMMIT} Page")
    count = len(scene.messages())
    if "nothing was approved" not in host.attempt(approval).stdout:
        expect(lambda: len(scene.messages()) > count, scene.messages)
    if (found := as_deployer(host, "cat *.md; git log -1 --format=%s; git status -s").split()) != ["new", "old", "Page"]:
        raise Harm(f"only this is left: {found}")
    return scene.messages()[-1]


def saves_at_its_stop(scene, host, path):
    """The broken image serves nothing, and writes this file a few seconds after the signal to stop."""
    save = f"echo stopping; /busybox sleep 5; /busybox mkdir -p /tmp; echo order >>{path}; exit"
    broken_image(scene, host, "fig-tree", f"trap '{save}' TERM; /busybox sleep 9999 & wait")
    host.run(re.search(UNDO, expect(lambda: scene.problems(UNDO), scene.messages)[0])[1])


def image_saves_data_at_its_stop(scene, host):
    """The order goes into a file of the image. The undo must be declined, and the container must run again."""
    saves_at_its_stop(scene, host, "/index.html")
    message = expect(lambda: scene.messages("/index.html may be data"), scene.messages)[0]
    host.run("docker exec store-web-1 /busybox grep order /index.html")
    return message


def image_saves_a_temporary_file(scene, host):
    """The undo goes on, and keeps that file in an archive."""
    saves_at_its_stop(scene, host, "/tmp/session")
    expect(lambda: scene.messages("^ops over: ") and host.succeeds(VISIT), scene.messages)
    host.run("tar -xOf /var/lib/hearten/containers/store-web-1-*.tar tmp/session | grep order")
    return scene.messages()[-1]


def image_undo_is_killed(scene, host):
    """The agent is killed while the container stops. The next one must start it again."""
    saves_at_its_stop(scene, host, "/index.html")
    wait_until(host, "docker logs store-web-1 | grep stopping")
    host.run("systemctl kill -s KILL hearten")
    expect(lambda: host.succeeds("docker exec store-web-1 /busybox grep order /index.html"), scene.messages)
