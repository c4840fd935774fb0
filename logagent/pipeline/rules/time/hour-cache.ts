import type { ByteSource } from "../../encode/byte-writer.ts";
import {
  CLOCK_CHARACTERS_MAX,
  DATE_CHARACTERS_MAX,
  SEARCHED_CHARACTERS,
  type TimeParts,
  timeAtFirstClock,
} from "./formats.ts";
import type { Instant } from "./instant.ts";
import { isDigit, type Timestamp } from "./timestamp.ts";

/** A power of two. */
const SLOTS = 64;
const DIGIT_0 = 0x30;
const SPACE = 0x20;
const COLON = 0x3a;
/** The length of `:04:05`. */
const MINUTE_AND_SECOND_BYTES = 6;
const COLONS = 0x3a3a_3a3a;
const HIGH_BITS = 0x8080_8080 | 0;
const NO_CLOCK = -1;
const NOT_ASCII = -2;
const NO_DATE = -1;
/** The key alone does not determine the hour. */
const UNDETERMINED = -2;
const IN_DATE = byteSet(/[\w\s/.:,-]/);
const IN_ZONE = byteSet(/[\w+/.:()[\]-]/);

interface Slot {
  readonly hash: number;
  /** The date and hour, followed by the word after the time. Undefined until the hash is seen a second time. */
  key: Buffer | undefined;
  dateBytes: number;
  /** The start of the hour, in seconds since the Unix epoch, or else NO_DATE or UNDETERMINED. */
  seconds: number;
}

/** `unknown`: only the full search can tell. */
export type Lookup = "found" | "none" | "unknown";

/**
 * A fast path for finding a line's timestamp, with the same results as `findTime`. It finds the first time of day, and
 * remembers which hour the text around its minutes and seconds stands for.
 */
export class HourCache {
  readonly #resolve: (parts: TimeParts) => Instant | undefined;
  readonly #slots: (Slot | undefined)[] = new Array(SLOTS).fill(undefined);

  /** `resolve` must give the same result for the same parts until {@link clear} is called. */
  constructor(resolve: (parts: TimeParts) => Instant | undefined) {
    this.#resolve = resolve;
  }

  clear(): void {
    this.#slots.fill(undefined);
  }

  /** Searches the bytes [start, end), and writes the result to `time`. */
  find(source: ByteSource, start: number, end: number, time: Timestamp): Lookup {
    const { bytes } = source;
    const colon = nextClock(source, start, start, end);
    if (colon < 0) return colon === NO_CLOCK ? "none" : "unknown";
    const date = dateStart(bytes, start, colon);
    const zone = time.readFraction(bytes, colon + MINUTE_AND_SECOND_BYTES, end);
    const zoneEnd = wordEnd(bytes, zone, end);
    if (bytes[zoneEnd - 1]! >= 0x80 || zoneEnd - start > SEARCHED_CHARACTERS + CLOCK_CHARACTERS_MAX)
      return "unknown";

    const hash = hashOf(bytes, zone, zoneEnd, hashOf(bytes, date, colon, 0));
    const slot = this.#slots[hash & (SLOTS - 1)];
    if (slot?.hash !== hash) {
      // Filling a slot costs more than one search, so it waits for a repeat.
      this.#slots[hash & (SLOTS - 1)] = { hash, key: undefined, dateBytes: 0, seconds: UNDETERMINED };
      return "unknown";
    }
    if (slot.key === undefined) {
      slot.key = Buffer.concat([bytes.subarray(date, colon), bytes.subarray(zone, zoneEnd)]);
      slot.dateBytes = colon - date;
      slot.seconds = this.#hourOf(bytes.toString("latin1", start, zoneEnd), zone - start);
    }
    const { key, dateBytes, seconds } = slot;
    const minute = twoDigits(bytes, colon + 1);
    const second = twoDigits(bytes, colon + 4);
    if (seconds === UNDETERMINED || minute > 59 || second > 59) return "unknown";
    if (dateBytes !== colon - date || key.length !== dateBytes + zoneEnd - zone) return "unknown";
    for (let i = 0; i < dateBytes; i++) if (key[i] !== bytes[date + i]) return "unknown";
    for (let i = zone; i < zoneEnd; i++) if (key[dateBytes + i - zone] !== bytes[i]) return "unknown";
    if (seconds === NO_DATE)
      return nextClock(source, start, colon + 1, end) === NO_CLOCK ? "none" : "unknown";
    time.seconds = seconds + minute * 60 + second;
    return "found";
  }

  /** An hour is also undetermined if it has a discontinuity, such as a change of DST or of the inferred year. */
  #hourOf(text: string, zone: number): number {
    const parts = timeAtFirstClock(text, text.slice(zone));
    if (typeof parts === "string") return parts === "no date" ? NO_DATE : UNDETERMINED;
    const first = this.#resolve({ ...parts, minute: "0", second: "0" })?.seconds;
    const last = this.#resolve({ ...parts, minute: "59", second: "59" })?.seconds;
    return first !== undefined && last === first + 3599 ? first : UNDETERMINED;
  }
}

/** The first colon of the next `H:MM:SS` or `HH:MM:SS` that is not part of longer numbers. The text begins at `start`. */
function nextClock({ bytes, view }: ByteSource, start: number, from: number, end: number): number {
  const searchEnd = Math.min(end, start + SEARCHED_CHARACTERS + 2);
  for (let at = from; at < searchEnd; at++) {
    // Skips four bytes at a time while none is a colon or non-ASCII.
    for (; at + 4 < searchEnd; at += 4) {
      const word = view.getInt32(at, true);
      if ((((word ^ COLONS) - 0x0101_0101) | word) & HIGH_BITS) break;
    }
    const byte = bytes[at]!;
    if (byte >= 0x80) return NOT_ASCII;
    if (byte !== COLON || at + MINUTE_AND_SECOND_BYTES > end || bytes[at + 3] !== COLON) continue;
    const hour = hourStart(bytes, start, at);
    if (hour === at || (hour > start && isDigit(bytes[hour - 1]!))) continue;
    if (twoDigits(bytes, at + 1) < 0 || twoDigits(bytes, at + 4) < 0) continue;
    if (at + MINUTE_AND_SECOND_BYTES < end && isDigit(bytes[at + MINUTE_AND_SECOND_BYTES]!)) continue;
    return hour - start < SEARCHED_CHARACTERS ? at : NO_CLOCK;
  }
  return NO_CLOCK;
}

/** The start of the up to two digits before `colon`. */
function hourStart(bytes: Buffer, start: number, colon: number): number {
  let at = colon;
  while (at > start && colon - at < 2 && isDigit(bytes[at - 1]!)) at -= 1;
  return at;
}

/** No date format extends past a character that none of them contains, so the text before that can't matter. */
function dateStart(bytes: Buffer, start: number, colon: number): number {
  const hour = hourStart(bytes, start, colon);
  const limit = Math.max(start, hour - DATE_CHARACTERS_MAX);
  let at = hour;
  while (at > limit) if (IN_DATE[bytes[--at]!] === 0) break;
  return at;
}

/** The end of an optional space, a word that could be a zone, and the character that ends this word. */
function wordEnd(bytes: Buffer, start: number, end: number): number {
  let at = start < end && bytes[start]! <= SPACE ? start + 1 : start;
  while (at < end) if (IN_ZONE[bytes[at++]!] === 0) break;
  return at;
}

/** -1 unless both are digits. */
function twoDigits(bytes: Buffer, at: number): number {
  const tens = bytes[at]!;
  const ones = bytes[at + 1]!;
  return isDigit(tens) && isDigit(ones) ? (tens - DIGIT_0) * 10 + ones - DIGIT_0 : -1;
}

/** The result fits into V8's small integers. */
function hashOf(bytes: Buffer, start: number, end: number, seed: number): number {
  let hash = seed;
  for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + bytes[at]!) | 0;
  return (hash ^ (hash >>> 15)) & 0x3fff_ffff;
}

function byteSet(pattern: RegExp): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, byte) =>
    byte < 0x80 && pattern.test(String.fromCharCode(byte)) ? 1 : 0,
  );
}
