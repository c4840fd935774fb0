data_dir: ${STATE}

sources:
  # See "File Rotation" and "File Read Order" in https://vector.dev/docs/reference/configuration/sources/file/
  logs:
    type: file
    # Against loss, the pattern matches rotated files too. By default, they are recognized by a checksum of the first line.
    include: ["${LOGS}/*.log*"]
    # Vector can't resume in a compressed file, so it has to finish the open original.
    exclude: ["${LOGS}/*.gz"]
    # A rotated file is finished before its successor is read.
    oldest_first: true

sinks:
  # https://vector.dev/docs/reference/configuration/sinks/kafka/
  kafka:
    type: kafka
    inputs: [logs]
    bootstrap_servers: ${BROKER}
    topic: ${TOPIC}
    encoding: { codec: text }
    # An offset is saved only after Kafka's acknowledgment. The default buffer blocks when it is full, so the file is the queue.
    # https://vector.dev/docs/architecture/end-to-end-acknowledgements/
    acknowledgements: { enabled: true }
    # librdkafka never times a message out, and its idempotent retries neither duplicate nor reorder.
    # https://github.com/confluentinc/librdkafka/blob/master/INTRODUCTION.md
    message_timeout_ms: 0
    librdkafka_options: { acks: all, enable.idempotence: "true" }
