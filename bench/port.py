"""The PostgreSQL port beside HTTP and beside PostgreSQL. results/port.md has the method."""

import os
import re
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import NamedTemporaryFile

import psycopg
from figure import Figure, in_turns
from launch import parser_of, unwind_on_sigterm
from meter.nodes import Meter, start_meter
from meter.usage import check
from serving.postgres import Postgres, port_of, run, start_postgres
from serving.wrk import Request, send

PAGE = Path(__file__).parents[1] / "results/port.md"
HEAD = "| measure | the port | against | ratio |\n|---|---|---|---|"
CLIENTS = 32
BRANCHES = 10
CONNECTIONS = 500
IDLE_TARGET_MB = 50
LOOK_UP = "SELECT name, budget FROM accounts WHERE id = "
CALLS = "CREATE TABLE calls (id bigint, time timestamptz, customer text, tokens bigint, price numeric(12, 4))"


def idle(meter: Meter, ours: Postgres) -> Iterator[Figure]:
    query = "SELECT sum(tokens) FROM hourly WHERE subject = %s"
    ours.sql(query % "''")
    before = meter.footprints()
    with ExitStack() as connections:
        for _ in range(CONNECTIONS):
            connections.enter_context(psycopg.connect(ours.url, autocommit=True)).execute(query, [""], prepare=True)
        grown = max(now.resident - then.resident for now, then in zip(meter.footprints(), before, strict=True))
    yield Figure(f"MB for {CONNECTIONS} idle connections, against the target", grown / 1e6, IDLE_TARGET_MB)


def look_ups(meter: Meter, ours: Postgres, rows: int, runs: int, seconds: int) -> Iterator[Figure]:
    ours.sql("CREATE TABLE accounts (id bigint PRIMARY KEY, name text, budget bigint)")
    ours.sql("COPY accounts FROM STDIN CSV;\n" + "".join(f"{n},customer-{n},{n % 1000}\n" for n in range(rows)))
    check("a row", ours.sql(f"{LOOK_UP}7"), "customer-7|7")
    script = f"\\set key random(0, {rows - 1})\n{LOOK_UP}:key;"
    request = Request("sql", f'{{"sql": "{LOOK_UP}$1", "parameters": [{{key}}]}}', rows)
    load = (CLIENTS, seconds)
    rates = in_turns(runs, lambda: ours.per_second(script, *load), lambda: send(meter, request, *load).per_second)
    yield Figure("look-ups a second, against HTTP", *rates)


def call(n: int) -> str:
    """A line of CSV, as PostgreSQL writes it."""
    at = time.strftime("%F %T+00", time.gmtime(1_759_276_800 + 2 * n))
    return f"{n},{at},customer-{n * 7919 % 1000},{n * 31 % 5000},{n % 97}.{n % 10_000:04}\n"


def milliseconds(server: Postgres, statement: str) -> float:
    began = time.perf_counter()
    server.sql(f"SET TIME ZONE 'UTC';\n{statement}")
    return 1000 * (time.perf_counter() - began)


def copies(ours: Postgres, rows: int, runs: int) -> Iterator[Figure]:
    lines = [call(n) for n in range(rows)]
    with start_postgres() as theirs, NamedTemporaryFile("w") as file:
        file.writelines(lines)
        file.flush()
        # psql may run as another user.
        os.chmod(file.name, 0o644)

        def in_and_out(server: Postgres) -> list[float]:
            server.sql(f"DROP TABLE IF EXISTS calls; {CALLS}")
            return [milliseconds(server, f"\\copy calls {way} CSV") for way in [f"FROM {file.name}", "TO /dev/null"]]

        turns = [in_and_out(ours) + in_and_out(theirs) for _ in range(runs)]
    copied = ours.sql("COPY calls TO STDOUT CSV") + "\n"
    check("the copied rows", sorted(copied.splitlines(keepends=True)) == sorted(lines), True)
    our_in, our_out, their_in, their_out = map(median, zip(*turns, strict=True))
    yield Figure(f"ms to copy {rows:,} rows in, against PostgreSQL", our_in, their_in)
    yield Figure("ms to copy them out, against PostgreSQL", our_out, their_out)


def constrained_inserts(ours: Postgres, rows: int, runs: int, seconds: int) -> Iterator[Figure]:
    parents = rows // 100
    ours.sql("CREATE TABLE plans (id bigint PRIMARY KEY)")
    ours.sql(f"INSERT INTO plans SELECT generate_series(0, {parents - 1})")
    for table in ["plain", "constrained"]:
        ours.sql(f"""
            CREATE TABLE {table} (id bigint PRIMARY KEY, code bigint, plan bigint);
            INSERT INTO {table} SELECT n * 100000, (n * 7919) % {rows} * 100000, n % {parents}
            FROM generate_series(0, {rows - 1}) AS n""")
    ours.sql("ALTER TABLE constrained ADD UNIQUE (code), ADD FOREIGN KEY (plan) REFERENCES plans")

    def one_insert(table: str) -> float:
        keys = (f"\\set {key} random(0, {rows - 1}) * 100000 + random(1, 99999)\n" for key in ["id", "code"])
        values = f"\\set plan random(0, {parents - 1})\nINSERT INTO {table} VALUES (:id, :code, :plan);"
        return 1000 / ours.per_second("".join(keys) + values, 1, seconds)

    times = in_turns(runs, lambda: one_insert("constrained"), lambda: one_insert("plain"))
    yield Figure(f"ms for an insert into {rows:,} rows with `UNIQUE` and a foreign key, against one without", *times)
    ours.sql("DROP TABLE plain, constrained, plans")


def pgbench(ours: Postgres, runs: int, seconds: int) -> Iterator[Figure]:
    with start_postgres() as theirs:
        for server in [ours, theirs]:
            run("pgbench", "-qi", "-s", BRANCHES, server.url)
        load = (None, BRANCHES, seconds)
        rates = in_turns(runs, lambda: ours.per_second(*load), lambda: theirs.per_second(*load))
    sums = "SELECT (SELECT sum(abalance) FROM pgbench_accounts) = sum(delta) FROM pgbench_history"
    check("the books", ours.sql(sums), "t")
    yield Figure("transactions of pgbench's own script a second, against PostgreSQL", *rates)


def main() -> None:
    parser = parser_of("--port")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the rows; only 1 writes results/port.md")
    parser.add_argument("--runs", type=int, default=5, help="turns of each side")
    parser.add_argument("--seconds", type=int, default=4, help="length of a turn of look-ups")
    arguments = parser.parse_args()
    rows, runs = round(1_000_000 * arguments.scale), arguments.runs
    if rows < 100 or min(runs, arguments.seconds) <= 0:
        parser.error("--scale must be 0.0001 or more, and --runs and --seconds above 0")
    unwind_on_sigterm()
    arguments.work.mkdir(parents=True, exist_ok=True)
    table = [HEAD]
    print(HEAD)
    with start_meter(arguments.bin / "cortado", arguments.work / "cluster-port") as meter:
        ours = port_of(meter)
        # Idle connections come first: later, they would reuse memory that other work has freed.
        for measure in [
            idle(meter, ours),
            look_ups(meter, ours, rows // 10, runs, arguments.seconds),
            copies(ours, rows, runs),
            pgbench(ours, runs, arguments.seconds),
            constrained_inserts(ours, 10 * rows, runs, arguments.seconds),
        ]:
            for figure in measure:
                print(figure, flush=True)
                table.append(str(figure))
    if arguments.scale == 1:
        PAGE.write_text(re.sub(r"(?m)(^\|.*\n)+", "\n".join([*table, ""]), PAGE.read_text(), count=1))


if __name__ == "__main__":
    main()
