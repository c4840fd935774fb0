import { styleText } from "node:util";
import type { Account } from "./account.ts";

export function heading(text: string): void {
  print(`\n${styleText(["bold", "cyan"], text)}`);
}

export function say(text: string): void {
  print(`  ${text}`);
}

/** A command line as a person would type it. A word with a space gets quotes. */
export function showCommand(words: readonly string[]): void {
  showLine(words.map((word) => (word.includes(" ") ? `"${word}"` : word)).join(" "));
}

/** A command line that is quoted already. */
export function showLine(line: string): void {
  print(styleText("green", `  $ ${line}`));
}

/** The address ends its line, so a terminal makes a link of it. */
export function showConsole(text: string, url: string): void {
  say(`${text} ${styleText(["bold", "underline"], url)}`);
}

/** A line that a command has printed. */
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
