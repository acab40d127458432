CREATE TABLE accounts (id bigint PRIMARY KEY, name text NOT NULL, credit numeric(9, 2) DEFAULT 0);
CREATE TABLE accounts (id bigint);
INSERT INTO accounts VALUES (1, 'acme', 10.5), (2, 'zeta', 3);
INSERT INTO accounts VALUES (1, 'twice');
INSERT INTO accounts (id) VALUES (3);
INSERT INTO accounts (id, name) VALUES ($1, $2) RETURNING * \bind 3 gamma;
COPY accounts FROM STDIN (FORMAT csv, HEADER) \data
id,name,credit
4,"a, b",1.25
5,e,;
COPY accounts (id, name) FROM STDIN \data
6	f;
BEGIN;
UPDATE accounts SET credit = credit + 1 WHERE id <= $1 \bind 2;
SAVEPOINT half;
INSERT INTO accounts VALUES (1, 'twice');
SELECT id FROM accounts;
ROLLBACK TO half;
DELETE FROM accounts WHERE id = 6;
DECLARE next_ids CURSOR FOR SELECT id FROM accounts ORDER BY id;
FETCH 2 FROM next_ids;
MOVE 1 FROM next_ids;
FETCH ALL FROM next_ids;
CLOSE next_ids;
COMMIT;
DELETE FROM accounts; SELECT 1 / 0;
COPY (SELECT * FROM accounts ORDER BY id) TO STDOUT (FORMAT csv, HEADER);
COPY accounts TO STDOUT;
CREATE VIEW solvent AS SELECT id, name FROM accounts WHERE credit > 0;
SELECT table_name::text, table_type::text FROM information_schema.tables WHERE table_schema = 'public' ORDER BY 1;
SELECT column_name::text, data_type::text, is_nullable::text FROM information_schema.columns WHERE table_name = 'accounts' ORDER BY ordinal_position;
SELECT relname::text FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace WHERE nspname = 'public' AND relkind IN ('r', 'v') ORDER BY 1;
ALTER TABLE accounts ADD COLUMN note text;
DROP VIEW solvent;
TRUNCATE accounts;
DROP TABLE accounts;
