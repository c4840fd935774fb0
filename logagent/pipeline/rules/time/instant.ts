/** A moment with all digits that its line had. */
export interface Instant {
  /** Since the Unix epoch. */
  readonly seconds: number;
  /** The digits behind the point, nine at most. */
  readonly fraction: string;
}

/** Readers keep nanoseconds in 64 bits, which end in the year 2262. */
const SECONDS_MAX = 9_214_646_400;
const FRACTION_DIGITS_MAX = 9;
/** Seconds since 2001 have ten digits. Milli-, micro- and nanoseconds have three more each. */
const EPOCH = /^([1-9]\d{9})((?:\d{3}){0,3})(?:\.(\d+))?$/;

/** Undefined: no reader could hold it. */
export function instantOf(seconds: number, fraction = ""): Instant | undefined {
  return seconds >= 0 && seconds < SECONDS_MAX
    ? { seconds, fraction: fraction.slice(0, FRACTION_DIGITS_MAX) }
    : undefined;
}

/** Reads a count since the Unix epoch. Its length tells the unit. */
export function fromEpoch(text: string): Instant | undefined {
  const [, seconds, more = "", fraction = ""] =
    EPOCH.exec(/^[\d.]+e\+?\d+$/i.test(text) ? String(Number(text)) : text) ?? [];
  return instantOf(Number(seconds), more + fraction);
}

export function fromRfc3339(text: string): Instant | undefined {
  return instantOf(Math.floor(Date.parse(text) / 1000), /\.(\d+)/.exec(text)?.[1]);
}

/** Formatting a date is slow, and the lines of a busy log share their second. */
let lastSecond = { seconds: -1, text: "" };

/** In UTC, with 3, 6 or 9 digits behind the point. */
export function toRfc3339({ seconds, fraction }: Instant): string {
  const digits = Math.max(1, Math.ceil(fraction.length / 3)) * 3;
  if (seconds !== lastSecond.seconds)
    lastSecond = { seconds, text: new Date(seconds * 1000).toISOString().slice(0, -"000Z".length) };
  return `${lastSecond.text}${fraction.padEnd(digits, "0")}Z`;
}

export function toUnixNano({ seconds, fraction }: Instant): string {
  return seconds === 0
    ? String(Number(fraction.padEnd(FRACTION_DIGITS_MAX, "0")))
    : seconds + fraction.padEnd(FRACTION_DIGITS_MAX, "0");
}
