/** Formats numbers and times. The page is in English, so the locales are fixed. */

const WHOLE = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });
const BYTE_UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];
const TIME_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
] as const;

/** "12,345" */
export function countText(count: number): string {
  return WHOLE.format(count);
}

/** "1 host", "1,200 hosts". Unlike `counted()` in base/, it groups the digits. */
export function countedText(count: number, one: string, many = `${one}s`): string {
  return `${countText(count)} ${count === 1 ? one : many}`;
}

/** "0.2", "1,234", "1.23M" */
export function rateText(rate: number): string {
  if (rate > 0 && rate < 0.1) return "<0.1";
  if (rate < 10) return String(Math.round(rate * 10) / 10);
  return rate < 100_000 ? countText(rate) : SHORT.format(rate);
}

/** "82 MB", "1.2 kB". Uses powers of 1,000, like logctl. */
export function bytesText(bytes: number): string {
  let [amount, unit] = [bytes, 0];
  while (amount >= 999.5 && unit < BYTE_UNITS.length - 1) [amount, unit] = [amount / 1000, unit + 1];
  return `${amount.toFixed(unit > 0 && amount < 9.95 ? 1 : 0)} ${BYTE_UNITS[unit]}`;
}

/** "12 s", "5 min", "3 h", "40 d". A unit is used from 2 upwards, because "90 s" is more precise than "1 min". */
export function durationText(ms: number): string {
  const [unit, unitMs] = TIME_UNITS.find(([, size]) => ms >= 2 * size) ?? ["s", 1000];
  return `${countText(Math.floor(Math.max(0, ms) / unitMs))} ${unit}`;
}

/** "14:03:22", in the browser's time zone. */
export function timeText(wallMs: number): string {
  return new Date(wallMs).toLocaleTimeString("en-GB");
}

/** "26 Dec 2026, 14:03", in the browser's time zone. */
export function dateText(wallMs: number): string {
  return new Date(wallMs).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short" });
}

/** Turns a message fragment into a sentence. A leading command or path keeps its case. */
export function sentence(text: string): string {
  const begun = /^(?:logctl|logagent|logstore)\b|^\S*[./:_]\S/.test(text)
    ? text
    : text.charAt(0).toUpperCase() + text.slice(1);
  return /[.?!]$/.test(begun) ? begun : `${begun}.`;
}
