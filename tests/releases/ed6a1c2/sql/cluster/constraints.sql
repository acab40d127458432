CREATE SCHEMA shop;
CREATE SEQUENCE shop.numbers START 1000 INCREMENT 10;
CREATE TABLE shop.customers (id bigserial PRIMARY KEY, email text NOT NULL UNIQUE);
CREATE TABLE shop.invoices (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, number bigint DEFAULT nextval('shop.numbers'),
  customer bigint REFERENCES shop.customers ON DELETE CASCADE, total numeric(10, 2) CHECK (total >= 0));
INSERT INTO shop.customers (email) VALUES ('ada@example.com'), ('bob@example.com');
INSERT INTO shop.invoices (customer, total) VALUES (1, 12.50), (2, 8);
SELECT * FROM shop.invoices;
SELECT last_value, is_called FROM shop.numbers;
INSERT INTO shop.customers (email) VALUES ('ada@example.com');
UPDATE shop.invoices SET customer = 7;
UPDATE shop.invoices SET total = -1;
MERGE INTO shop.customers USING (VALUES (2, 'ben@example.com'), (9, 'cy@example.com')) AS new (id, email) ON customers.id = new.id
  WHEN MATCHED THEN UPDATE SET email = new.email WHEN NOT MATCHED THEN INSERT VALUES (new.id, new.email);
WITH gone AS (DELETE FROM shop.customers WHERE id = 1 RETURNING email) SELECT * FROM gone;
SELECT email, total FROM shop.customers LEFT JOIN shop.invoices ON customer = customers.id;
CREATE ROLE analysts;
GRANT analysts TO dashboard;
GRANT SELECT, UPDATE ON shop.invoices TO analysts;
REVOKE UPDATE ON shop.invoices FROM analysts;
SHOW GRANTS;
CREATE STREAM spendings (id text PRIMARY KEY, time timestamp, amount bigint CHECK (amount > 0)) WITH (time = 'time');
BEGIN; UPDATE shop.invoices SET total = total - 3; INSERT INTO spendings VALUES ('a', '2025-10-07', 3); COMMIT;
INSERT INTO spendings VALUES ('a', '2025-10-07', 4) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount;
INSERT INTO spendings VALUES ('b', '2025-10-07', 0);
SELECT spendings.id, amount, total FROM spendings, shop.invoices WHERE customer = 2;
