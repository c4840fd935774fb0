import { type AttributeValue, integerOf } from "../../pipeline/rules/schemas/attributes.ts";
import { type Instant, instantOf } from "../../pipeline/rules/time/instant.ts";
import type { Attributes } from "../shared/types.ts";
import type { Cursor } from "./cursor.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";

const PRIORITY_MAX = 7;
const FACILITY_MAX = 23;

/** The source timestamp if there is one, otherwise the time at which journald received the entry. */
export function timeOf(record: JournalRecord, cursor: Cursor): Instant | undefined {
  const written = Number(fieldOf(record, "_SOURCE_REALTIME_TIMESTAMP"));
  const us = Number.isSafeInteger(written) && written > 0 ? written : cursor.timeUs;
  return instantOf(Math.floor(us / 1e6), `${us % 1e6}`.padStart(6, "0"));
}

/** Maps each field to a well-known attribute, or else puts it under `journal`. Address fields (`__*`) are dropped. */
export function attributesOf(
  record: JournalRecord,
  { isRedacted }: { readonly isRedacted: boolean },
): Attributes {
  const taken = new Set(["_SOURCE_REALTIME_TIMESTAMP"]);
  // SYSLOG_RAW repeats the message between a header and a newline, where anchored patterns would miss a secret.
  if (isRedacted) taken.add("SYSLOG_RAW");
  const text = (name: string): string | undefined => {
    const values = record.fields.get(name);
    if (values?.length === 1) taken.add(name);
    return values?.[0];
  };
  const number = (name: string, max: number): number | undefined =>
    (integerOf(fieldOf(record, name)) ?? max + 1) <= max ? Number(text(name)) : undefined;
  const known = {
    host: text("_HOSTNAME"),
    app: text("SYSLOG_IDENTIFIER") ?? fieldOf(record, "_COMM"),
    pid: text("_PID") ?? text("SYSLOG_PID"),
    priority: number("PRIORITY", PRIORITY_MAX),
    facility: number("SYSLOG_FACILITY", FACILITY_MAX),
    messageId: text("MESSAGE_ID"),
    unit: text("_SYSTEMD_UNIT"),
    uid: text("_UID"),
    executable: text("_EXE"),
    bootId: text("_BOOT_ID"),
  };
  let journal: Record<string, AttributeValue> | undefined;
  for (const [name, values] of record.fields) {
    if (taken.has(name) || name.startsWith("__")) continue;
    journal ??= {};
    journal[name] = values.length === 1 ? (values[0] ?? "") : values;
  }
  return { ...known, journal };
}
