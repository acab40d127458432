"""Sends requests to a node with wrk."""

import itertools
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from meter.nodes import Meter
from meter.usage import check

SCRIPT = Path(__file__).with_name("requests.lua")
RUNS = itertools.count(1)


@dataclass(frozen=True)
class Request:
    """In the body, `{key}` is a random number below `keys`, and `{id}` is new each time."""

    path: str
    body: str
    keys: int
    # Each request shows one of these, in place of the meter's own.
    tokens: tuple[str, ...] = ()
    # It follows each answer with rows, for the same key.
    then: "Request | None" = None


@dataclass(frozen=True)
class Load:
    requests: int
    per_second: float
    p50_ms: float
    p99_ms: float


def send(meter: Meter, request: Request, clients: int, seconds: int) -> Load:
    """A response that is no success ends the run."""
    if shutil.which("wrk") is None:
        raise SystemExit("wrk is missing: install it")
    options = ["-t1", f"-c{clients}", f"-d{seconds}", "--timeout=30", f"-s{SCRIPT}"]
    options += [f"-H{name}: {value}" for name, value in meter.headers.items()]
    url = f"http://{meter.address}/api/v1/{request.path}"
    then = [f"/api/v1/{request.then.path}", request.then.body] if request.then else ["", ""]
    command = ["wrk", *options, url, "--", request.body, str(request.keys), str(next(RUNS)), *then, *request.tokens]
    report = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    requests, micros, failed, p50, p99 = map(float, report.splitlines()[-1].split())
    check(f"failures of {request.path}", failed, 0)
    return Load(int(requests), 1e6 * requests / micros, p50 / 1000, p99 / 1000)
