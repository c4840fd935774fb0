# The agent config of the container image. docker-compose.yml overrides options with LOGAGENT_* environment variables.
store:
  endpoints: [http://store1:2379, http://store2:2379, http://store3:2379]
sink:
  type: kafka
  brokers: [kafka:9092]
dataDir: /var/lib/logagent
allow: [/var/log/**]
http: 0.0.0.0:2381
