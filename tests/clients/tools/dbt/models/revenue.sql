{{ config(materialized='table', indexes=[{'columns': ['subject'], 'unique': true}]) }}
SELECT subject, sum(amount) AS amount FROM {{ ref('invoices') }} GROUP BY subject
