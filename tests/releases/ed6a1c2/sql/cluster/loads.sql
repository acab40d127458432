CREATE TABLE staff AS SELECT * FROM 'staff.csv';
CREATE TABLE staff (id bigint);
CREATE TABLE IF NOT EXISTS staff (id bigint);
INSERT INTO staff SELECT * FROM 'staff.csv' WHERE team = 1;
INSERT INTO staff (name, id) VALUES ('Gus', 7), ('', 8);
SELECT * FROM staff;
SELECT title, sum(pay) FROM staff JOIN 'teams.csv' USING (team) GROUP BY ALL;
CREATE TABLE kinds (n bigint, d decimal(38, 2), f double, t text, b boolean, u uuid, day date, at timestamp, clock time);
INSERT INTO kinds VALUES (1, 19.99, 0.1, 'a', true, '3b9d5c1e-77aa-4f02-8c6d-e1f0a2b4c6d8', '2024-02-29',
  '2024-02-29 10:00:00.5', '06:30');
INSERT INTO kinds SELECT * FROM kinds;
SELECT * FROM kinds;
DESCRIBE kinds;
SHOW TABLES;
DROP TABLE staff;
DROP TABLE staff;
DROP TABLE IF EXISTS staff;
CREATE TABLE staff AS SELECT team, count(*) AS heads FROM 'staff.csv' GROUP BY ALL;
SELECT * FROM staff;
