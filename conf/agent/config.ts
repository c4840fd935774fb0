import { z } from "zod";
import { LOG_LEVELS } from "../../base/log/logger.ts";
import { BUILT_IN_VARIABLES, formatVariables, interpolate, variablesIn } from "../collect/variables.ts";
import { GROUPS_MAX, groupNameField } from "../fleet/group-names.ts";
import { readWord } from "../schema/coerce.ts";
import { transactionsSection } from "./transactions.ts";
import { variablesField } from "./variables.ts";

/** A file, folder or glob in the agent's config. */
const ownPath = z
  .string()
  .min(1, "a path")
  .refine((value) => !/^~(\/|$)/.test(value), "a path without ~, which only a shell knows")
  .refine((value) => !value.includes("\0"), "a path without NUL, which no file name has");

/** The certificates for `tls://` syslog entries. They are configured locally, never in the store. */
const syslogSection = z.strictObject({
  tls: z
    .strictObject({
      cert: ownPath
        .optional()
        .describe("PEM file of the certificate of tls:// ports. A renewed file is taken up by itself."),
      key: ownPath.optional().describe("PEM file of its key."),
      ca: ownPath
        .optional()
        .describe(
          "PEM file of authorities: each sender must show a certificate that one has signed. Absent: anybody may send.",
        ),
    })
    .prefault({}),
});

/** Configured locally and not in the store, so that writing a key cannot redirect a host's lines. */
const liveTailSection = z.strictObject({
  enabled: z
    .boolean()
    .default(true)
    .describe("Send the lines of a task to the console while somebody looks at them there."),
  hosts: z
    .array(
      z
        .string()
        .regex(
          /^(?:[A-Za-z0-9][A-Za-z0-9._-]{0,252}|\[[0-9a-fA-F:.]+\])$/,
          "a name or an address, without a port",
        ),
    )
    .max(64)
    .default([])
    .describe("Hosts on which a console may run, beside those of store.endpoints."),
});

/** `host:port`, with an IPv6 address in brackets. */
const HOST_PORT = /^(\[[0-9a-fA-F:.]+\]|[^\s:/[\]]+):(\d{1,5})$/;
const hostPort = z.string().refine(isHostPort, "host:port, with a port of 0 to 65535");
const keyTemplate = z
  .string()
  .max(512)
  .refine((key) => key.split("%s").length === 2, "a key with %s once, which the identity takes the place of");

const tlsFiles = {
  ca: ownPath.optional().describe("PEM file of the authorities to trust; absent: the system's."),
  cert: ownPath.optional().describe("PEM file of the client's certificate."),
  key: ownPath.optional().describe("PEM file of the client's key."),
};

/** The connection to the store, and the agent's keys in it. */
const storeSchema = z.strictObject({
  endpoints: z
    .array(
      z.string().refine(isEndpoint, "http://host:port or https://host:port, unix:///path or unixs:///path"),
    )
    .min(1)
    .max(64)
    .default(["http://127.0.0.1:2379"])
    .describe("Members of the store (or of an etcd cluster); any of them that answers is used."),
  key: keyTemplate
    .default("/logagent/%s/collect_config")
    .describe("Key of the collect config; %s is the identity."),
  statusKey: keyTemplate
    .default("/logagent/%s/status")
    .describe(
      "Key that holds this agent's status for as long as it lives; a second agent of the identity uses one below it.",
    ),
  leaseSeconds: z
    .int()
    .min(15)
    .max(600)
    .optional()
    .describe(
      "How long a dead agent still shows as alive. Absent: 30, and up to 90 in a fleet of more than 900 on logstore. Bake rollouts for longer than this.",
    ),
  tls: z.strictObject(tlsFiles).prefault({}).describe("For https and unixs endpoints."),
  username: z.string().default("").describe("Empty: no login."),
  password: z.string().default("").describe("Better set by its variable than in the file."),
});

const tlsSchema = z.strictObject({
  enabled: z.boolean().default(false).describe("Speak TLS to the brokers."),
  ...tlsFiles,
});

const saslSchema = z
  .strictObject({
    mechanism: z
      .enum(["none", "plain", "scram-sha-256", "scram-sha-512", "oauthbearer"])
      .default("none")
      .describe("How to log in to the brokers: none, plain, scram-sha-256, scram-sha-512 or oauthbearer."),

    tokenFile: ownPath
      .optional()
      .describe("For oauthbearer: a file with the token. It is read at each login."),
    tokenUrl: z
      .string()
      .refine(
        (url) => /^https?:\/\//i.test(url) && URL.canParse(url),
        "a URL that begins with https:// or http://",
      )
      .optional()
      .describe("For oauthbearer: the endpoint that gives tokens for client credentials."),
    scope: z.string().optional().describe("The scope that is asked for at tokenUrl."),
    extensions: z
      .array(
        z.string().regex(/^(?!auth=)[A-Za-z]+=[ -~]+$/, "name=value, with a name of letters other than auth"),
      )
      .max(32)
      .optional()
      .describe("For oauthbearer: a list of name=value, which some hosted clusters ask for."),
    username: z.string().default("").describe("The user; with tokenUrl, the client id."),
    password: z
      .string()
      .default("")
      .describe("Better set by its variable than in the file; with tokenUrl, the client secret."),
  })
  .refine(
    ({ mechanism, tokenFile, tokenUrl }) =>
      mechanism !== "oauthbearer" || (tokenFile === undefined) !== (tokenUrl === undefined),
    {
      path: ["mechanism"],
      error: "either tokenFile or tokenUrl beside it, not both",
    },
  )
  .refine(
    ({ mechanism, tokenFile, tokenUrl }) =>
      mechanism === "oauthbearer" || (tokenFile ?? tokenUrl) === undefined,
    { path: ["mechanism"], error: "oauthbearer, because tokenFile or tokenUrl is set" },
  )
  .refine(
    ({ mechanism, username, tokenUrl }) =>
      mechanism === "none" || (mechanism === "oauthbearer" && tokenUrl === undefined) || username !== "",
    {
      path: ["username"],
      error: "a user to log in as, or mechanism: none",
    },
  );

/** Broker quotas may be tied to this value, so it must not change. */
const CLIENT_ID_DEFAULT = "logagent";
/** Applies after interpolating the configured variables. Kafka's limit of 32,767 bytes leaves room for built-ins. */
const CLIENT_ID_LENGTH_MAX = 1024;

const sinkSchema = z
  .strictObject({
    type: z
      .enum(["kafka", "kafkajs", "file", "stdout"])
      .default("kafka")
      .describe("kafka, kafkajs (a second driver for it), file, or stdout."),
    brokers: z
      .array(hostPort)
      .min(1)
      .max(256)
      .default(["127.0.0.1:9092"])
      .describe("Kafka brokers to start from; the others are learned from them."),
    clientId: z
      .string()
      .regex(/^\P{Cc}{1,255}$/u, "1 to 255 characters, without control characters")
      .default(CLIENT_ID_DEFAULT)
      .describe(
        `Kafka's client.id. Agents with the same id share its quota; logagent-\${ip} gives each its own. It may use \${ip}, \${hostname} and the agent's variables.`,
      ),
    clusterId: z
      .string()
      .overwrite((text) => readWord(text, ["auto", "any"]))
      .regex(/^(?!(?:none|off|no|false|true)$)\S{1,255}$/i, "auto, any, or the id of a cluster")
      .default("auto")
      .describe(
        "The only cluster that gets lines (type kafka): auto (the first one that answers), an id, or any (the one at sink.brokers).",
      ),
    compression: z
      .enum(["none", "zstd", "gzip"])
      .default("gzip")
      .describe(
        "Of the record batches: gzip (every client reads it), zstd (faster; some clients need a package for it) or none.",
      ),
    createTopics: z
      .boolean()
      .default(false)
      .describe("Create a topic that does not exist. Off: a typo in a config must not become a topic."),
    idempotent: z
      .boolean()
      .default(true)
      .describe(
        "Number the batches (type kafka), so that brokers drop repeats, and several of a partition are on their way at one time.",
      ),
    maxDeadLetterBytes: z
      .int()
      .min(0)
      .max(1024 ** 4)
      .default(64 * 1024 * 1024)
      .describe(
        "Limit of a topic's file in dataDir/dead-letters, where permanently rejected lines are kept; at it the topic waits.",
      ),
    path: ownPath
      .default("/var/lib/logagent/out")
      .describe("Folder of the file sink: <topic>.log in it holds the lines of a topic."),
    tls: tlsSchema.prefault({}),
    sasl: saslSchema.prefault({}),
    transactions: transactionsSection.prefault({}),
  })
  .refine(({ type, clusterId }) => type !== "kafkajs" || clusterId === "auto" || clusterId === "any", {
    path: ["clusterId"],
    error: "no id with type kafkajs, which can't check it",
  });

/** The default of `memory.maxInFlightBytes`. */
export const MAX_IN_FLIGHT_BYTES_DEFAULT = 64 * 1024 * 1024;
/** The cap on the default of `openFilesMax`. */
export const OPEN_FILES_DEFAULT_MAX = 16_384;
/** Descriptors reserved for sockets, checkpoints and folders, but at most half of the process's limit. */
export const DESCRIPTORS_SPARED = 256;

/** The agent's config file, with the default and description of every option. */
export const agentConfigSchema = z
  .strictObject({
    ip: z
      .string()
      .overwrite((text) => readWord(text, ["auto"]))
      .regex(/^[A-Za-z0-9][A-Za-z0-9._:-]{0,252}$/, "auto, an address, or a name of a-z A-Z 0-9 . _ : -")
      .default("auto")
      .describe("The identity: auto (the address that routes to the store), an address, or any name."),
    machineName: z
      .string()
      .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/, "a name of a-z A-Z 0-9 . _ -")
      .optional()
      .describe(
        "The host of JSON records, and the variable hostname; absent: what the command hostname prints.",
      ),
    groups: z
      .array(groupNameField)
      .max(GROUPS_MAX)
      .default([])
      .describe(
        "Groups whose lists it runs too, the first one first. The store may name more; `all` comes last.",
      ),
    store: storeSchema.prefault({}),
    sink: sinkSchema.prefault({}),
    dataDir: ownPath
      .default("/var/lib/logagent")
      .describe("Folder of the checkpoints and the last good config; one agent only."),
    allow: z
      .array(ownPath)
      .min(1)
      .max(256)
      .default(["/var/log/**"])
      .describe("Patterns of the files that may be opened; nothing outside them ever is."),
    variables: variablesField
      .default({})
      .describe(
        `Names and texts for the collect config, where \${name} stands for the text, as \${hostname} and \${ip} do. As a variable: name=text,name=text.`,
      ),
    networkMounts: z
      .boolean()
      .default(false)
      .describe(
        "Read files on NFS, SMB and the like. Off: one server that does not answer would hold up all files of the agent.",
      ),
    openFilesMax: z
      .int()
      .min(1)
      .max(1_000_000)
      .optional()
      .describe(
        `Files held open at one time; others are looked at by name, and take turns when they grow. Absent: what the process may open less ${DESCRIPTORS_SPARED}, at most ${OPEN_FILES_DEFAULT_MAX}.`,
      ),
    syslog: syslogSection.prefault({}),
    liveTail: liveTailSection.prefault({}),
    http: z
      .string()
      .overwrite((text) => (/^\s*(?:off|no|false)\s*$/i.test(text) ? "off" : text))
      .refine((value) => value === "off" || isHostPort(value), "host:port, or off")
      .default("127.0.0.1:2381")
      .describe("Where /healthz /readyz /metrics /tasks are served; off: nowhere."),
    logLevel: z
      .enum(LOG_LEVELS)
      .default("info")
      .describe(`One of ${LOG_LEVELS.join(", ")}; the log goes to stderr.`),
    memory: z
      .strictObject({
        max: z
          .int()
          .min(1024 * 1024)
          .optional()
          .describe(
            "Resident memory of the agent in bytes, kept by reading less; absent: 85 % of its cgroup's limit, if that has one.",
          ),
        maxInFlightBytes: z
          .int()
          .min(4 * 1024 * 1024)
          .max(4 * 1024 * 1024 * 1024)
          .default(MAX_IN_FLIGHT_BYTES_DEFAULT)
          .describe(
            "Memory for lines that are read and not yet acknowledged, of all files; reading waits above it.",
          ),
      })
      .prefault({}),
    deletedFiles: z
      .strictObject({
        maxHeldBytes: z
          .int()
          .min(1024 * 1024)
          .optional()
          .describe(
            "Disk that deleted files may take up until they are acknowledged; beyond it the oldest are let go, as lost. Absent: no limit.",
          ),
      })
      .prefault({}),
    shutdown: z
      .strictObject({
        drainMs: z
          .int()
          .min(0)
          .max(600_000)
          .default(10_000)
          .describe(
            "How long a stop waits for acknowledgements of what was read; the rest is sent again later.",
          ),
      })
      .prefault({}),
  })
  .superRefine(checkClientId);

export type AgentConfig = z.output<typeof agentConfigSchema>;

function checkClientId(
  config: {
    readonly sink: { readonly clientId: string };
    readonly variables: Readonly<Record<string, string>>;
  },
  context: z.RefinementCtx,
): void {
  const { clientId } = config.sink;
  const own = new Map(Object.entries(config.variables).map(([name, value]) => [name.toLowerCase(), value]));
  const known = [...BUILT_IN_VARIABLES, ...own.keys()];
  const refuse = (message: string) =>
    context.addIssue({ code: "custom", path: ["sink", "clientId"], message });
  if (variablesIn(clientId).some((name) => !known.includes(name.toLowerCase())))
    refuse(`only variables that this agent has: ${formatVariables(known)}`);
  else if (interpolate(clientId, own).length > CLIENT_ID_LENGTH_MAX)
    refuse(`at most ${CLIENT_ID_LENGTH_MAX} characters with its variables filled in`);
}

function isHostPort(value: string): boolean {
  const match = HOST_PORT.exec(value);
  return match !== null && Number(match[2]) <= 65_535;
}

function isEndpoint(value: string): boolean {
  return /^unixs?:\/\/\/./.test(value) || isHostPort(value.replace(/^https?:\/\//, "").replace(/\/$/, ""));
}
