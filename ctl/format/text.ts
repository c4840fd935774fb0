import { counted, someOf } from "../../base/text/format.ts";

/** `3 hosts (a, b, c)` */
export function namedHosts(ips: readonly string[]): string {
  return `${counted(ips.length, "host")} (${someOf(ips)})`;
}

/** `web-2` comes before `web-10`, and `10.0.0.9` before `10.0.0.10`, on each machine. */
export function byName(a: string, b: string): number {
  return collator.compare(a, b) || Number(a > b) - Number(a < b);
}

const collator = new Intl.Collator("en", { numeric: true });

/** Text of agents and users in a cell or a line: without line ends, and without what moves a terminal's cursor. */
export function oneLine(text: string): string {
  return text.replace(/[\s\p{Cc}]+/gu, " ").trim();
}
