CREATE STREAM usage (id text PRIMARY KEY, time timestamptz, subject text, tokens bigint) WITH (time = 'time');
CREATE MATERIALIZED VIEW daily AS SELECT date_trunc('day', time) AS day, subject, sum(tokens / 2) AS halves FROM usage GROUP BY 1, 2;
INSERT INTO usage VALUES ($1, $2, $3, $4) \bind a 2025-10-07T09:15:00Z acme 1201;
COPY usage FROM STDIN (FORMAT csv) \data
b,2025-10-07 10:00:00+00,acme,31
c,2025-10-08 10:00:00+00,zeta,5;
UPDATE usage SET tokens = 9 WHERE id = 'c';
DELETE FROM usage WHERE id = 'b';
SELECT * FROM daily WHERE subject = $1 \bind acme;
REFRESH MATERIALIZED VIEW daily;
SELECT * FROM daily ORDER BY day;
SELECT * FROM usage ORDER BY id;
DROP MATERIALIZED VIEW daily;
DROP STREAM usage;
