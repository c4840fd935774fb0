# The agent's config: every option with its default. A file needs to hold only what differs.
# Each option can be set by the variable in brackets instead, which counts more than the file; lists have commas there.

# The identity: auto (the address that routes to the store), an address, or any name. [LOGAGENT_IP]
ip: auto

# The host of JSON records, and the variable hostname; absent: what the command hostname prints. [LOGAGENT_MACHINE_NAME]
# machineName:

# Groups whose lists it runs too, the first one first. The store may name more; `all` comes last. [LOGAGENT_GROUPS]
groups: []

store:
  # Members of the store (or of an etcd cluster); any of them that answers is used. [LOGAGENT_STORE_ENDPOINTS]
  endpoints: [http://127.0.0.1:2379]
  # Key of the collect config; %s is the identity. [LOGAGENT_STORE_KEY]
  key: /logagent/%s/collect_config
  # Key that holds this agent's status for as long as it lives; a second agent of the identity uses one below it. [LOGAGENT_STORE_STATUS_KEY]
  statusKey: /logagent/%s/status
  # How long a dead agent still shows as alive. Absent: 30, and up to 90 in a fleet of more than 900 on logstore. Bake rollouts for longer than this. [LOGAGENT_STORE_LEASE_SECONDS]
  # leaseSeconds:

  tls:
    # PEM file of the authorities to trust; absent: the system's. [LOGAGENT_STORE_TLS_CA]
    # ca:
    # PEM file of the client's certificate. [LOGAGENT_STORE_TLS_CERT]
    # cert:
    # PEM file of the client's key. [LOGAGENT_STORE_TLS_KEY]
    # key:
  # Empty: no login. [LOGAGENT_STORE_USERNAME]
  username: ""
  # Better set by its variable than in the file. [LOGAGENT_STORE_PASSWORD]
  password: ""

sink:
  # kafka, kafkajs (a second driver for it), file, or stdout. [LOGAGENT_SINK_TYPE]
  type: kafka
  # Kafka brokers to start from; the others are learned from them. [LOGAGENT_SINK_BROKERS]
  brokers: [127.0.0.1:9092]
  # Kafka's client.id. Agents with the same id share its quota; logagent-${ip} gives each its own. It may use ${ip}, ${hostname} and the agent's variables. [LOGAGENT_SINK_CLIENT_ID]
  clientId: logagent
  # The only cluster that gets lines (type kafka): auto (the first one that answers), an id, or any (the one at sink.brokers). [LOGAGENT_SINK_CLUSTER_ID]
  clusterId: auto
  # Of the record batches: gzip (every client reads it), zstd (faster; some clients need a package for it) or none. [LOGAGENT_SINK_COMPRESSION]
  compression: gzip
  # Create a topic that does not exist. Off: a typo in a config must not become a topic. [LOGAGENT_SINK_CREATE_TOPICS]
  createTopics: false
  # Number the batches (type kafka), so that brokers drop repeats, and several of a partition are on their way at one time. [LOGAGENT_SINK_IDEMPOTENT]
  idempotent: true
  # Limit of a topic's file in dataDir/dead-letters, where permanently rejected lines are kept; at it the topic waits. [LOGAGENT_SINK_MAX_DEAD_LETTER_BYTES]
  maxDeadLetterBytes: 67108864
  # Folder of the file sink: <topic>.log in it holds the lines of a topic. [LOGAGENT_SINK_PATH]
  path: /var/lib/logagent/out

  tls:
    # Speak TLS to the brokers. [LOGAGENT_SINK_TLS_ENABLED]
    enabled: false
    # PEM file of the authorities to trust; absent: the system's. [LOGAGENT_SINK_TLS_CA]
    # ca:
    # PEM file of the client's certificate. [LOGAGENT_SINK_TLS_CERT]
    # cert:
    # PEM file of the client's key. [LOGAGENT_SINK_TLS_KEY]
    # key:

  sasl:
    # How to log in to the brokers: none, plain, scram-sha-256, scram-sha-512 or oauthbearer. [LOGAGENT_SINK_SASL_MECHANISM]
    mechanism: none
    # For oauthbearer: a file with the token. It is read at each login. [LOGAGENT_SINK_SASL_TOKEN_FILE]
    # tokenFile:
    # For oauthbearer: the endpoint that gives tokens for client credentials. [LOGAGENT_SINK_SASL_TOKEN_URL]
    # tokenUrl:
    # The scope that is asked for at tokenUrl. [LOGAGENT_SINK_SASL_SCOPE]
    # scope:
    # For oauthbearer: a list of name=value, which some hosted clusters ask for. [LOGAGENT_SINK_SASL_EXTENSIONS]
    # extensions:
    # The user; with tokenUrl, the client id. [LOGAGENT_SINK_SASL_USERNAME]
    username: ""
    # Better set by its variable than in the file; with tokenUrl, the client secret. [LOGAGENT_SINK_SASL_PASSWORD]
    password: ""

  transactions:
    # How long a line waits for others before its transaction begins. Longer means fewer transactions for the brokers. [LOGAGENT_SINK_TRANSACTIONS_LINGER_MS]
    lingerMs: 40
    # A transaction is full, and begins at once, with so many bytes before compression, or with a tenth of memory.maxInFlightBytes after it. [LOGAGENT_SINK_TRANSACTIONS_BYTES]
    bytes: 33554432
    # The brokers abort a transaction that is open for longer. Consumers of its partitions wait this long for an agent that has died. [LOGAGENT_SINK_TRANSACTIONS_TIMEOUT_MS]
    timeoutMs: 15000
    # The transactional id, which no other agent may have. Absent: logagent-<identity>. [LOGAGENT_SINK_TRANSACTIONS_ID]
    # id:
    # The compacted topic of the files' positions. Agents may share one. Absent: logagent-positions-<identity>. [LOGAGENT_SINK_TRANSACTIONS_POSITIONS_TOPIC]
    # positionsTopic:

# Folder of the checkpoints and the last good config; one agent only. [LOGAGENT_DATA_DIR]
dataDir: /var/lib/logagent

# Patterns of the files that may be opened; nothing outside them ever is. [LOGAGENT_ALLOW]
allow: [/var/log/**]

# Names and texts for the collect config, where ${name} stands for the text, as ${hostname} and ${ip} do. As a variable: name=text,name=text. [LOGAGENT_VARIABLES]
variables: {}

# Read files on NFS, SMB and the like. Off: one server that does not answer would hold up all files of the agent. [LOGAGENT_NETWORK_MOUNTS]
networkMounts: false

# Files held open at one time; others are looked at by name, and take turns when they grow. Absent: what the process may open less 256, at most 16384. [LOGAGENT_OPEN_FILES_MAX]
# openFilesMax:

syslog:
  tls:
    # PEM file of the certificate of tls:// ports. A renewed file is taken up by itself. [LOGAGENT_SYSLOG_TLS_CERT]
    # cert:
    # PEM file of its key. [LOGAGENT_SYSLOG_TLS_KEY]
    # key:
    # PEM file of authorities: each sender must show a certificate that one has signed. Absent: anybody may send. [LOGAGENT_SYSLOG_TLS_CA]
    # ca:

liveTail:
  # Send the lines of a task to the console while somebody looks at them there. [LOGAGENT_LIVE_TAIL_ENABLED]
  enabled: true
  # Hosts on which a console may run, beside those of store.endpoints. [LOGAGENT_LIVE_TAIL_HOSTS]
  hosts: []

# Where /healthz /readyz /metrics /tasks are served; off: nowhere. [LOGAGENT_HTTP]
http: 127.0.0.1:2381

# One of trace, debug, info, warn, error, fatal; the log goes to stderr. [LOGAGENT_LOG_LEVEL]
logLevel: info

memory:
  # Resident memory of the agent in bytes, kept by reading less; absent: 85 % of its cgroup's limit, if that has one. [LOGAGENT_MEMORY_MAX]
  # max:
  # Memory for lines that are read and not yet acknowledged, of all files; reading waits above it. [LOGAGENT_MEMORY_MAX_IN_FLIGHT_BYTES]
  maxInFlightBytes: 67108864

deletedFiles:
  # Disk that deleted files may take up until they are acknowledged; beyond it the oldest are let go, as lost. Absent: no limit. [LOGAGENT_DELETED_FILES_MAX_HELD_BYTES]
  # maxHeldBytes:

shutdown:
  # How long a stop waits for acknowledgements of what was read; the rest is sent again later. [LOGAGENT_SHUTDOWN_DRAIN_MS]
  drainMs: 10000
