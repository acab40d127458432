-- Constraints, sequences, grants, and definitions in both dialects. `usage` and `prices` exist.
CREATE SCHEMA shop;
CREATE SEQUENCE shop.numbers START 1000 INCREMENT 10;
CREATE TABLE shop.customers (id bigserial PRIMARY KEY, name text NOT NULL UNIQUE, seats bigint DEFAULT 1 CHECK (seats > 0));
CREATE TABLE shop.invoices (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, number bigint DEFAULT nextval('shop.numbers'),
  customer bigint REFERENCES shop.customers ON DELETE CASCADE, total numeric(10, 2) CHECK (total >= 0)
);
CREATE UNIQUE INDEX by_number ON shop.invoices (number);
COMMENT ON TABLE shop.invoices IS 'one for each month';
INSERT INTO shop.customers (name) VALUES ('acme'), ('zürich/1'), ('gone');
INSERT INTO shop.invoices (customer, total) VALUES (1, 12.50), (2, 8), (3, 1), (2, 0.05);
DELETE FROM shop.customers WHERE name = 'gone';

CREATE MATERIALIZED VIEW by_subject AS SELECT subject, sum(tokens) AS tokens FROM usage GROUP BY ALL;
CREATE VIEW shop.my_tokens AS SELECT * FROM by_subject WHERE subject = token_subject();
CREATE ROLE accountants;
GRANT accountants TO finance;
GRANT USAGE ON SCHEMA shop TO PUBLIC;
GRANT SELECT, INSERT ON shop.invoices TO accountants;
GRANT SELECT ON shop.my_tokens TO portal;

-- Each of these has another value in the other dialect.
CREATE TABLE in_cortado (id bigint PRIMARY KEY, half numeric DEFAULT 7 / 2, n bigint CHECK (n / 2 <> 1));
CREATE VIEW plain_in_cortado AS SELECT id / 2 AS half FROM shop.invoices;
CREATE MATERIALIZED VIEW kept_in_cortado AS SELECT subject, sum(tokens / 2) AS halves FROM usage GROUP BY ALL;
SET dialect = 'postgres';
CREATE TABLE in_postgres (id bigint PRIMARY KEY, half numeric DEFAULT 7 / 2, n bigint CHECK (n / 2 <> 1));
CREATE VIEW plain_in_postgres AS SELECT id / 2 AS half FROM shop.invoices;
CREATE MATERIALIZED VIEW kept_in_postgres AS SELECT subject, sum(tokens / 2) AS halves FROM usage GROUP BY ALL;
RESET dialect;
INSERT INTO in_cortado (id, n) VALUES (1, 3);
INSERT INTO in_postgres (id, n) VALUES (1, 4);

CREATE TABLE wallets (name text PRIMARY KEY, credit bigint CHECK (credit >= 0));
INSERT INTO wallets VALUES ('acme', 100);
CREATE STREAM spendings (id text PRIMARY KEY, time timestamp DEFAULT now(), amount bigint CHECK (amount > 0));
CREATE MATERIALIZED VIEW spent_in_all AS SELECT count(*) AS spendings, sum(amount) AS amount FROM spendings;
BEGIN; UPDATE wallets SET credit = credit - 10; INSERT INTO spendings (id, amount) VALUES ('relayed', 10); COMMIT;
