import type { JsonLine } from "../json-line.ts";
import { fromRfc3339, type Instant } from "../time/instant.ts";
import type { Attributes } from "./attributes.ts";

/** A longer line is not included as both text and object, because the record could exceed the topic's size limit. */
const DUPLICATE_CHARACTERS_MAX = 64 * 1024;

/** Metadata shared by the records of one read. */
export interface RecordOrigin {
  readonly ip: string;
  /** The host name. */
  readonly host: string;
  readonly path: string;
  /** The part of `pos` before the colon. */
  readonly fileId: string;
  /** ISO 8601 in UTC. */
  readonly readAt: string;
  /** The file's mtime, in milliseconds since the Unix epoch. Absent if the records don't come from a file. */
  readonly modifiedAtMs?: number;
  /** Static fields of a JSON record. */
  readonly fields: Readonly<Record<string, string>>;
}

/** The timestamp and stream that a container runtime wrote for a record. */
export interface RecordStamp {
  /** RFC 3339. */
  readonly time: string;
  readonly stream: string;
}

/** Metadata of a syslog or journal message. */
export interface MessageMetadata {
  /** Undefined if the message has no timestamp. */
  readonly time: Instant | undefined;
  readonly attributes: Attributes;
}

export interface RecordData {
  readonly text: string;
  /** The parsed line, and the entry's `jsonField` under which it is written. */
  readonly object: { readonly name: string; readonly line: JsonLine } | undefined;
  /** In decimal digits. */
  readonly offset: string;
  /** The values of the `pos` and `part` headers. They need no JSON escaping. */
  readonly pos: string;
  readonly part: string | undefined;
  readonly lineTime: Instant | undefined;
  readonly stamp: RecordStamp | undefined;
  readonly message: MessageMetadata | undefined;
}

/** Serializes records as single-line JSON. Fields shared by all records of an origin are encoded once. */
export type Schema = (origin: RecordOrigin, jsonField?: string) => (record: RecordData) => string;

/** Serializes the fields as `,"name":value` pairs, for appending to an object. */
export function members(fields: object): string {
  const text = JSON.stringify(fields).slice(1, -1);
  return text && `,${text}`;
}

/** Embeds the line verbatim, so numbers keep their digits. In valid JSON a line break can only be whitespace. */
export function objectMember({ name, line }: NonNullable<RecordData["object"]>): string {
  return `,"${name}":${line.text.replaceAll(/[\r\n]/g, " ")}`;
}

/** The timestamp in the line, or else the one from its message or container runtime. */
export function eventTime({ lineTime, message, stamp }: RecordData): Instant | undefined {
  return lineTime ?? message?.time ?? (stamp && fromRfc3339(stamp.time));
}

/** The parsed line, for a schema that also writes the text. Undefined if the line is too long for both. */
export function objectBesideText({ text, object }: RecordData): RecordData["object"] {
  return text.length <= DUPLICATE_CHARACTERS_MAX ? object : undefined;
}
