import { styleText } from "node:util";
import type { Account } from "./tally.ts";

export function heading(text: string): void {
  print(`\n${styleText(["bold", "cyan"], text)}`);
}

export function say(text: string): void {
  print(`  ${text}`);
}

/** Prints a command line, and quotes words that contain a space. */
export function showCommand(words: readonly string[]): void {
  showLine(words.map((word) => (word.includes(" ") ? `"${word}"` : word)).join(" "));
}

/** Prints a command line that is already quoted. */
export function showLine(line: string): void {
  print(styleText("green", `  $ ${line}`));
}

/** The URL comes last on its line, so that terminals turn it into a link. */
export function showConsole(text: string, url: string): void {
  say(`${text} ${styleText(["bold", "underline"], url)}`);
}

/** Prints a line of a command's output. */
export function showOutput(line: string): void {
  print(line === "" ? "" : `    ${line}`);
}

export function showAccounts(accounts: readonly Account[]): void {
  const row = (cells: readonly (string | number)[]) =>
    say(cells.map((cell) => String(cell).padStart(14)).join(""));
  row(["log", "written", "delivered", "lost", "duplicated", "out of order"]);
  for (const one of accounts)
    row([one.name, one.written, one.delivered, one.lost, one.duplicated, one.outOfOrder]);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
