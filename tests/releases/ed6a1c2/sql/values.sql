SELECT 1_000 AS a, 0x1F AS b, 0b11 AS c, 0o17 AS d, NULL ISNULL AS e, $$it's$$ AS f, 2 ^ 3 AS g;
SELECT 1 / 3 * 3 = 1 AS whole, 0.15 / 1000000 AS tiny, round(2 / 3, 20) AS long;
SELECT interval '1 month 2 days 03:30' AS i, interval 'P1M2D' * 2 AS twice, justify_hours(interval '50 hours') AS days,
  extract(epoch FROM interval '1 day 1 second')::bigint AS seconds, make_interval(days => 3) AS made;
SELECT name, age(date '2025-03-01', hired) AS served, hired + interval '1 month' AS later FROM 'staff.csv';
SELECT timestamp '2025-10-26 03:00' - timestamp '2025-10-24 01:30' AS span,
  (date '2025-01-01', date '2025-02-01') OVERLAPS (date '2025-01-31', interval '1 day') AS shared;
SELECT j -> 'a' AS a, j ->> 'b' AS b, j #>> '{a,1}' AS second, j @> '{"b": "x"}' AS has, j ? 'c' AS lacks, j - 'a' AS rest,
  jsonb_typeof(j -> 'a') AS kind, jsonb_set(j, '{b}', '2') AS changed FROM (SELECT '{"b": "x", "a": [1, 2.5]}'::jsonb AS j);
SELECT jsonb_build_object('name', name, 'team', team) AS object, jsonb_build_array(id, boss) AS list FROM 'staff.csv';
SELECT * FROM jsonb_each_text('{"a": 1, "b": null}');
SELECT a[2] AS item, a[2:] AS slice, cardinality(a) AS n, 3 = ANY (a) AS has, a || ARRAY[4] AS longer, array_position(a, 3) AS place,
  array_to_string(a, '-', '?') AS text FROM (SELECT ARRAY[1, NULL, 3] AS a);
SELECT * FROM unnest(string_to_array('c,a,b', ',')) WITH ORDINALITY AS t (letter, place) ORDER BY place;
SELECT id FROM 'staff.csv' WHERE (hired, id) > (date '2021-06-15', 2);
SELECT sum(n) AS total FROM generate_series(1, 100, 3) AS s (n);
SELECT day::date AS day FROM generate_series(timestamp '2024-02-28', timestamp '2024-03-01', interval '1 day') AS s (day);
SELECT team, boss, grouping(team, boss) AS level, sum(pay) AS pay FROM 'staff.csv' GROUP BY ROLLUP (team, boss);
SELECT team, count(*) AS heads FROM 'staff.csv' GROUP BY GROUPING SETS ((team), ());
WITH RECURSIVE below AS (
  SELECT id, 0 AS depth FROM 'staff.csv' WHERE boss IS NULL
  UNION ALL SELECT staff.id, depth + 1 FROM 'staff.csv' AS staff JOIN below ON boss = below.id
) SELECT * FROM below;
SELECT string_agg(name, ', ' ORDER BY hired DESC, id) AS names, array_agg(id ORDER BY id DESC) AS ids,
  mode() WITHIN GROUP (ORDER BY pay) AS usual, round(corr(id, team), 6) AS r FROM 'staff.csv';
SELECT to_char(1234.5, 'FM9,999.00') AS amount, to_date('05.06.2024', 'DD.MM.YYYY') AS day, format('%s has %L', 'a', 'b') AS text,
  substring('ab12' FROM '[0-9]+') AS digits, 'abc' SIMILAR TO 'a_c' AS alike;
SELECT timestamp without time zone '2025-07-01 12:00' AT TIME ZONE 'Europe/Berlin' AS instant;
SET TIME ZONE 'America/New_York'; SELECT (timestamptz '2025-07-01 02:00Z')::date AS day;
SELECT id, data.model FROM 'usage.ndjson' WHERE id = 'a';
SELECT 12abc;
