CREATE STREAM usage (
  source text, id text, time timestamp, subject text NOT NULL,
  model text AS (data.model), tokens bigint AS (data.tokens), fee decimal(18, 6) AS (data.fee),
  seconds double AS (data.seconds), cached boolean AS (data.cached), due date AS (data.due),
  weight numeric AS (data.weight),
  PRIMARY KEY (source, id)
) WITH (time = 'time', retention = '3d', horizon = '1h');

CREATE MATERIALIZED VIEW daily WITH (retention = '400d') AS
SELECT date_trunc('day', time) AS day, subject, AGGREGATES FROM usage GROUP BY ALL;

CREATE MATERIALIZED VIEW monthly WITH (retention = 'forever') AS
SELECT date_trunc('month', time) AS month, subject, count(*) AS calls, sum(tokens) AS tokens, sum(fee) AS fees
FROM usage GROUP BY ALL;

CREATE MATERIALIZED VIEW spent WITH (retention = 'forever') AS
SELECT date_trunc('month', time) AS month, subject, count(*) AS calls, sum(tokens * price) AS cost
FROM usage LEFT JOIN prices USING (model) GROUP BY ALL;

CREATE MATERIALIZED VIEW tiers WITH (retention = 'forever') AS
SELECT date_trunc('month', time) AS month, tier, sum(tokens) AS tokens FROM usage JOIN prices USING (model) GROUP BY ALL;

CREATE MATERIALIZED VIEW running AS SELECT subject, sum(tokens) AS tokens FROM usage GROUP BY ALL;

CREATE MATERIALIZED VIEW heavy WITH (retention = '400d') AS
SELECT date_trunc('day', time) AS day, subject, sum(tokens) AS tokens FROM usage GROUP BY ALL HAVING sum(tokens) > 150;

CREATE MATERIALIZED VIEW passing AS SELECT count(*) AS calls FROM usage;

CREATE VIEW recent AS SELECT id, subject, tokens FROM usage WHERE time >= '2025-11-05';
CREATE VIEW invoice (month, name, tokens) AS SELECT month, name, tokens FROM monthly JOIN accounts ON name = subject;
CREATE VIEW invoiced AS SELECT name, sum(tokens) AS tokens FROM invoice GROUP BY ALL;
CREATE VIEW orphan AS SELECT calls FROM passing;

CREATE STREAM first_name (id uuid, time timestamp, data jsonb, PRIMARY KEY (id)) WITH (time = 'time');
CREATE MATERIALIZED VIEW ended_calls AS SELECT data ->> 'kind' AS kind, count(*) AS calls FROM first_name GROUP BY ALL;
