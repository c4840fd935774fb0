# The agent config. See docs/reference/agent-config.md. The DaemonSet sets the agent ID to the node name.
sink:
  type: kafka
  # Change this to your brokers.
  brokers: [kafka.kafka:9092]

# All nodes run the collect config in /logagent/groups/kubernetes/collect_config. pods.json is an example.
groups: [kubernetes]

store:
  endpoints:
    - https://logstore-0.logstore:2379
    - https://logstore-1.logstore:2379
    - https://logstore-2.logstore:2379
  tls:
    ca: /etc/logagent/tls/ca.crt
    cert: /etc/logagent/tls/tls.crt
    key: /etc/logagent/tls/tls.key

dataDir: /var/lib/logagent
allow: [/var/log/pods/**, /var/log/containers/**]
# The kubelet sends its probes to the pod's IP address.
http: 0.0.0.0:2381
