"""A long run at a fixed rate with a short retention. Checks every query, and prints memory and disk each minute."""

import random
import statistics
import time
import uuid
from collections import Counter, deque
from datetime import timedelta
from pathlib import Path

from .nodes import Meter, start_meter
from .usage import CUSTOMERS, OCTOBER, check, event

RATE = 2_000
POSTS_PER_SECOND = 4
# The stream has retired the oldest of so many minutes, and the view `minutes` still has it.
CHECKED_MINUTES = 5


class Soak:
    """Posts and queries take turns, so each result has exactly one correct value."""

    def __init__(self, meter: Meter) -> None:
        self.meter = meter
        self.rng = random.Random(1)
        self.totals: Counter[str] = Counter()
        self.minutes: deque[Counter[str]] = deque(maxlen=CHECKED_MINUTES)
        self.retries: list[str] = []
        self.sent = 0
        self.began = time.monotonic()

    def post_due(self, limit: int) -> str:
        """Posts the events that are due, and 1 % of the previous post again. Returns the last customer."""
        time.sleep(1 / POSTS_PER_SECOND)
        due = min(limit, int(RATE * (time.monotonic() - self.began)), self.sent + 10 * RATE)
        lines = []
        for number in range(self.sent, due):
            subject, tokens = f"customer-{self.rng.randrange(CUSTOMERS)}", self.rng.randrange(1, 8000)
            event_id = uuid.UUID(int=self.rng.getrandbits(128))
            lines.append(event(event_id, OCTOBER + timedelta(seconds=number / RATE), subject, tokens))
            self.totals[subject] += tokens
            self.minutes[-1][subject] += tokens
        self.meter.post("".join(self.retries + lines))
        self.sent, self.retries = due, lines[::100]
        return subject

    def run_minute(self, minute: int) -> list[float]:
        """Returns the seconds that the queries for one customer took."""
        self.minutes.append(Counter())
        limit, seconds, posts = 60 * RATE * (minute + 1), [], 0
        while self.sent < limit:
            subject = self.post_due(limit)
            if posts % POSTS_PER_SECOND == 0:
                began = time.perf_counter()
                found = self.meter.query("SELECT tokens FROM totals WHERE subject = $1", subject)
                seconds.append(time.perf_counter() - began)
                check(f"the total of {subject}", found, [[self.totals[subject]]])
            posts += 1
        return seconds

    def check_sums(self, minute: int) -> None:
        query, sums = self.meter.query, "SELECT count(DISTINCT subject), sum(tokens) FROM"
        oldest, newest = (str(OCTOBER + timedelta(minutes=minute - age)) for age in [len(self.minutes) - 1, 0])
        for what, found, expected in [
            ("the running totals", query(f"{sums} totals"), self.totals),
            (f"the minute {oldest}", query(f"{sums} minutes WHERE minute = $1", oldest), self.minutes[0]),
            (f"the events since {newest}", query(f"{sums} usage WHERE time >= $1", newest), self.minutes[-1]),
        ]:
            check(what, found, [[len(expected), expected.total()]])


def soak(cortado: Path, work: Path, minutes: int) -> None:
    print("| minute | resident, MB | data folder, MB | scratch files, MB | query, ms (p50, most) | behind, s |")
    print("|---" * 6 + "|")
    with start_meter(cortado, work / "cluster-soak", Path(__file__).with_suffix(".sql")) as meter:
        run = Soak(meter)
        for minute in range(minutes):
            seconds = run.run_minute(minute)
            behind = time.monotonic() - run.began - 60 * (minute + 1)
            columns = zip(*((node.resident, node.disk, node.scratch) for node in meter.footprints()), strict=True)
            sizes = " | ".join(", ".join(f"{size / 1e6:.0f}" for size in column) for column in columns)
            latency = f"{1000 * statistics.median(seconds):.0f}, {1000 * max(seconds):.0f}"
            print(f"| {minute + 1} | {sizes} | {latency} | {behind:.0f} |", flush=True)
            run.check_sums(minute)
        print(f"\n{run.sent:,} events; all results were correct, and {meter.repeats} requests got 503")
