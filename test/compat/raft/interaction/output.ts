/** Collects a command's output. While it is quiet (log level "none"), output is discarded. */
export class Output {
  isQuiet = false;
  #text = "";

  write(text: string): void {
    if (!this.isQuiet) this.#text += text;
  }

  line(text: string): void {
    this.write(`${text}\n`);
  }

  /** Indents everything that `print` writes by two spaces, and terminates each line. */
  indented(print: () => void): void {
    const before = this.#text;
    this.#text = "";
    print();
    const lines = this.#text.split("\n");
    if (lines.at(-1) === "") lines.pop();
    this.#text = before + lines.map((line) => `  ${line}\n`).join("");
  }

  /** Returns the collected text and clears it. */
  take(): string {
    const text = this.#text;
    this.#text = "";
    return text;
  }
}

const LEVELS: readonly string[] = ["debug", "info", "warn", "error", "fatal", "none"];

/**
 * Our core does not log, so all levels are equivalent, except that "none" also silences command output. Returns etcd's
 * error for an unknown level.
 */
export function setLogLevel(output: Output, name: string): string | undefined {
  const level = name.toLowerCase();
  if (!LEVELS.includes(level)) return `log levels must be either of [${LEVELS.join(" ").toUpperCase()}]`;
  output.isQuiet = level === "none";
  return undefined;
}
