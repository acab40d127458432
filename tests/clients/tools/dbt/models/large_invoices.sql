SELECT subject, amount FROM {{ ref('revenue') }} WHERE amount > 10
