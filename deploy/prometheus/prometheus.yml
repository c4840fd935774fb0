# An example Prometheus config for the agents and the store. See docs/guides/monitoring.md.
global:
  scrape_interval: 30s
  evaluation_interval: 1m

rule_files: [alerts.yml]

scrape_configs:
  # The alert rules and dashboards require a job name that contains "logagent".
  # Agents listen only on 127.0.0.1 by default. Set "http: 0.0.0.0:2381" in the agent config.
  - job_name: logagent
    static_configs:
      - targets: [web-1:2381, web-2:2381]
    # Optional, for large fleets: drop series that no rule or dashboard uses.
    metric_relabel_configs:
      - source_labels: [__name__]
        regex: nodejs_(active|gc|heap_space)_.*|logagent_(lines_truncated|bytes_truncated|bytes_read)_total
        action: drop

  # etcd's alert rules and dashboard work for the store if the job name contains "etcd".
  - job_name: etcd
    static_configs:
      - targets: [store-1:2379, store-2:2379, store-3:2379]
