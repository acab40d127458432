"""Senders that retry and know what was acknowledged, and the checks of answers against them.

They use HTTP, because a node refuses the command line of another release.
"""

import http.client
import itertools
import json
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cache, partial
from pathlib import Path
from typing import Any

from programs import GIVE_UP_SECONDS, Failure, Programs, expect, wait_for

BATCH = 20
CUSTOMERS = 1_000
ATTEMPT_SECONDS = 5
REST_SECONDS = 0.05
BEGINNING = datetime(2025, 10, 1)
OBJECTS = """
    CREATE STREAM usage (id text PRIMARY KEY, time timestamp, subject text, amount bigint) WITH (time = 'time');
    CREATE MATERIALIZED VIEW totals AS
    SELECT subject, count(*) AS events, sum(amount) AS amount FROM usage GROUP BY ALL;
    CREATE TABLE wallet AS SELECT 0 AS credit;
    CREATE STREAM top_ups (id bigint PRIMARY KEY, time timestamp) WITH (time = 'time')
"""


@cache
def time_of(second: int) -> str:
    return f"{(BEGINNING + timedelta(seconds=second)).isoformat()}Z"


def event(subject: str, number: int, second: int) -> str:
    """Its number is also its amount."""
    return f'{{"id":"{subject}/{number}","time":"{time_of(second)}","subject":"{subject}","amount":{number}}}\n'


def amount_of(count: int) -> int:
    return count * (count - 1) // 2


def preload(programs: Programs, count: int, file: Path) -> None:
    """Creates the objects, and stores the events of the 30 days before the senders begin."""
    programs.once("sql", OBJECTS)
    seconds = int(timedelta(days=30).total_seconds())
    with file.open("w") as lines:
        lines.writelines(event(f"c{n % CUSTOMERS}", n, (n - count) * seconds // count // 60 * 60) for n in range(count))
    programs.once("events", "publish", "--stream", "usage", "--from", str(file))
    file.unlink()
    expect(programs.rows("SELECT sum(events) FROM totals") == [[str(count)]], "the view lacks stored events")


class Client:
    """Repeats a request at the next node while it gets no answer, or 503."""

    def __init__(self, addresses: list[str], token: str, abandoned: threading.Event) -> None:
        self.addresses, self.token, self.abandoned = itertools.cycle(addresses), token, abandoned
        self.address = next(self.addresses)

    def post(self, path: str, body: str, key: str | None = None) -> Any:
        headers = {"Authorization": f"Bearer {self.token}"} | ({"Idempotency-Key": key} if key else {})
        deadline = time.monotonic() + GIVE_UP_SECONDS
        while time.monotonic() < deadline:
            try:
                with closing(http.client.HTTPConnection(self.address, timeout=ATTEMPT_SECONDS)) as connection:
                    connection.request("POST", f"/api/v1/{path}", body.encode(), headers)
                    response = connection.getresponse()
                    if response.status == http.HTTPStatus.OK:
                        return json.load(response)
                    problem = f"{response.status} {response.read().decode()}"
                if response.status != http.HTTPStatus.SERVICE_UNAVAILABLE:
                    break
            except (OSError, http.client.HTTPException) as error:
                problem = repr(error)
            self.address = next(self.addresses)
            if self.abandoned.wait(REST_SECONDS):
                break
        raise Failure(f"POST {path} at {self.address} failed: {problem}")


@dataclass
class Sender:
    """Posts numbered events. Each batch repeats the batch before it, so retries cross every step of the upgrade."""

    subject: str
    sent: int = 0
    acknowledged: int = 0

    def post(self, client: Client) -> None:
        self.sent += BATCH
        numbers = range(max(0, self.sent - 2 * BATCH), self.sent)
        client.post("streams/usage/events", "".join(event(self.subject, number, number) for number in numbers))
        self.acknowledged = self.sent

    def look_up(self, client: Client) -> None:
        """The answer holds all that was acknowledged before its query, and nothing twice."""
        least = self.acknowledged
        rows = client.post("sql", f"SELECT events, amount FROM totals WHERE subject = '{self.subject}'")["rows"]
        count, amount = map(int, rows[0]) if rows else (0, 0)
        expect(
            least <= count <= self.sent and amount_of(least) <= amount <= amount_of(self.sent),
            f"{self.subject} has {least} to {self.sent} events, but a look-up gives {count} with the amount {amount}",
        )


@dataclass
class Wallet:
    """Adds one to a table's row and an event to a stream, in one transaction under an idempotency key."""

    credit: int = 0

    def top_up(self, client: Client) -> None:
        changes = f"UPDATE wallet SET credit = credit + 1; INSERT INTO top_ups VALUES ({self.credit}, '2025-10-01')"
        client.post("sql", f"BEGIN; {changes}; COMMIT", key=f"top-up-{self.credit}")
        self.credit += 1


@dataclass
class Task:
    """A request that is made again and again."""

    kind: str
    request: Callable[[], None]
    answers: int = 0
    longest_seconds: float = 0

    def repeat(self, ended: threading.Event) -> None:
        while not ended.wait(REST_SECONDS):
            began = time.monotonic()
            self.request()
            self.longest_seconds = max(self.longest_seconds, time.monotonic() - began)
            self.answers += 1


class Load:
    """Each node first gets the posts and the look-ups of one sender."""

    def __init__(self, addresses: list[str], token: str) -> None:
        self.senders, self.wallet = [Sender(f"sender-{at}") for at in range(len(addresses))], Wallet()
        self.tasks: list[Task] = []
        self.abandoned = threading.Event()
        client = partial(Client, token=token, abandoned=self.abandoned)
        for at, sender in enumerate(self.senders):
            turn = addresses[at:] + addresses[:at]
            self.tasks.append(Task("posts", partial(sender.post, client(turn))))
            self.tasks.append(Task("look-ups", partial(sender.look_up, client(turn))))
        self.tasks.append(Task("transactions", partial(self.wallet.top_up, client(addresses))))
        self.ended, self.pool = threading.Event(), ThreadPoolExecutor(len(self.tasks))
        self.running: list[Future[None]] = [self.pool.submit(task.repeat, self.ended) for task in self.tasks]

    def await_answers(self) -> None:
        """Waits until each task has got ten more answers. Raises the failure of a task."""
        wanted = [task.answers + 10 for task in self.tasks]

        def have_come() -> bool:
            for future in self.running:
                if future.done():
                    future.result()
            return all(task.answers >= count for task, count in zip(self.tasks, wanted, strict=True))

        wait_for("answers to all senders", have_come)

    def abandon(self) -> None:
        """Ends the tasks without their last answers."""
        self.ended.set()
        self.abandoned.set()

    def finish(self) -> None:
        """Waits for the last answers, and prints the longest time that a request took with all its retries."""
        self.ended.set()
        for future in self.running:
            future.result()
        for kind in dict.fromkeys(task.kind for task in self.tasks):
            tasks = [task for task in self.tasks if task.kind == kind]
            answers, longest = sum(task.answers for task in tasks), max(task.longest_seconds for task in tasks)
            print(f"  {answers} {kind}; the longest pause: {longest:.2f} s")

    def check_sums(self, programs: Programs, preloaded: int) -> None:
        counts = [preloaded, *(sender.sent for sender in self.senders)]
        events, amount, credit = sum(counts), sum(map(amount_of, counts)), self.wallet.credit
        for query, expected in [
            ("SELECT sum(events), sum(amount) FROM totals", [events, amount]),
            ("SELECT count(*), sum(amount) FROM usage", [events, amount]),
            ("SELECT credit FROM wallet", [credit]),
            ("SELECT count(*), sum(id) FROM top_ups", [credit, amount_of(credit)]),
        ]:
            found = programs.rows(query)
            expect(found == [list(map(str, expected))], f"{query} gives {found}, not {expected}")
        programs.run("events", "check", "--stream", "usage")
        print(f"  exactly {events} events with the amount {amount}, and {credit} top-ups")
