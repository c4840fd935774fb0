import { counted, someOf } from "../../base/text/format.ts";

/** `3 hosts (a, b, c)` */
export function namedHosts(ips: readonly string[]): string {
  return `${counted(ips.length, "host")} (${someOf(ips)})`;
}

/** Natural order, independent of the locale: `web-2` before `web-10`, and `10.0.0.9` before `10.0.0.10`. */
export function byName(a: string, b: string): number {
  return collator.compare(a, b) || Number(a > b) - Number(a < b);
}

const collator = new Intl.Collator("en", { numeric: true });

/** Collapses whitespace and control characters, so that untrusted text fits one line or table cell. */
export function oneLine(text: string): string {
  return text.replace(/[\s\p{Cc}]+/gu, " ").trim();
}
