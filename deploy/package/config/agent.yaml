# The config of logagent. An update never overwrites this file. `man 5 logagent.yaml` has every option.
ip: auto
store:
  endpoints: [http://127.0.0.1:2379]
sink:
  type: kafka
  brokers: [127.0.0.1:9092]
