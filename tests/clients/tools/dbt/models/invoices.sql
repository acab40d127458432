{{ config(materialized='incremental', unique_key=['subject', 'month']) }}
SELECT * FROM {{ ref('priced') }}
