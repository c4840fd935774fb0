# The manual's pages are under https://www.elastic.co/guide/en/beats/filebeat/8.19/
filebeat.inputs:
  # filebeat-input-filestream.html
  - type: filestream
    id: logs
    # Against loss, the pattern matches rotated files too. See file-log-rotation.html.
    paths: ["${LOGS}/*.log*"]
    prospector.scanner.exclude_files: ['\.gz$']
    # Files are identified by their first bytes, so a copy continues at the offset of its original. A file is not read
    # until it has that many bytes, so the length is the minimum instead of 1,024. These files differ within 64 bytes.
    prospector.scanner.fingerprint: { enabled: true, length: 64 }
    file_identity.fingerprint: ~
    # A deleted file stays open, and is read to its end. The manual requires both options for that.
    close.on_state_change.removed: false
    clean_removed: false
    # Open files are polled at least every second. The scan for new files keeps its default of 10 s, so a rotated file is
    # usually finished before its successor is found.
    backoff: { init: 200ms, max: 1s }

# Lines are sent at once, instead of waiting in memory for a full batch. See configuring-internal-queue.html.
queue.mem.flush.timeout: 0s
#buffer: queue.mem.enabled: false
#buffer: queue.disk.max_size: 1GB

# Filebeat retries forever, and saves an offset only after the acknowledgment. See kafka-output.html.
output.kafka:
  hosts: ["${BROKER}"]
  topic: ${TOPIC}
  # Kafka 4 needs a newer protocol version than the default.
  version: 4.1.0
  codec.format.string: "%{[message]}"
  required_acks: -1
  backoff.max: 5s

path.data: ${STATE}
logging: { to_stderr: true, metrics.enabled: false }
