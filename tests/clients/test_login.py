"""Logins by SCRAM."""

import re

import psycopg
import pytest
from conftest import Cluster, first_host


def refusal(url: str, **options: str) -> str:
    with pytest.raises(psycopg.OperationalError) as caught:
        psycopg.connect(first_host(url), require_auth="scram-sha-256", **options)
    return str(caught.value)


def test_each_token_of_a_name_logs_in_with_its_own_role(cluster: Cluster, url: str) -> None:
    user = psycopg.conninfo.conninfo_to_dict(url)["user"]
    second = cluster.run("init", "token", user, "--role", "reader")
    with psycopg.connect(url, require_auth="scram-sha-256") as connection:
        connection.execute("CREATE TABLE t (n bigint)")
    with psycopg.connect(url, require_auth="scram-sha-256", password=second["token"]) as connection:
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            connection.execute("DROP TABLE t")


def test_an_unknown_user_looks_like_a_wrong_password(url: str) -> None:
    assert refusal(url, user="nobody") == refusal(url, password="wrong")
    assert "the password is no token" in refusal(url, user="nobody")


def test_a_node_without_http_has_the_port_and_keeps_its_keys(own_cluster: Cluster) -> None:
    url, settings = first_host(own_cluster.login()[0]), own_cluster.folder / "node-1/node.toml"
    own_cluster.run("local", "kill", "node-1")
    settings.write_text(re.sub(r"http_port = \d+", "", settings.read_text()))
    own_cluster.run("local", "start", "node-1")
    with psycopg.connect(url, require_auth="scram-sha-256") as connection:
        assert connection.execute("SELECT 1").fetchall() == [(1,)]
