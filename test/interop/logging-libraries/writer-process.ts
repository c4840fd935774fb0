import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { cancelKillOnExit, killOnExit } from "../../../scripts/demo/reaper.ts";
import { lineOf } from "./lines.ts";

const LINES_PER_SECOND = 250;
const TICK_MS = 20;
/** Java takes a while on a busy machine. */
const START_MS = 60_000;
/** How long a writer may take to exit after its input is closed. */
const END_MS = 20_000;
/** How many characters of output to show on failure. */
const PRINTED_SHOWN = 500;

export interface Command {
  readonly command: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

interface WriterOptions {
  readonly logs: string;
  /** Receives its stdout and stderr. */
  readonly logFile: string;
}

/** A program that logs each input line with its library, and exits at the end of input. */
export class WriterProcess {
  readonly #child: ChildProcess;
  readonly #logFile: string;
  readonly #ended: Promise<string>;
  #hasEnded = false;
  #written = 0;

  private constructor(command: Command, { logs, logFile }: WriterOptions) {
    const log = openSync(logFile, "w");
    const child = spawn(command.command, command.args, {
      cwd: logs,
      env: { ...process.env, ...command.env },
      stdio: ["pipe", log, log],
    });
    closeSync(log);
    // Ignore EPIPE. The exit status reports the failure.
    child.stdin?.on("error", () => undefined);
    this.#child = child;
    this.#logFile = logFile;
    this.#ended = new Promise((resolve) => {
      const end = (how: string) => {
        if (child.pid !== undefined) cancelKillOnExit(child.pid);
        this.#hasEnded = true;
        resolve(how);
      };
      child.once("spawn", () => child.pid !== undefined && killOnExit(child.pid));
      child.once("error", (error) => end(error.message));
      child.once("exit", (code, signal) => end(String(code ?? signal)));
    });
  }

  /** Starts a writer, and waits until it has created a file for the first line. */
  static async start(command: Command, options: WriterOptions): Promise<WriterProcess> {
    const writer = new WriterProcess(command, options);
    await writer.write(1);
    const deadlineMs = performance.now() + START_MS;
    while (readdirSync(options.logs).length === 0) {
      if (writer.#hasEnded) throw await writer.#failure();
      if (performance.now() > deadlineMs) {
        await writer.kill();
        throw new Error(`the writer has made no file in ${START_MS} ms`);
      }
      await sleep(TICK_MS);
    }
    return writer;
  }

  /** The number of lines sent to the writer so far. */
  get written(): number {
    return this.#written;
  }

  /** Sends more lines, at LINES_PER_SECOND. */
  async write(lines: number): Promise<void> {
    const last = this.#written + lines;
    for (let owed = 1; this.#written < last;) {
      for (; owed >= 1 && this.#written < last; owed -= 1) {
        this.#written += 1;
        const hasRoom = this.#child.stdin?.write(`${lineOf(this.#written)}\n`);
        if (hasRoom === false && !this.#hasEnded) await this.#drained();
      }
      await sleep(TICK_MS);
      owed += (TICK_MS / 1_000) * LINES_PER_SECOND;
    }
  }

  /** Closes the writer's input and waits for it to exit. Throws if it fails. */
  async end(): Promise<void> {
    this.#child.stdin?.end();
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), END_MS);
    const how = await this.#ended;
    clearTimeout(timer);
    if (how !== "0") throw await this.#failure();
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#ended;
  }

  async #failure(): Promise<Error> {
    const printed = readFileSync(this.#logFile, "utf8").trim().slice(-PRINTED_SHOWN);
    return new Error(`the writer ended with ${await this.#ended}: ${printed}`);
  }

  async #drained(): Promise<void> {
    if (this.#child.stdin !== null) await Promise.race([once(this.#child.stdin, "drain"), this.#ended]);
  }
}
