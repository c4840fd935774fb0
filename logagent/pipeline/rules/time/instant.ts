/** A timestamp with the full precision that its line had. */
export interface Instant {
  /** Since the Unix epoch. */
  readonly seconds: number;
  /** The fractional digits, at most nine. */
  readonly fraction: string;
}

/** Consumers store nanoseconds in an int64, which overflows in 2262. */
export const SECONDS_MAX = 9_214_646_400;
export const FRACTION_DIGITS_MAX = 9;
/** Seconds since 2001 have ten digits. Milli-, micro- and nanoseconds each add three. */
const EPOCH = /^([1-9]\d{9})((?:\d{3}){0,3})(?:\.(\d+))?$/;

/** Returns undefined if the time is outside the range that consumers can store. */
export function instantOf(seconds: number, fraction = ""): Instant | undefined {
  return seconds >= 0 && seconds < SECONDS_MAX
    ? { seconds, fraction: fraction.slice(0, FRACTION_DIGITS_MAX) }
    : undefined;
}

/** Parses a Unix timestamp, inferring the unit from its length. */
export function fromEpoch(text: string): Instant | undefined {
  const [, seconds, more = "", fraction = ""] =
    EPOCH.exec(/^[\d.]+e\+?\d+$/i.test(text) ? String(Number(text)) : text) ?? [];
  return instantOf(Number(seconds), more + fraction);
}

export function fromRfc3339(text: string): Instant | undefined {
  return instantOf(Math.floor(Date.parse(text) / 1000), /\.(\d+)/.exec(text)?.[1]);
}

/** Formatting a date is slow, and consecutive lines of a busy log share the same second. */
let lastSecond = { seconds: -1, text: "" };

/** In UTC, with 3, 6 or 9 fractional digits. */
export function toRfc3339({ seconds, fraction }: Instant): string {
  const digits = Math.max(1, Math.ceil(fraction.length / 3)) * 3;
  if (seconds !== lastSecond.seconds)
    lastSecond = { seconds, text: new Date(seconds * 1000).toISOString().slice(0, -"000Z".length) };
  return `${lastSecond.text}${fraction.padEnd(digits, "0")}Z`;
}

/** Like `Date.prototype.toISOString`, but much faster for times within the same second. */
export function msToRfc3339(epochMs: number): string {
  const seconds = Math.floor(epochMs / 1000);
  return toRfc3339({ seconds, fraction: `${Math.floor(epochMs) - seconds * 1000}`.padStart(3, "0") });
}

export function toUnixNano({ seconds, fraction }: Instant): string {
  return seconds === 0
    ? String(Number(fraction.padEnd(FRACTION_DIGITS_MAX, "0")))
    : seconds + fraction.padEnd(FRACTION_DIGITS_MAX, "0");
}
