import type { Attributes } from "../../messages/types.ts";
import { readStructuredData } from "./structured-data.ts";

/** What stands before the text of a message. */
export interface Header {
  readonly attributes: Attributes;
  /** As the sender has spelled it. It may lack a year and a zone. */
  readonly time: string | undefined;
  /** The index at which the text begins. What is not understood belongs to the text. */
  readonly end: number;
}

const PRI = /^\uFEFF?<(\d{1,3})>/;
const PRI_MAX = 191;
/** Patterns look at no more of a message, except for its structured data. */
const HEADER_CHARACTERS_MAX = 1_024;

const ISO_TIME = String.raw`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?`;
const MONTH = "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)";
const YEAR = String.raw`(?:19|20)\d\d`;
/** Devices put a year at any of three places. A word is a zone only before Cisco's `: %`, or it could be a host or a tag. */
const BSD_TIME = String.raw`(?:(?<year1>${YEAR}) )?(?<day>${MONTH} {1,2}\d\d?) (?:(?<year2>${YEAR}) )?(?<clock>\d\d:\d\d:\d\d(?:\.\d+)?)(?: (?<year3>${YEAR})(?=[ :]))?(?: (?<zone>[A-Z]{3,5})(?=: %))?`;
const HOST = String.raw`[\w.:-]{0,254}\w`;

const RFC_5424 = new RegExp(String.raw`^1 (-|${ISO_TIME}) (\S+) (\S+) (\S+) (\S+)(?: |$)`);
/** Before the time, Cisco has up to two counters, perhaps the host, and a mark if the clock is not set. */
const BSD_START = new RegExp(
  String.raw`^ ?(?:(?<counter>\d*): ?(?:(?<origin>[A-Za-z][\w.-]*): )?(?:(?<sequence>\d+): )?)?[*.]?(?:(?<iso>${ISO_TIME})|${BSD_TIME})(?<colon>:)?(?: +|$)`,
);
const BSD_HOST = new RegExp(`^(${HOST}) +(?:: )?`);
const TAG = /^([^\s:[\]%=<{"][^\s:[\]="]{0,127})(?:\[([^\s\]]{1,128})\](?::(?: |$)| )|:(?: |$))/;
const CISCO_COUNTER = /^(\d+): /;
const CISCO_MNEMONIC = /^%([\w-]+-\d-\w+) ?:/;
const FORTIGATE = /^(?:logver=\d+ )?(?:timestamp=\d+ )?date=(\d{4}-\d\d-\d\d) time=(\d\d:\d\d:\d\d) /;

/** Reads RFC 5424, RFC 3164, and what devices make of them. It never fails: at worst all of the message is text. */
export function parseHeader(message: string): Header {
  const [written = "", digits] = PRI.exec(message) ?? [];
  const pri = Number(digits);
  if (pri > PRI_MAX) return { attributes: {}, time: undefined, end: 0 };
  const from = written.length;
  const head = message.slice(from, from + HEADER_CHARACTERS_MAX);
  if (from === 0) return withTime(head, from) ?? { attributes: {}, time: undefined, end: 0 };
  const { attributes, time, end } =
    rfc5424(message, { head, from }) ?? withTime(head, from) ?? withoutTime(head, from);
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

function withTime(head: string, from: number): Header | undefined {
  const match = BSD_START.exec(head);
  if (match === null) return undefined;
  const { counter, origin, sequence, iso, day, clock, zone, colon, year1, year2, year3 } = match.groups ?? {};
  const time = iso ?? [day, year1 ?? year2 ?? year3, clock, zone].filter(Boolean).join(" ");
  // After a time with a colon comes no host.
  const [hostText = "", host = origin] =
    (colon === undefined && BSD_HOST.exec(head.slice(match[0].length))) || [];
  const tagAt = match[0].length + hostText.length;
  const { attributes, end } = tagged(head.slice(tagAt), from + tagAt);
  const sequenceId = sequence ?? counter;
  const structuredData = sequenceId ? { meta: { sequenceId } } : undefined;
  return { attributes: { host, ...attributes, structuredData }, time, end };
}

/** Nothing tells a host from the first word of a text here, so none is looked for. */
function withoutTime(head: string, from: number): Header {
  const [counted = "", sequenceId] = CISCO_COUNTER.exec(head) ?? [];
  if (sequenceId !== undefined) {
    const { attributes, end } = tagged(head.slice(counted.length), from + counted.length);
    return { attributes: { ...attributes, structuredData: { meta: { sequenceId } } }, time: undefined, end };
  }
  const [, date, clock] = FORTIGATE.exec(head) ?? [];
  if (date === undefined) return { ...tagged(head, from), time: undefined };
  const host = / devname="?([^\s"]+)/.exec(head)?.[1];
  const zone = / tz="([+-]\d{4})"/.exec(head)?.[1] ?? "";
  return { attributes: { host }, time: `${date}T${clock}${zone}`, end: from };
}

function tagged(head: string, from: number): Omit<Header, "time"> {
  const [tag = "", app, pid] = TAG.exec(head) ?? [];
  // It stays in the text too: people search for it there.
  const messageId = CISCO_MNEMONIC.exec(head.slice(tag.length))?.[1];
  return { attributes: { app, pid, messageId }, end: from + tag.length };
}
