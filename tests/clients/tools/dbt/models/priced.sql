{{ config(materialized='ephemeral') }}
SELECT subject, month, tokens, round(tokens * price::numeric(6, 2), 2) AS amount
FROM monthly JOIN {{ ref('prices') }} USING (subject)
