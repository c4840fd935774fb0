import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, fstatSync, mkdirSync, openSync, readSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { cancelKillOnExit, killOnExit } from "../reaper.ts";

const BIN = join(import.meta.dirname, "../../../store/bin.js");
const READY_TEXT = "ready to serve client requests";
const READY_TIMEOUT_MS = 30_000;
const STOP_TIMEOUT_MS = 15_000;
const POLL_MS = 20;
const LAST_LINES = 10;

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface MemberProcessOptions {
  readonly args: readonly string[];
  /** Overrides this process's environment; undefined unsets a variable. ETCD_* variables are not inherited. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** stdout and stderr are appended to this file. */
  readonly logFile: string;
}

/** One `logstore` process. It never outlives its parent. */
export class MemberProcess {
  readonly pid: number;
  readonly exited: Promise<Exit>;
  readonly #child: ChildProcess;
  readonly #logFile: string;
  /** The log's size before this process started. */
  readonly #logStart: number;
  #ended = false;
  #isPaused = false;

  private constructor(child: ChildProcess, logFile: string, logStart: number) {
    if (child.pid === undefined) {
      // The cause arrives later as an "error" event, which is fatal if unhandled.
      throw new Error(`Cannot start ${process.execPath} for logstore`);
    }
    this.pid = child.pid;
    this.#child = child;
    this.#logFile = logFile;
    this.#logStart = logStart;
    killOnExit(this.pid);
    // A member that was never stopped must not keep this process alive.
    child.unref();
    this.exited = new Promise((resolve) => {
      child.once("exit", (code, signal) => {
        this.#ended = true;
        cancelKillOnExit(this.pid);
        resolve({ code, signal });
      });
    });
  }

  /** Returns immediately. Use {@link ready} to wait. */
  static spawn({ args, env, logFile }: MemberProcessOptions): MemberProcess {
    mkdirSync(dirname(logFile), { recursive: true });
    // Output goes to a file, because a pipe with a slow or stopped reader would block the member.
    const log = openSync(logFile, "a");
    try {
      const logStart = fstatSync(log).size;
      const child = spawn(process.execPath, [BIN, ...args], {
        env: { ...withoutEtcdVariables(process.env), ...env },
        stdio: ["ignore", log, log],
        // A separate process group, so that Ctrl-C reaches only the parent, which then stops the members.
        detached: true,
      });
      return new MemberProcess(child, logFile, logStart);
    } finally {
      closeSync(log);
    }
  }

  get hasEnded(): boolean {
    return this.#ended;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** The output of this process so far. */
  output(): string {
    const log = openSync(this.#logFile, "r");
    try {
      const buffer = Buffer.alloc(fstatSync(log).size - this.#logStart);
      return buffer.toString("utf8", 0, readSync(log, buffer, 0, buffer.length, this.#logStart));
    } finally {
      closeSync(log);
    }
  }

  lastLines(count = LAST_LINES): readonly string[] {
    return this.output().trimEnd().split("\n").slice(-count);
  }

  /** Resolves when it serves clients, which needs a leader. Throws, with the end of its log, if it exits or times out. */
  async ready(timeoutMs = READY_TIMEOUT_MS): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      // Check before reading the output, so that the last lines are not missed.
      const ended = this.#ended;
      const late = performance.now() >= deadline;
      if (this.output().includes(READY_TEXT)) return;
      if (ended || late) {
        const why = ended ? "the member exited" : `timed out after ${timeoutMs} ms`;
        throw new Error(
          `${this.#logFile}: ${why} before logging "${READY_TEXT}". Last log lines:\n${this.lastLines().join("\n")}`,
        );
      }
      await sleep(POLL_MS);
    }
  }

  /** SIGSTOP: its connections stay open, but it does not respond. */
  pause(): void {
    this.#isPaused = this.#child.kill("SIGSTOP");
  }

  /** SIGCONT. */
  resume(): void {
    this.#child.kill("SIGCONT");
    this.#isPaused = false;
  }

  /** SIGKILL. */
  async kill(): Promise<Exit> {
    if (!this.#ended) {
      this.#child.ref();
      this.#child.kill("SIGKILL");
    }
    return this.exited;
  }

  /** Sends SIGTERM and SIGCONT, then SIGKILL after a timeout. */
  async stop(timeoutMs = STOP_TIMEOUT_MS): Promise<Exit> {
    if (this.#ended) return this.exited;
    this.#child.ref();
    this.#child.kill("SIGTERM");
    this.resume();
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), timeoutMs);
    const exit = await this.exited;
    clearTimeout(timer);
    return exit;
  }
}

function withoutEtcdVariables(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !name.startsWith("ETCD_")));
}
