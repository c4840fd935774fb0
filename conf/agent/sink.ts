import { z } from "zod";
import { DEFAULT_SINK, sinkNameField } from "../collect/sink-names.ts";
import { readWord } from "../schema/coerce.ts";
import { hostPort, ownPath, tlsFiles } from "./fields.ts";
import { saslSchema } from "./sasl.ts";
import { transactionsSection } from "./transactions.ts";

const tlsSchema = z.strictObject({
  enabled: z.boolean().default(false).describe("Connect to the brokers over TLS."),
  ...tlsFiles,
  verify: z
    .enum(["full", "certificate", "none"])
    .optional()
    .describe(
      "How to verify the brokers: `full` (the default) checks the certificate and the host name, `certificate` skips the host name, and `none` accepts any server. Anything but `full` lets others impersonate a broker.",
    ),
});

/** Broker quotas may be tied to this value, so it must not change. */
const CLIENT_ID_DEFAULT = "logagent";

const LEVELS_MAX = { gzip: 9, zstd: 19 };

export const sinkSchema = z
  .strictObject({
    type: z
      .enum(["kafka", "kafkajs", "file", "stdout"])
      .default("kafka")
      .describe(
        "Output type. `kafka` is the built-in Kafka producer, and `kafkajs` uses the KafkaJS library instead. `file` writes to the directory `path`, and `stdout` to standard output. `kafkajs` has no Kerberos, exactly-once delivery, idempotent writes or cluster ID check, and doesn't adapt to a broker's limits.",
      ),
    brokers: z
      .array(hostPort)
      .min(1)
      .max(256)
      .default(["127.0.0.1:9092"])
      .describe("Bootstrap brokers, as `host:port`. The agent discovers the rest of the cluster from them."),
    clientId: z
      .string()
      .regex(/^\P{Cc}{1,255}$/u, "1 to 255 characters, without control characters")
      .default(CLIENT_ID_DEFAULT)
      .describe(
        "Kafka `client.id`. It may contain `${ip}`, `${hostname}`, cloud variables such as [`${zone}`](kafka-services.md#warpstream-and-automq), and the names in `variables`. Agents with the same client ID share a quota; `logagent-${ip}` gives each agent its own. A quota that is set only on a user is still shared.",
      ),
    clusterId: z
      .string()
      .overwrite((text) => readWord(text, ["auto", "any"]))
      .regex(/^(?!(?:none|off|no|false|true)$)\S{1,255}$/i, "auto, any, or a Kafka cluster ID")
      .default("auto")
      .describe(
        "ID of the only Kafka cluster that the agent may write to (type `kafka` only). `auto` pins the first cluster that the agent connects to. `any` disables the check. To accept another cluster, delete `kafka-cluster.json` in `dataDir`, or replace all addresses in `brokers`.",
      ),
    rack: z
      .string()
      .regex(/^\P{Cc}{1,255}$/u, "1 to 255 characters, without control characters")
      .optional()
      .describe(
        "The `broker.rack` of the brokers in this host's zone, for the [`rack-aware` partitioner](../guides/connect-to-kafka.md#keep-traffic-in-the-zone). It may contain variables, as in `rack-${zone}`. By default, both `${zone}` and `${zone_id}` match. On AWS, name racks by zone ID, because zone names differ between accounts.",
      ),
    compression: z
      .enum(["none", "zstd", "gzip", "lz4", "snappy"])
      .default("gzip")
      .describe(
        "Compression codec for record batches. Every Kafka client can read `gzip`. `zstd`, `lz4` and `snappy` use less CPU, but some consumers need an extra package for them. If a broker rejects the codec, type `kafka` falls back to gzip, then to none, for an hour.",
      ),
    compressionLevel: z
      .int()
      .min(1)
      .max(LEVELS_MAX.zstd)
      .optional()
      .describe(
        "Level of the codec in `compression`: 1 to 9 for `gzip`, or 1 to 19 for `zstd`. Higher levels use more CPU. Defaults to 1, or to 6 for `gzip` with type `kafkajs`.",
      ),
    maxRequestBytes: z
      .int()
      .min(32 * 1024)
      .max(100 * 1024 * 1024)
      .default(8 * 1024 * 1024)
      .describe(
        "Maximum size of a Produce request, in bytes, like Kafka's `max.request.size`. A single larger record is still sent, in a request of its own.",
      ),
    requestTimeoutMs: z
      .int()
      .min(1000)
      .max(600_000)
      .default(30_000)
      .describe(
        "How long to wait for a broker's response, in milliseconds, like Kafka's `request.timeout.ms`. The agent then reconnects and retries. Time in which a slow link carries the request or the response does not count. After a large request has timed out, type `kafka` doubles the timeout of such requests, up to 15 minutes.",
      ),
    createTopics: z
      .boolean()
      .default(false)
      .describe(
        "Create topics that do not exist. Disabled by default, so that a typo in a collect config cannot create a topic. Topics get the brokers' defaults, or before Kafka 2.4 one partition with up to three replicas.",
      ),
    idempotent: z
      .boolean()
      .default(true)
      .describe(
        "Use an idempotent producer (type `kafka` only). Brokers then discard duplicate batches, and several batches per partition can be in flight.",
      ),
    maxDeadLetterBytes: z
      .int()
      .min(0)
      .max(1024 ** 4)
      .default(64 * 1024 * 1024)
      .describe(
        "Maximum size, in bytes, of each topic's dead letter file in `<dataDir>/dead-letters`, which holds the lines that Kafka rejected permanently. When the file is full, delivery to that topic pauses.",
      ),
    path: ownPath
      .default("/var/lib/logagent/out")
      .describe("Output directory for type `file`. Each topic's lines are appended to `<topic>.log`."),
    tls: tlsSchema.prefault({}).describe("TLS for the connections to the brokers."),
    sasl: saslSchema
      .prefault({})
      .describe(
        "SASL authentication to the brokers: PLAIN, SCRAM, OAuth, AWS IAM or Kerberos. Use it together with TLS.",
      ),
    transactions: transactionsSection
      .prefault({})
      .describe("Kafka transactions. These options apply only to entries with `delivery: exactly-once`."),
  })
  .refine(({ type, clusterId }) => type !== "kafkajs" || clusterId === "auto" || clusterId === "any", {
    path: ["clusterId"],
    error: "auto or any, because type kafkajs cannot check the cluster ID",
  })
  .superRefine(({ compression, compressionLevel }, context) => {
    if (compressionLevel === undefined) return;
    const refuse = (message: string) =>
      context.addIssue({ code: "custom", path: ["compressionLevel"], message });
    if (compression !== "gzip" && compression !== "zstd")
      refuse(`it to be omitted with compression ${compression}, because only gzip and zstd have levels`);
    else if (compressionLevel > LEVELS_MAX[compression])
      refuse(`1 to ${LEVELS_MAX[compression]} for ${compression}`);
  });

const SINKS_MAX = 8;

export const sinksField = z
  .record(
    sinkNameField.refine(
      (name) => name !== DEFAULT_SINK,
      `a name other than ${DEFAULT_SINK}, which means "sink"`,
    ),
    sinkSchema.refine(({ type }) => type === "kafka", { path: ["type"], error: "kafka" }),
  )
  .refine((sinks) => Object.keys(sinks).length <= SINKS_MAX, `at most ${SINKS_MAX} sinks`);
