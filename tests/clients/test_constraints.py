"""Unique keys, foreign keys and identities have the outcomes that they have in PostgreSQL."""

import os
import random
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from conftest import first_host, outcomes

SEEDS = range(int(os.environ.get("CONSTRAINT_SEEDS", "4")))
ACTIONS = ["NO ACTION", "RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"]


@pytest.mark.parametrize("name", ["constraints.sql", "sequences.sql", "merge.sql"])
def test_a_script(alike, name):
    lines = Path(__file__).with_name(name).read_text().splitlines()
    alike(lambda url: outcomes(url, [line for line in lines if not line.startswith("--")]))


def generated(seed):
    """Changes of three tables with few keys. Each can violate only one kind of constraint, or moves one row."""
    pick = random.Random(seed).choice

    def rules():
        return f"ON DELETE {pick(ACTIONS)} ON UPDATE {pick(ACTIONS)} {pick(['', 'INITIALLY DEFERRED'])}"

    yield "CREATE TABLE a (id bigint PRIMARY KEY, code bigint UNIQUE, n bigint)"
    yield f"CREATE TABLE b (id bigint PRIMARY KEY, a bigint DEFAULT 1 REFERENCES a (code) {rules()})"
    yield f"CREATE TABLE c (b bigint DEFAULT 1 REFERENCES b {rules()}, n bigint)"
    for _ in range(60):
        is_block = pick([True, False])
        yield from ["BEGIN"] * is_block
        for _ in range(pick([1, 2, 3])):
            one, two, three, four = (pick(range(1, 9)) for _ in range(4))
            rows = f"({one}, {two}, 0), ({three}, {pick([four, 'NULL'])}, 1), ({four}, {one}, 2)"
            yield pick(
                [
                    f"INSERT INTO a VALUES ({one}, {two}, 0)",
                    f"INSERT INTO a VALUES {rows} ON CONFLICT DO NOTHING",
                    f"INSERT INTO a VALUES ({one}, {two}, 0) ON CONFLICT (code) DO UPDATE SET n = a.n + 1",
                    f"INSERT INTO a VALUES ({one}, {two}, 0) ON CONFLICT (id) DO UPDATE SET code = excluded.code",
                    f"INSERT INTO b VALUES ({one}, {two})",
                    f"INSERT INTO b SELECT id, code FROM a WHERE id > {one} ON CONFLICT DO NOTHING",
                    f"INSERT INTO c VALUES ({one}, 0), (NULL, 1)",
                    f"INSERT INTO c SELECT id, 2 FROM b WHERE id < {one}",
                    f"UPDATE a SET code = {pick([two, 'NULL', 'code'])} WHERE id = {one}",
                    f"UPDATE b SET {pick(['id', 'a'])} = {two} WHERE id = {one}",
                    f"UPDATE c SET b = {two} WHERE b = {one}",
                    f"DELETE FROM {pick('ab')} WHERE id {pick('=>')} {one}",
                    f"DELETE FROM c WHERE b > {one}",
                ]
            )
        yield from [pick(["COMMIT", "COMMIT", "ROLLBACK"])] * is_block
        yield from (f"SELECT * FROM {table}" for table in "abc")


@pytest.mark.parametrize("seed", SEEDS)
def test_generated_changes(alike, seed):
    alike(lambda url: outcomes(url, generated(seed)))


def test_concurrent_writers_at_all_nodes_keep_each_constraint(url):
    hosts = url.split("@")[1].split("/")[0].split(",")
    tables = """CREATE TABLE teams (id bigint PRIMARY KEY);
                CREATE TABLE people (id serial PRIMARY KEY, name text UNIQUE, team bigint REFERENCES teams);
                INSERT INTO teams SELECT generate_series(0, 19)"""
    outcomes(url, [tables])

    def write(writer):
        insert = "INSERT INTO people (name, team) VALUES ('{0}', {0}) RETURNING id, name"
        statement = "DELETE FROM teams WHERE id = {0}" if writer == 0 else insert
        own = first_host(url).replace(hosts[0], hosts[writer % len(hosts)])
        return [result for _, result in outcomes(own, map(statement.format, range(20)))]

    with ThreadPoolExecutor(5) as pool:
        deleted, *inserted = pool.map(write, range(5))
    winners = []
    for team, results in enumerate(zip(*inserted, strict=True)):
        won = [result[0] for result in results if isinstance(result, list)]
        assert (deleted[team], len(won)) in [(1, 0), ("23503", 1)]
        assert {result for result in results if isinstance(result, str)} <= {"23503", "23505"}
        winners += won
    assert outcomes(url, ["SELECT id, name FROM people"])[0][1] == sorted(winners, key=repr)


SHOP = """CREATE SCHEMA shop; SET search_path = shop;
          CREATE TABLE people (id bigserial PRIMARY KEY, name text UNIQUE);
          CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY, person bigint REFERENCES people);
          INSERT INTO people (name) VALUES ('ann'), ('bob'); INSERT INTO orders (person) VALUES (1)"""
VIOLATIONS = [
    "INSERT INTO shop.people VALUES (9, 'ann')",
    "INSERT INTO shop.orders OVERRIDING SYSTEM VALUE VALUES (9, 9)",
    "DELETE FROM shop.people WHERE id = 1",
]
NEW_PERSON = "INSERT INTO shop.people (name) VALUES ('{}') RETURNING id"


def results(url, statements):
    return [result for _, result in outcomes(url, statements)]


def test_constraints_hold_for_a_grantee_and_for_a_new_owner(own_cluster):
    owner, clerk, admin = (own_cluster.login(role)[0] for role in ["client", "member", "admin"])
    name, number = urlsplit(clerk).username, "SELECT nextval('shop.people_id_seq')"
    grants = f"GRANT USAGE ON SCHEMA shop TO {name}; GRANT ALL ON ALL TABLES IN SCHEMA shop TO {name}"
    results(owner, [SHOP, grants])
    expected = ["23505", "23503", "23503"]
    assert results(clerk, [*VIOLATIONS, NEW_PERSON.format("cy"), number]) == [*expected, [(3,)], "42501"]
    results(owner, [f"GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO {name}"])
    assert results(clerk, [number, "SELECT setval('shop.people_id_seq', 1)"]) == [[(4,)], "42501"]
    assert results(admin, [f"ALTER TABLE shop.people OWNER TO {name}"]) == [-1]
    assert results(clerk, [*VIOLATIONS, NEW_PERSON.format("di"), number]) == [*expected, [(5,)], [(6,)]]


def test_a_restore_brings_constraints_and_numbers_back(own_cluster, tmp_path):
    url, vault = own_cluster.login()[0], tmp_path / "vault"
    results(url, [SHOP])
    own_cluster.run("backup", "create", vault)
    results(url, ["DROP TABLE shop.orders, shop.people"])
    own_cluster.run("backup", "restore", vault, "--only", "shop.people")
    assert results(url, [VIOLATIONS[0], NEW_PERSON.format("cy"), "DROP TABLE shop.people"]) == ["23505", [(3,)], -1]
    own_cluster.run("backup", "restore", vault)
    own_cluster.run("local", "kill", "node-1")
    assert results(url, [*VIOLATIONS, NEW_PERSON.format("cy")]) == ["23505", "23503", "23503", [(3,)]]


def test_what_would_give_wrong_numbers_or_rows_is_refused(url):
    results(url, ["CREATE SEQUENCE s; CREATE TABLE t (a bigserial, b bigint); INSERT INTO t (b) VALUES (1), (2)"])
    refused = [
        "SELECT nextval('s'), currval('s') FROM t",
        "UPDATE t SET b = (SELECT nextval('s') WHERE t.a > 0)",
        "SELECT * FROM t, LATERAL (SELECT nextval('s'), t.a) AS own",
        "INSERT INTO t VALUES (DEFAULT, currval('t_a_seq'))",
        "SELECT setval('s', 400) LIMIT 0",
        "WITH t AS (SELECT 1 AS a) MERGE INTO t USING t AS s ON t.a = s.a WHEN NOT MATCHED THEN INSERT VALUES (s.a)",
    ]
    assert results(url, [*refused, "SELECT nextval('s')"]) == [*["0A000"] * len(refused), [(1,)]]


def test_a_deferred_check_follows_its_table_to_a_new_owner(own_cluster):
    tables = "CREATE TABLE p (id bigint PRIMARY KEY); CREATE TABLE c (p bigint REFERENCES p INITIALLY DEFERRED)"
    script = [tables, "BEGIN", "INSERT INTO c VALUES (1)", "ALTER TABLE c OWNER TO other", "COMMIT"]
    assert results(own_cluster.login("admin")[0], script)[2:] == [1, -1, "23503"]
