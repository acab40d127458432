models:
  - name: revenue
    description: What each customer owes
    columns:
      - name: subject
        description: The customer
        data_tests:
          - unique
          - not_null
          - relationships:
              arguments: { to: "ref('prices')", field: subject }
  - name: large_invoices
    description: Those above 10
snapshots:
  - name: history
    relation: ref('revenue')
    config: { unique_key: subject, strategy: check, check_cols: [amount] }
