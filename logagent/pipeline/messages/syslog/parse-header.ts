import type { Attributes } from "../../rules/schemas/attributes.ts";
import { fromEpoch, toRfc3339 } from "../../rules/time/instant.ts";
import { isZoneName } from "../../rules/time/zones.ts";
import { readStructuredData } from "./structured-data.ts";

/** Everything before the text of a message (RFC 5424 §6, RFC 3164 §4.1). */
export interface Header {
  readonly attributes: Attributes;
  /** The time as the sender wrote it, possibly without year and zone. */
  readonly time: string | undefined;
  /** The index at which the text starts. Anything unrecognized is part of the text. */
  readonly end: number;
}

const PRI = /^\uFEFF?<(\d{1,3})>/;
const PRI_MAX = 191;
/** Only this prefix of a message is matched, except for structured data. */
const HEADER_CHARACTERS_MAX = 1_024;

const ISO_TIME = String.raw`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d(?::?\d\d)?)?`;
const MONTH = "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)";
const YEAR = String.raw`(?:19|20)\d\d`;
const HOST = String.raw`[\w.:-]{0,254}\w`;
/** Cisco's FACILITY-SEVERITY-MNEMONIC. AireOS also writes it after `#`, and `*` marks a clock that is not synchronized. */
const MNEMONIC = String.raw`\*?[%#]([\w-]+-\d-\w+) ?:`;

const RFC_5424 = new RegExp(String.raw`^1 (-|${ISO_TIME}) (\S+) (\S+) (\S+) (\S+)(?: |$)`);
/** Meraki sends the RFC 5424 VERSION (§6.2.2), then Unix time and the host. */
const MERAKI = new RegExp(String.raw`^1 (\d{10}\.\d+) (${HOST}) `);
/** TIMESTAMP (RFC 3164 §4.1.2) and its variants. Sophos UTM writes `2026:03:09-09:08:07`, and H3C `09:08:07:250`. */
const TIME = new RegExp(
  String.raw`(?<![\w-])[*.]?(?:(?<iso>${ISO_TIME}|\d{4}[-:]\d\d?[-:]\d\d?[- ]\d\d:\d\d:\d\d)|(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) )?(?:(?<year1>${YEAR}) )?(?<day>${MONTH} {1,2}\d\d?) (?:(?<year2>${YEAR}) )?(?<clock>\d\d:\d\d:\d\d(?:\.\d+|:\d{3}\b)?(?: [AP]M(?=:? |:?$))?))`,
);
/** A word after the clock that may be a year or a zone. An offset may follow without a space. */
const TIME_SUFFIX = /^(?: ?([+-]\d\d:?\d\d)| ([\w/+-]+(?::\d\d)?))(?=:? |:?$)/;
const TIME_END = /^(?: ?(:))?(?: +|$)/;
const IS_YEAR = new RegExp(`^${YEAR}$`);
const IS_HOST = new RegExp(`^${HOST}$`);
/** IOS XR names the card that logs, after the host if it has one. */
const XR_NODE = new RegExp(String.raw`^(?:(${HOST}) +)?(?:[A-Z]+/)?\d+/\w+/CPU\d$`);
const AIREOS_TASK = /^\*(\w[\w .-]*)$/;
/** Dell Unity appends `@` and its serial number. BSD syslogd reports repeats without a host. */
const BSD_HOST = new RegExp(`^(?!last message repeated )(${HOST}(?:@[A-Z0-9]+)?) +(?:: )?`);
/** A log level, alone or after a syslog facility. */
const LEVEL =
  /^(?:(?:auth(?:priv)?|cron|daemon|kern|local\d|mail|syslog|user)\.)?(?:trace|debug|info|notice|warn(?:ing)?|err(?:or)?|severe|crit(?:ical)?|fatal|alert|emerg(?:ency)?)(?: +|$)/i;
const TAG = /^([^\s:[\]%=<{"][^\s:[\]="]{0,127})(?:\[([^\s\]]{1,128})\](?::(?: |$)| )|:(?: |$))/;
const CISCO_COUNTER = /^(\d+): /;
const CISCO_MNEMONIC = new RegExp(`^${MNEMONIC}`);
const COLON_AND_MNEMONIC = new RegExp(`^ ?: ${MNEMONIC}`);
/** Without a time, Cisco may have the host, a second counter and the uptime (`00:20:10` or `1w2d`) before the mnemonic. */
const UPTIME = String.raw`(?:[\d:]+|(?:\d+[ywdh])+): `;
const CISCO_UNTIMED = new RegExp(`^(?:(?!${UPTIME})(${HOST}): )?(?:${UPTIME}){0,2}(?=${MNEMONIC})`);
/** FortiGate begins with the date. FortiAnalyzer puts other fields before it. */
const FORTINET = /^(?:(?:logver|timestamp|devname)=.*? )?date=(\d{4}-\d\d-\d\d) time=(\d\d:\d\d:\d\d) /;
/** The date, the clock, `GMT` and the host. The text begins with the packet engine. */
const NETSCALER = new RegExp(
  String.raw`^ ?(\d\d/\d\d/\d{4}|\d{4}/\d\d/\d\d):(\d\d:\d\d:\d\d)( GMT)? +(?:(${HOST}) +)?(?=\d+-PPE-\d+ )`,
);
/** UniFi's tag is its MAC address and model, so the word before it is the host even without a time. */
const UNIFI_HOST = new RegExp(String.raw`^(${HOST}) (?=[\da-f]{12},\S+: )`);

/** Parses RFC 5424, RFC 3164 and vendor variants. Never fails: at worst, the whole message is text. */
export function parseHeader(message: string, arrivalMs: number): Header {
  const [written = "", digits] = PRI.exec(message) ?? [];
  const pri = Number(digits);
  if (pri > PRI_MAX) return { attributes: {}, time: undefined, end: 0 };
  const from = written.length;
  const head = message.slice(from, from + HEADER_CHARACTERS_MAX);
  if (from === 0) return withTime(head, from) ?? { attributes: {}, time: undefined, end: 0 };
  const { attributes, time, end } =
    rfc5424(message, { head, from }) ??
    meraki(head, from) ??
    withTime(head, from) ??
    netScaler(head, { from, arrivalMs }) ??
    fortinet(head, from) ??
    withoutTime(head, from);
  return { attributes: { priority: pri % 8, facility: pri >> 3, ...attributes }, time, end };
}

function rfc5424(
  message: string,
  { head, from }: { readonly head: string; readonly from: number },
): Header | undefined {
  const match = RFC_5424.exec(head);
  if (match === null) return undefined;
  const [, time, host, app, pid, messageId] = match.map((field) => (field === "-" ? undefined : field));
  let end = from + match[0].length;
  const structured = readStructuredData(message, end);
  if (structured !== undefined) end = Math.min(structured.end + 1, message.length);
  else if (message[end] === "-" && (message[end + 1] ?? " ") === " ") end = Math.min(end + 2, message.length);
  if (message[end] === "\uFEFF") end += 1;
  return { attributes: { host, app, pid, messageId, structuredData: structured?.data }, time, end };
}

function meraki(head: string, from: number): Header | undefined {
  const [written, seconds, host] = MERAKI.exec(head) ?? [];
  const instant = fromEpoch(seconds ?? "");
  if (written === undefined || instant === undefined) return undefined;
  return { attributes: { host }, time: toRfc3339(instant), end: from + written.length };
}

function netScaler(
  head: string,
  { from, arrivalMs }: { readonly from: number; readonly arrivalMs: number },
): Header | undefined {
  const [written, date = "", clock, zone = "", host] = NETSCALER.exec(head) ?? [];
  if (written === undefined) return undefined;
  const time = `${nearestDate(date, arrivalMs)} ${clock}${zone}`;
  return { attributes: { host }, time, end: from + written.length };
}

/** Converts to YYYY-MM-DD. The day/month order is a device setting, so pick the date closer to `nearMs`. */
function nearestDate(date: string, nearMs: number): string {
  const [first = "", second, third] = date.split("/");
  if (first.length === 4) return `${first}-${second}-${third}`;
  const monthFirst = `${third}-${first}-${second}`;
  const dayFirst = `${third}-${second}-${first}`;
  const distanceMs = (day: string) => Math.abs(Date.parse(day) - nearMs);
  return Number(first) > 12 || distanceMs(dayFirst) < distanceMs(monthFirst) ? dayFirst : monthFirst;
}

/** The fields stay in the text. */
function fortinet(head: string, from: number): Header | undefined {
  const [, date, clock] = FORTINET.exec(head) ?? [];
  if (date === undefined) return undefined;
  const host = /(?:^| )devname="?([^\s"]+)/.exec(head)?.[1];
  const zone = / tz="((?:UTC)?[+-]\d\d?:?\d\d)"/.exec(head)?.[1];
  return { attributes: { host }, time: [date, clock, zone].filter(Boolean).join(" "), end: from };
}

/** `[device prefix] time [year] [zone] [host] [level] [tag]` */
function withTime(head: string, from: number): Header | undefined {
  const match = TIME.exec(head);
  if (match === null) return undefined;
  const prefix = devicePrefix(head.slice(0, match.index).trimStart());
  if (prefix === undefined) return undefined;
  const { iso, day, clock, year1, year2 } = match.groups ?? {};
  const { year, zone, rest } = timeSuffixes(head.slice(match.index + match[0].length), {
    hasYear: (iso ?? year1 ?? year2) !== undefined,
    hasZone: /(?:Z|[+-]\d\d(?::?\d\d)?)$/.test(iso ?? ""),
    isCisco: prefix.isCisco,
  });
  const [separator, colon] = TIME_END.exec(rest) ?? [];
  // `name: time` could also be a tag followed by text that starts with a time.
  const isText =
    !prefix.isCertain && !(prefix.isCisco && colon !== undefined) && !COLON_AND_MNEMONIC.test(rest);
  if (separator === undefined || isText) return undefined;
  const body = rest.slice(separator.length);
  const [hostText = "", host = prefix.host] =
    (colon === undefined && !LEVEL.test(body) && BSD_HOST.exec(body)) || [];
  const at = head.length - body.length + hostText.length;
  const { attributes, end } =
    parseLevel(head, { at, from, hasHost: host !== undefined }) ?? parseTag(head, { at, from });
  const { sequenceId, task } = prefix;
  return {
    attributes: {
      host,
      ...attributes,
      app: attributes.app ?? task,
      structuredData: sequenceId === undefined ? undefined : { meta: { sequenceId } },
    },
    time: [iso ?? day, year1 ?? year2 ?? year, clock, zone].filter(Boolean).join(" "),
    end,
  };
}

interface DevicePrefix {
  /** The prefix has a field that only Cisco devices write. */
  isCisco: boolean;
  /** The prefix is empty or begins with Cisco's counter, so it cannot be a tag. */
  readonly isCertain: boolean;
  host?: string | undefined;
  sequenceId?: string;
  /** The task of an AireOS controller. */
  task?: string;
}

/** Parses the colon-terminated fields that devices put before the time. Returns undefined for any other text. */
function devicePrefix(text: string): DevicePrefix | undefined {
  const hasCounter = /^\d*:(?![\da-f]*:[\da-f:])/.test(text);
  const prefix: DevicePrefix = { isCisco: hasCounter, isCertain: hasCounter || text === "" };
  if (text === "") return prefix;
  const fields = text.split(/: +|:$|(?<=^\d*):(?![\da-f]*:[\da-f:])/);
  if (fields.pop() !== "") return undefined;
  for (const field of fields) {
    const node = XR_NODE.exec(field);
    const task = AIREOS_TASK.exec(field)?.[1];
    if (/^\d+$/.test(field)) prefix.sequenceId = field;
    else if (task !== undefined) prefix.task = task;
    else if (node !== null) prefix.host ??= node[1];
    else if (IS_HOST.test(field) && prefix.host === undefined) prefix.host = field;
    else if (field !== "") return undefined;
    prefix.isCisco ||= task !== undefined || node !== null;
  }
  return prefix;
}

/** Strips a year and a zone, in either order, from the text after the clock. */
function timeSuffixes(
  text: string,
  {
    hasYear,
    hasZone,
    isCisco,
  }: { readonly hasYear: boolean; readonly hasZone: boolean; readonly isCisco: boolean },
): { readonly year: string | undefined; readonly zone: string | undefined; readonly rest: string } {
  let year: string | undefined;
  let zone: string | undefined;
  for (let rest = text; ;) {
    const [written = "", offset, word = offset ?? ""] = TIME_SUFFIX.exec(rest) ?? [];
    const after = rest.slice(written.length);
    // Cisco devices allow arbitrary zone names.
    const isOwnName = isCisco
      ? /^[a-z]/i.test(word) && after.startsWith(":")
      : /^[A-Z]{2,5}$/.test(word) && after.startsWith(":") && COLON_AND_MNEMONIC.test(after);
    if (!hasYear && year === undefined && IS_YEAR.test(word)) year = word;
    else if (!hasZone && zone === undefined && (isOwnName || isZoneName(word))) zone = word;
    else return { year, zone, rest };
    rest = after;
  }
}

/** Without a time, a host is recognized only between Cisco's counter and mnemonic, or before UniFi's tag. */
function withoutTime(head: string, from: number): Header {
  const [counter = "", sequenceId] = CISCO_COUNTER.exec(head) ?? [];
  if (sequenceId !== undefined) {
    const [fields = "", host] = CISCO_UNTIMED.exec(head.slice(counter.length)) ?? [];
    const { attributes, end } = parseTag(head, { at: counter.length + fields.length, from });
    const structuredData = { meta: { sequenceId } };
    // The uptime has no attribute, so it stays in the text.
    return {
      attributes: { host, ...attributes, structuredData },
      time: undefined,
      end: fields === "" ? end : from + counter.length,
    };
  }
  const [hostText = "", host] = UNIFI_HOST.exec(head) ?? [];
  const { attributes, end } = parseTag(head, { at: hostText.length, from });
  return { attributes: { host, ...attributes }, time: undefined, end };
}

/** `at` is an index in `head`, and `from` is the index of `head` in the message. */
interface Offsets {
  readonly at: number;
  readonly from: number;
}

/** A level before the tag stays in the text. After a host, only a PID tells `warning tmm[7]:` from `Error reading:`. */
function parseLevel(
  head: string,
  { at, from, hasHost }: Offsets & { readonly hasHost: boolean },
): Omit<Header, "time"> | undefined {
  const [level] = LEVEL.exec(head.slice(at)) ?? [];
  if (level === undefined) return undefined;
  const { attributes } = parseTag(head, { at: at + level.length, from });
  return { attributes: hasHost && attributes.pid === undefined ? {} : attributes, end: from + at };
}

/** Parses the TAG (RFC 3164 §4.1.3). A Cisco mnemonic also stays in the text, where people search for it. */
function parseTag(head: string, { at, from }: Offsets): Omit<Header, "time"> {
  const text = head.slice(at);
  const [tag = "", app, pid] = CISCO_MNEMONIC.test(text) ? [] : (TAG.exec(text) ?? []);
  const messageId = CISCO_MNEMONIC.exec(text.slice(tag.length))?.[1];
  return { attributes: { app, pid, messageId }, end: from + at + tag.length };
}
