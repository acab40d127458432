-- The streams of sql.sh. AGGREGATES stands for every aggregate, and URL for the webhook.
CREATE STREAM usage (
  source text, id text, time timestamp, subject text NOT NULL,
  model text AS (data.model), tokens bigint AS (data.tokens), fee decimal(18, 6) AS (data.fee),
  seconds double AS (data.seconds), cached boolean AS (data.cached), due date AS (data.due),
  weight bigint AS (data.weight), spare text,
  PRIMARY KEY (source, id)
) WITH (time = 'time', retention = '3d', horizon = '1h');

CREATE MATERIALIZED VIEW daily WITH (retention = '400d') AS
SELECT date_trunc('day', time) AS day, subject, AGGREGATES FROM usage GROUP BY ALL;

CREATE MATERIALIZED VIEW monthly WITH (retention = '3650d') AS
SELECT date_trunc('month', time AT TIME ZONE 'Europe/Berlin')::date AS month, subject, AGGREGATES
FROM usage GROUP BY ALL;

CREATE MATERIALIZED VIEW total AS SELECT AGGREGATES FROM usage;

CREATE MATERIALIZED VIEW sliding WITH (retention = '5d') AS
SELECT window_end, sum(tokens) AS tokens FROM hop(usage, time, INTERVAL '12 hours', INTERVAL '1 day') GROUP BY ALL;

-- Its expression fails for some events.
CREATE MATERIALIZED VIEW failing AS SELECT model, sum(1000 // (tokens % 5)) AS parts FROM usage GROUP BY ALL;

CREATE MATERIALIZED VIEW spent
WITH (webhook = 'URL', secret = 'whsec_Zm9yIHRlc3RzIG9ubHksIGFuZCBwdWJsaWM=', retry = 'fixed', first = '10s', attempts = 100) AS
SELECT subject, sum(tokens * price) AS cost, count(*) FILTER (WHERE price IS NULL) AS unpriced
FROM usage LEFT JOIN prices USING (model) GROUP BY ALL;

CREATE MATERIALIZED VIEW dropped_view AS SELECT count(*) AS calls FROM usage;

CREATE STREAM by_uuid (id uuid, time timestamp, who text, n bigint, PRIMARY KEY (id)) WITH (time = 'time');
CREATE MATERIALIZED VIEW by_uuid_calls AS SELECT who, count(*) AS calls FROM by_uuid GROUP BY ALL;

CREATE STREAM by_time (who text, time timestamp, n bigint, PRIMARY KEY (who, time)) WITH (time = 'time');
CREATE MATERIALIZED VIEW by_time_calls AS SELECT who, count(*) AS calls FROM by_time GROUP BY ALL;

CREATE STREAM ended (id text, time timestamp, subject text, PRIMARY KEY (id)) WITH (time = 'time');
CREATE MATERIALIZED VIEW ended_calls AS SELECT subject, count(*) AS calls FROM ended GROUP BY ALL;
