// Each preset is a few patterns that find candidates, with checks for what a pattern cannot express. A search for any of
// these patterns reads only a bounded number of bytes past its match, so they need no limit on their matches.
import type { RedactionPreset } from "../../../conf/collect/redaction.ts";

/** The group of a pattern that is the secret. Without it, the whole match is. */
export const SECRET_GROUP = "secret";
/** The checks see this many bytes on each side of a candidate. */
export const NEIGHBOUR_BYTES = 6;

/** A candidate and the text around it, in Latin-1. */
interface Candidate {
  readonly before: string;
  readonly text: string;
  readonly after: string;
}

export interface PresetPattern {
  readonly pattern: string;
  /** Finds the same secrets in a complete text, for a `pattern` whose DFA would have too many states. */
  readonly searchPattern?: string;
  /** Matches a part of every match of `pattern`. All hints are searched together, so each should need few DFA states. */
  readonly hint: string;
  readonly isSecret?: (candidate: Candidate) => boolean;
  /** Whether a secret can start inside a rejected candidate. Only for a pattern of bounded length. */
  readonly mayOverlap?: boolean;
}

/** This hint counts along every word, which would multiply the states of the other hints. */
export const KEY_LINE_HINT = "[A-Za-z0-9+/]{64}";

const CARD_DIGITS = String.raw`[2-68]\d{12,18}`;
const CARD_HINT = String.raw`\d{13}|\d[ -]\d{4}[ -]\d{4}[ -]\d|\d[ -]\d{6}[ -]\d{4}`;
/** The prefixes and lengths of the card networks (ISO/IEC 7812). */
const CARD = new RegExp(
  `^(?:${[
    String.raw`4(?:\d{12}|\d{15}|\d{18})`, // Visa
    String.raw`(?:5[0-8]|2[2-7])\d{14}`, // Mastercard, Maestro, Mir
    String.raw`3[47]\d{13}`, // American Express
    String.raw`3[0689](?:\d{12}|\d{14})|36\d{12,17}`, // Diners Club
    String.raw`220[0-4]\d{12,15}`, // Mir
    String.raw`(?:5018|5020|5038|5893|6304|6759|676[1-3])\d{9,15}`, // Maestro
    String.raw`35\d{14,17}`, // JCB
    String.raw`(?:6\d|8[12])\d{14}|(?:6011|6[25]\d\d|64[4-9]\d|81[0-7]\d)\d{13,15}`, // Discover, UnionPay, RuPay
  ].join("|")})$`,
);
const LETTERS = String.raw`\p{Latin}\p{Greek}\p{Cyrillic}`;
const MAILBOX = String.raw`[${LETTERS}\w.+%-]+`;
/** systemd units and images for high-density screens. */
const NOT_A_DOMAIN =
  /\.(?:service|socket|slice|scope|timer|target|mount|device|png|jpe?g|gif|svg|webp|js|css)$/i;
/** Base64 rarely has this many slashes. */
const PATH = /^(?:\/[^/]*){6}/;
const IPV4 = String.raw`\d{1,3}(?:\.\d{1,3}){3}`;
const HEXTET = "[0-9a-fA-F]{1,4}";
const HEXTETS = `${HEXTET}(?::${HEXTET}){0,6}`;
/** Real tokens have more kinds of characters than RFC 6750 allows. */
const TOKEN_CHARACTER = String.raw`[^\s"'\\,;&<>()[\]{}]`;
/** Between a name and its value in JSON, YAML, INI, XML or a URL, or as Python, Go and Node print maps, pairs and bytes. */
const ASSIGNMENT = String.raw`(?:["']?[ \t]{0,8}(?:=>|[:=>])[ \t]{0,8}(?:\[\]string\{|\[ ?)?(?:b?["'])?|["'], ?b?["'])`;
const KEY_VALUE = String.raw`(?P<secret>[\w+/=%]{20,})`;
const SECRET_PARAMETER =
  "(?i:password|passwd|pwd|(?:access_|refresh_|id_|private_|auth_|api_)?token|api[_-]?key|(?:client_)?secret)";
const PARAMETER_HINT = "(?i:password|passwd|pwd|token|api[_-]?key|secret)=";
/** Unlike a web address, a URL with one of these schemes has no @ in its path. */
const DATABASE_SCHEME = String.raw`(?:sql|postgres|pg|db|oracle|sqlserver|rediss?|amqps?|clickhouse|snowflake|redshift|nats)(?:\+\w{1,20})?`;

export const PRESETS: Readonly<Record<RedactionPreset, readonly PresetPattern[]>> = {
  "card-number": [
    {
      hint: CARD_HINT,
      pattern: CARD_DIGITS,
      // A DFA that tracks every start within a long number needs a state for each subset of its digits. Only the first
      // start can be a card, so this pattern has no other.
      searchPattern: String.raw`(?:^|\D)[0179]*(?P<secret>${CARD_DIGITS})`,
      isSecret: isCard,
    },
    // In a URL, the digits of `%20` or `%22` would otherwise count as the start of the number.
    { hint: CARD_HINT, pattern: String.raw`%[\dA-Fa-f]\d(?P<secret>${CARD_DIGITS})`, isSecret: isCard },
    // 4-4-4-4 and 4-6-5, and then 4-4-4-4-3 on its own, because a number may follow a card.
    ...[" ", "-"].map((gap) => ({
      hint: CARD_HINT,
      pattern: String.raw`[2-68]\d{3}${gap}(?:\d{4}${gap}\d{4}${gap}\d{4}|\d{6}${gap}\d{4,5})`,
      isSecret: isCard,
      mayOverlap: true,
    })),
    {
      hint: CARD_HINT,
      pattern: String.raw`[2-68]\d{3}(?:[ -]\d{4}){3}[ -]\d{3}`,
      isSecret: isCard,
      mayOverlap: true,
    },
  ],
  email: [
    {
      hint: String.raw`(?:@|%40)[^\s.]+\.`,
      pattern: String.raw`(?:(?:${MAILBOX}\.)?[oOdD]')?${MAILBOX}(?:@|%40)(?:[${LETTERS}\d-]{1,63}\.)+[${LETTERS}]{2,}`,
      isSecret: ({ text }) => !NOT_A_DOMAIN.test(text),
    },
  ],
  "ip-address": [
    { hint: String.raw`\d\.\d+\.\d+\.\d`, pattern: IPV4, isSecret: isIpv4, mayOverlap: true },
    {
      hint: "::|(?::[0-9a-fA-F]+){7}",
      pattern: `(?:${HEXTET}:){7}${HEXTET}|(?:${HEXTETS})?::(?:(?:${HEXTET}:)?${IPV4}|${HEXTETS})?`,
      isSecret: isIpv6,
      mayOverlap: true,
    },
  ],
  "bearer-token": [
    {
      hint: "(?i:bearer)",
      pattern: `(?i:bearer)(?: {1,8}|%20)(?P<secret>${TOKEN_CHARACTER}{6,})`,
      // A word, as in "bearer authentication failed" or `Bearer realm="x"`.
      isSecret: ({ text }) => !/^[A-Za-z][a-z]{1,13}[.:!?=]?$/.test(text),
    },
    {
      hint: "(?i:authorization)",
      pattern: `(?i:authorization${ASSIGNMENT}(?:bearer|basic|token)) {1,8}(?P<secret>${TOKEN_CHARACTER}+)`,
    },
    {
      hint: "(?i:x[_-]api[_-]key)",
      // Node prints a header's name twice.
      pattern: `(?i:x[_-]api[_-]key${ASSIGNMENT}){1,2}(?P<secret>${TOKEN_CHARACTER}{6,})`,
      // A list of header names.
      isSecret: ({ text }) => !/^[A-Za-z][a-z]{0,13}(?:-[A-Za-z][a-z]{1,13})*$/.test(text),
    },
  ],
  // A signed token has three parts, and an encrypted one five. Base64 of `{"` starts with `eyJ`.
  jwt: [{ hint: "eyJ", pattern: String.raw`eyJ[\w-]{6,}=*\.[\w-]*=*\.[\w-]*=*(?:\.[\w-]+\.[\w-]+)?` }],
  "cloud-key": [
    {
      hint: "AKIA|ASIA|ABIA|ACCA",
      pattern: `(?:AKIA|ASIA|ABIA|ACCA)[A-Z0-9]{16}`,
      isSecret: ({ before, after }) =>
        !/[A-Z0-9]$/.test(before.replace(/%..$/, "")) && !/^[A-Z0-9]/.test(after),
    },
    {
      hint: String.raw`AIza|ya29\.|GOCSPX-`,
      pattern: String.raw`AIza[\w-]{35}|(?:ya29\.|GOCSPX-)[\w.-]{20,}`,
    },
    {
      hint: "(?i:(?:access|secret|account)[_.-]?key|(?:session|security)[_.-]?token|-signature|[?&]sig)",
      pattern: `(?i:secret[_.-]?access[_.-]?key|secret[_.-]?key|session[_.-]?token|x-amz-security-token|x-(?:amz|goog)-signature|account_?key|sharedaccesskey|[?&]sig)${ASSIGNMENT}${KEY_VALUE}`,
    },
    // Presigned URLs and forms, the Authorization header of Signature Version 4, and botocore's credentials.
    {
      hint: "ignature[=']|', token='",
      pattern: String.raw`(?:(?:[?&;]|, ?)Signature=|'signature': '|', token=')(?P<secret>[\w+/=%~-]{20,})`,
    },
    // The policy of a presigned form includes the session token, in base64.
    { hint: "eyJleHBp", pattern: `(?i:policy)${ASSIGNMENT}(?P<secret>eyJleHBp[A-Za-z0-9+/=%]{20,})` },
    // GitHub
    {
      hint: "gh[pousr]_|github_pat_",
      pattern: String.raw`(?:gh[pousr]_[A-Za-z0-9]{36}|github_pat_\w{36})\w*`,
    },
    // Slack
    { hint: "xox[a-z]-|xapp-", pattern: String.raw`(?:xoxe\.)?(?:xox[abceoprs]|xapp)-\d[A-Za-z0-9-]{16,}` },
    {
      hint: String.raw`hooks\.slack`,
      pattern: String.raw`hooks\.slack\.com/(?:services|workflows|triggers)/(?P<secret>[\w/]{20,})`,
    },
  ],
  "private-key": [
    // Without an END line, the key extends to the end of the text.
    {
      hint: "PRIVATE KEY",
      pattern: `-----BEGIN [A-Z0-9 ]{0,16}PRIVATE KEY(?: BLOCK)?-----(?:-{0,4}[^-])*(?:-----END [A-Z0-9 ]{1,40}-----)?`,
    },
    // Without `multiline`, each line of a key is a record. PEM wraps at 64 characters, and OpenSSH at 70.
    {
      hint: KEY_LINE_HINT,
      pattern: String.raw`(?:^|\s)(?P<secret>[A-Za-z0-9+/]{64}(?:[A-Za-z0-9+/]{6})?)$`,
      isSecret: ({ text }) => /[a-z]/.test(text) && /[A-Z]/.test(text) && !PATH.test(text),
    },
  ],
  "url-credentials": [
    {
      hint: String.raw`://\S*@`,
      // A password may have an @ or a slash, and so may the path after it.
      pattern: String.raw`://[^\s/:"[]*:(?P<secret>[^\s/"]+|[^\s@":/][^\s@":]*)@`,
      // A port, and a path or query with an @ in it.
      isSecret: ({ text }) => !/^\d{2,5}[/?#;]/.test(text),
    },
    {
      hint: String.raw`://\S*@`,
      pattern: String.raw`${DATABASE_SCHEME}://[^\s/:"[]*:(?P<secret>\d{1,5}[/?#;][^\s@":]*)@`,
      // A port, and a parameter such as `user=ann@example.com`.
      isSecret: ({ text }) => !/^\d{4,5}(?:\/[\w.-]*)?[?;][\w.-]+=/.test(text),
    },
    // The `auth` option of a request in Node, and Go's config for MySQL.
    { hint: "auth: '", pattern: String.raw`auth: '[^\s:']*:(?P<secret>[^\s']+)` },
    { hint: " Passwd:", pattern: String.raw` Passwd:(?P<secret>\S+)` },
    // Go's driver for MySQL
    { hint: String.raw`@(?:tcp|unix)\(`, pattern: String.raw`\w:(?P<secret>[^\s:"]+)@(?:tcp|unix)\(` },
    { hint: String.raw`://\S*@`, pattern: String.raw`https?://(?P<secret>[\w-]{20,})@` },
    {
      hint: PARAMETER_HINT,
      // ODBC and JDBC put a value with a semicolon in braces, and write a closing brace twice. ADO.NET uses quotes.
      pattern: String.raw`[?&;]${SECRET_PARAMETER}=(?P<secret>\{(?:[^}\n]|\}\})*[^\s&;"]*|'[^'\n]*[^\s&;"]*|[^\s&;"]+)`,
    },
    // libpq separates its parameters with spaces.
    {
      hint: PARAMETER_HINT,
      pattern: String.raw`(?:host|port|user|dbname)=[^\s=]+ password=(?P<secret>'[^'\n]*'?|[^\s"]+)`,
    },
    { hint: "jdbc:oracle:", pattern: String.raw`jdbc:oracle:\w{3,4}:\w{1,30}/(?P<secret>[^\s@]+)@` },
    // The first parameter of a form.
    { hint: PARAMETER_HINT, pattern: String.raw`(?:^|["'])${SECRET_PARAMETER}=(?P<secret>[^\s&"']+)&` },
    // An ODBC string in a URL of SQLAlchemy.
    { hint: "(?i:%3Bp)", pattern: String.raw`(?i:%3B(?:pwd|password)%3D)(?P<secret>[^\s&"']+)` },
  ],
};

function isCard({ before, text, after }: Candidate): boolean {
  const digits = text.replace(/\D/g, "");
  // A part of a longer identifier, the digits after a decimal point, or a negative number. `%B` starts a magnetic track.
  const isEmbedded =
    /(?:[A-Za-z\d]|\d\.|[\s_=:]-)$/.test(before.replace(/%(?:[\dA-Fa-f]{2}|B)$/, " ")) ||
    /^[A-Za-z\d]/.test(after);
  return !isEmbedded && CARD.test(digits) && passesLuhn(digits);
}

function passesLuhn(digits: string): boolean {
  let sum = 0;
  for (let i = 0; i < digits.length; i++) {
    const value = Number(digits[digits.length - 1 - i]) * (1 + (i % 2));
    sum += value > 9 ? value - 9 : value;
  }
  return sum % 10 === 0;
}

/** One more number may follow, because tcpdump and netstat write the port so. */
function isIpv4({ before, text, after }: Candidate): boolean {
  const isInLongerNumber =
    /\d\.?$/.test(before.replace(/%[\dA-Fa-f]{2}$/, " ")) || /^(?:\d|\.\d+\.\d)/.test(after);
  // v1.2.3.4, Chrome/120.0.0.0
  const isVersion = /\bv$/.test(before) || (/[A-Za-z]\/$/.test(before) && text.endsWith(".0.0"));
  return !isInLongerNumber && !isVersion && text.split(".").every((octet) => Number(octet) <= 255);
}

function isIpv6({ before, text, after }: Candidate): boolean {
  // std::vector, or a fingerprint such as 0a:1b:2c:3d:4e:5f:60:71.
  const isOther = /\w$/.test(before) || /^\w/.test(after) || /^(?:\w\w:){7}\w\w$/.test(text);
  return !isOther && /\d/.test(text);
}
