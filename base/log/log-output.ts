import { errorCode } from "../errors.ts";

/** So much waits for a full disk or a reader that hangs. Further lines are dropped, and counted. */
export const LOG_BACKLOG_BYTES_MAX = 1024 * 1024;
const RETRY_MS = 100;
/** At its end a process waits for a slow reader so many times RETRY_MS. */
const LAST_TRIES_MAX = 50;

interface LogOutputParts {
  /** As `writeSync`: returns how many bytes were taken, or throws. */
  readonly write: (bytes: Buffer) => number;
  /** The output works again, and so many lines are missing in it. */
  readonly onDropped: (lines: number) => void;
}

/** Where a process's own log goes. A line is written before the call returns if the output takes it. It never throws and never waits. */
export class LogOutput {
  readonly #parts: LogOutputParts;
  readonly #backlog: Buffer[] = [];
  #bytes = 0;
  #dropped = 0;
  #retry: NodeJS.Timeout | undefined;

  constructor(parts: LogOutputParts) {
    this.#parts = parts;
  }

  write(line: string): void {
    if (this.#bytes >= LOG_BACKLOG_BYTES_MAX) this.#dropped += 1;
    else {
      const bytes = Buffer.from(line);
      this.#backlog.push(bytes);
      this.#bytes += bytes.byteLength;
    }
    this.#drain();
  }

  /** For the end of the process: its last line often says why it ends. This call does wait. */
  flush(): void {
    const never = new Int32Array(new SharedArrayBuffer(4));
    for (let tries = 0; tries < LAST_TRIES_MAX && this.#drain() === "EAGAIN"; tries += 1)
      Atomics.wait(never, 0, 0, RETRY_MS);
  }

  /** Returns the code of the error that has stopped it. */
  #drain(): string | undefined {
    clearTimeout(this.#retry);
    try {
      for (let next = this.#backlog[0]; next !== undefined; next = this.#backlog[0]) {
        const taken = this.#parts.write(next);
        this.#bytes -= taken;
        if (taken < next.byteLength) this.#backlog[0] = next.subarray(taken);
        else this.#backlog.shift();
      }
    } catch (error) {
      if (errorCode(error) !== "EPIPE") this.#retry = setTimeout(() => this.#drain(), RETRY_MS).unref();
      return errorCode(error);
    }
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#parts.onDropped(dropped);
    return undefined;
  }
}
