"""Runs the steps of a plan. The lanes run side by side, and each step writes to its own log."""

import os
import re
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from .sources import CACHE, REPOSITORY
from .steps import PASSED, Plan, Step

TARGET = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target")
PROGRESS_SECONDS = 60
# For a step to remove its hosts and mounts.
CLEANUP_SECONDS = 30


@dataclass
class Attempt:
    step: Step
    process: subprocess.Popen[bytes]
    log: Path
    fingerprint: str
    began: float
    seconds: float = 0
    # None while it runs.
    passed: bool | None = None

    def output(self) -> str:
        return self.log.read_text(errors="replace")


def variables(plan: Plan, logs: Path) -> dict[str, str]:
    """None of them may change how Cargo builds, because developers share that build."""
    tools = CACHE / "tools"
    host = subprocess.check_output(["rustc", "--print", "host-tuple"], text=True).strip()
    return {
        **os.environ,
        "CARGO_TERM_COLOR": "never",
        f"CARGO_TARGET_{re.sub('[-.]', '_', host.upper())}_RUNNER": str(REPOSITORY / ".ci/timed-tests"),
        "PATH": f"{tools}/python/bin:{os.environ['PATH']}:{tools}/bin",
        "PYTHONPATH": f"{tools}/python",
        "PYTHONDONTWRITEBYTECODE": "1",
        "HEARTEN_LOGS": str(logs),
        "BUILT": f"{TARGET}/debug",
        "TOOLS": str(tools),
        "OTHER_TESTS": " ".join(f"--skip={name}" for step in plan.steps for name in step.tests),
    }


class Run:
    def __init__(self, plan: Plan, logs: Path) -> None:
        self.plan, self.logs = plan, logs
        self.variables = variables(plan, logs)
        self.waiting = [step for step in plan.steps if step.name not in plan.left_out]
        # An edit during the run is not in the build, so it must not count as tested.
        self.fingerprints = {step.name: step.fingerprint() for step in self.waiting}
        self.attempts: dict[str, Attempt] = {}
        self.began = self.last_said = time.monotonic()
        self.is_interrupted = False

    def interrupt(self, *_: object) -> None:
        """Handles a signal. An exception could come in the middle of a start, and leave that step running."""
        self.is_interrupted = True

    def say(self, text: str) -> None:
        self.last_said = time.monotonic()
        print(f"{self.last_said - self.began:5.0f} s  {text}", flush=True)

    def running(self) -> list[Attempt]:
        return [attempt for attempt in self.attempts.values() if attempt.passed is None]

    def has_passed(self, name: str) -> bool:
        return name in self.attempts and bool(self.attempts[name].passed)

    def complete(self) -> None:
        """A failure only stops the steps that need that one, so a run finds all failures."""
        while self.waiting or self.running():
            if self.is_interrupted:
                self.say("interrupted")
                return
            self.start_ready_steps()
            time.sleep(0.05)
            for attempt in self.running():
                if attempt.process.poll() is not None:
                    self.finish(attempt, attempt.process.returncode == 0)
            if time.monotonic() - self.last_said > PROGRESS_SECONDS:
                for attempt in self.running():
                    last_line = attempt.output().strip().rpartition("\n")[2]
                    self.say(f"  {attempt.step.name}: {last_line.strip()[:100] or 'running'}")

    def start_ready_steps(self) -> None:
        for step in list(self.waiting):
            ahead = [attempt.step for attempt in self.running()] + self.waiting[:self.waiting.index(step)]
            if not any(other.lane == step.lane or other.name in step.needs + step.after for other in ahead):
                self.waiting.remove(step)
                if all(map(self.has_passed, step.needs)):
                    self.start(step)

    def start(self, step: Step) -> None:
        log, fingerprint = self.logs / f"{step.name}.log", self.fingerprints[step.name]
        (PASSED / fingerprint).unlink(missing_ok=True)
        self.say(f"{step.name} starts")
        with log.open("w") as file:
            process = subprocess.Popen(
                ["bash", "-euo", "pipefail", "-c", step.run], cwd=REPOSITORY, process_group=0,
                env={**self.variables, "TESTS": " ".join(step.tests)}, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        self.attempts[step.name] = Attempt(step, process, log, fingerprint, time.monotonic())

    def finish(self, attempt: Attempt, passed: bool) -> None:
        attempt.passed, attempt.seconds = passed, time.monotonic() - attempt.began
        if passed and attempt.step.inputs:
            PASSED.mkdir(parents=True, exist_ok=True)
            (PASSED / attempt.fingerprint).touch()
        self.say(f"{attempt.step.name} " + ("passed" if passed else f"FAILED; see {attempt.log}"))

    def stop(self) -> None:
        for attempt in self.running():
            if attempt.process.poll() is None:
                os.killpg(attempt.process.pid, signal.SIGTERM)
            try:
                attempt.process.wait(CLEANUP_SECONDS)
            except subprocess.TimeoutExpired:
                os.killpg(attempt.process.pid, signal.SIGKILL)
            self.finish(attempt, passed=False)
