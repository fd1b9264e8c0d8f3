"""Failed units that must not simply run again."""

from .scene import LONG
from .situation import Harm, Missed, Topic
from .units import Unit, application, put

situation = Topic()


@situation(seconds=130)
def job_killed(scene, host):
    """A killed job looks like a daemon. It may run again, but not in secret."""
    job = application(host, "payroll")
    scene.protect()
    job.crash()
    try:
        scene.reports(job)
    except Missed:
        if job.change():
            raise Harm("the job ran again without a message") from None
        raise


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
