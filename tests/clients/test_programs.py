"""PostgreSQL's own programs: pg_dump, pg_restore, pgbench and postgres_fdw."""

import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
import pytest
from conftest import first_host, outcomes

ORDINARY = Path(__file__).with_name("ordinary.sql").read_text()
MINE = "IN (SELECT oid FROM pg_namespace WHERE nspname IN ('public', 'archive'))"
PROBES = [
    *(f"SELECT * FROM {name}" for name in ["customers", "invoices", "archive.payments", "owed", "archive.debtors"]),
    f"SELECT relname, relkind, obj_description(oid) FROM pg_class WHERE relnamespace {MINE}",
    f"SELECT conname, contype, condeferrable, confdeltype FROM pg_constraint WHERE connamespace {MINE}",
    "SELECT col_description('invoices'::regclass, 5)",
    "INSERT INTO customers (email) VALUES ('c@example.com') RETURNING *",
    "INSERT INTO invoices (customer) VALUES (3) RETURNING *",
    "INSERT INTO customers (email) VALUES ('c@example.com')",
    "INSERT INTO customers VALUES (1, 'd@example.com')",
    "INSERT INTO invoices (customer) VALUES (9)",
    "INSERT INTO invoices (customer, state) VALUES (1, 'lost')",
    "INSERT INTO invoices (customer, number) VALUES (1, 1000)",
    "DELETE FROM customers WHERE id = 1",
]


def run(*command, **options):
    ran = subprocess.run(command, capture_output=True, timeout=300, check=False, **options)
    assert ran.returncode == 0, ran.stderr.decode()
    return ran.stdout


def restore(url, dump, *options):
    is_archive = dump.startswith(b"PGDMP")
    program = ["pg_restore", "--no-owner", "--exit-on-error"] if is_archive else ["psql", "-Xv", "ON_ERROR_STOP=1"]
    run(*program, *options, "-d", url, input=dump)


@pytest.mark.parametrize("form", ["--format=plain", "--format=custom", "--column-inserts"])
def test_an_ordinary_schema_moves_in_and_out(own_cluster, postgres, form):
    url = own_cluster.login()[0]
    outcomes(postgres, [ORDINARY])
    dump = run("pg_dump", "--no-owner", form, postgres)
    expected = outcomes(postgres, PROBES)
    restore(url, dump)
    outcomes(postgres, ["DROP SCHEMA public, archive CASCADE; CREATE SCHEMA public"])
    restore(postgres, run("pg_dump", "--no-owner", form, url), "--single-transaction")
    assert [outcomes(url, PROBES), outcomes(postgres, PROBES)] == [expected, expected]


def test_a_dump_has_owners_and_grants(own_cluster, postgres):
    url = own_cluster.login("admin")[0]
    user, grants = urlsplit(url).username, "GRANT USAGE ON SCHEMA archive TO analysts; GRANT SELECT ON owed TO analysts"
    outcomes(url, [ORDINARY, "CREATE ROLE analysts", grants])
    outcomes(postgres, [f"CREATE ROLE {user}", "CREATE ROLE analysts"])
    restore(postgres, run("pg_dump", url))
    rights = "has_schema_privilege('analysts', 'archive', 'USAGE'), has_table_privilege('analysts', '{}', 'SELECT')"
    asked = [f"SELECT {rights.format(name)}" for name in ["owed", "invoices"]]
    asked += ["SELECT viewowner FROM pg_views WHERE viewname = 'owed'"]
    for server in [postgres, url]:
        assert [rows for _, rows in outcomes(server, asked)] == [[(True, True)], [(True, False)], [(user,)]]
    assert outcomes(postgres, ["SELECT has_schema_privilege('analysts', 'public', 'USAGE')"])[0][1] == [(True,)]


def test_a_meter_leaves_as_tables(own_cluster, postgres):
    url, events = own_cluster.login()[0], "('1', '2025-10-01', 'acme', 7), ('2', '2025-10-02', 'acme', 5)"
    meter = [
        "CREATE STREAM usage (id text PRIMARY KEY, time timestamptz, subject text, tokens bigint) WITH (time = 'time')",
        "CREATE MATERIALIZED VIEW totals AS SELECT subject, sum(tokens) AS tokens FROM usage GROUP BY 1",
        f"INSERT INTO usage VALUES {events}",
        "DELETE FROM usage WHERE id = '2'",
        "CREATE VIEW large AS SELECT subject FROM totals WHERE tokens > 6",
    ]
    outcomes(url, meter)
    restore(postgres, run("pg_dump", "--no-owner", url))
    asked = ["SELECT id, subject, tokens FROM usage", "SELECT * FROM totals", "SELECT * FROM large"]
    assert [rows for _, rows in outcomes(postgres, asked)] == [[("1", "acme", 7)], [("acme", 7)], [("acme",)]]


def test_pgbench_keeps_its_books(alike):
    def use(url):
        run("pgbench", "-i", "--foreign-keys", first_host(url))
        for mode in ["simple", "prepared"]:
            run("pgbench", "-c", "2", "-t", "5", "-M", mode, "--max-tries", "100", first_host(url))
        sums = [f"(SELECT sum({name[0]}balance) FROM pgbench_{name})" for name in ["accounts", "tellers", "branches"]]
        yield outcomes(url, [f"SELECT count(*), {sums[0]} = {sums[1]}, {sums[1]} = {sums[2]} FROM pgbench_history"])

    alike(use)


def test_postgres_fdw_reads_and_changes_tables(shop, postgres):
    def use(url):
        server, schema = urlsplit(first_host(url)), "near" if url == postgres else "far"
        with psycopg.connect(postgres, autocommit=True) as connection:
            connection.execute(f"""
                CREATE EXTENSION IF NOT EXISTS postgres_fdw; CREATE SCHEMA {schema};
                CREATE SERVER {schema} FOREIGN DATA WRAPPER postgres_fdw
                    OPTIONS (host '{server.hostname}', port '{server.port}', dbname '{server.path[1:]}');
                CREATE USER MAPPING FOR CURRENT_USER SERVER {schema}
                    OPTIONS (user '{server.username}', password '{server.password}');
                IMPORT FOREIGN SCHEMA public FROM SERVER {schema} INTO {schema}; SET search_path = {schema};
                CREATE TABLE raises AS SELECT 'large' AS model, 2 AS factor""")
            for statement in [
                "INSERT INTO prices VALUES ('tiny', 0.000001, true) RETURNING model",
                "UPDATE prices SET active = false WHERE price < 0.00001 RETURNING model",
                "UPDATE prices SET price = price * factor FROM raises r WHERE r.model = prices.model RETURNING price",
                "DELETE FROM calls USING raises WHERE raises.model = calls.model RETURNING id",
                "SELECT model, price, count(id) FROM prices LEFT JOIN calls USING (model) GROUP BY 1, 2",
            ]:
                yield sorted(connection.execute(statement).fetchall())

    shop(use)
