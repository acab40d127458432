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
def postgres():
    with engines.postgres_server(Path(shutil.which("initdb")).parent) as url:
        yield url


@pytest.fixture
def url(cluster):
    return cluster.login()[0]


@pytest.fixture
def alike(url, postgres):
    """Checks that a function of a URL gives the same for both servers."""
    with psycopg.connect(postgres) as connection:
        connection.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")

    def check(use):
        expected = list(use(postgres))
        assert expected
        assert list(use(url)) == expected

    return check


@pytest.fixture
def shop(alike: Alike, url: str, postgres: str) -> Alike:
    """The same, with the tables of shop.sql."""
    for address in [postgres, url]:
        with psycopg.connect(address) as connection:
            connection.execute(Path(__file__).with_name("shop.sql").read_text())
    return alike
