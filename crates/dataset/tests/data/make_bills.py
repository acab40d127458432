#!/usr/bin/env python3
"""Makes the files of bills in this folder: pip install pyarrow openpyxl; ./make_bills.py"""

import datetime as dt
from decimal import Decimal
from pathlib import Path

import openpyxl
import pyarrow as pa
import pyarrow.parquet as pq

HERE = Path(__file__).parent
CREDIT = pa.struct([("kind", pa.string()), ("amount", pa.decimal128(9, 2))])
PROJECT = pa.struct([("name", pa.string()), ("labels", pa.list_(pa.string()))])

# Rows with values, with empty ones, with nulls, and with nulls inside.
COLUMNS = {
    "id": (pa.string(), ["a", "b", "c", "d"]),
    "time": (pa.timestamp("s"), [dt.datetime(2025, 3, day) for day in range(1, 5)]),
    "tags": (pa.map_(pa.string(), pa.string()), [[("team", "web"), ('"\\', "é\n")], [], None, [("team", None)]]),
    "credits": (
        pa.list_(CREDIT),
        [[{"kind": "free", "amount": Decimal("-1.50")}, {"kind": "promo", "amount": None}], [], None, [None]],
    ),
    "hours": (pa.list_(pa.int64()), [[1, 9007199254740993], [], None, [None, 2]]),
    "days": (pa.list_(pa.date32()), [[dt.date(2025, 3, 1)], [], None, [None]]),
    "grid": (pa.list_(pa.list_(pa.float64())), [[[0.1, 2.0], [], [3.5]], [[]], None, [None, [None]]]),
    "counts": (pa.map_(pa.int32(), pa.list_(pa.bool_())), [[(1, [True, False]), (2, [])], [], None, [(3, None)]]),
    "project": (
        PROJECT,
        [{"name": "x", "labels": ["a,b", "NULL", '"', ""]}, {"name": "", "labels": []}, None, {}],
    ),
}
bill = pa.table({name: pa.array(values, kind) for name, (kind, values) in COLUMNS.items()})
pq.write_table(bill, HERE / "parquet" / "bill.parquet", row_group_size=3, store_schema=False)

# Arrow writes a page without values behind a long list.
lists = pa.table({"k": [list(range(size)) for size in [9, 1]], "x": [[0.5, float("nan")], []]})
pq.write_table(lists, HERE / "parquet" / "lists.parquet", data_page_size=1, write_batch_size=2)

# The format of the cells hides their times.
book = openpyxl.Workbook()
sheet = book.worksheets[0]
sheet.append(["id", "at"])
for name, hour in [("a", 0), ("b", 23)]:
    sheet.append([name, dt.datetime(2025, 3, 1, hour)])
    sheet.cell(sheet.max_row, 2).number_format = "yyyy-mm-dd"
book.save(HERE / "calls.xlsx")
