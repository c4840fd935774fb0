import type { StaticFields } from "../../../conf/collect/static-fields.ts";
import { Text } from "../encode/byte-writer.ts";
import { type PartMark, PLAIN } from "../framing/types.ts";
import type { Fields } from "../parse/fields.ts";
import type { ContainerMetadata } from "./container-metadata.ts";
import type { Attributes } from "./schemas/attributes.ts";
import { type Instant, Timestamp } from "./time/instant.ts";

/** Appended to a truncated line. */
export const TRUNCATION_MARK = Buffer.from("[truncated]");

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
  /** The entry's static fields, with the variables of the file's path expanded. */
  readonly fields: StaticFields;
  readonly metadata?: ContainerMetadata | undefined;
}

/** Metadata of a syslog or journal message. */
export interface MessageMetadata {
  /** Undefined if the message has no timestamp. */
  readonly time: Instant | undefined;
  readonly attributes: Attributes;
}

/** A record on its way through the pipeline. One object is reused for all lines of a read. */
export class LogRecord extends Text {
  // Set by the input.
  origin: RecordOrigin;
  offset = 0;
  part: Omit<PartMark, "record"> | undefined = undefined;
  isTruncated = false;
  /** The container runtime's timestamp, in RFC 3339. Empty for other records. */
  readonly stamp = new Text();
  stream = PLAIN;
  message: MessageMetadata | undefined = undefined;

  // Set by the pipeline.
  /** Undefined unless the line was parsed. */
  fields: Fields | undefined = undefined;
  parseError: string | undefined = undefined;
  /** The record stands for this many. */
  sampleRate = 1;
  /** An index into the entry's topics. */
  route = 0;
  key: Buffer | undefined = undefined;
  readonly time = new Timestamp();

  constructor(origin: RecordOrigin) {
    super();
    this.origin = origin;
  }
}
