import { counted } from "../base/counted.ts";

/** Names in one sentence. `-w json` has all. */
const NAMES_SHOWN_MAX = 5;

/** `a, b, c, d, e and 7 more` */
export function someOf(names: readonly string[]): string {
  const more = names.length - NAMES_SHOWN_MAX;
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** `3 hosts (a, b, c)` */
export function namedHosts(ips: readonly string[]): string {
  return `${counted(ips.length, "host")} (${someOf(ips)})`;
}

/** With escapes for what would move a terminal's cursor, end a line or stay unseen. Blanks stay: a diff must show them. */
export function printable(text: string): string {
  return text.replace(
    /[\p{Cc}\p{Zl}\p{Zp}\u200b-\u200f\u202a-\u202e\u2066-\u2069\ufeff\ufffe\uffff]/gu,
    (char) => {
      return `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
    },
  );
}

/** `web-2` comes before `web-10`, and `10.0.0.9` before `10.0.0.10`, on each machine. */
export function byName(a: string, b: string): number {
  return collator.compare(a, b) || Number(a > b) - Number(a < b);
}

const collator = new Intl.Collator("en", { numeric: true });
