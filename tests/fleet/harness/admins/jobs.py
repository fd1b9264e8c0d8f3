"""Failed units that must not simply run again."""

from .scene import LONG
from .situation import Topic
from .units import Unit, application, put

situation = Topic()


@situation(seconds=130)
def job_killed(scene, host):
    """A killed unit has no port and no restart policy, and doesn't start at boot. It may be a job, so it doesn't run again."""
    job = application(host, "payroll")
    host.run("systemctl disable payroll")
    scene.protect()
    job.crash()
    scene.only_reports(job)


@situation(seconds=130)
def job_of_timer(scene, host):
    """An enabled unit also has a timer. Its run exceeds its time limit."""
    put(host, "/etc/systemd/system/payroll.timer", "[Timer]", "OnActiveSec=30d")
    job = application(host, "payroll", "exec sleep infinity", "RuntimeMaxSec=20")
    job.stop()
    host.run("systemctl start payroll.timer")
    scene.protect()
    job.start().end("true")
    scene.only_reports(job)


@situation(seconds=130)
def job_of_systemd_run(scene, host):
    """A migration runs under `systemd-run`, and is killed."""
    host.run("systemd-run --unit migration sleep infinity")
    job = Unit(host, "migration")
    scene.protect()
    job.crash()
    scene.only_reports(job)


@situation(seconds=130)
def restart_prevented(scene, host):
    """A daemon exits with the code in its RestartPreventExitStatus."""
    app = application(host, "archive", "while ! rm /run/corrupt 2>/dev/null; do sleep 1; done; exit 78",
                      "Restart=always", "RestartPreventExitStatus=78")
    scene.protect()
    app.end("touch /run/corrupt")
    scene.only_reports(app)


@situation(seconds=240)
def old_failure(scene, host):
    """A unit had failed before Hearten was set up."""
    app = application(host, "newsletter")
    app.crash()
    scene.protect(all_pass=False)
    scene.leaves_alone(app, seconds=LONG)
