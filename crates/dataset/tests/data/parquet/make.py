#!/usr/bin/env python3
"""Makes the Parquet files of this folder: pip install pyarrow duckdb; ./make.py"""

import datetime as dt
import decimal
import os
import uuid

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq

os.chdir(os.path.dirname(os.path.abspath(__file__)))
D = decimal.Decimal
UTC = dt.timezone.utc

# One row with values, one of nulls, and one with values at the edges.
COLUMNS = {
    "text": (pa.string(), ["a, \"b\"\nc", None, ""]),
    "int8": (pa.int8(), [1, None, -128]),
    "int64": (pa.int64(), [9007199254740993, None, -(2**63)]),
    "uint64": (pa.uint64(), [7, None, 2**64 - 1]),
    "uint32": (pa.uint32(), [7, None, 2**32 - 1]),
    "float32": (pa.float32(), [0.1, None, float("inf")]),
    "float64": (pa.float64(), [12.34, None, 1e-9]),
    "bool": (pa.bool_(), [True, None, False]),
    "date": (pa.date32(), [dt.date(2024, 2, 29), None, dt.date(1, 1, 1)]),
    "milli": (pa.timestamp("ms"), [dt.datetime(2024, 1, 31, 10, 6, 50, 250000), None, dt.datetime(1969, 12, 31, 23, 59, 59)]),
    "micro": (pa.timestamp("us", tz="UTC"), [dt.datetime(2024, 1, 31, 10, 6, 50, 1, UTC), None, dt.datetime(9999, 12, 31, 23, 59, 59, 0, UTC)]),
    "nano": (pa.timestamp("ns"), [1706695610123456789, None, -1]),
    "time": (pa.time64("us"), [dt.time(10, 6, 50, 5), None, dt.time(0, 0)]),
    "decimal": (pa.decimal128(12, 2), [D("1234.50"), None, D("-0.01")]),
    "wide": (pa.decimal128(38, 18), [D("12345678901234567890.123456789012345678"), None, D("-1e-18")]),
    "binary": (pa.binary(), [b"bytes", None, b"\xff"]),
}
pq.write_table(
    pa.table({name: pa.array(values, kind) for name, (kind, values) in COLUMNS.items()}),
    "types.parquet",
)

# Old programs write timestamps of 96 bits, and no logical types.
old = {name: COLUMNS[name] for name in ["text", "milli", "nano", "date", "decimal"]}
pq.write_table(
    pa.table({name: pa.array(values, kind) for name, (kind, values) in old.items()}),
    "old.parquet",
    version="1.0",
    use_deprecated_int96_timestamps=True,
)

# 150 rows in three row groups, packed in each way, with pages of both versions.
rows = range(150)
packed = pa.table({
    "unused": pa.array(["x" * 20] * 150),
    "n": pa.array([None if i % 5 == 0 else i for i in rows], pa.int32()),
    "k": pa.array([f"key {i % 7}" for i in rows]),
    "v": pa.array([D(i) * D("1.25") for i in rows], pa.decimal128(12, 2)),
})
for codec, version in [("none", 1), ("snappy", 1), ("gzip", 2), ("zstd", 1), ("zstd", 2)]:
    pq.write_table(
        packed,
        f"{codec}-{version}.parquet",
        compression=codec,
        row_group_size=50,
        data_page_version=f"{version}.0",
        data_page_size=256,
        write_page_checksum=True,
    )

# What can't be read, and another writer.
nested = pa.table({"k": pa.array([[1, 2]]), "s": pa.array([{"a": 1}]), "n": pa.array([1])})
pq.write_table(nested, "nested.parquet")
duckdb.sql("SET threads = 1")
duckdb.sql(f"""
    COPY (SELECT i::INT AS n, 'key ' || i % 7 AS k, (i * 1.25)::DECIMAL(12, 2) AS v,
                 '{uuid.UUID(int=1)}'::UUID AS id, DATE '2024-01-01' + i::INT AS d,
                 TIMESTAMPTZ '2024-01-01 00:00:00+00' + to_minutes(i) AS at
          FROM range(150) t(i))
    TO 'duckdb.parquet' (FORMAT parquet, COMPRESSION zstd)
""")

# A second and a half, in two units.
for unit, count in [("ms", 1500), ("us", 1500000)]:
    took = pa.array([count], pa.duration(unit))
    calls = pa.table({"n": [1], "took": took, "s": pa.StructArray.from_arrays([took], ["took"])})
    pq.write_table(calls, f"took-{unit}.parquet")

# March 2025, as pandas stores a month.
extension = {"ARROW:extension:name": "pandas.period", "ARROW:extension:metadata": '{"freq": "M"}'}
months = pa.schema([pa.field("month", pa.int64(), metadata=extension), pa.field("n", pa.int64())])
pq.write_table(pa.table([[662], [1]], schema=months), "periods.parquet")
