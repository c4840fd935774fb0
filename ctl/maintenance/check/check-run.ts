import { systemClock } from "../../../base/async/clock.ts";
import { systemRandom } from "../../../base/random.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import type { Io } from "../../cli/io.ts";
import type { Session } from "../../cli/session.ts";
import { printedCause, UsageError } from "../../errors.ts";
import { goQuote } from "../../format/go-text.ts";
import { PutStats, type Verdict } from "./results.ts";

export interface CheckFlags {
  readonly prefix: string;
  readonly autoCompact: boolean;
  readonly autoDefrag: boolean;
}

export interface Puts {
  /** Without the prefix. At least 8. */
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** Called before each put. A client stops when it returns false. */
  readonly next: () => boolean | Promise<boolean>;
}

/** Minimum call timeout. A check measures slow responses, so it must not time out early. */
const CALL_MS_MIN = 30_000;
/** Limit on clients that connect and authenticate concurrently. */
const CONNECTING_MAX = 10;

/** The steps that both checks share: verify that the prefix is empty, write keys from many clients, and delete them. */
export class CheckRun {
  readonly #session: Session;
  readonly #flags: CheckFlags;
  readonly #clients: readonly StoreClient[];
  readonly #cleaner: StoreClient;

  private constructor(
    session: Session,
    flags: CheckFlags,
    writers: readonly StoreClient[],
    cleaner: StoreClient,
  ) {
    this.#session = session;
    this.#flags = flags;
    this.#clients = writers;
    this.#cleaner = cleaner;
  }

  /** Throws UsageError if the prefix has keys, because the cleanup would delete them. `quote` surrounds the hint. */
  static async open(
    session: Session,
    flags: CheckFlags,
    { clients: count, quote }: { readonly clients: number; readonly quote: string },
  ): Promise<CheckRun> {
    const { prefix } = flags;
    const { signal } = session;
    const { kvs } = await (await session.client()).range(prefix, { prefix: true, limit: 1, signal });
    if (kvs.length > 0) {
      if (prefix === "") throw new UsageError('prefix "" has keys. Set --prefix to an unused prefix');
      const hint = `${quote}logctl del --prefix ${prefix}${quote}`;
      throw new UsageError(`prefix ${goQuote(Buffer.from(prefix))} has keys. Delete with ${hint} first`);
    }
    const usual = await session.clientOptions();
    const callMs = Math.max(CALL_MS_MIN, usual.limits?.callTimeoutMs ?? 0);
    const options = { ...usual, limits: { ...usual.limits, tryTimeoutMs: callMs, callTimeoutMs: callMs } };
    // Connect and authenticate up front, so that neither counts as put latency.
    const connect = async (): Promise<StoreClient> => {
      const client = await session.clientWith(options);
      await client.range(prefix, { prefix: true, limit: 1, serializable: true, signal });
      return client;
    };
    const writers: StoreClient[] = [];
    while (writers.length < count) {
      const length = Math.min(CONNECTING_MAX, count - writers.length);
      writers.push(...(await Promise.all(Array.from({ length }, connect))));
    }
    return new CheckRun(session, flags, writers, await session.clientWith(options));
  }

  /** Resolves when every client has the response to its last put, so no key can be written after the cleanup. */
  async put({ keyBytes, valueBytes, next }: Puts): Promise<PutStats> {
    const stats = new PutStats();
    const prefix = Buffer.from(this.#flags.prefix);
    const value = Buffer.alloc(valueBytes);
    const write = async (client: StoreClient): Promise<void> => {
      const options = neverAborted();
      while ((await next()) && !this.#session.signal.aborted) {
        const key = Buffer.concat([prefix], prefix.length + keyBytes);
        key.writeBigUInt64BE(systemRandom.uint64(), prefix.length);
        const startMs = systemClock.monotonicMs();
        try {
          await client.put(key, value, options);
          stats.succeeded(systemClock.monotonicMs() - startMs);
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          stats.failed(printedCause(error));
        }
      }
    };
    await Promise.all(this.#clients.map(write));
    return stats;
  }

  /** Deletes the keys, even after a signal, and returns the revision of the delete. Throws ClientError. */
  async deleteKeys(): Promise<number> {
    const { header } = await this.#cleaner.delete(this.#flags.prefix, { prefix: true, ...neverAborted() });
    return header.revision;
  }

  /** Compacts and defragments as the flags request, unless interrupted. Throws ClientError. */
  async reclaimSpace(revision: number): Promise<void> {
    const { io, signal } = this.#session;
    if (signal.aborted) return;
    if (this.#flags.autoCompact) {
      io.out(`Compacting with revision ${revision}\n`);
      await this.#cleaner.compact(revision, { physical: true, signal });
      io.out(`Compacted with revision ${revision}\n`);
    }
    for (const endpoint of this.#flags.autoDefrag ? await this.#session.endpoints() : []) {
      io.out(`Defragmenting ${JSON.stringify(endpoint)}\n`);
      await this.#cleaner.defragment(endpoint, { signal });
      io.out(`Defragmented ${JSON.stringify(endpoint)}\n`);
    }
  }

  report({ passes, lines }: Verdict): void {
    for (const line of lines) this.#session.io.out(`${line}\n`);
    if (!passes) this.#session.exitCode = 1;
  }
}

function neverAborted(): { readonly signal: AbortSignal } {
  return { signal: new AbortController().signal };
}

const DRAW_EVERY_MS = 500;
const BAR_COLUMNS = 40;

/** Draws a progress bar until the result is disposed. Does nothing unless the output is a terminal. */
export function showProgress(
  io: Pick<Io, "err" | "isTerminal">,
  total: number,
  done: () => number,
): Disposable {
  if (!io.isTerminal) return { [Symbol.dispose]: () => undefined };
  const draw = (): void => {
    const count = Math.min(total, Math.floor(done()));
    io.err(`\r${count} / ${total} [${"=".repeat((BAR_COLUMNS * count) / total).padEnd(BAR_COLUMNS)}]`);
  };
  const timer = setInterval(draw, DRAW_EVERY_MS);
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer);
      draw();
      io.err("\n");
    },
  };
}
