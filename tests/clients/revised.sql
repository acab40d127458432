-- Each line is sent by itself, and has the rows in their order, the count or the SQLSTATE that it has in PostgreSQL.
CREATE TABLE t (id bigint, n bigint, word text)
INSERT INTO t VALUES (1, 3, 'b'), (2, 4, 'a')
SELECT interval(0) '1.7 seconds', interval(1) '-1.25 seconds', '1.005 s'::interval(2)
SELECT array_agg(id), array_agg(word), string_agg(word, ','), jsonb_agg(-n) FROM t
SELECT array_agg(id ORDER BY 0 + 0), array_agg(word ORDER BY 0 + 0), array_agg(DISTINCT word) FROM t
SELECT array_agg(1 / (id - 1)) FILTER (WHERE id > 1), array_agg(id) FROM t
CREATE TABLE keyed (id bigint PRIMARY KEY, code text UNIQUE)
INSERT INTO keyed VALUES (5, 'e'), (1, 'z'), (3, NULL) RETURNING id
INSERT INTO keyed VALUES (9, 'i'), (1, 'y'), (2, 'b') ON CONFLICT (id) DO UPDATE SET code = excluded.code RETURNING *
INSERT INTO keyed VALUES (8, NULL), (20, 'y'), (7, 'g'), (21, 'b') ON CONFLICT (code) DO UPDATE SET code = keyed.code RETURNING id
INSERT INTO keyed (id) VALUES (31), (5), (30), (31) ON CONFLICT (id) DO NOTHING RETURNING id
INSERT INTO keyed SELECT id + 40 FROM t ORDER BY word RETURNING id
CREATE VIEW spelled AS SELECT x::jsonb AS j, y::interval AS i FROM (VALUES ('{"a": 1}', '1 day'), ('{"a": 1.0}', '24 hours')) AS v (x, y)
SELECT count(*) FROM (SELECT DISTINCT j, i FROM spelled) AS d
SELECT count(*) FROM (SELECT interval '1 day' UNION SELECT interval '24 hours') AS d
SELECT count(*) FROM (SELECT interval '1 day' INTERSECT SELECT interval '24 hours') AS d
SELECT count(*) FROM (SELECT i FROM spelled EXCEPT SELECT interval '24 hours') AS d
SELECT count(*), (j ->> 'a')::numeric = 1, (SELECT count(*) FROM t WHERE j ? word) FROM spelled GROUP BY j
SELECT count(*), i IS NULL, sum(DISTINCT 2::bigint) FROM spelled GROUP BY ROLLUP (i) ORDER BY 2
CREATE TABLE code (c char(4), v varchar(4))
INSERT INTO code VALUES ('ab', 'ab'), ('ab  ', 'ab  '), ('abcd  ', NULL)
INSERT INTO code VALUES ('abcde')
SELECT c, c || '|', length(c), c = 'ab', c = 'ab ', c IN ('ab  ', 'x'), v = 'ab' FROM code ORDER BY c, v
SELECT c, count(*) FROM code GROUP BY c ORDER BY c DESC LIMIT 5
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'code'::regclass AND attnum > 0 ORDER BY attnum
SELECT round((0.145::float8 * 3)::numeric, 2), (0.145::float8 * 3)::numeric(5, 2), (0.1::float8 + 0.2)::numeric
SELECT n AS a, n AS b FROM t WHERE id = 1 GROUP BY a, ROLLUP (b) ORDER BY 2
SELECT n AS a, n AS b FROM t WHERE id = 1 GROUP BY ROLLUP (b) ORDER BY 2
CREATE TABLE mixed (CustomerId bigint, "Kept" bigint, PRIMARY KEY (CustomerId), Other bigserial UNIQUE)
ALTER TABLE mixed ADD COLUMN AddedLater bigint CHECK (AddedLater > 0)
ALTER TABLE mixed RENAME Other TO NewName
INSERT INTO mixed (CustomerId) VALUES (1)
SELECT to_jsonb(mixed) FROM mixed
SELECT '1.5'::integer
SELECT 40000::smallint
SELECT interval '1 day 1 day'
SELECT '1 hour 2 hours'::interval
SELECT 1.5::integer, '15'::integer, 400::smallint, interval '1 day 1 hour', interval 'P1MT1M' = interval '1 month 1 minute'
CREATE TABLE bracketed AS (SELECT c::text::varchar(10) AS c, length(c)::numeric(10, 2) AS n, 'x' || v AS open FROM code)
CREATE TABLE nested AS (WITH f AS (SELECT v::varchar(9) AS v, length(v)::numeric(7, 1) AS n, 'a'::varchar(3) AS k FROM code) SELECT * FROM f)
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid IN ('bracketed'::regclass, 'nested'::regclass) AND attnum > 0 ORDER BY 1
SELECT TRIM(BOTH FROM ' a '), trim(LEADING FROM ' a '), trim( TRAILING FROM ' a '), trim(BOTH 'x' FROM 'xax')
