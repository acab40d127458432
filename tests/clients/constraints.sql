-- Each line is sent by itself, and has the rows, the count or the SQLSTATE that it has in PostgreSQL.
CREATE TABLE customers (id serial PRIMARY KEY, email varchar(20) UNIQUE, region text, code bigint, CONSTRAINT pair UNIQUE (region, code))
INSERT INTO customers (email) VALUES ('a'), ('b'), (NULL), (NULL) RETURNING id, email
INSERT INTO customers (email) VALUES ('a')
INSERT INTO customers (email) VALUES ('c'), ('c')
INSERT INTO customers VALUES (DEFAULT, 'c', 'eu', 1), (100, 'd', 'eu', 2), (DEFAULT, 'e', 'us', 1) RETURNING email, id > 4
INSERT INTO customers (id) VALUES (NULL)
INSERT INTO customers (region, code) VALUES ('eu', 1)
UPDATE customers SET email = 'b' WHERE id = 1
UPDATE customers SET email = email, code = code + 10
UPDATE customers SET email = 'z' WHERE id = 1
INSERT INTO customers (id, email) VALUES (50, 'a')
INSERT INTO customers (id, email) VALUES (51, 'a'), (52, 'n'), (53, 'n') ON CONFLICT (email) DO NOTHING RETURNING id
INSERT INTO customers (id, email, region) VALUES (54, 'a', 'x'), (55, 'o', 'y') ON CONFLICT (email) DO UPDATE SET region = excluded.region
INSERT INTO customers (id, email) VALUES (56, 'p'), (57, 'p') ON CONFLICT (email) DO UPDATE SET region = 'twice'
INSERT INTO customers VALUES (58, 'q', 'eu', 11) ON CONFLICT ON CONSTRAINT pair DO UPDATE SET email = excluded.email RETURNING email
INSERT INTO customers (id, email) VALUES (60, 'r'), (61, 'r'), (61, 's'), (60, 't'), (1, 'u') ON CONFLICT DO NOTHING RETURNING id, email
INSERT INTO customers (id, email) VALUES (62, 'r') ON CONFLICT (id) DO NOTHING
INSERT INTO customers (id, email) VALUES (62, 'r') ON CONFLICT (region) DO NOTHING
INSERT INTO customers (id) VALUES (62) ON CONFLICT ON CONSTRAINT nothing DO NOTHING
SELECT email, region, code FROM customers
-- Foreign keys
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY (START WITH 10 INCREMENT BY 5) PRIMARY KEY, customer integer REFERENCES customers, email varchar(30) REFERENCES customers (email) ON UPDATE CASCADE ON DELETE SET NULL)
CREATE TABLE lines (id bigint PRIMARY KEY, of bigint NOT NULL, FOREIGN KEY (of) REFERENCES orders (id) ON DELETE CASCADE)
CREATE TABLE wrong (region text REFERENCES customers (region))
CREATE TABLE wrong (id text REFERENCES customers)
CREATE TABLE wrong (id bigint REFERENCES nowhere)
INSERT INTO orders (customer, email) VALUES (1, 'a'), (2, 'b'), (NULL, NULL) RETURNING id
INSERT INTO orders (id) VALUES (1)
INSERT INTO orders (id) OVERRIDING SYSTEM VALUE VALUES (1)
UPDATE orders SET id = 2 WHERE id = 1
INSERT INTO orders (customer) VALUES (999)
INSERT INTO orders (email) VALUES ('longer than twenty letters')
INSERT INTO lines VALUES (1, 10), (2, 10), (3, 15)
UPDATE lines SET of = 11 WHERE id = 1
DELETE FROM customers WHERE id = 1
DELETE FROM customers
UPDATE customers SET id = 500 WHERE id = 2
UPDATE customers SET email = 'moved' WHERE email = 'a'
SELECT * FROM orders
DELETE FROM customers WHERE email = 'moved'
DELETE FROM orders WHERE id = 10
SELECT * FROM orders LEFT JOIN lines ON of = orders.id
WITH line AS (INSERT INTO lines VALUES (9, 7)) INSERT INTO orders (id) OVERRIDING SYSTEM VALUE VALUES (7)
WITH line AS (INSERT INTO lines VALUES (10, 8)) SELECT 1
DROP TABLE orders
TRUNCATE orders
ALTER TABLE customers DROP CONSTRAINT customers_email_key
ALTER TABLE customers DROP COLUMN email
SELECT conname, contype, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace
SELECT indexname, indexdef FROM pg_indexes WHERE schemaname = 'public'
SELECT table_name, column_name, column_default, is_identity, identity_generation, is_nullable FROM information_schema.columns WHERE table_schema = 'public' AND column_name = 'id'
SELECT constraint_name, unique_constraint_name, update_rule, delete_rule FROM information_schema.referential_constraints
SELECT constraint_name, column_name, ordinal_position, position_in_unique_constraint FROM information_schema.key_column_usage WHERE table_schema = 'public'
ALTER TABLE customers DROP COLUMN email CASCADE
INSERT INTO orders (email) VALUES ('anybody') RETURNING email
TRUNCATE customers RESTART IDENTITY CASCADE
INSERT INTO customers (region, code) VALUES ('eu', 11) RETURNING id
INSERT INTO orders DEFAULT VALUES RETURNING id
ALTER TABLE orders ALTER COLUMN id RESTART WITH 1000
INSERT INTO orders (customer) SELECT 1 FROM generate_series(1, 3) RETURNING id
DROP TABLE customers CASCADE
INSERT INTO orders (customer) VALUES (999)
DROP TABLE lines, orders
-- Deferred checks, and a table that references itself
CREATE TABLE tree (id bigint PRIMARY KEY, parent bigint REFERENCES tree ON DELETE CASCADE, twin bigint CONSTRAINT twin REFERENCES tree DEFERRABLE INITIALLY DEFERRED)
INSERT INTO tree VALUES (3, 2, NULL), (2, 1, NULL), (1, NULL, NULL), (4, 4, 4)
INSERT INTO tree VALUES (5, NULL, 6)
BEGIN
INSERT INTO tree VALUES (5, NULL, 6)
INSERT INTO tree VALUES (6, NULL, 5)
COMMIT
BEGIN
DELETE FROM tree WHERE id = 5
COMMIT
BEGIN
SAVEPOINT before
INSERT INTO tree VALUES (7, NULL, 8)
SET CONSTRAINTS twin IMMEDIATE
ROLLBACK TO before
COMMIT
DELETE FROM tree WHERE id = 1
SELECT * FROM tree
-- Migrations
CREATE UNLOGGED TABLE quick (n bigint)
CREATE TABLE items (name text, price text) WITH (fillfactor = 100)
INSERT INTO items VALUES ('tea', '1.5'), ('tea', '1.50'), ('rye', '3')
ALTER TABLE items ADD UNIQUE (name)
ALTER TABLE ONLY items ADD CONSTRAINT one_price UNIQUE (price)
ALTER TABLE items ALTER COLUMN price TYPE numeric(6, 2) USING price::numeric
ALTER TABLE items ADD COLUMN id serial PRIMARY KEY
DELETE FROM items WHERE id = 2
ALTER TABLE items ALTER COLUMN price TYPE numeric(6, 2) USING price::numeric
ALTER TABLE items ALTER COLUMN name TYPE varchar(2)
INSERT INTO items (name, price) VALUES ('oat', 1.5)
ALTER TABLE items RENAME COLUMN price TO cost
INSERT INTO items (name, cost) VALUES ('oat', 3)
CREATE UNIQUE INDEX one_name ON items (name)
CREATE INDEX ON items (name text_pattern_ops, cost DESC)
CREATE UNIQUE INDEX one_name ON items (cost)
CREATE UNIQUE INDEX IF NOT EXISTS one_name ON items (cost)
ALTER INDEX one_name RENAME TO only_name
ALTER TABLE items RENAME CONSTRAINT one_price TO only_price
SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'items'
INSERT INTO items (name) VALUES ('rye')
DROP INDEX only_price
DROP INDEX only_name
DROP INDEX only_name
INSERT INTO items (name) VALUES ('rye')
CREATE TABLE sales (item bigint)
INSERT INTO sales VALUES (2)
ALTER TABLE sales ADD FOREIGN KEY (item) REFERENCES items
UPDATE sales SET item = 1
ALTER TABLE sales ADD FOREIGN KEY (item) REFERENCES items ON DELETE RESTRICT
DELETE FROM items WHERE id = 1
ALTER TABLE items DROP CONSTRAINT items_pkey
ALTER TABLE sales DROP CONSTRAINT sales_item_fkey
ALTER TABLE items DROP CONSTRAINT items_pkey
CREATE VIEW cheap AS SELECT name FROM items WHERE cost < 2
ALTER TABLE items RENAME TO goods
ALTER TABLE cheap RENAME TO bargains
ALTER VIEW bargains RENAME TO offers
SELECT * FROM offers
COMMENT ON TABLE goods IS 'for sale'
COMMENT ON COLUMN public.goods.cost IS $$it's net$$
COMMENT ON COLUMN offers.name IS 'cheap'
SELECT obj_description('goods'::regclass, 'pg_class'), col_description('goods'::regclass, 2), col_description('offers'::regclass, 1), obj_description('offers'::regclass)
COMMENT ON TABLE goods IS NULL
SELECT objsubid, description FROM pg_description WHERE objoid = 'goods'::regclass
CREATE TEMP TABLE scratch (id serial, name text UNIQUE)
INSERT INTO scratch (name) VALUES ('a'), ('b') RETURNING id
INSERT INTO scratch (name) VALUES ('a')
DROP TABLE scratch
-- The actions of foreign keys follow all parts of a statement
CREATE TABLE p (id bigint PRIMARY KEY, at timestamp(0) UNIQUE, n numeric(3, 1) UNIQUE)
CREATE TABLE c (id bigint, p bigint REFERENCES p ON DELETE CASCADE, at timestamp REFERENCES p (at), n numeric(9, 1) REFERENCES p (n))
INSERT INTO p VALUES (1, NULL), (2, NULL), (3, '2020-01-01')
INSERT INTO c VALUES (1, 1), (2, 1), (3, 2)
WITH gone AS (DELETE FROM p WHERE id = 1 RETURNING id) UPDATE c SET p = 3 WHERE p IN (SELECT id FROM gone)
WITH gone AS (DELETE FROM p WHERE id = 2) SELECT count(*) FROM c
SELECT id, p FROM c
INSERT INTO c (at) VALUES ('2020-01-01 00:00:00.3')
INSERT INTO c (n) VALUES (12345)
CREATE TABLE twice AS SELECT n, least(n, 9) AS v FROM generate_series(1, 10) AS n
DELETE FROM twice AS a USING twice AS b WHERE a.v = b.v AND a.ctid > b.ctid RETURNING a.n
SELECT n FROM twice WHERE ctid = '(0,2)' OR ctid IN (SELECT max(ctid) FROM twice)
