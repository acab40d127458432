"""The same meter in ClickHouse's engine (chDB), inside this process: one copy, no fsync and no HTTP."""

import csv
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import chdb

from .usage import Rows

# The sort key begins with the customer, so FINAL reads only that customer's granules. An exact retry has an equal key.
TABLE = """
    CREATE TABLE meter.usage (
        source LowCardinality(String), id String, time DateTime64(3, 'UTC'), type LowCardinality(String),
        subject String, model LowCardinality(String), tokens Int64, price Decimal(18, 6)
    ) ENGINE = ReplacingMergeTree PARTITION BY toYYYYMM(time) ORDER BY (subject, time, source, id)"""
INSERT = """
    INSERT INTO meter.usage SELECT source, id, time, type, subject, data.model, data.tokens, data.price
    FROM file({file:String}, JSONEachRow, 'source String, id String, time DateTime64(3), type String, subject String,
                                           data Tuple(model String, tokens Int64, price Decimal(18, 6))')
    SETTINGS date_time_input_format = 'best_effort'"""
TOTALS = "SELECT sum(tokens), count() FROM meter.usage FINAL WHERE type = 'prompt'"


class ClickHouse:
    """One thread may insert while another one queries."""

    def __init__(self, writer: Any, reader: Any) -> None:
        self.writer, self.reader = writer, reader
        writer.query("CREATE DATABASE meter")
        writer.query(TABLE)

    def query(self, sql: str, **parameters: str) -> Rows:
        text = str(self.reader.query(sql, "CSV", params=parameters))
        return [[int(value) for value in row] for row in csv.reader(text.splitlines())]

    def insert(self, file: Path) -> None:
        self.writer.query(INSERT, params={"file": str(file)})

    def totals(self) -> Rows:
        return self.query(TOTALS)

    def month(self, subject: str) -> Rows:
        october = "time >= '2025-10-01' AND time < '2025-11-01'"
        return self.query(f"{TOTALS} AND subject = {{subject:String}} AND {october}", subject=subject)

    def settle(self) -> None:
        while self.query("SELECT count() FROM system.merges") != [[0]]:
            time.sleep(0.2)

    def disk(self) -> int:
        return int(self.query("SELECT sum(bytes_on_disk) FROM system.parts WHERE active AND table = 'usage'")[0][0])


@contextmanager
def start_clickhouse(work: Path) -> Iterator[ClickHouse]:
    with (
        tempfile.TemporaryDirectory(prefix="clickhouse-", dir=work) as folder,
        closing(chdb.connect(folder)) as writer,
        closing(chdb.connect(folder)) as reader,
    ):
        yield ClickHouse(writer, reader)
