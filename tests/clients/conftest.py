"""A cluster of three nodes, and a PostgreSQL whose answers are the expected ones."""

import contextlib
import json
import re
import shutil
import subprocess
import uuid
from collections.abc import Callable, Iterable
from pathlib import Path

import engines
import psycopg
import pytest

Alike = Callable[[Callable[[str], Iterable[object]]], None]


def first_host(url: str) -> str:
    """For the clients whose URLs take one host."""
    return re.sub(",[^/]*", "", url)


def outcomes(url, statements, arrange=lambda rows: sorted(rows, key=repr)):
    """Each statement with its rows, its count or its SQLSTATE."""

    def outcome(statement):
        try:
            cursor = connection.execute(statement)
        except psycopg.Error as error:
            return error.sqlstate
        return arrange(cursor.fetchall()) if cursor.description else cursor.rowcount

    with psycopg.connect(url, autocommit=True) as connection:
        return [(statement, outcome(statement)) for statement in statements]


class Cluster:
    def __init__(self, folder):
        self.folder = folder

    def run(self, *arguments):
        command = ["cortado", "--cluster", self.folder, "--json", *arguments]
        return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=120).stdout)

    def login(self, role="client"):
        """The URL of all nodes for a new owner, and the id of its token."""
        token = self.run("init", "token", f"u{uuid.uuid4().hex[:8]}", "--role", role)
        hosts = ",".join(member["pg_addr"] for member in self.run("nodes")["members"])
        return f"postgresql://{token['name']}:{token['token']}@{hosts}/cortado", token["id"]


@contextlib.contextmanager
def running(folder):
    cluster = Cluster(folder / "cluster")
    try:
        cluster.run("local", "up", "--dir", cluster.folder, "--nodes", "3", "--reviver", "none")
        cluster.run("sql", "SHOW TABLES; SELECT 1")
        yield cluster
    finally:
        cluster.run("local", "down", "--wipe")


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    with running(tmp_path_factory.mktemp("shared")) as cluster:
        yield cluster


@pytest.fixture
def own_cluster(tmp_path):
    with running(tmp_path) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def postgres_server():
    with engines.postgres_server(Path(shutil.which("initdb")).parent) as url:
        yield url


@pytest.fixture
def postgres(postgres_server):
    """An empty database."""
    name = f"d{uuid.uuid4().hex[:8]}"
    with psycopg.connect(postgres_server, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name}")
    return f"{postgres_server.rpartition('/')[0]}/{name}"


@pytest.fixture
def url(cluster):
    return cluster.login()[0]


@pytest.fixture
def alike(url, postgres):
    """Checks that a function of a URL gives the same for both servers."""

    def check(use):
        expected = list(use(postgres))
        assert expected
        pairs = zip(use(url), expected, strict=True)
        differences = [f"{own}\nPostgreSQL: {other}" for own, other in pairs if own != other]
        assert not differences, "\n".join(differences)

    return check


@pytest.fixture
def shop(alike: Alike, url: str, postgres: str) -> Alike:
    """The same, with the tables of shop.sql."""
    for address in [postgres, url]:
        with psycopg.connect(address) as connection:
            connection.execute(Path(__file__).with_name("shop.sql").read_text())
    return alike
