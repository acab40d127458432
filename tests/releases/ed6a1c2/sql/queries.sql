SELECT * FROM 'staff.csv';
SELECT * FROM 'team*.csv';
SELECT * FROM 'orders.ndjson';
SELECT * FROM (VALUES (1, 'a'), (2, null)) t;
SELECT t.* FROM (VALUES (1, 'a')) t (n, word);
SELECT name, pay FROM 'staff.csv' ORDER BY pay DESC;
SELECT name FROM 'staff.csv' ORDER BY pay NULLS FIRST, 1 DESC LIMIT 3 OFFSET 1;
SELECT name FROM 'staff.csv' ORDER BY hired DESC FETCH FIRST 2 ROWS ONLY;
SELECT DISTINCT team FROM 'staff.csv';
SELECT DISTINCT ON (team) team, name FROM 'staff.csv' ORDER BY team, pay;
SELECT * FROM 'staff.csv' JOIN 'teams.csv' USING (team);
SELECT name, title FROM 'staff.csv' NATURAL LEFT JOIN 'teams.csv';
SELECT name, title FROM 'staff.csv' s RIGHT JOIN 'teams.csv' t ON s.team = t.team AND pay > 2000;
SELECT team, name, title FROM 'staff.csv' FULL JOIN 'teams.csv' USING (team);
SELECT a.title, b.title FROM 'teams.csv' a CROSS JOIN 'teams.csv' b WHERE a.seats < b.seats;
SELECT title FROM 'teams.csv' t SEMI JOIN 'staff.csv' s ON s.team = t.team;
SELECT name FROM 'staff.csv' s ANTI JOIN 'teams.csv' t ON s.team = t.team;
SELECT title, best FROM 'teams.csv' t, LATERAL (SELECT max(pay) best FROM 'staff.csv' s WHERE s.team = t.team) l;
SELECT team, count(*), count(pay), count(DISTINCT boss), sum(pay), round(avg(pay), 3), min(name), max(hired)
  FROM 'staff.csv' GROUP BY ALL;
SELECT year(hired) y, sum(id) FILTER (WHERE team = 1) s FROM 'staff.csv' GROUP BY 1 HAVING count(*) > 1;
SELECT count(*), sum(pay), max(name) FROM 'staff.csv' WHERE id > 9;
SELECT count_if(pay > 1500) a, bool_and(id > 1) b, bool_or(id > 5) c, any_value(name) d, sum(DISTINCT pay) e,
  first(name ORDER BY pay) f, last(name ORDER BY pay) g, arg_min(name, hired) h, max_by(name, hired) i FROM 'staff.csv';
SELECT variance(pay), var_samp(id), var_pop(pay), stddev(pay), stddev_samp(id), stddev_pop(pay), sum(id * 0.1::float8)
  FROM 'staff.csv';
SELECT median(id) a, quantile_cont(pay, 0.1) b, quantile_disc(pay, 0.1) c,
  percentile_cont(0.9) WITHIN GROUP (ORDER BY pay) d, percentile_disc(0.5) WITHIN GROUP (ORDER BY name) e FROM 'staff.csv';
SELECT name, (SELECT title FROM 'teams.csv' t WHERE t.team = s.team) title FROM 'staff.csv' s;
SELECT title, team IN (SELECT team FROM 'staff.csv') a, team NOT IN (SELECT team FROM 'staff.csv') b,
  EXISTS (SELECT 1 FROM 'staff.csv' s WHERE s.team = t.team) c, seats > ANY (SELECT id FROM 'staff.csv') d,
  seats < ALL (SELECT id FROM 'staff.csv') e FROM 'teams.csv' t;
WITH paid AS (SELECT * FROM 'staff.csv' WHERE pay > 0), mean AS (SELECT avg(pay) pay FROM paid)
  SELECT name FROM paid, mean WHERE paid.pay > mean.pay;
SELECT team FROM 'staff.csv' UNION SELECT team FROM 'teams.csv';
SELECT 1 n UNION ALL SELECT 1 UNION ALL SELECT 0.5 ORDER BY n DESC;
SELECT team FROM 'staff.csv' INTERSECT SELECT team FROM 'teams.csv';
SELECT team FROM 'staff.csv' INTERSECT ALL SELECT boss FROM 'staff.csv';
SELECT team FROM 'staff.csv' EXCEPT SELECT team FROM 'teams.csv';
SELECT team FROM 'staff.csv' EXCEPT ALL SELECT team FROM 'teams.csv';
SELECT id, row_number() OVER (ORDER BY pay, id) a, rank() OVER w b, dense_rank() OVER w c, percent_rank() OVER w d,
  cume_dist() OVER w e, ntile(4) OVER (ORDER BY id) f FROM 'staff.csv' WINDOW w AS (ORDER BY pay);
SELECT id, lag(name) OVER w a, lead(name, 2, '-') OVER w b, first_value(name) OVER w c, last_value(name) OVER w d,
  nth_value(name, 2) OVER w e FROM 'staff.csv' WINDOW w AS (ORDER BY id);
SELECT id, sum(pay) OVER (PARTITION BY team) a, sum(pay) OVER (ORDER BY hired) b,
  max(pay) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING) c,
  count(*) OVER (ORDER BY team GROUPS 1 PRECEDING) d, count(*) OVER (ORDER BY pay RANGE 500 PRECEDING) e FROM 'staff.csv';
SELECT name FROM 'staff.csv' QUALIFY rank() OVER (PARTITION BY team ORDER BY pay DESC) = 1;
SELECT window_start, window_end, n FROM hop('values.csv', at, INTERVAL '30 minutes', INTERVAL '1 hour');
SELECT title FROM 'teams.csv' WHERE 8 / seats > 2 AND seats <> 0;
SELECT CASE WHEN seats <> 0 THEN (SELECT max(id // seats) FROM 'staff.csv') END n FROM 'teams.csv';
