-- Meters the use of an API from CloudEvents. `cortado sql -f plans/meter.sql` starts it; docs/guides/metering.md explains it.
CREATE STREAM usage (
  source text, id text, time timestamp, type text, subject text,
  model  text           AS (data.model),
  tokens bigint         AS (data.tokens),
  price  decimal(18, 6) AS (data.price),
  PRIMARY KEY (source, id)
) WITH (time = 'time', retention = '90d');

CREATE MATERIALIZED VIEW hourly WITH (retention = '400d') AS
SELECT date_trunc('hour', time) AS hour, subject, model, sum(tokens) AS tokens, count(*) AS calls
FROM usage WHERE type = 'prompt' GROUP BY ALL;

CREATE MATERIALIZED VIEW monthly WITH (retention = '3650d') AS
SELECT date_trunc('month', time) AS month, subject,
       sum(tokens) AS tokens, count(*) AS calls, sum(tokens * price) AS cost
FROM usage WHERE type = 'prompt' GROUP BY ALL;
