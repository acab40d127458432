-- Each line is sent by itself, and has the rows, the count or the SQLSTATE that it has in PostgreSQL.
CREATE TABLE stock (id bigserial PRIMARY KEY, item text UNIQUE, n bigint DEFAULT 7 CHECK (n >= 0))
CREATE TABLE moves (item text, n bigint)
INSERT INTO stock (item, n) VALUES ('tea', 5), ('rye', 1), ('oat', 3), (NULL, 4)
INSERT INTO moves VALUES ('tea', 2), ('rye', -1), ('fig', 4), ('nut', -3), (NULL, 1), ('oat', NULL)
MERGE INTO stock s USING moves m ON s.item = m.item WHEN MATCHED AND s.n + m.n = 0 THEN DELETE WHEN MATCHED AND m.n IS NULL THEN DO NOTHING WHEN MATCHED THEN UPDATE SET n = s.n + m.n WHEN NOT MATCHED AND n < 0 THEN INSERT (item, n) VALUES (item, DEFAULT) WHEN NOT MATCHED THEN INSERT (item, n) VALUES (m.item, m.n)
SELECT item, n FROM stock
MERGE INTO stock USING (VALUES ('tea'), ('tea')) AS v (name) ON item = name WHEN MATCHED THEN UPDATE SET n = 1
MERGE INTO stock USING (VALUES ('tea'), ('tea')) AS v (name) ON item = name WHEN MATCHED THEN DELETE
MERGE INTO stock USING (VALUES ('tea', 1), ('tea', 2)) AS v (name, k) ON item = name WHEN MATCHED AND k = 1 THEN DELETE WHEN MATCHED THEN UPDATE SET n = k
MERGE INTO stock USING (VALUES ('tea', 1), ('tea', 2)) AS v (name, k) ON item = name WHEN MATCHED AND k = 2 THEN UPDATE SET n = k
MERGE INTO stock USING (VALUES ('tea'), ('tea')) AS v (name) ON item = name WHEN NOT MATCHED THEN INSERT (item) VALUES (name)
MERGE INTO stock USING (VALUES ('new'), ('new')) AS v (name) ON item = name WHEN NOT MATCHED THEN INSERT (item) VALUES (name)
MERGE INTO stock USING (SELECT 'tea' AS name) v ON item = name WHEN MATCHED THEN UPDATE SET n = -1
MERGE INTO stock USING (SELECT 'tea' AS name) v ON item = name WHEN MATCHED THEN UPDATE SET item = 'mint' WHEN NOT MATCHED THEN INSERT (item) VALUES (name)
WITH one AS (SELECT 100 AS id) MERGE INTO public.stock AS s USING one ON s.id = one.id WHEN NOT MATCHED THEN INSERT VALUES (one.id, 'last', 1)
MERGE INTO stock USING moves ON false WHEN MATCHED THEN DELETE WHEN MATCHED THEN DO NOTHING
MERGE INTO stock USING moves ON stock.item = moves.item WHEN NOT MATCHED THEN DO NOTHING
MERGE INTO moves USING stock ON moves.item = stock.item WHEN MATCHED THEN UPDATE SET n = 0 WHEN NOT MATCHED THEN INSERT VALUES (stock.item, '5')
SELECT item, n FROM stock
SELECT * FROM moves
