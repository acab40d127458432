"""Prints invented API usage as CloudEvents, in the order of arrival. Equal arguments give equal events."""

import argparse
import json
import random
import sys
import uuid
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple

START = datetime(2025, 10, 15, tzinfo=UTC)
SPAN = timedelta(weeks=6)
CUSTOMERS = 500
PRICES = {"small": "0.000002", "medium": "0.000015", "large": "0.000075"}


class Delivery(NamedTuple):
    arrival: datetime
    kind: str
    event: dict[str, Any]


def deliveries(rng: random.Random, time: datetime) -> Iterator[Delivery]:
    """What the gateways send about one call."""
    model, tokens = rng.choice(list(PRICES)), rng.randint(1, 8000)
    data = {"model": model, "tokens": rng.choice([tokens, str(tokens)]), "price": PRICES[model]}
    event = {
        "specversion": "1.0",
        "source": "gateway-eu",
        "id": str(uuid.UUID(int=rng.getrandbits(128), version=4)),
        "time": time.isoformat(timespec="milliseconds"),
        "type": "prompt" if rng.random() < 0.9 else "login",
        "subject": f"customer-{int(CUSTOMERS ** rng.random()):03}",
        "data": data,
    }
    later = time + timedelta(days=rng.uniform(0, 10))
    yield Delivery(later, "late", event) if rng.random() < 0.03 else Delivery(time, "on time", event)
    if rng.random() < 0.05:
        yield Delivery(later, "retries", event)
    if rng.random() < 0.01:
        yield Delivery(time, "with an id of another source", event | {"source": "gateway-us"})
    if rng.random() < 0.002:
        yield Delivery(time, "invalid", event | {"data": data | {"tokens": "many"}})
    if rng.random() < 0.002:
        earlier = (time - timedelta(hours=rng.uniform(1, 12))).isoformat(timespec="milliseconds")
        yield Delivery(later, "that reuse an id", event | {"time": earlier, "data": data | {"tokens": 1}})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--calls", type=int, required=True)
    arguments = parser.parse_args()
    rng = random.Random(arguments.seed)
    times = (START + SPAN * number / arguments.calls for number in range(arguments.calls))
    sent = sorted((one for time in times for one in deliveries(rng, time)), key=lambda one: one.arrival)
    for one in sent:
        print(json.dumps(one.event))
    kinds = Counter(one.kind for one in sent).most_common()
    print(f"{len(sent):,} events:", ", ".join(f"{count:,} {kind}" for kind, count in kinds), file=sys.stderr)


if __name__ == "__main__":
    main()
