/** The largest edit distance that counts as a typo, as a fraction of the longer name. */
const TYPO_SHARE_MAX = 0.5;

/** The closest name in `known`, ignoring case. Undefined if none is close. */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  let best: string | undefined;
  let bestDistance = Number.POSITIVE_INFINITY;
  for (const candidate of known) {
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase());
    const limit = Math.max(1, Math.max(name.length, candidate.length) * TYPO_SHARE_MAX);
    if (distance <= limit && distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** `, did you mean "path"?`, or `otherwise` if no name is close. */
export function nearestHint(
  name: string,
  known: readonly string[],
  otherwise = `, expected one of ${known.join(", ")}`,
): string {
  const nearest = fieldForAlias(name, known) ?? nearestName(name, known);
  return nearest === undefined ? otherwise : `, did you mean "${nearest}"?`;
}

export function isOneEditAway(a: string, b: string): boolean {
  return editDistance(a, b) <= 1;
}

/** The optimal string alignment distance: insertions, deletions, substitutions and adjacent transpositions. */
function editDistance(a: string, b: string): number {
  let beforePrevious: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let row = 1; row <= a.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= b.length; column += 1) {
      const replaced = (previous[column - 1] ?? 0) + (a[row - 1] === b[column - 1] ? 0 : 1);
      const inserted = (current[column - 1] ?? 0) + 1;
      const deleted = (previous[column] ?? 0) + 1;
      let least = Math.min(replaced, inserted, deleted);
      const isSwap = row > 1 && column > 1 && a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1];
      if (isSwap) least = Math.min(least, (beforePrevious[column - 2] ?? 0) + 1);
      current.push(least);
    }
    beforePrevious = previous;
    previous = current;
  }
  return previous[b.length] ?? 0;
}

/**
 * What other log shippers and Kafka clients call our fields, in lower case and without punctuation. These take
 * precedence over edit distance: `exclude_files` means `excludePaths`, not `exclude`.
 */
const FIELD_ALIASES: Readonly<Record<string, readonly string[]>> = {
  path: [
    "paths",
    "file",
    "files",
    "filename",
    "filepath",
    "filepaths",
    "location",
    "glob",
    "log",
    "logfile",
    "logfiles",
    "logpath",
    "logpaths",
    "includefile",
    "includefiles",
    "includepath",
    "includepaths",
  ],
  topic: ["tag", "topicname", "kafkatopic", "index", "job", "stream", "destination", "dest", "queue"],
  excludePaths: [
    "excludepath",
    "pathexclude",
    "excludefile",
    "excludefiles",
    "excludefilepaths",
    "excludefilenamepattern",
    "excludefilenamepatterns",
    "ignore",
    "ignored",
    "ignorefiles",
    "ignorepaths",
    "blacklist",
    "omit",
    "omitpaths",
    "skip",
    "skipfiles",
  ],
  pathPattern: ["pathregex", "tagregex", "filepathregex"],
  from: [
    "startat",
    "startposition",
    "readfrom",
    "readfromhead",
    "readfrombeginning",
    "tailfromhead",
    "tailfiles",
    "position",
  ],
  delivery: ["exactlyonce", "guarantee", "deliveryguarantee", "semantics", "transactional"],
  maxLineBytes: ["maxlogsize", "maxlinesize", "maxbytes", "maxmessagebytes", "buffermaxsize"],
  longLines: ["skiplonglines"],
  encoding: ["charset", "codec"],
  parse: ["parser", "parsers", "grok", "dissect", "regex", "logfmt", "csv"],
  routes: ["routing"],
  dropFields: ["remove", "removefield", "removefields", "removekey", "exceptfields"],
  keepFields: ["includefields", "onlyfields", "allowlistkey"],
  renameFields: ["rename"],
  multiline: ["multilineparser", "linestartpattern", "pattern"],
  include: ["includelines", "whitelist", "grep"],
  exclude: ["excludelines", "droplines", "drop", "filter"],
  redact: ["mask", "masksequences", "anonymize", "replace"],
  fields: ["labels", "tags", "attributes", "addfields", "metadata"],
  format: ["outputformat", "logformat"],
  jsonField: ["json", "parsejson", "ndjson", "decodejsonfields", "jsonkey"],
  timeField: ["timekey", "timestampkey", "timestampfield"],
  timePattern: ["timeformat", "timestampformat", "dateformat", "timeregex"],
  timeZone: ["tz", "zone", "timeoffset"],
  key: ["partitionkey", "messagekey", "keyfield"],
  ignoreOlderThanSeconds: ["ignoreolder", "ignoreoldersecs", "closeolder"],
  rateLimit: ["throttle", "limit", "maxrate"],
  container: ["dockermode", "docker", "cri", "containerruntime", "runtime"],
  journal: ["journald", "journalctl", "systemd", "systemdjournal"],
  syslog: ["rsyslog", "syslogd", "syslogng"],
  units: ["service", "services", "includeunits", "systemdunit", "systemdunits"],
  identifiers: ["syslogidentifier", "syslogidentifiers", "tag", "tags", "program", "programs"],
  priority: ["level", "loglevel", "severity"],
  directory: ["path", "paths", "dir", "folder", "journaldirectory"],
  listen: ["address", "listenaddress", "bind", "host", "port", "mode", "protocol", "url"],
  brokers: ["hosts", "servers", "bootstrapservers", "metadatabrokerlist", "brokerlist"],
  endpoints: ["etcd", "endpoint", "hosts", "servers"],
  store: ["etcd", "configserver"],
  sink: ["output", "outputs", "sinks", "kafka", "destination", "exporter"],
  dataDir: ["db", "registry", "positions", "storage", "statefile"],
  logLevel: ["verbosity", "level", "logging", "debug"],
  ip: ["hostname", "name", "id", "identity", "nodename", "host"],
};

/** Common synonyms for our enum values. */
const VALUE_ALIASES: Readonly<Record<string, readonly string[]>> = {
  java: ["jvm", "kotlin", "scala", "clojure", "groovy"],
  python: ["py", "python3", "django"],
  go: ["golang"],
  node: ["nodejs", "javascript", "js", "typescript"],
  dotnet: ["csharp", "c", "net", "fsharp"],
  ruby: ["rails"],
  php: ["laravel", "symfony"],
  docker: ["jsonfile", "moby"],
  cri: ["containerd", "crio", "podman", "kubernetes", "k8s"],
  beginning: ["start", "head", "earliest", "oldest"],
  end: ["tail", "latest", "newest"],
  raw: ["text", "plain"],
  warn: ["warning"],
  error: ["err"],
  fatal: ["critical"],
  debug: ["verbose"],
  emerg: ["emergency", "panic"],
  crit: ["critical", "fatal"],
  err: ["error"],
  warning: ["warn"],
  info: ["information", "informational"],
  otel: ["otlp", "otlpjson", "opentelemetry"],
  ecs: ["elastic"],
  "fluent-bit": ["fluentbit"],
  integer: ["int", "long"],
  float: ["double", "number"],
  boolean: ["bool"],
  gzip: ["gz"],
  zstd: ["zst"],
};

/** The field in `known` that other programs call `name`. */
export function fieldForAlias(name: string, known: readonly string[]): string | undefined {
  return known.find((field) => FIELD_ALIASES[field]?.includes(plain(name)));
}

/** The value in `words` for which `word` is a synonym. */
export function valueForAlias(word: string, words: readonly string[]): string | undefined {
  return words.find((ours) => VALUE_ALIASES[ours]?.includes(plain(word)));
}

function plain(name: string): string {
  return name.toLowerCase().replace(/[^a-z0-9]/g, "");
}
