-- The stream of plans/meter.sql with minutes in place of months, so that retention works many times in an hour.
CREATE STREAM usage (
  source text, id text, time timestamp, subject text, tokens bigint AS (data.tokens),
  PRIMARY KEY (source, id)
) WITH (time = 'time', retention = '2m', horizon = '1m');

CREATE MATERIALIZED VIEW minutes WITH (retention = '5m') AS
SELECT date_trunc('minute', time) AS minute, subject, sum(tokens) AS tokens FROM usage GROUP BY ALL;

CREATE MATERIALIZED VIEW totals AS SELECT subject, sum(tokens) AS tokens FROM usage GROUP BY ALL;
