SELECT 1::bigint AS n, 1.50::numeric(9, 2) AS d, 0.1::float8 AS f, 'ñ'::text AS t, true AS b, NULL::text AS nothing,
  '3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d8'::uuid AS u;
SELECT date '2024-02-29' AS day, time '06:30:00.5' AS clock, timestamp '2024-02-29 10:00:00.123456' AS local,
  timestamptz '2024-02-29 10:00+01' AS instant, interval '1 year 2 days 03:04:05' AS span;
SELECT '{"b": [1, null], "a": "x"}'::jsonb AS j, ARRAY['a b', NULL]::text[] AS texts, ARRAY[1, 2]::bigint[] AS numbers;
SELECT 7::bigint / 2 AS half, 'a_c' LIKE 'a\_c' AS escaped, count(*), 1::bigint AS One;
SET dialect = 'cortado';
SELECT 7::bigint / 2 AS half, 'a_c' LIKE 'a\_c' AS escaped, count(*), 1::bigint AS One;
SET dialect = 'postgres';
SET TIME ZONE 'Europe/Berlin';
SHOW TimeZone;
SELECT timestamptz '2025-07-01 10:00Z' AS summer, timestamptz '2025-01-01 10:00' AS winter;
SELECT $1::bigint + 1 AS next, $2 || '!' AS text, date '2024-01-01' < $3 AS later \bind 41 hello 2024-02-01;
SELECT 1 / 0;
SELECT 'x'::bigint;
SELECT nothing;
SELECT * FROM nowhere;
SELEC 1;
