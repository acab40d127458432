"""Java's driver, through Jdbc.java."""

import os
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from conftest import Alike, Cluster


def jdbc(url: str, task: str) -> list[str]:
    parts = urlsplit(url)
    address = f"jdbc:postgresql://{url.split('@')[1]}?user={parts.username}&password={parts.password}"
    options = ["-Duser.timezone=Europe/Berlin", "-XX:TieredStopAtLevel=1", "-cp", os.environ["JDBC_JAR"]]
    command = ["java", *options, Path(__file__).with_name("Jdbc.java"), address, task]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=300).stdout.splitlines()


@pytest.mark.parametrize("task", ["statements", "arrays", "metadata", "keys"])
def test_jdbc(shop: Alike, task: str) -> None:
    shop(lambda url: jdbc(url, task))


def test_a_url_with_several_hosts_survives_a_killed_node(own_cluster: Cluster) -> None:
    url = own_cluster.login("reader")[0]
    own_cluster.run("sql", "CREATE TABLE t AS SELECT 7 AS n; FROM t")
    own_cluster.run("local", "kill", "node-1")
    assert jdbc(url, "SELECT n FROM t") == ["n=7"]
