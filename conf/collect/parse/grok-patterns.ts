const H16 = "[0-9A-Fa-f]{1,4}";
const OCTET = String.raw`(?:25[0-5]|2[0-4]\d|[01]?\d?\d)`;
const quoted = (quote: string) => String.raw`${quote}(?:[^${quote}\\]|\\.)*${quote}`;

/**
 * The named patterns that grok users know from Logstash, written for RE2. Logstash's own definitions need lookaround
 * and atomic groups, so these may accept a few more texts.
 */
export const GROK_PATTERNS: Readonly<Record<string, string>> = {
  WORD: String.raw`\b\w+\b`,
  NOTSPACE: String.raw`\S+`,
  SPACE: String.raw`\s*`,
  DATA: ".*?",
  GREEDYDATA: ".*",
  QUOTEDSTRING: ['"', "'", "`"].map(quoted).join("|"),
  QS: "%{QUOTEDSTRING}",
  UUID: "[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}",
  USERNAME: String.raw`[\w.-]+`,
  USER: "%{USERNAME}",
  EMAILLOCALPART: String.raw`[\w!#$%&'*+/=?^{|}~.-]+`,
  EMAILADDRESS: "%{EMAILLOCALPART}@%{HOSTNAME}",
  LOGLEVEL:
    "(?i:trace|debug|info(?:rmation)?|notice|warn(?:ing)?|err(?:or)?|crit(?:ical)?|alert|fatal|severe|emerg(?:ency)?)",

  INT: String.raw`[+-]?\d+`,
  POSINT: String.raw`\b[1-9]\d*\b`,
  NONNEGINT: String.raw`\b\d+\b`,
  BASE10NUM: String.raw`[+-]?(?:\d+(?:\.\d+)?|\.\d+)`,
  NUMBER: "%{BASE10NUM}",
  BASE16NUM: "[+-]?(?:0x)?[[:xdigit:]]+",

  MAC: String.raw`[[:xdigit:]]{2}(?:[:-][[:xdigit:]]{2}){5}|[[:xdigit:]]{4}(?:\.[[:xdigit:]]{4}){2}`,
  IPV4: String.raw`\b${OCTET}(?:\.${OCTET}){3}\b`,
  IPV6: String.raw`(?:(?:${H16}:){6}(?:%{IPV4}|${H16}:${H16})|(?:${H16}(?::${H16})*)?::(?:(?:${H16}:)*(?:%{IPV4}|${H16}))?)(?:%\w+)?`,
  IP: "%{IPV6}|%{IPV4}",
  HOSTNAME: String.raw`\b[[:alnum:]][[:alnum:]-]*(?:\.[[:alnum:]][[:alnum:]-]*)*\.?`,
  IPORHOST: "%{IP}|%{HOSTNAME}",
  HOSTPORT: "%{IPORHOST}:%{POSINT}",

  UNIXPATH: String.raw`(?:/[\w%!$@:.,+~-]*)+`,
  WINPATH: String.raw`(?:[A-Za-z]+:|\\)(?:\\[^\\?*]*)+`,
  PATH: "%{UNIXPATH}|%{WINPATH}",
  URIPROTO: "[A-Za-z][[:alnum:]+.-]+",
  URIHOST: "%{IPORHOST}(?::%{POSINT})?",
  URIPATH: String.raw`/[\w$.+!*'(){},~:;=@#%&/-]*`,
  URIQUERY: String.raw`[\w$.+!*'(){},~:;=@#%&/|?<>\[\]-]*`,
  URIPARAM: String.raw`\?%{URIQUERY}`,
  URIPATHPARAM: "%{URIPATH}%{URIPARAM}?",
  URI: "%{URIPROTO}://(?:%{USER}(?::[^@]*)?@)?%{URIHOST}?%{URIPATHPARAM}?",

  YEAR: String.raw`\d\d(?:\d\d)?`,
  MONTH: String.raw`\b(?i:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)\b`,
  MONTHNUM: "1[0-2]|0?[1-9]",
  MONTHNUM2: "1[0-2]|0[1-9]",
  MONTHDAY: String.raw`3[01]|[12]\d|0?[1-9]`,
  DAY: "(?:Mon|Fri|Sun)(?:day)?|Tue(?:sday)?|Wed(?:nesday)?|Thu(?:rsday)?|Sat(?:urday)?",
  HOUR: String.raw`2[0-3]|[01]?\d`,
  MINUTE: String.raw`[0-5]\d`,
  SECOND: String.raw`(?:60|[0-5]?\d)(?:[:.,]\d+)?`,
  TIME: "%{HOUR}:%{MINUTE}:%{SECOND}",
  TZ: "[A-Z]{3,4}",
  ISO8601_TIMEZONE: "Z|[+-]%{HOUR}:?%{MINUTE}",
  TIMESTAMP_ISO8601:
    "%{YEAR}-%{MONTHNUM}-%{MONTHDAY}[T ]%{HOUR}:?%{MINUTE}(?::?%{SECOND})?%{ISO8601_TIMEZONE}?",
  DATE_US: "%{MONTHNUM}[/-]%{MONTHDAY}[/-]%{YEAR}",
  DATE_EU: "%{MONTHDAY}[./-]%{MONTHNUM}[./-]%{YEAR}",
  DATE: "%{DATE_US}|%{DATE_EU}",
  DATESTAMP: "%{DATE}[- ]%{TIME}",
  HTTPDATE: "%{MONTHDAY}/%{MONTH}/%{YEAR}:%{TIME} %{INT}",
  SYSLOGTIMESTAMP: "%{MONTH} +%{MONTHDAY} %{TIME}",

  PROG: String.raw`[^\s\[\][:^ascii:]]+`,
  SYSLOGHOST: "%{IPORHOST}",
  SYSLOGPROG: String.raw`%{PROG:program}(?:\[%{POSINT:pid}\])?`,
  SYSLOGBASE: "%{SYSLOGTIMESTAMP:timestamp} %{SYSLOGHOST:logsource} %{SYSLOGPROG}:",
  JAVACLASS: String.raw`[A-Za-z_$][\w$]*(?:\.[A-Za-z_$][\w$]*)*`,

  HTTPDUSER: "%{EMAILADDRESS}|%{USER}",
  COMMONAPACHELOG: [
    String.raw`%{IPORHOST:clientip} %{HTTPDUSER:ident} %{HTTPDUSER:auth} \[%{HTTPDATE:timestamp}\]`,
    '"(?:%{WORD:verb} %{NOTSPACE:request}(?: HTTP/%{NUMBER:httpversion})?|%{DATA:rawrequest})"',
    "(?:%{NUMBER:response}|-) (?:%{NUMBER:bytes}|-)",
  ].join(" "),
  COMBINEDAPACHELOG: "%{COMMONAPACHELOG} %{QS:referrer} %{QS:agent}",
  HTTPD_COMMONLOG: "%{COMMONAPACHELOG}",
  HTTPD_COMBINEDLOG: "%{COMBINEDAPACHELOG}",
};
