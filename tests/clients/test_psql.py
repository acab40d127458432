"""psql's commands that read the catalog."""

import csv
import subprocess
from collections.abc import Iterator

import pytest
from conftest import Alike
from psycopg.conninfo import conninfo_to_dict


def psql(url: str, *commands: str) -> list[list[str]]:
    """The lines of the output as cells, with one name for the user of either server."""
    command = ["psql", "-XAq", "-v", "ON_ERROR_STOP=1", *(f"--command={text}" for text in commands), url]
    lines = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=120).stdout.splitlines()
    user = conninfo_to_dict(url)["user"]
    return [["me" if cell == user else cell for cell in row] for row in csv.reader(lines, delimiter="|")]


@pytest.mark.parametrize("command", [r"\dt", r"\dt pri*", r"\dv", r"\d", r"\d prices", r"\d calls", r"\d offered"])
def test_tables_and_views(shop: Alike, command: str) -> None:
    shop(lambda url: psql(url, command))


def test_materialized_views(alike: Alike, postgres: str) -> None:
    def use(url: str) -> Iterator[object]:
        columns = "usage (id text, time timestamptz, customer text, PRIMARY KEY (id))"
        source = f"CREATE TABLE {columns}" if url == postgres else f"CREATE STREAM {columns} WITH (time = 'time')"
        view = "CREATE MATERIALIZED VIEW totals AS SELECT customer, count(*) AS n FROM usage GROUP BY 1"
        yield from psql(url, source, view, r"\dm", r"\d totals")

    alike(use)


def test_databases(alike: Alike) -> None:
    def use(url: str) -> Iterator[object]:
        title, header, *rows, _ = psql(url, r"\l")
        yield title, header[:5], [row[2] for row in rows if row[0] == conninfo_to_dict(url)["dbname"]]

    alike(use)
