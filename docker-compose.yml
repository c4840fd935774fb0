# Kafka, a store of three members, an agent and a program that writes a log:
#   docker compose up --build --wait
#   docker compose exec store1 logctl put /logagent/demo/collect_config '[{"path":"/var/log/demo/*.log","topic":"demo"}]'
#   docker compose exec store1 logctl endpoint status --cluster -w table
#   docker compose kill store2                                # lines go on; docker compose start store2: it catches up
#   docker compose exec kafka /opt/kafka/bin/kafka-console-consumer.sh --bootstrap-server kafka:9092 --topic demo
name: logagent

# Our programs need no rights, and write only to their volumes. /tmp is for `logctl snapshot`.
x-confined: &confined
  image: logagent
  # store1 builds the image. Without this, Compose first asks Docker Hub for one of that name.
  pull_policy: never
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# What the members of the store have in common; each adds its name and its own addresses.
x-store: &store
  <<: *confined
  environment:
    ETCD_DATA_DIR: /var/lib/logstore
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_INITIAL_CLUSTER: store1=http://store1:2380,store2=http://store2:2380,store3=http://store3:2380
    ETCD_INITIAL_CLUSTER_STATE: new
    ETCD_INITIAL_CLUSTER_TOKEN: logagent-demo
    ETCD_AUTO_COMPACTION_MODE: periodic
    ETCD_AUTO_COMPACTION_RETENTION: 1h
    # If you turn the console on, open it with the link in /var/lib/logstore/console-link.
    ETCD_CONSOLE_REQUIRE_SECRET: "true"
  # Of this member: it answers a linearizable read, which takes a leader.
  healthcheck:
    test: ["CMD", "logctl", "endpoint", "health"]
    interval: 5s
    timeout: 5s
    retries: 10
  restart: unless-stopped

services:
  kafka:
    image: apache/kafka:4.4.0
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_LOG_DIRS: /var/lib/kafka/data
    volumes:
      - kafka:/var/lib/kafka/data
    healthcheck:
      test: ["CMD", "/opt/kafka/bin/kafka-broker-api-versions.sh", "--bootstrap-server", "kafka:9092"]
      interval: 5s
      timeout: 10s
      retries: 20
    restart: unless-stopped

  store1:
    <<: *store
    build: { context: ., dockerfile: deploy/Dockerfile }
    command:
      - logstore
      - --name=store1
      - --initial-advertise-peer-urls=http://store1:2380
      - --advertise-client-urls=http://store1:2379
    volumes:
      - store1:/var/lib/logstore

  store2:
    <<: *store
    command:
      - logstore
      - --name=store2
      - --initial-advertise-peer-urls=http://store2:2380
      - --advertise-client-urls=http://store2:2379
    volumes:
      - store2:/var/lib/logstore

  store3:
    <<: *store
    command:
      - logstore
      - --name=store3
      - --initial-advertise-peer-urls=http://store3:2380
      - --advertise-client-urls=http://store3:2379
    volumes:
      - store3:/var/lib/logstore

  agent:
    <<: *confined
    # More than shutdown.drainMs, in which the agent waits for the last acknowledgements.
    stop_grace_period: 30s
    command: [logagent, run, --config=/etc/logagent/agent.yaml]
    environment:
      # The identity: the collect config is at /logagent/demo/collect_config.
      LOGAGENT_IP: demo
      # One broker of a demonstration: there is nobody to create the topic first.
      LOGAGENT_SINK_CREATE_TOPICS: "true"
    volumes:
      - agent:/var/lib/logagent
      - logs:/var/log/demo:ro
    healthcheck:
      test:
        [
          "CMD",
          "node",
          "-e",
          "fetch('http://127.0.0.1:2381/healthz').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))",
        ]
      interval: 5s
      timeout: 5s
      retries: 10
    depends_on:
      store1: { condition: service_healthy }
      store2: { condition: service_healthy }
      store3: { condition: service_healthy }
      kafka: { condition: service_healthy }
    restart: unless-stopped

  writer:
    <<: *confined
    user: root
    command:
      - sh
      - -c
      # Process 1 ignores a signal for which it has no handler.
      - trap "exit 0" TERM; i=0; while :; do i=$$((i+1)); echo "$$(date -u +%FT%TZ) line $$i" >> /var/log/demo/demo.log; sleep 0.1; done
    volumes:
      - logs:/var/log/demo
    healthcheck:
      test: ["CMD", "test", "-s", "/var/log/demo/demo.log"]
      interval: 5s
      timeout: 5s
      retries: 10
    depends_on:
      store1: { condition: service_started }
    restart: unless-stopped

volumes:
  kafka:
  store1:
  store2:
  store3:
  agent:
  logs:
