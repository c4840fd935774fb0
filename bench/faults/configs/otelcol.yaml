# The manuals are the READMEs of receiver/filelogreceiver, exporter/kafkaexporter and extension/storage/filestorage in
# https://github.com/open-telemetry/opentelemetry-collector-contrib
extensions:
  file_storage:
    directory: ${STATE}
    fsync: true

receivers:
  file_log:
    # Against loss, the pattern matches rotated files too. They are recognized by their fingerprints.
    # See "Log rotation" in pkg/stanza/fileconsumer/design.md.
    include: ["${LOGS}/*.log*"]
    exclude: ["${LOGS}/*.gz"]
    start_at: beginning
    # Offsets are saved, a truncated file is read from its start, and a rejected batch is retried forever.
    storage: file_storage
    on_truncate: read_whole_file
    retry_on_failure: { enabled: true, max_elapsed_time: 0 }
    # It covers all files, so that none is closed between two polls.
    max_concurrent_files: 11000

exporters:
  kafka:
    brokers: ["${BROKER}"]
    logs: { topic: "${TOPIC}", encoding: raw }
    producer: { required_acks: -1 }
    retry_on_failure: { initial_interval: 1s, max_interval: 5s, max_elapsed_time: 0 }
    # The queue is on disk, and blocks when it is full. One consumer keeps the order.
    sending_queue: { storage: file_storage, block_on_overflow: true, num_consumers: 1 }

service:
  extensions: [file_storage]
  # The Collector's own metrics would bind a fixed port.
  telemetry: { metrics: { level: none } }
  pipelines:
    logs: { receivers: [file_log], exporters: [kafka] }
