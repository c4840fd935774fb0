# yaml-language-server: $schema=../../schemas/agent.schema.json
# Every option of the agent config, with its default. Your own file needs only the options that you change.
# The environment variable in brackets overrides the file. In a variable, separate list items with commas.
# Generated from the schemas in conf/agent by `npm run generate:docs`.

# The agent ID, which selects this host's keys in the store: an IP address or any unique name. `auto` uses the local
# address from which the agent reaches the store.
# string [LOGAGENT_IP]
ip: auto

# Host name to use in JSON records and for the variable `${hostname}`. Defaults to the system's host name.
# string [LOGAGENT_MACHINE_NAME]
# machineName:

# Groups that this host belongs to, highest precedence first. They are followed by the groups assigned in the store, and
# then by `all`.
# list of up to 32 strings [LOGAGENT_GROUPS]
groups: []

# The connection to the store (`logstore` or etcd), which holds the collect config.
store:
  # Client URLs of the store's members, or of an etcd cluster: `http://host:port`, `https://host:port`, `unix:///path`
  # or `unixs:///path`. The agent fails over between them.
  # list of 1 to 64 strings [LOGAGENT_STORE_ENDPOINTS]
  endpoints: [http://127.0.0.1:2379]
  # Key that holds this host's collect config. `%s` is replaced with the agent ID.
  # string [LOGAGENT_STORE_KEY]
  key: /logagent/%s/collect_config
  # Key under which the agent publishes its status while it is online. `%s` is replaced with the agent ID. A second
  # agent with the same ID uses a key below this one.
  # string [LOGAGENT_STORE_STATUS_KEY]
  statusKey: /logagent/%s/status
  # TTL of the status lease, in seconds: how long an agent that has failed still appears online. A rollout's bake time
  # should be longer. A load balancer must let connections idle for two thirds of it. Defaults to 30. On `logstore`, the
  # default rises to at most 90 in fleets of more than 900 agents.
  # integer, 15 to 600 [LOGAGENT_STORE_LEASE_SECONDS]
  # leaseSeconds:
  # TLS settings for `https://` and `unixs://` endpoints.
  tls:
    # CA bundle (PEM file) for verifying the server certificate. Defaults to the system's CAs.
    # string [LOGAGENT_STORE_TLS_CA]
    # ca:
    # Client certificate (PEM file) for mutual TLS.
    # string [LOGAGENT_STORE_TLS_CERT]
    # cert:
    # Private key (PEM file) of `cert`.
    # string [LOGAGENT_STORE_TLS_KEY]
    # key:
  # User name for authenticating to the store. If empty, the agent does not authenticate.
  # string [LOGAGENT_STORE_USERNAME]
  username: ""
  # Password of `username`. Use the environment variable to keep it out of the file.
  # string [LOGAGENT_STORE_PASSWORD]
  password: ""
  # File that contains the password of `username`. It is read again for each authentication.
  # string [LOGAGENT_STORE_PASSWORD_FILE]
  # passwordFile:
  # A [login for each Kubernetes node](store-access.md#kubernetes-nodes), instead of `username`.
  login:
    # URL of `logctl kubernetes controller`. The agent gets its user and password there, and saves them in `dataDir`. It
    # asks again only if the store rejects them.
    # string [LOGAGENT_STORE_LOGIN_URL]
    # url:
    # File with a projected service account token, which proves the agent's node. It is read again for each request.
    # Without it, `store.tls.cert` is the proof.
    # string [LOGAGENT_STORE_LOGIN_TOKEN_FILE]
    # tokenFile:
    # Name that the controller's certificate must have. Defaults to the host in `url`.
    # string [LOGAGENT_STORE_LOGIN_SERVER_NAME]
    # serverName:
    # CA bundle (PEM file) for verifying the controller's certificate. Defaults to `store.tls.ca`.
    # string [LOGAGENT_STORE_LOGIN_CA]
    # ca:

# The entries of the collect config, for an agent that runs without a store. A change needs a restart.
# list of objects
# collect:

# JSON file with the collect config, for an agent that runs without a store. It is reloaded when it changes.
# string [LOGAGENT_COLLECT_FILE]
# collectFile:

# The output that receives the lines, unless an entry names others in `sinks`.
sink:
  # Output type. `kafka` is the built-in Kafka producer, and `kafkajs` uses the KafkaJS library instead. `file` writes
  # to the directory `path`, and `stdout` to standard output. `kafkajs` has no Kerberos, exactly-once delivery,
  # idempotent writes or cluster ID check, and doesn't adapt to a broker's limits.
  # kafka, kafkajs, file or stdout [LOGAGENT_SINK_TYPE]
  type: kafka
  # Bootstrap brokers, as `host:port`. The agent discovers the rest of the cluster from them.
  # list of 1 to 256 strings [LOGAGENT_SINK_BROKERS]
  brokers: [127.0.0.1:9092]
  # Kafka `client.id`. It may contain `${ip}`, `${hostname}`, cloud variables such as
  # [`${zone}`](kafka-services.md#warpstream-and-automq), and the names in `variables`. Agents with the same client ID
  # share a quota; `logagent-${ip}` gives each agent its own. A quota that is set only on a user is still shared.
  # string [LOGAGENT_SINK_CLIENT_ID]
  clientId: logagent
  # ID of the only Kafka cluster that the agent may write to (type `kafka` only). `auto` pins the first cluster that the
  # agent connects to. `any` disables the check. To accept another cluster, delete `kafka-cluster.json` in `dataDir`, or
  # replace all addresses in `brokers`.
  # string [LOGAGENT_SINK_CLUSTER_ID]
  clusterId: auto
  # The `broker.rack` of the brokers in this host's zone, for the [`rack-aware`
  # partitioner](../guides/connect-to-kafka.md#keep-traffic-in-the-zone). It may contain variables, as in
  # `rack-${zone}`. By default, both `${zone}` and `${zone_id}` match. On AWS, name racks by zone ID, because zone names
  # differ between accounts.
  # string [LOGAGENT_SINK_RACK]
  # rack:
  # Compression codec for record batches. Every Kafka client can read `gzip`. `zstd`, `lz4` and `snappy` use less CPU,
  # but some consumers need an extra package for them. If a broker rejects the codec, type `kafka` falls back to gzip,
  # then to none, for an hour.
  # none, zstd, gzip, lz4 or snappy [LOGAGENT_SINK_COMPRESSION]
  compression: gzip
  # Level of the codec in `compression`: 1 to 9 for `gzip`, or 1 to 19 for `zstd`. Higher levels use more CPU. Defaults
  # to 1, or to 6 for `gzip` with type `kafkajs`.
  # integer, 1 to 19 [LOGAGENT_SINK_COMPRESSION_LEVEL]
  # compressionLevel:
  # Maximum size of a Produce request, in bytes, like Kafka's `max.request.size`. A single larger record is still sent,
  # in a request of its own.
  # integer, 32 KiB to 100 MiB [LOGAGENT_SINK_MAX_REQUEST_BYTES]
  maxRequestBytes: 8388608
  # How long to wait for a broker's response, in milliseconds, like Kafka's `request.timeout.ms`. The agent then
  # reconnects and retries. Time in which a slow link carries the request or the response does not count. After a large
  # request has timed out, type `kafka` doubles the timeout of such requests, up to 15 minutes.
  # integer, 1000 to 600000 [LOGAGENT_SINK_REQUEST_TIMEOUT_MS]
  requestTimeoutMs: 30000
  # Create topics that do not exist. Disabled by default, so that a typo in a collect config cannot create a topic.
  # Topics get the brokers' defaults, or before Kafka 2.4 one partition with up to three replicas.
  # boolean [LOGAGENT_SINK_CREATE_TOPICS]
  createTopics: false
  # Use an idempotent producer (type `kafka` only). Brokers then discard duplicate batches, and several batches per
  # partition can be in flight.
  # boolean [LOGAGENT_SINK_IDEMPOTENT]
  idempotent: true
  # Maximum size, in bytes, of each topic's dead letter file in `<dataDir>/dead-letters`, which holds the lines that
  # Kafka rejected permanently. When the file is full, delivery to that topic pauses.
  # integer, 0 to 1 TiB [LOGAGENT_SINK_MAX_DEAD_LETTER_BYTES]
  maxDeadLetterBytes: 67108864
  # Output directory for type `file`. Each topic's lines are appended to `<topic>.log`.
  # string [LOGAGENT_SINK_PATH]
  path: /var/lib/logagent/out
  # TLS for the connections to the brokers.
  tls:
    # Connect to the brokers over TLS.
    # boolean [LOGAGENT_SINK_TLS_ENABLED]
    enabled: false
    # CA bundle (PEM file) for verifying the server certificate. Defaults to the system's CAs.
    # string [LOGAGENT_SINK_TLS_CA]
    # ca:
    # Client certificate (PEM file) for mutual TLS.
    # string [LOGAGENT_SINK_TLS_CERT]
    # cert:
    # Private key (PEM file) of `cert`.
    # string [LOGAGENT_SINK_TLS_KEY]
    # key:
    # How to verify the brokers: `full` (the default) checks the certificate and the host name, `certificate` skips the
    # host name, and `none` accepts any server. Anything but `full` lets others impersonate a broker.
    # full, certificate or none [LOGAGENT_SINK_TLS_VERIFY]
    # verify:
  # SASL authentication to the brokers: PLAIN, SCRAM, OAuth, AWS IAM or Kerberos. Use it together with TLS.
  sasl:
    # SASL mechanism. `plain` and the SCRAM mechanisms need `username` and `password`. `oauthbearer` needs either
    # `tokenFile` or `tokenUrl`. `aws-msk-iam` uses the AWS credential chain. `gssapi` (Kerberos) needs `keytab` and
    # `principal`.
    # none, plain, scram-sha-256, scram-sha-512, oauthbearer, aws-msk-iam or gssapi [LOGAGENT_SINK_SASL_MECHANISM]
    mechanism: none
    # File that contains the token for `oauthbearer`. It is read again for each authentication.
    # string [LOGAGENT_SINK_SASL_TOKEN_FILE]
    # tokenFile:
    # OAuth 2.0 token endpoint for `oauthbearer`. The agent uses the client credentials grant, with `username` and
    # `password`. It sends them with HTTP Basic authentication, and verifies the endpoint with the system's CAs, not
    # `sink.tls.ca`.
    # string [LOGAGENT_SINK_SASL_TOKEN_URL]
    # tokenUrl:
    # HTTP proxy for an `https://` `tokenUrl`, as `http://host:port` or `https://host:port`. Put `user:password@` before
    # the host for Basic authentication. `HTTPS_PROXY` is ignored.
    # string [LOGAGENT_SINK_SASL_TOKEN_PROXY]
    # tokenProxy:
    # OAuth scope to request from `tokenUrl`.
    # string [LOGAGENT_SINK_SASL_SCOPE]
    # scope:
    # OAuth audience to request from `tokenUrl`.
    # string [LOGAGENT_SINK_SASL_AUDIENCE]
    # audience:
    # SASL extensions for `oauthbearer`, each as `name=value`. Some managed Kafka services require them.
    # list of up to 32 strings [LOGAGENT_SINK_SASL_EXTENSIONS]
    # extensions:
    # SASL user name. With `tokenUrl`, the OAuth client ID.
    # string [LOGAGENT_SINK_SASL_USERNAME]
    username: ""
    # SASL password. With `tokenUrl`, the OAuth client secret. Use the environment variable to keep it out of the file.
    # string [LOGAGENT_SINK_SASL_PASSWORD]
    password: ""
    # File that contains `password`. It is read again for each authentication. One trailing newline is ignored.
    # string [LOGAGENT_SINK_SASL_PASSWORD_FILE]
    # passwordFile:
    # AWS region for `aws-msk-iam`. Defaults to the region in the brokers' host names, then to `AWS_REGION`.
    # string [LOGAGENT_SINK_SASL_REGION]
    # region:
    # IAM role to assume for `aws-msk-iam`. The session name is `logagent`, unless `AWS_ROLE_SESSION_NAME` is set.
    # string [LOGAGENT_SINK_SASL_ROLE_ARN]
    # roleArn:
    # Keytab file with the key of `principal`, for `gssapi`. You don't need `kinit`, and can replace the file without a
    # restart.
    # string [LOGAGENT_SINK_SASL_KEYTAB]
    # keytab:
    # Kerberos principal of the agent, such as `logagent@EXAMPLE.COM`, for `gssapi`.
    # string [LOGAGENT_SINK_SASL_PRINCIPAL]
    # principal:
    # First component of the brokers' Kerberos principals, for `gssapi`. Defaults to `kafka`. The second is the broker's
    # host name, which krb5 rewrites through DNS unless `dns_canonicalize_hostname` is false.
    # string [LOGAGENT_SINK_SASL_SERVICE_NAME]
    # serviceName:
  # Kafka transactions. These options apply only to entries with `delivery: exactly-once`.
  transactions:
    # How long to collect lines before starting a transaction, in milliseconds. A higher value means fewer transactions
    # and more latency. By default, transactions follow `flushIntervalMs`.
    # integer, 0 to 60000 [LOGAGENT_SINK_TRANSACTIONS_LINGER_MS]
    # lingerMs:
    # Start a transaction as soon as this many uncompressed bytes are waiting. It also starts when their compressed size
    # reaches a tenth of `memory.maxInFlightBytes`. Transactions are smaller at first, and on a slow link. If a quota
    # makes them time out, set this to about three seconds of the quota.
    # integer, 64 KiB to 1 GiB [LOGAGENT_SINK_TRANSACTIONS_BYTES]
    bytes: 33554432
    # Kafka `transaction.timeout.ms`: the brokers abort a transaction that stays open longer. If an agent fails, its
    # open transaction blocks `read_committed` consumers for about this long. The agent extends it if even the smallest
    # transactions time out on a slow link.
    # integer, 1000 to 3600000 [LOGAGENT_SINK_TRANSACTIONS_TIMEOUT_MS]
    timeoutMs: 15000
    # Kafka `transactional.id`, which must be unique to this agent. Defaults to `logagent-<agent-id>`.
    # string [LOGAGENT_SINK_TRANSACTIONS_ID]
    # id:
    # Compacted topic in which the agent commits its file positions. Several agents can share one. Defaults to
    # `logagent-positions-<agent-id>`. The agent creates it with at least three replicas if the cluster allows, even
    # without `createTopics`. If you create it, set `cleanup.policy=compact` and no other policy. Entries cannot ship to
    # it.
    # string [LOGAGENT_SINK_TRANSACTIONS_POSITIONS_TOPIC]
    # positionsTopic:

# Further Kafka clusters, by name, for the `sinks` of an entry. Each has the Kafka options of `sink`. At most 8.
# Environment variables don't apply to them. All sinks get equal shares of `memory.maxInFlightBytes`, `openFilesMax` and
# `deletedFiles`. A line has a different `pos` in each. Two sinks for one cluster need different `transactions.id` and
# `transactions.positionsTopic`. To rename a sink, stop the agent and also rename `sinks/NAME` in `dataDir`.
# map
sinks: {}

# How long a line may wait to be read and sent together with others, in milliseconds. A full batch, and the first line
# after the agent was idle, are sent at once. 0 gives the lowest latency, and costs several times the CPU and the
# requests under a steady load. The interval also widens the window in which a log's [first unannounced
# truncation](../guides/collect-files.md#truncated-logs) loses lines.
# integer, 0 to 10000 [LOGAGENT_FLUSH_INTERVAL_MS]
flushIntervalMs: 1000

# Data directory for checkpoints, the last good config, dead letters and syslog buffers. Each agent needs its own.
# string [LOGAGENT_DATA_DIR]
dataDir: /var/lib/logagent

# Globs of the files that the agent may read. It never opens a log outside them, and rejects a collect config with such
# a path.
# list of 1 to 20000 strings [LOGAGENT_ALLOW]
allow: [/var/log/**]

# Variables that the collect config can use as `${name}`, in addition to the built-in `${hostname}` and `${ip}`. At most
# 256. The values are published in the agent's status, so do not put secrets here. In the environment variable, write
# `name=value,name=value`.
# map [LOGAGENT_VARIABLES]
variables: {}

# The source of the [cloud variables](config-syntax.md#cloud-variables), such as `${region}` and `${zone}`.
cloud:
  # `cloud-init` reads `instanceDataFile` at startup, if it exists. `kubernetes` gets the agent's Node from the API
  # server. The agent never calls a metadata service.
  # cloud-init, kubernetes or none [LOGAGENT_CLOUD_SOURCE]
  source: cloud-init
  # cloud-init's instance data file.
  # string [LOGAGENT_CLOUD_INSTANCE_DATA_FILE]
  instanceDataFile: /run/cloud-init/instance-data.json

# Read files on network file systems such as NFS and SMB. Disabled by default, because one unresponsive file server
# would block the reading of all files.
# boolean [LOGAGENT_NETWORK_MOUNTS]
networkMounts: false

# Maximum number of log files to keep open. Further files are polled by path, and take turns being opened when they
# grow. Defaults to the process's open file limit minus 256 (or half the limit, if that is more), up to 16384.
# integer, 1 to 1000000 [LOGAGENT_OPEN_FILES_MAX]
# openFilesMax:

# Host settings for syslog entries.
syslog:
  # Certificates for syslog entries that listen on `tls://`.
  tls:
    # Server certificate (PEM file) for syslog entries that listen on `tls://`. Reloaded automatically when the file
    # changes.
    # string [LOGAGENT_SYSLOG_TLS_CERT]
    # cert:
    # Private key (PEM file) of `cert`.
    # string [LOGAGENT_SYSLOG_TLS_KEY]
    # key:
    # CA bundle (PEM file). If set, senders must present a client certificate signed by one of these CAs. Otherwise,
    # senders are not authenticated.
    # string [LOGAGENT_SYSLOG_TLS_CA]
    # ca:

# Access to the Kubernetes API, for entries with `kubernetes` and for `cloud.source: kubernetes`.
kubernetes:
  # URL of the API server. Defaults to the one in `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT`. An `http`
  # URL, as of `kubectl proxy`, gets no token.
  # string [LOGAGENT_KUBERNETES_API_SERVER]
  # apiServer:
  # Directory with the files `token` and `ca.crt`. They are read again for each request.
  # string [LOGAGENT_KUBERNETES_SERVICE_ACCOUNT_DIR]
  serviceAccountDir: /var/run/secrets/kubernetes.io/serviceaccount
  # The kubelet's directory, usually `/var/lib/kubelet`. Setting it lets entries with `kubernetes.volumes` read the
  # files in pods' volumes whose paths in the container are covered by `allow`.
  # string [LOGAGENT_KUBERNETES_KUBELET_DIR]
  # kubeletDir:
  # The node whose pods the agent watches. Defaults to `machineName`.
  # string [LOGAGENT_KUBERNETES_NODE_NAME]
  # nodeName:

# Host settings for `redact` rules.
redaction:
  # File that contains the key for `redact` rules with `hash`, such as the output of `openssl rand -hex 32`. The key is
  # the file's content without trailing whitespace, and has at least 16 bytes. It is read at startup. Hosts with the
  # same key produce the same hashes. Keep the file outside `allow`.
  # string [LOGAGENT_REDACTION_KEY_FILE]
  # keyFile:

# Streaming of lines to the web console.
liveTail:
  # Allow the console's live tail, which streams a task's lines to the console while a user is watching. Only the
  # console checks the permission to tail, so anyone who can write the agent's `questions/` keys can have lines sent to
  # any port on the permitted hosts.
  # boolean [LOGAGENT_LIVE_TAIL_ENABLED]
  enabled: true
  # Host names or IP addresses of the consoles that may receive a live tail, in addition to the hosts in
  # `store.endpoints`. The agent verifies a console with `store.tls.ca`, and uses plain HTTP only if its store
  # connection does.
  # list of up to 64 strings [LOGAGENT_LIVE_TAIL_HOSTS]
  hosts: []

# Listen address, as `host:port`, for `/healthz`, `/readyz`, `/metrics` and `/tasks`. `off` disables the HTTP server.
# string [LOGAGENT_HTTP]
http: 127.0.0.1:2381

# Minimum level of the agent's own log, which goes to standard error.
# trace, debug, info, warn, error or fatal [LOGAGENT_LOG_LEVEL]
logLevel: info

# Memory limits.
memory:
  # Limit on the agent's resident memory, in bytes. The agent slows down reading to stay below it. Defaults to 85% of
  # the cgroup's memory limit, if there is one. Reading slows down above 85% of this value, and pauses above 100%.
  # integer, at least 1 MiB [LOGAGENT_MEMORY_MAX]
  # max:
  # Memory, in bytes, for lines that have been read but not yet acknowledged, across all entries. Reading pauses at this
  # limit.
  # integer, 4 MiB to 4 GiB [LOGAGENT_MEMORY_MAX_IN_FLIGHT_BYTES]
  maxInFlightBytes: 67108864

# Log files that are deleted before they are fully shipped. The agent rereads these options at `SIGHUP`.
deletedFiles:
  # Maximum size, in bytes, of the disk buffer, which keeps the unshipped lines of deleted files across a restart, and
  # those of a small log that a job overwrites. It never takes more than half of the free space of `dataDir`. Its lines
  # are not redacted, and only the agent's user can read them. 0 turns it off. Lowering it deletes nothing. Files on NFS
  # are not copied, because they keep a hidden name while they are open.
  # integer, at least 0 [LOGAGENT_DELETED_FILES_MAX_BUFFER_BYTES]
  maxBufferBytes: 1073741824
  # Maximum disk space, in bytes, held by deleted files that the agent keeps open to finish shipping them. Above it, the
  # files deleted first are closed, and their unsent data is recorded as lost unless it is in the disk buffer. Unlimited
  # by default.
  # integer, at least 1 MiB [LOGAGENT_DELETED_FILES_MAX_HELD_BYTES]
  # maxHeldBytes:

# Graceful shutdown.
shutdown:
  # How long the agent may take to ship what is on disk when it stops, and how long a changed or removed entry waits for
  # acknowledgments, in milliseconds. The next run ships what remains.
  # integer, 0 to 600000 [LOGAGENT_SHUTDOWN_DRAIN_MS]
  drainMs: 10000
  # The agent won't run again on these files, as in a sidecar. A stop then also ships unfinished last records, ignores
  # rate limits, and exits with 1 unless every line has arrived.
  # boolean [LOGAGENT_SHUTDOWN_FINAL]
  final: false
