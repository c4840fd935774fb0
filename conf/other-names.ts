/**
 * What other log shippers and Kafka's own clients call our fields, written without regard to case, `_`, `-` and `.`. Some are nearer to
 * another field of ours by their letters: `exclude_files` is no `exclude`.
 */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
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
  multiline: ["parser", "multilineparser", "linestartpattern", "pattern"],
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

/** Words that a field takes, and what people write for them. */
const OTHER_WORDS: Readonly<Record<string, readonly string[]>> = {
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
  ecs: ["elastic", "filebeat"],
  gzip: ["gz"],
  zstd: ["zst"],
};

/** The field of `known` that other programs call `name`. */
export function ourNameOf(name: string, known: readonly string[]): string | undefined {
  return known.find((field) => OTHER_NAMES[field]?.includes(plain(name)));
}

/** The one of `words` that is meant by another. */
export function ourWordFor(word: string, words: readonly string[]): string | undefined {
  return words.find((ours) => OTHER_WORDS[ours]?.includes(plain(word)));
}

function plain(name: string): string {
  return name.toLowerCase().replace(/[^a-z0-9]/g, "");
}
