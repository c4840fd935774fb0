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

const ACCESS_TIME = raw`\[(?P<timestamp>\d[^\]]*)\]`;
/** Scanners and TLS clients send requests that have no method or URI. */
const REQUEST = raw`"(?:(?P<method>[A-Z][A-Z_-]*) (?P<uri>${QUOTED}*?)(?: (?P<protocol>HTTP/[\d.]+))?|(?P<request>${QUOTED}*))"`;
const BYTES = unlessHyphen("bytes", raw`\d+`);
const ACCESS_EXTRA = "(?: +(?P<extra>.+))? *$";
const NOT_HYPHEN = raw`(?:[^\s-]|-\S)\S*`;
const ACCESS_USER = "(?:-?|(?P<user>(?:[^-]|-[^ ]).*?))";
/** An item of X-Forwarded-For. Squid writes `unknown` for an address that it hides. */
const FORWARDED = raw`(?:[\dA-Fa-f\[]*[.:][\dA-Fa-f.:\]]+|unknown)`;
/**
 * The fields before the time. A user name can contain spaces, so it could swallow the real client of a line that has
 * unknown fields in front. Such a line must not match, and its lone hyphens give it away.
 */
const ACCESS_STARTS = [
  // Without a port, a virtual host needs a letter to tell it from a proxy's address. With `escape=json`, nginx writes
  // nothing for a missing user.
  raw`(?:(?P<vhost>[^\s:]+:\d+|[\d.-]*[A-Za-z_][\w.-]*) )?(?P<client>\S+) - ${ACCESS_USER}`,
  // The second field is not a hyphen if identd has answered.
  raw`(?:(?P<vhost>[^\s:]+:\d+) )?(?P<client>\S+) ${NOT_HYPHEN} ${unlessHyphen("user", `${NOT_HYPHEN}(?: +${NOT_HYPHEN})*?`)}`,
  // X-Forwarded-For in the place of the client. Each proxy appends the address of its own peer.
  `(?P<client>${FORWARDED}), ?(?P<proxies>${FORWARDED}(?:, ?${FORWARDED})*) - ${ACCESS_USER}`,
];

/** The common and combined formats, followed by `ending`. */
const accessPatterns = (ending: string) =>
  ACCESS_STARTS.map((start) =>
    [
      raw`^${start} ${ACCESS_TIME} ${REQUEST} (?P<status>\d{3}) ${BYTES}`,
      `(?: "${unlessHyphen("referer", `${QUOTED}*`)}" "${unlessHyphen("user_agent", `${QUOTED}*`)}")?`,
      ending,
    ].join(""),
  );

const SYSLOG_TIME = raw`(?P<timestamp>(?:\d{4} )?[A-Z][a-z]{2} +\d\d? \d\d:\d\d:\d\d(?:\.\d+)?|\d{4}-\d\d-\d\dT\S+)`;
/** A word that ends in one colon is the tag of a line without a host name. An IPv6 address can end in two. */
const SYSLOG_HOST = raw`(?P<hostname>(?:[^\s:]|:+[^\s:])+(?:::)?)`;
const SYSLOG_FACILITY =
  "(?P<facility>kern|user|mail|daemon|auth|syslog|lpr|news|uucp|cron|authpriv|ftp|local[0-7])";
const SYSLOG_LEVEL = "(?P<level>emerg|alert|crit|err|warn(?:ing)?|notice|info|debug)";
/** rsyslog writes no colon after the tag of a message that arrived in RFC 5424. */
const SYSLOG_TAG = raw`(?P<app>[^\s\[:]+)(?:\[(?P<pid>\d+)\](?:: ?| )|(?:\[(?P<procid>[^\s\]]+)\])?: ?)`;
/** As on macOS. Only the PID and the capital letters tell such a name from the first words of a message without a tag. */
const SYSLOG_SPACED_TAG = raw`(?P<app>[a-z]?[A-Z][\w.-]*(?: \(?[A-Z\d][\w.-]*\)?){1,4})\[(?P<pid>\d+)\]: ?`;

const JAVA_DATE = raw`(?:\d{4}[-/]\d\d[-/]\d\d|\d\d-\w{3}-\d{4}|\d\d \w{3} \d{4}|\d\d/\d\d/\d\d)`;
const JAVA_TIME = raw`(?P<timestamp>(?:${JAVA_DATE}[T _])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?)`;
const JAVA_LEVEL = "(?P<level>TRACE|DEBUG|INFO|WARN(?:ING)?|ERROR|FATAL|SEVERE|CONFIG|FINE(?:R|ST)?)";
/** Tomcat's containers have loggers such as `o.a.c.c.C.[Tomcat].[localhost].[/]`. */
const JAVA_LOGGER = raw`(?P<logger>[\w$.]+(?:-[\w$.]+)*(?:\.\[[^\s\]]*\])*)`;
/** Without hyphens, for layouts in which a thread such as `exec-1` could be in the same place. */
const JAVA_CLASS = raw`(?P<logger>[\w$.]+(?:\.\[[^\s\]]*\])*)`;
const JAVA_LINE = raw`(?P<message>[^\r\n]*)`;
const JAVA_TRACE = raw`(?:[\r\n]+(?P<stack_trace>(?s:.+))?)?$`;
const JAVA_MESSAGE = `(?: ${JAVA_LINE})?${JAVA_TRACE}`;
const SPRING_START = raw`^${JAVA_TIME} +${JAVA_LEVEL} +(?P<pid>\d+) --- (?:\[(?P<application>[^\]]*)\] (?:\[(?P<group>[^\]]*)\] )?)?`;
const TRACE_ID = raw`[\da-f]{16,}`;
/** `trace-span` by default, and `application,trace,span` or `trace,span` in the style of Sleuth. */
const SPRING_CORRELATION = raw`(?P<correlation>${TRACE_ID}-[\da-f]+|(?:[^\],]*,)?(?:${TRACE_ID})?,[\da-f]*)`;

export const PATTERN_PRESETS = {
  nginx: {
    // The official packages and images append X-Forwarded-For.
    patterns: accessPatterns(`(?: "${unlessHyphen("forwarded_for", `${QUOTED}*`)}")?${ACCESS_EXTRA}`),
    integers: ["status", "bytes"],
  },
  "nginx-error": {
    patterns: [
      raw`^(?P<timestamp>\d{4}/\d\d/\d\d \d\d:\d\d:\d\d) \[(?P<level>\w+)\] (?P<pid>\d+)#(?P<tid>\d+): (?:\*(?P<connection>\d+) )?${MESSAGE}`,
      // On stderr, while nginx starts.
      raw`^nginx: \[(?P<level>\w+)\] ${MESSAGE}`,
    ],
    integers: ["pid", "tid", "connection"],
  },
  apache: {
    patterns: [
      ...accessPatterns(ACCESS_EXTRA),
      // The ssl_request_log of Apache's example config.
      raw`^${ACCESS_TIME} (?P<client>\S+) ${unlessHyphen("tls_protocol", raw`(?:TLS|SSL)\S+`)} ${unlessHyphen("tls_cipher", raw`\S+`)} ${REQUEST} ${BYTES}${ACCESS_EXTRA}`,
    ],
    integers: ["status", "bytes"],
  },
  "apache-error": {
    patterns: [
      [
        raw`^\[(?P<timestamp>(?:\w{3} \w{3} |\d{4}-\d\d-\d\d )[^\]]+)\] \[(?:${unlessHyphen("module", raw`[^:\]]*`)}:)?(?P<level>\w+)\] `,
        raw`(?:\[pid (?P<pid>\d+)(?::tid (?P<tid>\d+))?\] )?`,
        // The debug and trace levels add the place in Apache's source.
        raw`(?:(?P<source>[\w-]+\.c\(\d+\)): )?`,
        raw`(?:(?P<os_error>\(-?\d+\)[^:]*): )?(?:\[client (?P<client>\S+)\] )?${MESSAGE}`,
      ].join(""),
      // On stderr, while Apache starts.
      raw`^(?:(?P<os_error>\(-?\d+\)[^:]*): )?(?P<message>AH\d{5}: (?s:.*))$`,
    ],
    integers: ["pid", "tid"],
  },
  syslog: {
    patterns: [
      raw`^(?:<(?P<pri>\d{1,3})>)?${SYSLOG_TIME} ${SYSLOG_HOST} +${SYSLOG_SPACED_TAG}${MESSAGE}`,
      // RFC 3164, also with an RFC 3339 timestamp. BusyBox adds the facility and the level.
      raw`^(?:<(?P<pri>\d{1,3})>)?${SYSLOG_TIME} ${SYSLOG_HOST} +(?:${SYSLOG_FACILITY}\.${SYSLOG_LEVEL} )?(?:${SYSLOG_TAG})?${MESSAGE}`,
      // RFC 5424.
      [
        raw`^<(?P<pri>\d{1,3})>1 ${["timestamp", "hostname", "app"].map((name) => unlessHyphen(name, raw`\S+`)).join(" ")}`,
        raw`(?:-|(?P<pid>\d+)|(?P<procid>\S+)) ${unlessHyphen("msgid", raw`\S+`)}`,
        raw`${unlessHyphen("structured_data", raw`(?:\[(?:[^\]"]|"${QUOTED}*")*\])+`)}(?: \x{feff}?(?P<message>(?s:.*)))?$`,
      ].join(" "),
      // Without a host name, as programs write to /dev/log.
      raw`^(?:<(?P<pri>\d{1,3})>)?${SYSLOG_TIME} ${SYSLOG_TAG}${MESSAGE}`,
    ],
    integers: ["pri", "pid"],
  },
  java: {
    patterns: [
      // Spring Boot with Micrometer Tracing, and with Spring Cloud Sleuth.
      raw`${SPRING_START}\[ *(?P<thread>[^\]]*)\] \[(?: +|${SPRING_CORRELATION} *)\] (?P<logger>\S+) +:${JAVA_MESSAGE}`,
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +\[(?P<correlation>[^\]]*)\] (?P<pid>\d+) --- \[ *(?P<thread>.*?)\] (?P<logger>\S+) +:${JAVA_MESSAGE}`,
      // Spring Boot.
      raw`${SPRING_START}\[ *(?P<thread>.*?)\] (?P<logger>\S+) +:${JAVA_MESSAGE}`,
      // The default layouts of Logback and Log4j 2.
      raw`^${JAVA_TIME} +\[ *(?P<thread>.*?)\] +${JAVA_LEVEL} +${JAVA_LOGGER} +--?${JAVA_MESSAGE}`,
      // WildFly and Quarkus.
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +\[${JAVA_CLASS}\] \((?P<thread>.*?)\)${JAVA_MESSAGE}`,
      // Tomcat and Hadoop.
      raw`^${JAVA_TIME} +${JAVA_LEVEL} +\[ *(?P<thread>.*?)\] +(?P<logger>[A-Za-z_$][\w$]*(?:\.[\w$]+)+)(?::| +-)?${JAVA_MESSAGE}`,
      // Elasticsearch and Logstash.
      raw`^\[${JAVA_TIME}\]\[${JAVA_LEVEL} *\]\[${JAVA_LOGGER} *\] ?${JAVA_LINE}${JAVA_TRACE}`,
      // Kafka.
      raw`^\[${JAVA_TIME}\] ${JAVA_LEVEL} ${JAVA_LINE} \(${JAVA_CLASS}\)${JAVA_TRACE}`,
      // ZooKeeper.
      raw`^${JAVA_TIME}(?: \[myid:(?P<myid>\d+)?\])? - ${JAVA_LEVEL} +\[(?P<thread>.*?):(?P<source>[\w$.?]+@[\d?]+)\] -${JAVA_MESSAGE}`,
      // Any other layout that starts with the time and the level.
      raw`^\[?${JAVA_TIME}\]?(?: +-)? *(?:\[(?P<thread>[^\]]*)\] +)?\[?${JAVA_LEVEL}(?: *\])? *${JAVA_MESSAGE}`,
      // The rest are rarer, and their lines don't match any pattern above.
      // Jetty.
      raw`^${JAVA_TIME}:${JAVA_LEVEL} *:(?P<logger>[^\s:]+)?:(?P<thread>.*?):${JAVA_MESSAGE}`,
      // Jenkins.
      raw`^${JAVA_TIME} \[id=(?P<thread>\d+)\]\s+${JAVA_LEVEL}\s+${JAVA_CLASS}(?:#(?P<method>[^\s:]+))?:?${JAVA_MESSAGE}`,
      // Debian's catalina.out, which rsyslog writes.
      raw`^\[${JAVA_TIME}\] \[${SYSLOG_LEVEL}\]${JAVA_MESSAGE}`,
      // A bar or a colon after the level, as in ActiveMQ and Karaf.
      raw`^\[?${JAVA_TIME}\]?[ |]+${JAVA_LEVEL}(?: *\||:)${JAVA_MESSAGE}`,
      // Cassandra.
      raw`^${JAVA_LEVEL} +\[(?P<thread>.*?)\] ${JAVA_TIME} +(?P<source>[\w$]+\.\w+:\d+) -${JAVA_MESSAGE}`,
      // Dropwizard.
      raw`^${JAVA_LEVEL} +\[${JAVA_TIME}\] ${JAVA_LOGGER}:${JAVA_MESSAGE}`,
      // Any other layout that starts with the level and the time.
      raw`^\[?${JAVA_LEVEL}(?: *\])? +\[?${JAVA_TIME}\]?${JAVA_MESSAGE}`,
      // slf4j-simple, and the BasicConfigurator of Log4j 1.
      raw`^(?:(?P<uptime_ms>\d+) +)?\[(?P<thread>.*?)\] ${JAVA_LEVEL} +${JAVA_LOGGER} +-${JAVA_MESSAGE}`,
      // java.util.logging, on two lines.
      raw`^(?P<timestamp>\w{3} \d\d, \d{4} \d\d?:\d\d:\d\d [AP]M) (?P<logger>\S+)(?: (?P<method>\S+))?\r?\n${JAVA_LEVEL}:${JAVA_MESSAGE}`,
    ],
    integers: ["pid", "myid", "uptime_ms"],
  },
  klog: {
    patterns: [
      // glog for C++ adds the year.
      raw`^(?P<level>[IWEF])(?P<timestamp>(?:\d{4})?\d{4} \d\d:\d\d:\d\d\.\d+) +(?P<pid>\d+) (?P<source>[^\s\]]+:\d+)\] ?${MESSAGE}`,
    ],
    integers: ["pid"],
  },
} as const satisfies Record<string, PatternPreset>;

export type PatternPresetName = keyof typeof PATTERN_PRESETS;
