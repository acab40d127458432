"""Invented API usage as files of CloudEvents, and the sums that a meter must find in them. DuckDB makes both."""

import zlib
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import duckdb

CUSTOMERS = 100_000
OCTOBER = datetime(2025, 10, 1)
Rows = list[list[Any]]


@dataclass(frozen=True)
class Usage:
    """Events in the order of their times. Every hundredth line repeats an earlier one."""

    events: int
    start: datetime = OCTOBER
    span: timedelta = timedelta(days=30)
    customers: int = CUSTOMERS

    def relation(self, lines: range) -> str:
        step = self.span / timedelta(milliseconds=1) / self.events
        return f"""(
            SELECT line <> n AS is_retry,
                   'gateway-' || hash(8 * n) % 4 AS source,
                   md5('{self.start}' || n)::uuid AS id,
                   timestamp '{self.start}' + to_milliseconds(floor(n * {step}::double)::bigint) AS time,
                   if(hash(8 * n + 1) % 20 = 0, 'login', 'prompt') AS type,
                   (hash(8 * n + 2) % {self.customers})::int AS customer,
                   'customer-' || customer AS subject,
                   (hash(8 * n + 3) % 4 + 1)::int AS tier,
                   ['tiny', 'small', 'medium', 'large'][tier] AS model,
                   [0.000001, 0.000002, 0.000015, 0.000075][tier] AS price,
                   (hash(8 * n + 4) % 8000 + 1)::int AS tokens
            FROM (SELECT range AS line, if(line % 100 = 99, line - 50, line) AS n
                  FROM range({lines.start}, {lines.stop})))"""

    def files(self, work: Path, count: int = 1) -> list[Path]:
        """The events in so many files, which are kept for later runs."""
        parts = (range(self.events * part // count, self.events * (part + 1) // count) for part in range(count))
        return [self.file(work, lines) for lines in parts]

    def file(self, work: Path, lines: range) -> Path:
        query = f"""
            SELECT concat('{{"specversion":"1.0","source":"', source, '","id":"', id,
                          '","time":"', strftime(time, '%Y-%m-%dT%H:%M:%S.%gZ'), '","type":"', type,
                          '","subject":"', subject, '","data":{{"model":"', model, '","tokens":', tokens,
                          ',"price":', price, '}}}}')
            FROM {self.relation(lines)}"""
        path = work / "data-usage" / f"{self.events}-{lines.start}-{zlib.crc32(query.encode()):08x}.ndjson"
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            partial = path.with_suffix(".new")
            duckdb.execute(f"COPY ({query}) TO ? (FORMAT csv, HEADER false, QUOTE '', DELIMITER '|')", [str(partial)])
            partial.rename(path)
        return path

    def query(self, sql: str) -> Rows:
        """Runs a query over `billed`, the prompts without their retries."""
        billed = f"SELECT * FROM {self.relation(range(self.events))} WHERE type = 'prompt' AND NOT is_retry"
        return [list(row) for row in duckdb.execute(f"WITH billed AS ({billed}) {sql}").fetchall()]

    def totals(self) -> Rows:
        return self.query("SELECT sum(tokens), count(*) FROM billed")


def event(event_id: object, time: datetime, subject: str, tokens: int) -> str:
    """One prompt. The time is in UTC."""
    return (
        f'{{"specversion":"1.0","source":"gateway-0","id":"{event_id}","time":"{time.isoformat()}Z","type":"prompt",'
        f'"subject":"{subject}","data":{{"model":"small","tokens":{tokens},"price":0.000002}}}}\n'
    )


def check(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise SystemExit(f"{what}: expected {expected}, but found {found}")
