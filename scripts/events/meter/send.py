"""Posts a file of events to the stream `usage` with the token in TOKEN, and queries the number of calls meanwhile.

Each result must include all calls that were acknowledged before its query began, and no call twice. Otherwise the exit
code is 4.
"""

import argparse
import http.client
import itertools
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from compare import MISMATCH, billable

REQUESTS_PER_SECOND = 10
ATTEMPT_SECONDS = 5
GIVE_UP_SECONDS = 120


class Client:
    """Repeats a failed request at the next node."""

    def __init__(self, addresses: list[str]) -> None:
        self.addresses = itertools.cycle(addresses)
        self.address = next(self.addresses)
        self.repeats = 0

    def post(self, path: str, body: bytes) -> Any:
        deadline = time.monotonic() + GIVE_UP_SECONDS
        headers = {"Authorization": f"Bearer {os.environ['TOKEN']}"}
        while time.monotonic() < deadline:
            try:
                with closing(http.client.HTTPConnection(self.address, timeout=ATTEMPT_SECONDS)) as connection:
                    connection.request("POST", f"/api/v1/{path}", body, headers)
                    response = connection.getresponse()
                    # Some of the generated events are invalid. The others count.
                    if response.status == http.HTTPStatus.OK or (
                        response.status == http.HTTPStatus.UNPROCESSABLE_ENTITY and path.endswith("/events")
                    ):
                        return json.load(response)
                    problem = f"{response.status} {response.read().decode()}"
                if response.status != http.HTTPStatus.SERVICE_UNAVAILABLE:
                    break
            except (OSError, http.client.HTTPException) as error:
                problem = repr(error)
            self.address = next(self.addresses)
            self.repeats += 1
            time.sleep(0.1)
        raise SystemExit(f"POST {path} failed: {problem}")


@dataclass
class Calls:
    """Numbers of different billable calls."""

    sent: int = 0
    acknowledged: int = 0


def send(client: Client, lines: list[bytes], rate: int, calls: Calls) -> None:
    began, size = time.monotonic(), max(1, rate // REQUESTS_PER_SECOND)
    ids: set[tuple[str, str]] = set()
    for at in range(0, len(lines), size):
        time.sleep(max(0, began + at / rate - time.monotonic()))
        batch = lines[at : at + size]
        ids.update((event["source"], event["id"]) for event in billable(batch))
        calls.sent = len(ids)
        client.post("streams/usage/events", b"\n".join(batch))
        calls.acknowledged = len(ids)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("events", type=Path)
    parser.add_argument("nodes", type=Path, help="the output of `cortado nodes --json`")
    parser.add_argument("--rate", type=int, required=True, help="events a second")
    arguments = parser.parse_args()
    addresses = [member["http_addr"] for member in json.loads(arguments.nodes.read_text())["members"]]
    writer, reader = Client(addresses), Client(addresses[::-1])
    calls, queries = Calls(), 0
    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(send, writer, arguments.events.read_bytes().splitlines(), arguments.rate, calls)
        while not sending.done():
            least = calls.acknowledged
            result = reader.post("sql", b"SELECT coalesce(sum(calls), 0) FROM monthly")
            if not least <= result["rows"][0][0] <= calls.sent:
                print(f"expected {least} to {calls.sent} calls, but the result is {result}")
                raise SystemExit(MISMATCH)
            queries += 1
            time.sleep(0.3)
        sending.result()
    print(f"all events are acknowledged; {writer.repeats} posts and {reader.repeats} queries had to be repeated")
    print(f"each of {queries} queries included all calls that were acknowledged before it")


if __name__ == "__main__":
    main()
