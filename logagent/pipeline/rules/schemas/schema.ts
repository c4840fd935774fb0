import type { JsonLine } from "../json-line.ts";
import type { Instant } from "../time/instant.ts";
import { fromRfc3339 } from "../time/instant.ts";
import type { Attributes } from "./attributes.ts";

/** A longer line stands in its record only once. As text and as object it could outgrow the topic's limit. */
const TWICE_CHARACTERS_MAX = 64 * 1024;

/** Where records come from. */
export interface RecordOrigin {
  readonly ip: string;
  /** The name of the server. */
  readonly host: string;
  readonly path: string;
  /** The part of `pos` before the colon. */
  readonly fileId: string;
  /** When they were read, ISO 8601 in UTC. */
  readonly readAt: string;
  /** The last write to their file, in milliseconds since the Unix epoch. Absent: they come from no file. */
  readonly modifiedAtMs?: number;
  /** Static fields of a JSON record. */
  readonly fields: Readonly<Record<string, string>>;
}

/** What the runtime of a container says of a record. */
export interface RecordStamp {
  /** RFC 3339. */
  readonly time: string;
  readonly stream: string;
}

/** What is known of a record that comes from no file. */
export interface MessageFacts {
  /** Undefined: the message does not say when it was written. */
  readonly time: Instant | undefined;
  readonly attributes: Attributes;
}

/** All that is known of one record. */
export interface RecordFacts {
  readonly text: string;
  /** The line as an object, and the entry's name for it. */
  readonly object: { readonly name: string; readonly line: JsonLine } | undefined;
  /** In decimal digits. */
  readonly offset: string;
  /** As the headers of these names have them. They need no escapes. */
  readonly pos: string;
  readonly part: string | undefined;
  readonly lineTime: Instant | undefined;
  readonly stamp: RecordStamp | undefined;
  readonly message: MessageFacts | undefined;
}

/** Writes records as JSON on one line. What all records of an origin share is encoded once. */
export type Schema = (origin: RecordOrigin, jsonField?: string) => (record: RecordFacts) => string;

/** `,"name":value` for each field, to stand behind other fields. */
export function members(fields: object): string {
  const text = JSON.stringify(fields).slice(1, -1);
  return text && `,${text}`;
}

/** The line is copied, so all its digits stay. In valid JSON a line break is only a blank. */
export function objectMember({ name, line }: NonNullable<RecordFacts["object"]>): string {
  return `,"${name}":${line.text.replaceAll(/[\r\n]/g, " ")}`;
}

/** The line's own time, or else that of its message or of its container's runtime. */
export function eventTime({ lineTime, message, stamp }: RecordFacts): Instant | undefined {
  return lineTime ?? message?.time ?? (stamp && fromRfc3339(stamp.time));
}

/** For a schema that keeps the text too. */
export function objectBesideText({ text, object }: RecordFacts): RecordFacts["object"] {
  return text.length <= TWICE_CHARACTERS_MAX ? object : undefined;
}
