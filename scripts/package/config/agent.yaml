# The config of logagent. An update never overwrites this file. `man 5 logagent.yaml` has every option.
# Set `endpoints` and `brokers`, and then: systemctl enable --now logagent
# Which files are shipped to which topics is not said here, but in the store.

# The name of this server in the store: an address, any name, or auto (the address that routes to the store).
ip: auto

store:
  # The members of logstore, or of an etcd cluster.
  endpoints: [http://127.0.0.1:2379]
  # username: web1
  # password: secret
  # tls: {ca: /etc/logagent/ca.pem, cert: /etc/logagent/agent.pem, key: /etc/logagent/agent.key}

sink:
  type: kafka
  # Kafka brokers to start from.
  brokers: [127.0.0.1:9092]
  # tls: {enabled: true, ca: /etc/logagent/kafka-ca.pem}
  # sasl: {mechanism: scram-sha-512, username: logagent, password: secret}
# Nothing outside these patterns is ever opened, whatever the store says. The service may read files of any owner, so keep them narrow.
allow: [/var/log/**]
