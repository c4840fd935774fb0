# An example of a Prometheus that watches the agents and the store. docs/reference/metrics.md explains it.
global:
  scrape_interval: 30s
  evaluation_interval: 1m

rule_files: [alerts.yml]

scrape_configs:
  # The rules and the dashboards find the agents by a job whose name has "logagent" in it.
  # An agent answers on 127.0.0.1 alone, unless its file says "http: 0.0.0.0:2381".
  - job_name: logagent
    static_configs:
      - targets: [web-1:2381, web-2:2381]
    # No rule and no dashboard reads these. Leave this out in a small fleet.
    metric_relabel_configs:
      - source_labels: [__name__]
        regex: nodejs_(active|gc|heap_space)_.*|logagent_(lines_truncated|bytes_truncated|bytes_read)_total
        action: drop

  # etcd's own rules and dashboard work for the store, if the name of its job has "etcd" in it.
  - job_name: etcd
    static_configs:
      - targets: [store-1:2379, store-2:2379, store-3:2379]
