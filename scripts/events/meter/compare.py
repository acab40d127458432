"""Sums each customer's month from a file of events, and compares the sums with Cortado's. Exit code 4 if any differ."""

import argparse
import csv
import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

MISMATCH = 4
Record = dict[str, Any]


def billable(lines: Iterable[bytes]) -> Iterator[Record]:
    """The valid prompts, with their duplicates."""
    for event in map(json.loads, lines):
        if event["type"] == "prompt" and str(event["data"]["tokens"]).isdigit():
            yield event


def monthly_sums(events: Iterable[Record]) -> dict[tuple[str, str], dict[str, Decimal]]:
    """The first event of each id counts. send.py posts them in the order of the file."""
    first: dict[tuple[str, str], Record] = {}
    for event in events:
        first.setdefault((event["source"], event["id"]), event)
    months: dict[tuple[str, str], dict[str, Decimal]] = {}
    for event in first.values():
        sums = months.setdefault((event["time"][:7], event["subject"]), defaultdict(Decimal))
        tokens = Decimal(event["data"]["tokens"])
        sums["calls"] += 1
        sums["tokens"] += tokens
        sums["cost"] += tokens * Decimal(event["data"]["price"])
    return months


def read_rows(file: Path) -> list[Record]:
    """The rows of a query's CSV file, or the last revisions of published rows."""
    lines = file.read_text().splitlines()
    if file.suffix == ".csv":
        return list(csv.DictReader(lines))
    published = (json.loads(line, parse_float=Decimal) for line in lines)
    last = {row["key"]: row for row in sorted(published, key=lambda row: (row["revision"], row["cut"]))}
    return [row for row in last.values() if not row.get("deleted")]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("events", type=Path)
    parser.add_argument("rows", type=Path, help="with month, subject, and some of calls, tokens and cost")
    arguments = parser.parse_args()
    expected = monthly_sums(billable(arguments.events.read_bytes().splitlines()))
    rows = read_rows(arguments.rows)
    differences = []
    for row in rows:
        sums = expected.pop((row["month"][:7], row["subject"]), {})
        compared = sums.keys() & row.keys()
        if not compared or any(Decimal(row[name]) != sums[name] for name in compared):
            differences.append(f"Cortado has {row}, but Python has {dict(sums)}")
    differences += [f"Cortado lacks {month} of {subject}" for month, subject in expected]
    if differences:
        print(f"{arguments.rows.name}: {len(differences):,} rows differ, such as:", *differences[:10], sep="\n")
        raise SystemExit(MISMATCH)
    print(f"{arguments.rows.name}: all {len(rows):,} rows equal Python's sums")


if __name__ == "__main__":
    main()
