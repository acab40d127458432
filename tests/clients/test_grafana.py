"""Simple queries with the constructs that Grafana's data source sends: for its builder, and from its macros."""

from collections.abc import Iterator

import psycopg
import pytest
from conftest import Alike

PATH = "string_to_array(current_setting('search_path'), ',')"
IS_SEARCHED = f"""quote_ident(table_schema) IN (
    SELECT CASE WHEN trim(path[n]) <> '"$user"' THEN trim(path[n]) ELSE user END
    FROM generate_series(array_lower({PATH}, 1), array_upper({PATH}, 1)) AS n, {PATH} path)"""
SYSTEM = "('pg_catalog', 'pg_toast', 'information_schema')"


def columns_of(name: str) -> str:
    parts = f"parse_ident('{name}')"
    return f"""SELECT data_type AS "type", quote_ident(column_name) AS "column" FROM information_schema.columns
        WHERE CASE WHEN array_length({parts}, 1) = 1 THEN {IS_SEARCHED} AND table_name = '{name}'
            ELSE ({parts})[2] = quote_ident(table_name) AND ({parts})[1] = table_schema END
        ORDER BY ordinal_position"""


QUERIES = {
    "version": "SELECT current_setting('server_version_num')::int / 100 >= 1400 AS recent",
    "extension": "SELECT extversion FROM pg_extension WHERE extname = 'absent'",
    "schemas": f"SELECT schema_name FROM information_schema.schemata WHERE schema_name NOT IN {SYSTEM}",
    "tables": f"""SELECT CASE WHEN {IS_SEARCHED} THEN '' ELSE table_schema || '.' END || table_name AS "table"
        FROM information_schema.tables WHERE quote_ident(table_schema) NOT IN {SYSTEM}
        ORDER BY CASE WHEN {IS_SEARCHED} THEN 1 ELSE 2 END, 1""",
    "columns": columns_of("calls"),
    "columns in a schema": columns_of("public.prices"),
    "series": """SELECT floor(extract(epoch from at)/300)*300 AS "time", model AS metric, avg(seconds) FROM calls
        WHERE at BETWEEN '2025-10-07T09:00:00.123Z' AND '2025-10-07T10:00:00Z' GROUP BY 1, 2 ORDER BY 1, 2""",
    "epochs": """SELECT extract(epoch from at) as "time", floor((id)/2)*2 AS pair FROM calls
        WHERE id >= 1 AND id <= 3 AND model IN ('large','small') ORDER BY 1 LIMIT 50""",
}


@pytest.mark.parametrize("name", QUERIES)
def test_queries(shop: Alike, name: str) -> None:
    def use(url: str) -> Iterator[object]:
        with psycopg.connect(url, autocommit=True) as connection:
            connection.execute("-- ping")
            cursor = connection.execute(QUERIES[name])
            yield cursor.statusmessage, [column.name for column in cursor.description], cursor.fetchall()

    shop(use)
