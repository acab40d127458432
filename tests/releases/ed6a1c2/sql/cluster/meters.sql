CREATE STREAM usage (
  source text, id text, time timestamp, subject text NOT NULL, ms timestamp FORMAT 'unix_ms',
  local timestamp FORMAT '%d/%m/%Y %H:%M' ZONE 'Europe/Berlin', model text AS (data.model), tokens bigint AS (data.tokens),
  fee decimal(38, 6) AS (data.fee), seconds double AS (data.seconds), cached boolean AS (data.cached),
  dotted bigint AS (data."a.b"), PRIMARY KEY (source, id)
) WITH (time = 'time', retention = '90d', horizon = '2d', lateness = '1m', quota_bytes = 1000000);
CREATE STREAM IF NOT EXISTS usage (id text, time timestamp, PRIMARY KEY (id)) WITH (time = 'time');
CREATE MATERIALIZED VIEW hourly WITH (retention = '400d', refresh = '2s') AS
  SELECT date_trunc('hour', time) AS hour, subject, sum(tokens) AS tokens, count(*) AS calls FROM usage GROUP BY ALL;
PUBLISH usage usage.ndjson;
SELECT * FROM usage;
SELECT * FROM hourly;
SELECT sum(tokens) FROM hourly WHERE subject = 'acme' AND hour >= '2025-10-01' AND hour < '2025-10-08';
SELECT id FROM usage WHERE time >= '2025-10-20' AND time < '2025-10-21';
DESCRIBE usage;
DESCRIBE hourly;
SHOW STREAMS;
SHOW VIEWS;
CREATE MATERIALIZED VIEW monthly AS
  SELECT date_trunc('month', time AT TIME ZONE 'Europe/Berlin')::date AS month, sum(fee) * 2 AS fees, sum(seconds) AS seconds,
  count(DISTINCT model) AS models, median(tokens) AS middle, last(id ORDER BY time) AS newest, bool_or(cached) AS cached
  FROM usage GROUP BY ALL;
SELECT * FROM monthly;
CREATE MATERIALIZED VIEW sliding AS SELECT window_end, sum(tokens) AS tokens
  FROM hop(usage, time, INTERVAL '30 minutes', INTERVAL '1 hour') WHERE source = 'api' GROUP BY ALL;
SELECT * FROM sliding;
CREATE TABLE prices AS SELECT * FROM (VALUES ('small', 0.000002), ('large', 0.000075)) t (model, price);
CREATE MATERIALIZED VIEW spent AS SELECT subject, sum(tokens * price) AS cost, count(*) FILTER (WHERE price IS NULL) AS unpriced
  FROM usage LEFT JOIN prices USING (model) GROUP BY ALL;
SELECT * FROM spent;
SELECT subject, cost, count(*) FROM spent JOIN usage USING (subject) GROUP BY ALL;
ALTER STREAM usage ADD COLUMN region text AS (data.region);
ALTER STREAM usage ALTER COLUMN dotted TYPE decimal(30, 2);
ALTER STREAM usage ALTER COLUMN subject DROP NOT NULL;
ALTER STREAM usage DROP COLUMN local;
ALTER STREAM usage DROP COLUMN tokens;
ALTER STREAM usage SET (quota_bytes = 2000000);
PUBLISH usage usage.ndjson;
SELECT * FROM usage;
CREATE STREAM clicks (seen timestamp, subject text) WITH (time = 'seen', arrival = true, id = false);
PUBLISH clicks usage.ndjson;
SELECT subject, count(*), count(seen) FROM clicks GROUP BY ALL;
DROP MATERIALIZED VIEW sliding;
DROP MATERIALIZED VIEW IF EXISTS sliding;
DROP STREAM usage;
DROP STREAM usage CASCADE;
DROP STREAM IF EXISTS usage;
SELECT * FROM hourly;
