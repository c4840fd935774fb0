import { styleText } from "node:util";
import { printable } from "../text/printable.ts";

type Style = Parameters<typeof styleText>[0];

/** Keyed by pino's level numbers. */
const LEVELS: Readonly<Record<number, readonly [word: string, style: Style]>> = {
  10: ["TRACE", "gray"],
  20: ["DEBUG", "gray"],
  30: ["INFO", "green"],
  40: ["WARN", "yellow"],
  50: ["ERROR", "red"],
  60: ["FATAL", ["red", "bold"]],
};
const LEVEL_WIDTH = 5;
/** Values that need no quotes. */
const PLAIN = /^[^\s"'=\\\p{C}]+$/u;

interface Entry {
  readonly level: number;
  readonly time: string;
  readonly daemon?: string;
  readonly msg?: string;
  readonly stack?: string;
  readonly [field: string]: unknown;
}

/**
 * Formats a JSON log line for a terminal, in local time: `13:04:05.678 INFO  logstore stopping signal=SIGTERM`. A stack
 * trace follows on separate lines. Control characters are escaped, because values may be untrusted.
 */
export function prettyLine(json: string, options: { readonly hasColors: boolean }): string {
  const { level, time, daemon, msg = "", stack, ...fields } = JSON.parse(json) as Entry;
  const paint = (style: Style, text: string) =>
    options.hasColors ? styleText(style, text, { validateStream: false }) : text;
  const [word, style] = LEVELS[level] ?? [String(level), "white"];
  const parts = [
    paint("gray", clockTime(new Date(time))),
    paint(style, word.padEnd(LEVEL_WIDTH)),
    ...(daemon === undefined ? [] : [paint("gray", daemon)]),
    level >= 40 ? paint("bold", printable(msg)) : printable(msg),
    ...Object.entries(fields).map(([name, value]) => `${paint("cyan", `${name}=`)}${shown(value)}`),
  ];
  const lines = stack === undefined ? [] : stack.split("\n");
  return `${[parts.join(" "), ...lines.map((line) => `    ${printable(line.trim())}`)].join("\n")}\n`;
}

function clockTime(time: Date): string {
  const two = (value: number) => String(value).padStart(2, "0");
  const clock = [time.getHours(), time.getMinutes(), time.getSeconds()].map(two).join(":");
  return `${clock}.${String(time.getMilliseconds()).padStart(3, "0")}`;
}

function shown(value: unknown): string {
  if (typeof value === "string" && PLAIN.test(value)) return value;
  return printable(JSON.stringify(value));
}
