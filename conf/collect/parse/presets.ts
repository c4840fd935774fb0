/** A log format as regular expressions. The first one that matches wins. */
export interface PatternPreset {
  readonly patterns: readonly string[];
  readonly integers: readonly string[];
}

const { raw } = String;
/** A character between quotes. Apache escapes a quote as `\"`, and nginx as `\x22`. */
const QUOTED = raw`(?:[^"\\]|\\.)`;
const MESSAGE = "(?P<message>(?s:.*))$";
/** Servers write a hyphen for a missing value. */
const unlessHyphen = (name: string, pattern: string) => `(?:-|(?P<${name}>${pattern}))`;

/** The common and combined formats. Scanners and TLS clients send requests that have no method or URI. */
const ACCESS = [
  // Debian's vhost_combined format starts with the virtual host.
  raw`(?:(?P<vhost>[^\s:]+:\d+) )?`,
  // A user name can contain spaces. One that starts with "- " means that the line has another field in front.
  raw`(?P<client>\S+) \S+ ${unlessHyphen("user", "(?:[^-]|-[^ ]).*?")} \[(?P<timestamp>\d[^\]]*)\]`,
  raw` "(?:(?P<method>[A-Z][A-Z-]*) (?P<uri>${QUOTED}*?)(?: (?P<protocol>HTTP/[\d.]+))?|(?P<request>${QUOTED}*))"`,
  raw` (?P<status>\d{3}) ${unlessHyphen("bytes", raw`\d+`)}`,
  `(?: "${unlessHyphen("referer", `${QUOTED}*`)}" "${unlessHyphen("user_agent", `${QUOTED}*`)}")?`,
].join("");
const ACCESS_EXTRA = "(?: +(?P<extra>.+))? *$";

const JAVA_TIME = raw`(?P<timestamp>(?:(?:\d{4}[-/]\d\d[-/]\d\d|\d\d-\w{3}-\d{4})[T _])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?)`;
const JAVA_LEVEL = "(?P<level>TRACE|DEBUG|INFO|WARN(?:ING)?|ERROR|FATAL|SEVERE|CONFIG|FINE(?:R|ST)?)";
const JAVA_LOGGER = raw`(?P<logger>[\w$.]+)`;
const JAVA_LINE = raw`(?P<message>[^\r\n]*)`;
const JAVA_TRACE = raw`(?:[\r\n]+(?P<stack_trace>(?s:.+))?)?$`;
const JAVA_MESSAGE = `(?: ${JAVA_LINE})?${JAVA_TRACE}`;

export const PATTERN_PRESETS = {
  nginx: {
    // The official packages and images append X-Forwarded-For.
    patterns: [`^${ACCESS}(?: "${unlessHyphen("forwarded_for", `${QUOTED}*`)}")?${ACCESS_EXTRA}`],
    integers: ["status", "bytes"],
  },
  "nginx-error": {
    patterns: [
      raw`^(?P<timestamp>\d{4}/\d\d/\d\d \d\d:\d\d:\d\d) \[(?P<level>\w+)\] (?P<pid>\d+)#(?P<tid>\d+): (?:\*(?P<connection>\d+) )?${MESSAGE}`,
    ],
    integers: ["pid", "tid", "connection"],
  },
  apache: {
    patterns: [`^${ACCESS}${ACCESS_EXTRA}`],
    integers: ["status", "bytes"],
  },
  "apache-error": {
    patterns: [
      raw`^\[(?P<timestamp>\w{3} \w{3} [^\]]+)\] \[(?:(?P<module>[^:\]]*):)?(?P<level>\w+)\] (?:\[pid (?P<pid>\d+)(?::tid (?P<tid>\d+))?\] )?(?:(?P<os_error>\(-?\d+\)[^:]*): )?(?:\[client (?P<client>\S+)\] )?${MESSAGE}`,
    ],
    integers: ["pid", "tid"],
  },
  syslog: {
    patterns: [
      // RFC 3164, with the traditional timestamp or rsyslog's RFC 3339 one.
      raw`^(?:<(?P<pri>\d{1,3})>)?(?P<timestamp>[A-Z][a-z]{2} +\d\d? \d\d:\d\d:\d\d(?:\.\d+)?|\d{4}-\d\d-\d\dT\S+) (?P<hostname>\S+) +(?:(?P<app>[^\s\[:]+)(?:\[(?P<pid>\d+)\])?: ?)?${MESSAGE}`,
      // RFC 5424.
      [
        raw`^<(?P<pri>\d{1,3})>1 ${["timestamp", "hostname", "app"].map((name) => unlessHyphen(name, raw`\S+`)).join(" ")}`,
        raw`(?:-|(?P<pid>\d+)|(?P<procid>\S+)) ${unlessHyphen("msgid", raw`\S+`)}`,
        raw`${unlessHyphen("structured_data", raw`(?:\[(?:[^\]"]|"${QUOTED}*")*\])+`)}(?: \x{feff}?(?P<message>(?s:.*)))?$`,
      ].join(" "),
    ],
    integers: ["pri", "pid"],
  },
  java: {
    patterns: [
      // Spring Boot with Micrometer Tracing, and with Spring Cloud Sleuth.
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +(?P<pid>\d+) --- (?:\[(?P<application>[^\]]*)\] )?\[ *(?P<thread>[^\]]*)\] \[(?: +|(?P<correlation>[\da-f]{16,}-[\da-f]+) *)\] (?P<logger>\S+) +:${JAVA_MESSAGE}`,
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +\[(?P<correlation>[^\]]*)\] (?P<pid>\d+) --- \[ *(?P<thread>.*?)\] (?P<logger>\S+) +:${JAVA_MESSAGE}`,
      // Spring Boot.
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +(?P<pid>\d+) --- (?:\[(?P<application>[^\]]*)\] )?\[ *(?P<thread>.*?)\] (?P<logger>\S+) +:${JAVA_MESSAGE}`,
      // The default layouts of Logback and Log4j 2.
      raw`^${JAVA_TIME} +\[ *(?P<thread>.*?)\] +${JAVA_LEVEL} +${JAVA_LOGGER} +--?${JAVA_MESSAGE}`,
      // WildFly and Quarkus.
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +\[${JAVA_LOGGER}\] \((?P<thread>.*?)\)${JAVA_MESSAGE}`,
      // Tomcat and Hadoop.
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +\[ *(?P<thread>.*?)\] +(?P<logger>[\w$]+(?:\.[\w$]+)+)(?::| +-)?${JAVA_MESSAGE}`,
      // Elasticsearch and Logstash.
      raw`^\[${JAVA_TIME}\]\[${JAVA_LEVEL} *\]\[${JAVA_LOGGER} *\] ?${JAVA_LINE}${JAVA_TRACE}`,
      // Kafka.
      raw`^\[${JAVA_TIME}\] ${JAVA_LEVEL} ${JAVA_LINE} \(${JAVA_LOGGER}\)${JAVA_TRACE}`,
      // Any other layout that starts with the time and the level.
      raw`^\[?${JAVA_TIME}\]?(?: +-)? *(?:\[(?P<thread>[^\]]*)\] +)?\[?${JAVA_LEVEL}(?: *\])? *${JAVA_MESSAGE}`,
    ],
    integers: ["pid"],
  },
  klog: {
    patterns: [
      raw`^(?P<level>[IWEF])(?P<timestamp>\d{4} \d\d:\d\d:\d\d\.\d+) +(?P<pid>\d+) (?P<source>[^\s\]]+:\d+)\] ?${MESSAGE}`,
    ],
    integers: ["pid"],
  },
} as const satisfies Record<string, PatternPreset>;

export type PatternPresetName = keyof typeof PATTERN_PRESETS;
