import { untilAborted } from "../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { onStopRequest } from "../../base/stop-requests.ts";
import { printableLines } from "../../base/text/printable.ts";
import { redactLoginFlags, redactUrls } from "../../base/text/redact.ts";
import { CommandFailed, Interrupted } from "../errors.ts";

/** Where a command reads from and writes to, so that it can run inside another program. */
export interface Io {
  /** Keys and values are bytes, and stay as they are. */
  readonly out: (chunk: string | Uint8Array) => void;
  readonly err: (text: string) => void;
  /** For {@link inputOf} alone: who reads it as it is cannot be interrupted. */
  readonly input: AsyncIterable<Uint8Array>;
  /** A person looks at the output: what is too long for a screen may be cut. */
  readonly isTerminal: boolean;
  /** Of the terminal, as it is now. Absent, or 0: nobody knows. */
  readonly screenSize?: () => { readonly columns: number; readonly rows: number };
  /** Keeps what a person types off the screen, until the result is disposed of. Absent: nobody types. */
  readonly hideTyping?: () => Disposable | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Aborted when a person or a supervisor wants the command to end: then the reason is {@link Interrupted}. */
  readonly signal: AbortSignal;
}

/** The process's own. SIGINT, SIGTERM and the end of the npm that started it abort the signal; a reader that went away (`| head`) does too. */
export function processIo(): Io & Disposable {
  const ending = new AbortController();
  const stopListening = onStopRequest((request) => {
    ending.abort(new Interrupted(request === "SIGINT" ? "SIGINT" : "SIGTERM"));
  });
  process.stdout.on("error", (error: unknown) => {
    if (errorCode(error) !== "EPIPE") failOutput(error);
    ending.abort(new Error("nobody reads the output"));
  });
  // There is nobody left to tell.
  process.stderr.on("error", () => undefined);
  let readsInput = false;
  return {
    out: (chunk) => process.stdout.write(chunk),
    err: (text) => process.stderr.write(text),
    get input() {
      readsInput = true;
      return process.stdin;
    },
    isTerminal: process.stdout.isTTY === true,
    screenSize: () => ({ columns: process.stdout.columns ?? 0, rows: process.stdout.rows ?? 0 }),
    hideTyping,
    env: process.env,
    signal: ending.signal,
    [Symbol.dispose]: () => {
      stopListening();
      // The listeners of stdout and stderr stay: what was written last is still on its way, and may find no reader.
      // Whoever writes to it may hold it open for long; the command is over.
      if (readsInput) process.stdin.destroy();
    },
  };
}

/**
 * What the command is given to read. Every verb reads by this: it throws the signal's reason as soon as the command is to
 * end, also while a terminal or an open pipe has nothing to say.
 */
export async function* inputOf({
  input,
  signal,
}: Pick<Io, "input" | "signal">): AsyncGenerator<Uint8Array, void> {
  const chunks = input[Symbol.asyncIterator]();
  for (;;) {
    const { value, done } = await untilAborted(chunks.next(), { signal });
    if (done === true) return;
    yield value;
  }
}

/** Everything that is left to read. */
export async function readAll(input: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of input) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** Lines without their ends; text after the last "\n" is no line. */
export async function* readLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<string, void> {
  let rest = Buffer.alloc(0);
  for await (const chunk of input) {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(10); end >= 0; end = rest.indexOf(10)) {
      yield rest.subarray(0, end).toString("utf8");
      rest = rest.subarray(end + 1);
    }
  }
}

/** A full disk, for one. It may be heard of after the command is done, when its exit code stands already. */
function failOutput(error: unknown): void {
  process.stderr.write(`Error: cannot write the output: ${errorMessage(error)}\n`);
  process.once("exit", () => {
    process.exitCode = 1;
  });
}

/**
 * Escapes control characters in all text that a command prints, so text from the store or an agent cannot control the terminal. Data
 * stays exact: bytes (keys and values), and all of stdout while `isData` returns true.
 */
export function escapedIo(io: Io, isData: () => boolean): Io {
  const escaping: Pick<Io, "out" | "err"> = {
    out: (chunk) => io.out(typeof chunk === "string" && !isData() ? printableLines(chunk) : chunk),
    err: (text) => io.err(escapedMessage(text)),
  };
  // A spread would call the getter `input`, which opens stdin.
  return Object.assign(Object.create(io), escaping);
}

/** Text for stderr. A progress bar begins with a carriage return, which stays. */
export function escapedMessage(text: string): string {
  return redactLoginFlags(redactUrls(text)).replace(
    /^(\r?)(.*)$/s,
    (_, start, rest) => start + printableLines(rest),
  );
}

/**
 * Turns the terminal's echo off, until the result is disposed of. Undefined: the input is no terminal. Throws CommandFailed.
 * Node's raw mode would also turn off the editing of the line, and Ctrl-C.
 */
export function hideTyping(): Disposable | undefined {
  if (!process.getBuiltinModule("node:tty").isatty(0)) return undefined;
  const problem = stty("-echo");
  if (problem !== undefined)
    throw new CommandFailed(`cannot hide the password while it is typed: ${problem}`);
  // If this fails, Node restores the terminal when the process ends.
  return { [Symbol.dispose]: () => void stty("echo") };
}

/** Returns what went wrong. */
function stty(setting: string): string | undefined {
  const { spawnSync } = process.getBuiltinModule("node:child_process");
  const { error, status } = spawnSync("stty", [setting], { stdio: ["inherit", "ignore", "ignore"] });
  return error?.message ?? (status === 0 ? undefined : `stty ended with ${status}`);
}
