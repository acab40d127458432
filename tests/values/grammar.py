"""Makes expressions and inserts as text. No parentheses protect an operand, so each parser decides what binds first.

The released meanings that differ from PostgreSQL's are left out; docs/reference/sql.md lists them.
"""

import re

TABLE = """(VALUES
    (1, 7, 19.99, 'ab', true, date '2024-02-29', timestamptz '2025-03-30 00:30:00Z'),
    (2, -3, 0.000075, '12', false, date '2025-12-31', timestamptz '2025-10-26 01:15:00Z'),
    (3, 1000000, -45000.25, 'B a', NULL, date '1999-01-01', timestamptz '2024-06-01 23:59:59Z'),
    (4, NULL, NULL, NULL, true, NULL, NULL)) v(id, n, m, s, b, d, t)"""

# For each kind of value, its leaves and its other forms. A capital in braces is a value of that kind.
KINDS = {
    "I": ("n;2;3;0;17;31;1000000;-1", "{I} + {I};{I} - {I};{I} * {I};{I} % {I};- {I};({I});length({S});{N}::bigint;"
          "{D} - {D};extract(year FROM {D});extract(hour FROM {L});position({S} IN {S});{B}::int;"
          "gcd({I}, {I});ascii({S})"),
    "N": ("m;m;0.15;31.0;.5;2.50;1073741824.0;1e3;2.5e-4;{I}",
          "{N} + {N};{N} - {N};{N} * {N};{N} / {N};{N} / {N};{N} % {N};- {N};({N});abs({N});ceil({N});floor({N});"
          "round({N}, 2);round({N}, 9);trunc({N});sign({N});{N}::numeric;({N})::numeric(18, 4);({S})::numeric;"
          "{N}::text::numeric;coalesce({N}, {N});nullif({N}, {N});greatest({N}, {N});{N} /*! + 1 */;"
          "CASE WHEN {B} THEN {N} ELSE {N} END;(SELECT avg({N}) FROM v);(SELECT sum({N}) FROM v);{I}"),
    "S": ("s;'1';'a';'';'0.5';'it''s';'a'\n'b';$$b$$;E'\\x61'",
          "{S} || {S};{S} || {I};{I} || {S};({S});upper({S});trim({S});left({S}, 1);{I}::text;{D}::text;"
          "replace({S}, {S}, {S});substring({S} FROM 2 FOR 2);concat({S}, {I});coalesce({S}, {S});"
          "md5({S});translate({S}, {S}, {S})"),
    "B": ("b;true;false",
          "{N} < {N};{N} = {N};{I} >= {I};{S} <> {S};{B} = {B};{B} < {B};{B} AND {B};{B} OR {B};NOT {B};({B});"
          "{N} IS NULL;{B} ISNULL;{S} NOTNULL;{B} IS TRUE;{B} IS NOT FALSE;{B} IS DISTINCT FROM {B};"
          "{N} IS NOT DISTINCT FROM {N};{N} BETWEEN {N} AND {N};{B} NOT BETWEEN {B} AND {B};{N} IN ({N}, {N}, 2);"
          "{B} IN ({B}, {B});{B} NOT IN ({B});{S} LIKE {S} || '%';{S} NOT ILIKE '%a';{S} ~ '^a.*';"
          "{T} < {T};{L} >= {D}"),
    "D": ("d;date '2025-01-31';'2025-04-01T00:30:00+02:00'::date", "{D} + 30;({L})::date;{T}::date;({D})"),
    "T": ("t;timestamptz '2025-11-02 06:30:00+01'",
          "{L} AT TIME ZONE {Z};({L}) AT TIME ZONE {Z};{T} + INTERVAL '1 month';date_trunc('hour', {T});({T})"),
    "L": ("t AT TIME ZONE {Z};timestamp without time zone '2025-10-26 02:30:00';d::timestamp without time zone",
          "{T} AT TIME ZONE {Z};date_trunc('day', {L});{L} - INTERVAL '90 minutes';({L});least({L}, {L})"),
    "Z": ("'Europe/Berlin';'America/Chicago';'Asia/Kolkata';'UTC'", "'Australia/Lord_Howe'"),
}
COLUMNS = ["numeric", "numeric", "numeric(4, 2)", "numeric(18, 6)", "decimal(38, 10)", "numeric(5)", "bigint", "text"]


def expression(random, kind=None, depth=None):
    leaves, forms = KINDS[kind or random.choice("NNNBBBISDTL")]
    depth = random.randint(1, 4) if depth is None else depth
    form = random.choice((forms if depth > 0 else leaves).split(";"))
    return re.sub(r"\{(\w)\}", lambda hole: expression(random, hole[1], depth - random.randint(1, 2)), form)


def number(random):
    """A literal of up to 38 digits, sometimes in quotes."""
    count = random.choice([1, 2, 3, 4, 6, 9, 20, 38])
    digits = random.choice("123456789") + "".join(random.choices("00123455678999", k=count - 1))
    point = random.randint(1, count)
    text = random.choice(["", "", "-"]) + f"{digits[:point]}.{digits[point:]}".rstrip(".")
    return f"'{text}'" if random.random() < 0.2 else text


def insert(random):
    """The type of a column, and the statements that fill the table `z` with it."""
    column = random.choice(COLUMNS)
    rows = ", ".join(f"({row}, {number(random)})" for row in range(random.randint(1, 3)))
    return column, f"DROP TABLE IF EXISTS z; CREATE TABLE z (id int, a {column}); INSERT INTO z VALUES {rows}"
