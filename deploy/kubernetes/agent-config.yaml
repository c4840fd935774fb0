# The file of each agent. conf/examples/agent.yaml has all options. The identity is the node's name: see agent.yaml here.
sink:
  type: kafka
  # Change this to your brokers.
  brokers: [kafka.kafka:9092]

# The list under /logagent/groups/kubernetes/collect_config runs on all nodes. pods.json is a first one.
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
# The kubelet's probes come to the pod's address.
http: 0.0.0.0:2381
