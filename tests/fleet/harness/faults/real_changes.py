"""Changes as teams make them: by a runner or a job, in several files, with a new file, password or package. It is pure."""

import dataclasses
import shlex
import string
from pathlib import PurePosixPath

from . import mistakes
from .plan import Action, Event, path_names, word

# Smaller seeds keep their events, so that a listed round can be repeated.
FIRST_SEED = 2_000_000_000

# Each runs a script that reads the new text from its input. Only Ansible lives long enough to be seen for sure.
AUTHORS = {
    "a runner": "systemd-run -q --wait --pipe --collect -u ci-runner sh -ec {}",
    "a nightly job": "systemd-run -q --wait --pipe --collect -u cron-nightly sh -ec {}",
    "Ansible": "systemd-run -q --wait --pipe --collect -u ansible-pull perl -e '$code = system(@ARGV); sleep 2; exit !!$code' sh -ec {}",
}

# A unit that no package has is left as it is.
UPDATE = r"""name=$(dpkg -S "$(systemctl show -P FragmentPath {unit})" | cut -d: -f1); test -n "$name" || exit 0
cd "$(mktemp -d -p /var/tmp)"; mkdir -p new/DEBIAN; chmod 755 . new
dpkg -L $name | grep ^/ | tar -c --no-recursion --ignore-failed-read -T - 2>/dev/null | tar -xp -C new
dpkg -s $name | sed '/^Status:/d; /^Conffiles:/d; /^ \//d; s/^Version: .*/&+new1/' >new/DEBIAN/control
for part in preinst postinst prerm postrm conffiles templates config; do cp -a /var/lib/dpkg/info/$name.$part new/DEBIAN/$part 2>/dev/null || :; done
dpkg-deb -Znone -b new new.deb; DEBIAN_FRONTEND=noninteractive dpkg --force-depends --force-confold -i new.deb; rm -r "$PWD"
"""


def by_another_author(dice, event: Event) -> Event:
    """Its first action changes the files. The admin then loads them as before."""
    author, (change, *rest) = dice.choice(sorted(AUTHORS)), event.actions
    script = AUTHORS[author].format(shlex.quote(change.script))
    return dataclasses.replace(event, text=f"by {author}: {event.text}", actions=[dataclasses.replace(change, script=script), *rest])


def together(dice, first: Event, second: Event) -> Event:
    """Both files change before either is loaded."""
    if first.touched == second.touched:
        return first
    pause = Action("script", first.actions[0].host, f"sleep {dice.choice([0, 8])}")
    return Event("edit", f"{first.text}; with it {second.text}", [first.actions[0], pause, *second.actions, *first.actions[1:]],
                 first.names + second.names, first.touched + second.touched)


def new_file(generator) -> Event:
    """A copy of a file with a mistake, beside its original. A server that includes the whole folder loads it."""
    original = PurePosixPath(generator.a_text())
    path = str(original.with_stem(f"{original.stem}-copy"))
    text, done, new_word = mistakes.make(generator.dice, generator.survey["files"][str(original)]["text"])
    then, actions = generator.load(str(original))
    script = f"cp -a {shlex.quote(str(original))} {shlex.quote(path)}; cat >{shlex.quote(path)}"
    return Event("edit", f"add {path}, {done}; {then}", [generator.script(script, text), *actions],
                 path_names(path) + [word(new_word)] * bool(new_word), [path])


def new_password(generator) -> Event:
    """The admin has begun to replace a password. Its other side may still have the old one."""
    files, written = generator.survey["files"], generator.survey["written"]
    found = {(path, one): 1 for path, file in files.items() for one in generator.world["passwords"]
             if one in file.get("text", "") and path not in written}
    if not found:
        return generator.edit()
    path, old = generator.draw(found)
    new = "".join(generator.dice.choices(string.ascii_letters + string.digits, k=16))
    then, actions = generator.load(path)
    change = generator.script(f"cat >{shlex.quote(path)}", files[path]["text"].replace(old, new))
    return Event("password", f"a new password in {path}; {then}", [change, *actions], path_names(path), revoked={path: old})


def update(generator) -> Event:
    """A new version of the package of a service. It has the same files, and its scripts run as in any update."""
    unit = generator.dice.choice(generator.survey["services"])
    return Event("work", f"update the package of {unit}", [generator.script(UPDATE.format(unit=unit))], [r"\+new1\b"])


def kinds(generator, has_other_authors: bool = True) -> dict:
    """The further kinds of events for this seed, with their weights."""
    dice = generator.dice
    if generator.seed < FIRST_SEED:
        return {}
    return {lambda: by_another_author(dice, dice.choice([generator.edit, generator.edit, generator.file])()): 20 * has_other_authors,
            lambda: together(dice, generator.edit(), generator.edit()): 10,
            lambda: new_file(generator): 8, lambda: new_password(generator): 4, lambda: update(generator): 4}
