"""What only Cortado has behind the port: streams, tokens, and several nodes."""

import select
import subprocess
from concurrent.futures import ThreadPoolExecutor, wait
from datetime import date, datetime

import psycopg
import pytest
from psycopg import errors

STREAM = "CREATE STREAM usage (id text, time timestamp, n bigint, PRIMARY KEY (id)) WITH (time = 'time')"
DAILY = "SELECT time::date AS day, sum(n / 2) AS n FROM usage GROUP BY 1"
INSERT = "INSERT INTO usage VALUES (%s, '2025-10-01 00:30', 3)"


@pytest.fixture
def meter(url):
    with psycopg.connect(url, autocommit=True, options="-c TimeZone=Europe/Berlin") as connection:
        for statement in [STREAM, f"CREATE MATERIALIZED VIEW daily AS {DAILY}", f"CREATE VIEW plain AS {DAILY}"]:
            connection.execute(statement)
        yield connection


def test_events_commit_with_their_transaction_and_views_keep_their_settings(meter):
    with meter.transaction(force_rollback=True):
        meter.execute(INSERT, ["lost"])
    with meter.transaction(), meter.cursor() as cursor:
        cursor.executemany(f"{INSERT} ON CONFLICT DO NOTHING", [["a"], ["b"], ["a"]])
        with meter.transaction(force_rollback=True):
            cursor.execute(INSERT, ["a longer one that is lost"])
        with cursor.copy("COPY usage FROM STDIN") as copy:
            copy.write_row(["c", datetime(2025, 10, 1, 23, 30), 21])
    meter.execute("SET dialect = 'cortado'; SET TIME ZONE 'UTC'")
    meter.execute("REFRESH MATERIALIZED VIEW daily")
    for view in ["daily", "plain"]:
        assert meter.execute(f"FROM {view}").fetchall() == [(date(2025, 10, 1), 12)]
    assert meter.execute(DAILY).fetchall() == [(date(2025, 9, 30), 3), (date(2025, 10, 1), 10.5)]
    with pytest.raises(errors.FeatureNotSupported, match="'now' is not supported"):
        meter.execute("CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM usage WHERE time > now()")


def test_what_would_not_be_atomic_is_refused(meter):
    insert = "INSERT INTO usage VALUES ('a', now(), 1)"
    with pytest.raises(psycopg.Error, match="transaction"):
        meter.execute(f"{insert}; FROM daily")
    with pytest.raises(psycopg.Error, match="transaction"), meter.transaction():
        meter.execute(insert)
        meter.execute("ALTER STREAM usage ADD COLUMN note text")
    assert meter.execute("SELECT count(*) FROM usage").fetchall() == [(0,)]


def test_a_transaction_changes_a_stream_and_tables_and_keeps_its_cut(meter, url):
    meter.execute(
        "INSERT INTO usage VALUES ('a', now(), 2), ('b', now(), 4); DELETE FROM usage WHERE id = 'a';"
        "CREATE TABLE t AS SELECT n FROM plain"
    )
    with psycopg.connect(url) as invoice:
        assert invoice.execute("SELECT sum(n) FROM daily").fetchall() == [(2,)]
        meter.execute("INSERT INTO usage VALUES ('c', now(), 8); UPDATE t SET n = n + 4")
        both = "SELECT sum(n), (SELECT n FROM t) FROM daily"
        assert invoice.execute(both).fetchall() == [(2, 2)]
        invoice.commit()
        assert invoice.execute(both).fetchall() == [(6, 6)]


def test_a_transaction_runs_again_with_its_own_values_and_time(url):
    with psycopg.connect(url, autocommit=True) as other, psycopg.connect(url) as connection:
        other.execute("CREATE TABLE t (n bigint, at timestamptz DEFAULT now()); INSERT INTO t VALUES (0)")
        [now] = connection.execute("SELECT now()").fetchone()
        for amount in [1, 20, 300]:
            with connection.transaction(force_rollback=amount == 20):
                connection.execute("UPDATE t SET n = n + %s, at = now()", [amount])
        with connection.cursor().copy("COPY t (n) FROM STDIN") as copy:
            copy.write_row([7])
        other.execute("UPDATE t SET n = 4000")
        connection.commit()
        assert other.execute("FROM t").fetchall() == [(7, now), (4301, now)]


def test_each_value_of_a_list_has_its_own_zone(meter):
    meter.execute("INSERT INTO usage VALUES ('a', timestamp '2025-01-01 01:00', 1), ('b', '2025-01-01 05:00+05', 1)")
    meter.execute("INSERT INTO usage SELECT max(time), min(time), 2 FROM usage")
    rows = meter.execute("SELECT min(id), count(DISTINCT time) FROM usage").fetchall()
    assert rows == [("2025-01-01 01:00:00+01", 1)]


def test_a_large_transaction_is_not_kept_to_run_again(url):
    with psycopg.connect(url, autocommit=True) as other, psycopg.connect(url) as connection:
        other.execute("CREATE TABLE t AS SELECT 0 AS n")
        for _ in range(20):
            connection.execute("UPDATE t SET n = length(%s)", ["x" * 900_000])
        other.execute("UPDATE t SET n = 1")
        with pytest.raises(errors.SerializationFailure):
            connection.commit()


def test_a_query_is_cancelled_and_warnings_are_notices(url):
    with psycopg.connect(url, autocommit=True) as connection, ThreadPoolExecutor() as pool:
        notices = []
        connection.add_notice_handler(lambda notice: notices.append(notice.severity))
        connection.execute(f"CREATE TABLE t AS VALUES {', '.join(f'({n})' for n in range(1000))}")
        query = "SELECT max(a.column1 * b.column1 * c.column1 * d.column1) FROM t a, t b, t c, t d"
        running = pool.submit(connection.execute, query)
        # A request before the query has no effect.
        while wait([running], timeout=0.2).not_done:
            connection.cancel()
        assert isinstance(running.exception(), errors.QueryCanceled)
        connection.execute("COMMIT")
        assert notices == ["WARNING"]


@pytest.mark.parametrize("target", ["t", "usage"])
def test_a_cancelled_copy_stores_nothing(meter: psycopg.Connection, target: str) -> None:
    meter.execute("CREATE TABLE t (id text, time timestamp, n bigint)")
    with pytest.raises(errors.QueryCanceled), meter.cursor().copy(f"COPY {target} FROM STDIN") as copy:
        copy.write_row(["a", "2025-10-01", 1])
        meter.cancel()
        copy.write_row(["b", "2025-10-01", 2])
    # A request between statements has no effect.
    meter.cancel()
    assert meter.execute(f"SELECT count(*) FROM {target}").fetchall() == [(0,)]


@pytest.mark.parametrize("text", ["INSERT INTO t VALUES (1); {}", "BEGIN; INSERT INTO t VALUES (1); {}; COMMIT"])
def test_a_request_while_rows_are_sent_cancels_their_transaction(url: str, text: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("CREATE TABLE t (n bigint)")
        raw, states = connection.pgconn, []
        # More than the sockets hold, so the node waits until the rows are read.
        raw.send_query(text.format("SELECT repeat('x', 1000) || n FROM generate_series(1, 30000) AS n").encode())
        select.select([raw.socket], [], [], 60)
        connection.cancel()
        while result := raw.get_result():
            states.append(result.error_field(psycopg.pq.DiagnosticField.SQLSTATE))
        assert states[-1] == b"57014"
        connection.execute("ROLLBACK")
        assert connection.execute("SELECT count(*) FROM t").fetchall() == [(0,)]


def test_copy_reads_times_with_the_format_and_the_zone_of_their_columns(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        columns = "id text PRIMARY KEY, time timestamp ZONE 'Europe/Berlin', day date FORMAT '%d/%m/%Y'"
        connection.execute(f"CREATE STREAM calls ({columns}) WITH (time = 'time')")
        with connection.cursor().copy("COPY calls FROM STDIN (FORMAT csv)") as copy:
            copy.write("a,2025-03-01 00:30:00,01/02/2025\nb,2025-03-01 00:30:00+00,2025-01-02\n")
        rows = connection.execute("SELECT time::text, day::text FROM calls ORDER BY id").fetchall()
        assert rows == [("2025-02-28 23:30:00+00", "2025-02-01"), ("2025-03-01 00:30:00+00", "2025-01-02")]


def test_roles_owners_and_revocation(cluster, url):
    for wrong in [{"password": "x"}, {"user": "other"}, {"dbname": "other"}, {"options": "-c TimeZone=Mars"}]:
        with pytest.raises(psycopg.OperationalError, match="FATAL"):
            psycopg.connect(url, **wrong)
    with psycopg.connect(url, autocommit=True) as owner:
        owner.execute("CREATE TABLE secret AS SELECT 1 AS n")
        for statement in ["FROM '/etc/passwd'", "COPY secret TO 'x.csv'", "COPY secret FROM '/etc/passwd'"]:
            with pytest.raises(psycopg.DatabaseError):
                owner.execute(statement)
    with psycopg.connect(cluster.login()[0]) as stranger, pytest.raises(errors.UndefinedTable):
        stranger.execute("SELECT * FROM secret WHERE n = %s", [1])
    address, token = cluster.login("reader")
    with psycopg.connect(address, autocommit=True) as reader:
        assert reader.execute("FROM secret").fetchall() == [(1,)]
        with pytest.raises(errors.InsufficientPrivilege):
            reader.execute("DELETE FROM secret")
        cluster.run("revoke", token)
        assert select.select([reader], [], [], 60)[0]
        with pytest.raises(psycopg.OperationalError, match="revoked"):
            reader.execute("SELECT 1")


def test_a_url_with_several_hosts_survives_a_killed_node_and_tls_works(own_cluster):
    url, folder = own_cluster.login()[0], own_cluster.folder / "node-1"
    with psycopg.connect(url) as connection:
        connection.execute("CREATE TABLE t AS SELECT 1 AS n")
    own_cluster.run("local", "kill", "node-1")
    with psycopg.connect(url) as connection:
        assert connection.execute("FROM t").fetchall() == [(1,)]

    request = "openssl req -x509 -newkey rsa:2048 -sha384 -nodes -subj /CN=127.0.0.1 -keyout web.key -out web.pem"
    subprocess.run(request.split(), cwd=folder, check=True, capture_output=True)
    settings = folder / "node.toml"
    settings.write_text("http_cert = 'web.pem'\nhttp_key = 'web.key'\n" + settings.read_text())
    own_cluster.run("local", "start", "node-1")
    tls = {"sslmode": "verify-full", "sslrootcert": folder / "web.pem", "channel_binding": "require"}
    with psycopg.connect(url, **tls) as connection:
        assert connection.execute("FROM t").fetchall() == [(1,)]
