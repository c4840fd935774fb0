import { z } from "zod";
import { LOG_LEVELS } from "../../base/log/logger.ts";
import { BUILT_IN_VARIABLES, formatVariables, interpolate, variablesIn } from "../collect/variables.ts";
import { GROUPS_MAX, groupNameField } from "../fleet/group-names.ts";
import { readWord } from "../schema/coerce.ts";
import { CLOUD_VARIABLES, cloudSection } from "./cloud.ts";
import { isHostPort, ownPath, tlsFiles } from "./fields.ts";
import { kubernetesSection } from "./kubernetes.ts";
import { sinkSchema, sinksField } from "./sink.ts";
import { variablesField } from "./variables.ts";

/** The certificates for `tls://` syslog entries. They are configured locally, never in the store. */
const syslogSection = z.strictObject({
  tls: z
    .strictObject({
      cert: ownPath
        .optional()
        .describe(
          "Server certificate (PEM file) for syslog entries that listen on `tls://`. Reloaded automatically when the file changes.",
        ),
      key: ownPath.optional().describe("Private key (PEM file) of `cert`."),
      ca: ownPath
        .optional()
        .describe(
          "CA bundle (PEM file). If set, senders must present a client certificate signed by one of these CAs. Otherwise, senders are not authenticated.",
        ),
    })
    .prefault({})
    .describe("Certificates for syslog entries that listen on `tls://`."),
});

/** Configured locally and not in the store, so that writing a key cannot redirect a host's lines. */
const liveTailSection = z.strictObject({
  enabled: z
    .boolean()
    .default(true)
    .describe(
      "Allow the console's live tail, which streams a task's lines to the console while a user is watching. Only the console checks the permission to tail, so anyone who can write the agent's `questions/` keys can have lines sent to any port on the permitted hosts.",
    ),
  hosts: z
    .array(
      z
        .string()
        .regex(
          /^(?:[A-Za-z0-9][A-Za-z0-9._-]{0,252}|\[[0-9a-fA-F:.]+\])$/,
          "a host name or an IP address, without a port",
        ),
    )
    .max(64)
    .default([])
    .describe(
      "Host names or IP addresses of the consoles that may receive a live tail, in addition to the hosts in `store.endpoints`. The agent verifies a console with `store.tls.ca`, and uses plain HTTP only if its store connection does.",
    ),
});

/** Configured locally, so that whoever can read the store still cannot compute the hashes. */
const redactionSection = z.strictObject({
  keyFile: ownPath
    .optional()
    .describe(
      "File that contains the key for `redact` rules with `hash`, such as the output of `openssl rand -hex 32`. The key is the file's content without trailing whitespace, and has at least 16 bytes. It is read at startup. Hosts with the same key produce the same hashes. Keep the file outside `allow`.",
    ),
});

const keyTemplate = z
  .string()
  .max(512)
  .refine(
    (key) => key.split("%s").length === 2,
    "a key that contains %s exactly once, as the placeholder for the agent ID",
  );

/** The connection to the store, and the agent's keys in it. */
const storeSchema = z.strictObject({
  endpoints: z
    .array(
      z.string().refine(isEndpoint, "http://host:port or https://host:port, unix:///path or unixs:///path"),
    )
    .min(1)
    .max(64)
    .default(["http://127.0.0.1:2379"])
    .describe(
      "Client URLs of the store's members, or of an etcd cluster: `http://host:port`, `https://host:port`, `unix:///path` or `unixs:///path`. The agent fails over between them.",
    ),
  key: keyTemplate
    .default("/logagent/%s/collect_config")
    .describe("Key that holds this host's collect config. `%s` is replaced with the agent ID."),
  statusKey: keyTemplate
    .default("/logagent/%s/status")
    .describe(
      "Key under which the agent publishes its status while it is online. `%s` is replaced with the agent ID. A second agent with the same ID uses a key below this one.",
    ),
  leaseSeconds: z
    .int()
    .min(15)
    .max(600)
    .optional()
    .describe(
      "TTL of the status lease, in seconds: how long an agent that has failed still appears online. A rollout's bake time should be longer. A load balancer must let connections idle for two thirds of it. Defaults to 30. On `logstore`, the default rises to at most 90 in fleets of more than 900 agents.",
    ),
  tls: z
    .strictObject(tlsFiles)
    .prefault({})
    .describe("TLS settings for `https://` and `unixs://` endpoints."),
  username: z
    .string()
    .default("")
    .describe("User name for authenticating to the store. If empty, the agent does not authenticate."),
  password: z
    .string()
    .default("")
    .describe("Password of `username`. Use the environment variable to keep it out of the file."),
  passwordFile: ownPath
    .optional()
    .describe("File that contains the password of `username`. It is read again for each authentication."),
  login: z
    .strictObject({
      url: z
        .string()
        .refine(
          (url) => /^https:\/\/[^\s/@?#]+\/?$/.test(url) && URL.canParse(url),
          "a URL such as https://logagent-controller:2383",
        )
        .optional()
        .describe(
          "URL of `logctl kubernetes controller`. The agent gets its user and password there, and saves them in `dataDir`. It asks again only if the store rejects them.",
        ),
      tokenFile: ownPath
        .optional()
        .describe(
          "File with a projected service account token, which proves the agent's node. It is read again for each request. Without it, `store.tls.cert` is the proof.",
        ),
      serverName: z
        .string()
        .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/, "a host name, without a port")
        .optional()
        .describe("Name that the controller's certificate must have. Defaults to the host in `url`."),
      ca: ownPath
        .optional()
        .describe(
          "CA bundle (PEM file) for verifying the controller's certificate. Defaults to `store.tls.ca`.",
        ),
    })
    .prefault({})
    .describe("A [login for each Kubernetes node](store-access.md#kubernetes-nodes), instead of `username`."),
});

/** Applies after interpolating the configured variables. Kafka's limit of 32,767 bytes leaves room for built-ins. */
/** Enough for the directory of each entry of the largest collect config, and for a symlink's target. */
const ALLOW_MAX = 20_000;
const CLIENT_ID_LENGTH_MAX = 1024;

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
      .regex(
        /^[A-Za-z0-9][A-Za-z0-9._:-]{0,252}$/,
        "auto, an IP address, or a name with the characters a-z A-Z 0-9 . _ : -",
      )
      .default("auto")
      .describe(
        "The agent ID, which selects this host's keys in the store: an IP address or any unique name. `auto` uses the local address from which the agent reaches the store.",
      ),
    machineName: z
      .string()
      .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/, "a name with the characters a-z A-Z 0-9 . _ -")
      .optional()
      .describe(
        "Host name to use in JSON records and for the variable `${hostname}`. Defaults to the system's host name.",
      ),
    groups: z
      .array(groupNameField)
      .max(GROUPS_MAX)
      .default([])
      .describe(
        "Groups that this host belongs to, highest precedence first. They are followed by the groups assigned in the store, and then by `all`.",
      ),
    store: storeSchema
      .prefault({})
      .describe("The connection to the store (`logstore` or etcd), which holds the collect config."),
    collect: z
      .array(z.record(z.string(), z.unknown()))
      .optional()
      .describe(
        "The entries of the collect config, for an agent that runs without a store. A change needs a restart.",
      ),
    collectFile: ownPath
      .optional()
      .describe(
        "JSON file with the collect config, for an agent that runs without a store. It is reloaded when it changes.",
      ),
    sink: sinkSchema
      .prefault({})
      .describe("The output that receives the lines, unless an entry names others in `sinks`."),
    sinks: sinksField
      .default({})
      .describe(
        "Further Kafka clusters, by name, for the `sinks` of an entry. Each has the Kafka options of `sink`. At most 8. Environment variables don't apply to them. All sinks get equal shares of `memory.maxInFlightBytes`, `openFilesMax` and `deletedFiles`. A line has a different `pos` in each. Two sinks for one cluster need different `transactions.id` and `transactions.positionsTopic`. To rename a sink, stop the agent and also rename `sinks/NAME` in `dataDir`.",
      ),
    flushIntervalMs: z
      .int()
      .min(0)
      .max(10_000)
      .default(1_000)
      .describe(
        "How long a line may wait to be read and sent together with others, in milliseconds. A full batch, and the first line after the agent was idle, are sent at once. 0 gives the lowest latency, and costs several times the CPU and the requests under a steady load. The interval also widens the window in which a log's [first unannounced truncation](../guides/collect-files.md#truncated-logs) loses lines.",
      ),
    dataDir: ownPath
      .default("/var/lib/logagent")
      .describe(
        "Data directory for checkpoints, the last good config, dead letters and syslog buffers. Each agent needs its own.",
      ),
    allow: z
      .array(ownPath)
      .min(1)
      .max(ALLOW_MAX)
      .default(["/var/log/**"])
      .describe(
        "Globs of the files that the agent may read. It never opens a log outside them, and rejects a collect config with such a path.",
      ),
    variables: variablesField
      .default({})
      .describe(
        "Variables that the collect config can use as `${name}`, in addition to the built-in `${hostname}` and `${ip}`. At most 256. The values are published in the agent's status, so do not put secrets here. In the environment variable, write `name=value,name=value`.",
      ),
    cloud: cloudSection
      .prefault({})
      .describe(
        "The source of the [cloud variables](config-syntax.md#cloud-variables), such as `${region}` and `${zone}`.",
      ),
    networkMounts: z
      .boolean()
      .default(false)
      .describe(
        "Read files on network file systems such as NFS and SMB. Disabled by default, because one unresponsive file server would block the reading of all files.",
      ),
    openFilesMax: z
      .int()
      .min(1)
      .max(1_000_000)
      .optional()
      .describe(
        `Maximum number of log files to keep open. Further files are polled by path, and take turns being opened when they grow. Defaults to the process's open file limit minus ${DESCRIPTORS_SPARED} (or half the limit, if that is more), up to ${OPEN_FILES_DEFAULT_MAX}.`,
      ),
    syslog: syslogSection.prefault({}).describe("Host settings for syslog entries."),
    kubernetes: kubernetesSection
      .prefault({})
      .describe(
        "Access to the Kubernetes API, for entries with `kubernetes` and for `cloud.source: kubernetes`.",
      ),
    redaction: redactionSection.prefault({}).describe("Host settings for `redact` rules."),
    liveTail: liveTailSection.prefault({}).describe("Streaming of lines to the web console."),
    http: z
      .string()
      .overwrite((text) => (/^\s*(?:off|no|false)\s*$/i.test(text) ? "off" : text))
      .refine((value) => value === "off" || isHostPort(value), "host:port, or off")
      .default("127.0.0.1:2381")
      .describe(
        "Listen address, as `host:port`, for `/healthz`, `/readyz`, `/metrics` and `/tasks`. `off` disables the HTTP server.",
      ),
    logLevel: z
      .enum(LOG_LEVELS)
      .default("info")
      .describe("Minimum level of the agent's own log, which goes to standard error."),
    memory: z
      .strictObject({
        max: z
          .int()
          .min(1024 * 1024)
          .optional()
          .describe(
            "Limit on the agent's resident memory, in bytes. The agent slows down reading to stay below it. Defaults to 85% of the cgroup's memory limit, if there is one. Reading slows down above 85% of this value, and pauses above 100%.",
          ),
        maxInFlightBytes: z
          .int()
          .min(4 * 1024 * 1024)
          .max(4 * 1024 * 1024 * 1024)
          .default(MAX_IN_FLIGHT_BYTES_DEFAULT)
          .describe(
            "Memory, in bytes, for lines that have been read but not yet acknowledged, across all entries. Reading pauses at this limit.",
          ),
      })
      .prefault({})
      .describe("Memory limits."),
    deletedFiles: z
      .strictObject({
        maxBufferBytes: z
          .int()
          .min(0)
          .default(1024 ** 3)
          .describe(
            "Maximum size, in bytes, of the disk buffer, which keeps the unshipped lines of deleted files across a restart, and those of a small log that a job overwrites. It never takes more than half of the free space of `dataDir`. Its lines are not redacted, and only the agent's user can read them. 0 turns it off. Lowering it deletes nothing. Files on NFS are not copied, because they keep a hidden name while they are open.",
          ),
        maxHeldBytes: z
          .int()
          .min(1024 * 1024)
          .optional()
          .describe(
            "Maximum disk space, in bytes, held by deleted files that the agent keeps open to finish shipping them. Above it, the files deleted first are closed, and their unsent data is recorded as lost unless it is in the disk buffer. Unlimited by default.",
          ),
      })
      .prefault({})
      .describe(
        "Log files that are deleted before they are fully shipped. The agent rereads these options at `SIGHUP`.",
      ),
    shutdown: z
      .strictObject({
        drainMs: z
          .int()
          .min(0)
          .max(600_000)
          .default(10_000)
          .describe(
            "How long the agent may take to ship what is on disk when it stops, and how long a changed or removed entry waits for acknowledgments, in milliseconds. The next run ships what remains.",
          ),
        final: z
          .boolean()
          .default(false)
          .describe(
            "The agent won't run again on these files, as in a sidecar. A stop then also ships unfinished last records, ignores rate limits, and exits with 1 unless every line has arrived.",
          ),
      })
      .prefault({})
      .describe("Graceful shutdown."),
  })
  .refine(({ collect, collectFile }) => collect === undefined || collectFile === undefined, {
    path: ["collectFile"],
    error: "either collect or collectFile, not both",
  })
  .superRefine((config, context) => {
    checkVariables(config.sink, { ...config, path: ["sink"], context });
    for (const [name, sink] of Object.entries(config.sinks))
      checkVariables(sink, { ...config, path: ["sinks", name], context });
  });

export type AgentConfig = z.output<typeof agentConfigSchema> & {
  /** Read from `cloud.source` when the file is loaded. A running agent updates those of a Kubernetes node in place. */
  readonly cloudVariables?: Map<string, string>;
};

/** Whether the collect config is local, so that the agent uses no store. */
export function isStandalone(config: Partial<Pick<AgentConfig, "collect" | "collectFile">>): boolean {
  return (config.collect ?? config.collectFile) !== undefined;
}

function checkVariables(
  { clientId, rack = "" }: z.output<typeof sinkSchema>,
  {
    variables,
    path,
    context,
  }: {
    readonly variables: Readonly<Record<string, string>>;
    readonly path: readonly string[];
    readonly context: z.RefinementCtx;
  },
): void {
  const own = new Map(Object.entries(variables).map(([name, value]) => [name.toLowerCase(), value]));
  const known = [...new Set([...CLOUD_VARIABLES, ...BUILT_IN_VARIABLES, ...own.keys()])];
  const refuse = (option: string, message: string) =>
    context.addIssue({ code: "custom", path: [...path, option], message });
  const hasUnknown = (text: string) => variablesIn(text).some((name) => !known.includes(name.toLowerCase()));
  if (hasUnknown(rack)) refuse("rack", `only the variables ${formatVariables(known)}`);
  if (hasUnknown(clientId))
    refuse("clientId", `only variables that are defined on this agent: ${formatVariables(known)}`);
  else if (interpolate(clientId, own).length > CLIENT_ID_LENGTH_MAX)
    refuse("clientId", `at most ${CLIENT_ID_LENGTH_MAX} characters after variable expansion`);
}

function isEndpoint(value: string): boolean {
  return /^unixs?:\/\/\/./.test(value) || isHostPort(value.replace(/^https?:\/\//, "").replace(/\/$/, ""));
}

export function hasSyslogCertificate({ syslog: { tls } }: AgentConfig): boolean {
  return tls.cert !== undefined && tls.key !== undefined;
}
