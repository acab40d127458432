# Prometheus reads /metrics of five nodes. Check this file with: promtool check config prometheus.yml
#
# Without a token, a node gives its metrics only to its own machine, and calls each stream by its id. With a
# reader's token (`authorization: { credentials_file: FILE }`) it names them, and answers other machines, too,
# if they reach its `http_bind`. It refuses names that it does not
# know (status 421): give its address, its own name, or a name in `http_hosts`.

global:
  scrape_interval: 15s
  # Collecting the figures of many jobs takes time, but a node answers within 2 s even when its loop
  # or its disk does not.
  scrape_timeout: 10s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

# Where alerts go:
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ['127.0.0.1:9093']

scrape_configs:
  # `docker compose up`: compose publishes the nodes on this host, from port 5000 on. A Prometheus that
  # runs in the same compose network uses node-1:7403 to node-5:7403 instead.
  # The rules and the dashboard group nodes by the label `cluster`; give each cluster another one.
  - job_name: cortado
    static_configs:
      - targets:
          - 127.0.0.1:5000
          - 127.0.0.1:5001
          - 127.0.0.1:5002
          - 127.0.0.1:5003
          - 127.0.0.1:5004
        labels:
          cluster: cortado

  # `cortado local up`: the ports differ between clusters. This command writes the targets, and
  # Prometheus reads the file again when it changes:
  #
  #   cortado nodes --json | jq '[{labels: {cluster}, targets: [.members[].http_addr | values]}]' > local.json
  #
  # - job_name: cortado-local
  #   file_sd_configs:
  #     - files: [local.json]
