"""What many kept ids cost: the rates of new events, and the pause after a failover."""

import time
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import cached_property
from pathlib import Path

from serving.wrk import Request, send

from .nodes import Meter
from .usage import Usage, check, event

# Few customers make the views cheap, so that the ids weigh more.
CUSTOMERS = 1_000
CLIENTS = 32
POST_SECONDS = 5
# The events of one file. It is deleted once it is published.
FILE_EVENTS = 5_000_000
NOW = datetime.now(UTC).replace(tzinfo=None, microsecond=0)
POST = Request("streams/usage/events", event("{id}", NOW, "poster-{key}", 7), CUSTOMERS)


@dataclass
class Filled:
    """A meter that has the events of the last month."""

    meter: Meter
    work: Path
    events: int
    turns: int = 0

    @cached_property
    def usage(self) -> Usage:
        return Usage(self.events, NOW - timedelta(days=31), customers=CUSTOMERS)

    def publish(self, usage: Usage, lines: range) -> float:
        """Returns the seconds until the views have these lines."""
        file = usage.file(self.work, lines)
        try:
            return self.meter.seconds_into_views(file)
        finally:
            file.unlink()

    def fill(self) -> None:
        for first in range(0, self.events, FILE_EVENTS):
            self.publish(self.usage, range(first, min(first + FILE_EVENTS, self.events)))
        # The oldest ids must still be known.
        self.publish(self.usage, range(self.events // 1000))
        check("the totals", self.meter.totals("monthly"), self.usage.totals())
        self.meter.post(event("probe", self.usage.start, "probe", 1))
        self.meter.await_free_space()

    def bulk_rate(self, events: int) -> float:
        self.turns += 1
        start = NOW - timedelta(days=1, minutes=-self.turns)
        new = replace(self.usage, events=events, start=start, span=timedelta(minutes=1))
        rate = events / self.publish(new, range(events))
        self.meter.settle()
        return rate

    def post_rate(self) -> float:
        rate = send(self.meter, POST, CLIENTS, POST_SECONDS).per_second
        self.meter.settle()
        return rate

    def failover_millis(self) -> float:
        """The time from the death of the coordinator until a total has new events of all slots, and no retry."""
        meter, self.turns = self.meter, self.turns + 1
        subject, coordinator = f"failover-{self.turns}", meter.status()["coordinator"]
        events = "".join(event(f"{subject}-{number}", NOW, subject, 1) for number in range(1_000))
        meter.cluster.local("kill", coordinator)
        began = time.perf_counter()
        meter.post(events + event("probe", NOW, subject, 1_000_000))
        total = meter.query("SELECT sum(tokens) FROM monthly WHERE subject = $1", subject)
        millis = 1000 * (time.perf_counter() - began)
        check("the total after a failover", total, [[1_000]])
        meter.cluster.local("start", coordinator)
        while meter.status()["coordinator"] != coordinator:
            time.sleep(0.2)
        meter.pids = meter.cluster.pids()
        meter.settle()
        return millis
