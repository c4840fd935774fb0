# The agent config. Upgrades never overwrite this file. For all options, see `man 5 logagent.yaml`.
# Set `endpoints` and `brokers`, then run: systemctl enable --now logagent
# The files to ship and their topics are not set here, but in the collect config in the store.

# The agent ID: an IP address, a unique name, or auto (the local address from which the store is reached).
ip: auto

store:
  # Client URLs of the logstore or etcd members.
  endpoints: [http://127.0.0.1:2379]
  # username: web1
  # password: secret
  # tls: {ca: /etc/logagent/ca.pem, cert: /etc/logagent/agent.pem, key: /etc/logagent/agent.key}

sink:
  type: kafka
  # Kafka bootstrap brokers.
  brokers: [127.0.0.1:9092]
  # tls: {enabled: true, ca: /etc/logagent/kafka-ca.pem}
  # sasl: {mechanism: scram-sha-512, username: logagent, password: secret}
# The agent reads only logs that match these globs, regardless of the collect config.
# The service can read files of any owner, so keep the globs narrow.
allow: [/var/log/**]
