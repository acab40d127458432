-- The reports of plans/coffee.toml, with the same bytes: cortado run plans/coffee.sql

COPY (
  SELECT transaction_id, final_amount::decimal(38, 2) AS final_amount
  FROM 'transactions/*.csv'
  WHERE year(created_at) BETWEEN 2024 AND 2025
    AND created_at::time BETWEEN '06:00:00' AND '23:00:00'
    AND final_amount >= 75
  ORDER BY transaction_id
) TO 'q1.csv';

COPY (
  WITH best AS (
    SELECT year_month(created_at) AS month, item_id, sum(quantity) AS sellings_qty
    FROM 'transaction_items/*.csv'
    WHERE year(created_at) BETWEEN 2024 AND 2025
    GROUP BY ALL
    QUALIFY row_number() OVER (PARTITION BY month ORDER BY sellings_qty DESC, item_id) = 1
  )
  SELECT month AS year_month_created_at, item_name, sellings_qty
  FROM best LEFT JOIN 'menu_items/*.csv' USING (item_id)
  ORDER BY month
) TO 'q2_quantity.csv';

COPY (
  WITH best AS (
    SELECT year_month(created_at) AS month, item_id, sum(subtotal) AS profit_sum
    FROM 'transaction_items/*.csv'
    WHERE year(created_at) BETWEEN 2024 AND 2025
    GROUP BY ALL
    QUALIFY row_number() OVER (PARTITION BY month ORDER BY profit_sum DESC, item_id) = 1
  )
  SELECT month AS year_month_created_at, item_name, profit_sum::decimal(38, 2) AS profit_sum
  FROM best LEFT JOIN 'menu_items/*.csv' USING (item_id)
  ORDER BY month
) TO 'q2_revenue.csv';

COPY (
  WITH volumes AS (
    SELECT year_half(created_at) AS half, store_id, sum(final_amount) AS tpv
    FROM 'transactions/*.csv'
    WHERE year(created_at) BETWEEN 2024 AND 2025
      AND created_at::time BETWEEN '06:00:00' AND '23:00:00'
    GROUP BY ALL
  )
  SELECT half AS year_half_created_at, store_name, tpv::decimal(38, 2) AS tpv
  FROM volumes LEFT JOIN 'stores/*.csv' USING (store_id)
  ORDER BY half, store_name, store_id
) TO 'q3.csv';

COPY (
  WITH regulars AS (
    SELECT store_id, user_id::bigint AS user_id, count(*) AS purchases_qty
    FROM 'transactions/*.csv'
    WHERE year(created_at) BETWEEN 2024 AND 2025 AND user_id IS NOT NULL
    GROUP BY ALL
  ), best AS (
    SELECT * FROM regulars
    QUALIFY row_number() OVER (PARTITION BY store_id ORDER BY purchases_qty DESC, user_id) <= 3
  )
  SELECT store_name, user_id, birthdate, purchases_qty
  FROM best LEFT JOIN 'stores/*.csv' USING (store_id) LEFT JOIN 'users/*.csv' USING (user_id)
  ORDER BY store_name, purchases_qty DESC, user_id, store_id
) TO 'q4.csv';
