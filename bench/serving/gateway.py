"""A gateway checks a customer's total, and then posts the event. Its data and requests, for each server."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from uuid import uuid4

from figure import in_turns
from meter.nodes import Meter
from meter.usage import check, event
from tables import print_table

from .postgres import port_of, start_postgres
from .redis import start_redis
from .wrk import Request, send

CLIENTS = [1, 32, 256]
CUSTOMERS = 10_000
# Each customer begins with a row for each day.
DAYS = 30
TOKENS = 7
# A post of an event that is older than the retention also asks whether it is too late.
NOW = datetime.now(UTC).replace(tzinfo=None, microsecond=0)

TOTAL_SQL = "SELECT sum(tokens) FROM hourly WHERE subject = $1"
TOTAL = Request("sql", json.dumps({"sql": TOTAL_SQL, "parameters": ["customer-{key}"]}), CUSTOMERS)
POST = Request("streams/usage/events", event("{id}", NOW, "customer-{key}", TOKENS), CUSTOMERS)

PGBENCH_KEY = f"\\set key random(0, {CUSTOMERS - 1})\n\\set id random(1, 4000000000000000000)\n"
PGBENCH_TOTAL = TOTAL_SQL.replace("$1", "'customer-' || :key;\n")
INSERT = f"""INSERT INTO usage (source, id, time, type, subject, model, tokens, price)
  VALUES ('gateway-0', :id, '{NOW}', 'prompt', 'customer-' || :key, 'small', {TOKENS}, 0.000002)
ON CONFLICT DO NOTHING"""
POSTGRES_POST = f"""WITH new AS ({INSERT} RETURNING *)
INSERT INTO hourly SELECT subject, date_trunc('hour', time), model, tokens, 1 FROM new
ON CONFLICT (subject, hour, model) DO UPDATE SET tokens = hourly.tokens + excluded.tokens, calls = hourly.calls + 1;
"""
POSTGRES_TABLES = f"""
CREATE TABLE usage (source text, id text, time timestamp, type text, subject text, model text, tokens bigint,
  price numeric, PRIMARY KEY (source, id));
CREATE TABLE hourly (subject text, hour timestamp, model text, tokens bigint, calls bigint,
  PRIMARY KEY (subject, hour, model));
INSERT INTO usage SELECT 'gateway-0', gen_random_uuid(), timestamp '{NOW}' - day * interval '1 day', 'prompt',
  'customer-' || n, 'small', {TOKENS} FROM generate_series(1, {DAYS}) day, generate_series(0, {CUSTOMERS - 1}) n;
INSERT INTO hourly SELECT subject, date_trunc('hour', time), model, tokens, 1 FROM usage ORDER BY time;
VACUUM ANALYZE;
"""
REDIS_ROWS = f"""for n = 0, {CUSTOMERS - 1} do
  for day = 1, {DAYS} do redis.call('HSET', 'customer-' .. n, day, {TOKENS}) end
end
return 'OK'"""
REDIS_LOOP = f"""local customer, total = 'customer-' .. ARGV[1] % {CUSTOMERS}, 0
for _, tokens in ipairs(redis.call('HVALS', customer)) do total = total + tokens end
if redis.call('SET', ARGV[2] .. ARGV[3], customer, 'NX') then redis.call('HINCRBY', customer, 0, {TOKENS}) end
return total"""


def fill(meter: Meter) -> None:
    """Posts the month before the benchmark."""
    for day in range(DAYS, 0, -1):
        time = NOW - timedelta(days=day)
        meter.post("".join(event(uuid4(), time, f"customer-{n}", TOKENS) for n in range(CUSTOMERS)))
    meter.settle()


def check_counts(meter: Meter) -> None:
    [[events]] = meter.query("SELECT count(*) FROM usage")
    check("every event counts once", meter.totals("hourly"), [[TOKENS * events, events]])


def check_then_post(meter: Meter, runs: int, seconds: int) -> None:
    """A loop is one check and one post."""

    def over_http(clients: int) -> float:
        return send(meter, replace(TOTAL, then=POST), clients, seconds).per_second / 2

    def through_port(clients: int) -> float:
        """The rate is 0 if the node refuses so many changes of one name at a time."""
        try:
            return port_of(meter).per_second(f"{PGBENCH_KEY}{PGBENCH_TOTAL}{INSERT};", clients, seconds)
        except SystemExit as error:
            if "too many long statements" not in str(error):
                raise
            return 0

    fill(meter)
    print_table("clients", "HTTP", "the port", "PostgreSQL", "Redis", "HTTP ÷ PostgreSQL", "the port ÷ PostgreSQL")
    with start_postgres() as postgres, start_redis() as redis:
        postgres.sql(POSTGRES_TABLES)
        check("the rows in Redis", redis.call("EVAL", REDIS_ROWS, 0), "OK")
        for clients in CLIENTS:
            http, port, theirs, in_redis = in_turns(
                runs,
                partial(over_http, clients),
                partial(through_port, clients),
                partial(postgres.per_second, PGBENCH_KEY + PGBENCH_TOTAL + POSTGRES_POST, clients, seconds),
                partial(redis.per_second, REDIS_LOOP, clients, seconds),
            )
            rates = " | ".join(f"{rate:,.0f}" if rate else "refused" for rate in [http, port, theirs, in_redis])
            print(f"| {clients} | {rates} | {http / theirs:.2f} | {port / theirs:.2f} |", flush=True)
        check("Redis has counted", int(redis.call("DBSIZE")) > CUSTOMERS, True)
    check_counts(meter)
