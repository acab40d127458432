-- A schema as applications have it.
CREATE SCHEMA archive;
CREATE SEQUENCE numbers START 1000 INCREMENT 10;
CREATE TABLE customers (
    id bigserial PRIMARY KEY,
    email varchar(40) NOT NULL UNIQUE,
    joined timestamptz NOT NULL DEFAULT '2025-01-01 00:00:00+00',
    tags text[],
    profile jsonb,
    is_active boolean DEFAULT true
);
CREATE TABLE invoices (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    number bigint NOT NULL DEFAULT nextval('numbers'),
    customer bigint NOT NULL REFERENCES customers ON DELETE CASCADE,
    state varchar(8) NOT NULL DEFAULT 'open' CHECK (state IN ('open', 'paid')),
    total numeric(10, 2) CHECK (total >= 0),
    due date,
    "Note" text
);
CREATE TABLE archive.payments (id uuid PRIMARY KEY, invoice bigint REFERENCES invoices DEFERRABLE, after interval);
CREATE UNIQUE INDEX one_number ON invoices (number);
CREATE INDEX by_customer ON invoices (customer, due DESC);
CREATE VIEW owed AS
    SELECT email, sum(total) AS total FROM customers JOIN invoices ON customer = customers.id WHERE state = 'open' GROUP BY email;
CREATE VIEW archive.debtors AS SELECT email FROM owed WHERE total > 10;
COMMENT ON TABLE invoices IS 'what we bill';
COMMENT ON COLUMN invoices.total IS 'it''s net';
INSERT INTO customers (email, tags, profile) VALUES ('a@example.com', '{eu,"a b"}', '{"seats": 2}'), ('b@example.com', NULL, NULL);
INSERT INTO invoices (customer, total, due, "Note") VALUES (1, 12.5, '2025-11-01', E'two\nlines\t\\'), (2, 0, NULL, '');
INSERT INTO archive.payments VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 1, '1 day 02:00');
