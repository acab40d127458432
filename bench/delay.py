"""What the delay between hosts costs. It runs as the command of scripts/hosts.sh; results/serve.md has the method."""

import itertools
import json
import os
import subprocess
import time
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from statistics import median

WORK = Path(os.environ["HOSTS_WORK"])
PLAN = Path(__file__).parents[1] / "plans/meter.sql"
HOSTS = range(1, 4)
REQUESTS = 25
BULK_EVENTS = 200_000
IDS = itertools.count()
# A post of an event that is older than the retention also asks whether it is too late.
NOW = datetime.now(UTC).isoformat()
SETUP = """
CREATE STREAM charges (id text PRIMARY KEY, time timestamptz, subject text, cost numeric) WITH (time = 'time');
CREATE TABLE credits (subject text PRIMARY KEY, balance numeric);
INSERT INTO credits VALUES ('acme', 1000000);
"""
SPENDING = """
WITH fresh AS (INSERT INTO charges VALUES ($1, now(), 'acme', 1) ON CONFLICT DO NOTHING RETURNING subject, cost),
  paid AS (UPDATE credits SET balance = balance - cost FROM fresh WHERE credits.subject = fresh.subject
    RETURNING credits.subject, balance)
SELECT balance FROM fresh LEFT JOIN paid USING (subject)
"""


def run_on(host: int, *command: str, stdin: str = "") -> str:
    entered = ["nsenter", f"--net={WORK}/net-{host}", *command]
    return subprocess.run(entered, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


def event() -> str:
    number = next(IDS)
    head = {"source": "gateway", "id": str(number), "time": NOW, "type": "prompt"}
    data = {"model": "small", "tokens": 1, "price": 0.001}
    return json.dumps({**head, "subject": f"customer-{number % 1000}", "data": data})


def post_all(host: int, token: str, path: str, bodies: list[str]) -> list[float]:
    """Sends requests one after the other on one connection, and returns their milliseconds."""
    options = f'url = "http://127.0.0.1:7403/api/v1/{path}"\noauth2-bearer = "{token}"\nnoproxy = "*"\nfail\n'
    options += f'output = "{os.devnull}"\nwrite-out = "%{{time_total}}\\n"\n'
    config = "next\n".join(f"{options}data-binary = {json.dumps(body)}\n" for body in bodies)
    times = run_on(host, "curl", "--silent", "--show-error", "--fail-early", "--config", "-", stdin=config)
    return [1000 * float(seconds) for seconds in times.split()]


def events_a_second() -> float:
    """Publishes a file, until a view has all events."""
    file = WORK / "events.ndjson"
    file.write_text("".join(f"{event()}\n" for _ in range(BULK_EVENTS)))
    began = time.perf_counter()
    run_on(1, "cortado", "events", "publish", "--stream", "usage", "--from", str(file))
    total = run_on(1, "cortado", "sql", "--format", "csv", "SELECT sum(tokens) FROM monthly").split()[-1]
    if int(total) != BULK_EVENTS + len(HOSTS) * REQUESTS:
        raise SystemExit(f"the view has {total} events")
    return BULK_EVENTS / (time.perf_counter() - began)


def main() -> None:
    run_on(1, "cortado", "sql", PLAN.read_text() + SETUP)
    token = run_on(1, "cortado", "init", "token", "bench", "--role", "admin").strip()
    kinds: dict[str, tuple[str, Callable[[], str]]] = {
        "a post": ("streams/usage/events", event),
        "a row by key": ("sql", lambda: "SELECT balance FROM credits WHERE subject = 'acme'"),
        "a total": ("sql", lambda: f"SELECT sum(tokens) FROM hourly WHERE subject = 'customer-{next(IDS) % 75}'"),
        "a spending": ("sql?keep=false", lambda: json.dumps({"sql": SPENDING, "parameters": [str(next(IDS))]})),
    }
    for what, (path, body) in kinds.items():
        times = [median(post_all(host, token, path, [body() for _ in range(REQUESTS)])) for host in HOSTS]
        print(f"{what}: {min(times):.1f} to {max(times):.1f} ms", flush=True)
    print(f"a bulk load: {events_a_second():,.0f} events a second")


if __name__ == "__main__":
    main()
