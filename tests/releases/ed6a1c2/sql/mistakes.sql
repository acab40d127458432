SELECT (1;
SELECT nothing FROM 'staff.csv';
SELECT * FROM nowhere;
SELECT * FROM 'nowhere.csv';
SELECT name, count(*) FROM 'staff.csv' GROUP BY team;
SELECT 8 / seats FROM 'teams.csv';
SELECT 9223372036854775807 + id FROM 'staff.csv';
SELECT title::bigint FROM 'teams.csv';
SELECT (SELECT name FROM 'staff.csv');
