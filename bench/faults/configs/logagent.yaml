# logagent has its defaults. Its list in the store is [{"path": "${LOGS}/*.log", "topic": "${TOPIC}", "delivery": …}].
ip: ${TOPIC}
store:
  endpoints: ["${STORE}"]
sink:
  brokers: ["${BROKER}"]
dataDir: ${STATE}/data
allow: ["${LOGS}/**"]
http: "off"
