CREATE TABLE prices (model text PRIMARY KEY, price numeric(12, 6) NOT NULL, active boolean DEFAULT true);
CREATE TABLE calls (id bigint NOT NULL, model text, at timestamptz, day date, seconds double precision);
CREATE VIEW offered AS SELECT model, price FROM prices WHERE active;
INSERT INTO prices VALUES ('large', 0.000075, true), ('small', 0.000002, false);
INSERT INTO calls VALUES
  (1, 'large', '2025-10-07 09:15:00.25Z', '2025-10-07', 1.5),
  (2, 'small', '2025-10-07 09:21:00Z', '2025-10-07', 0.25),
  (3, 'large', '2025-10-07 09:19:59Z', '2025-10-08', 2),
  (4, NULL, NULL, NULL, NULL);
