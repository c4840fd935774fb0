import { randomBytes } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { untilAborted } from "../../../base/async/abort.ts";
import {
  readTailRow,
  TAIL_HEARTBEAT_MS,
  TAIL_ROW_BYTES_MAX,
  type TailItem,
} from "../../../conf/fleet/tail-query.ts";
import { hasHash } from "../http/secrets.ts";

/** An agent may connect before its response arrives through the store. This is how long it's kept waiting. */
const HASH_WAIT_MS = 5_000;
const SILENT_MS_MAX = 3 * TAIL_HEARTBEAT_MS;
const NEWLINE = 10;

/** A reservation for one upload from one agent. Disposing of it ends the upload. */
export interface UploadSlot extends Disposable {
  readonly id: string;
  /** Sets the secret's hash, taken from the agent's response in the store. */
  authorize(secretHash: string): void;
  /** The uploaded rows, read on demand. A slow page causes backpressure, and the agent then skips lines. */
  readonly upload: Promise<AsyncIterable<readonly TailItem[]>>;
}

interface PendingUpload {
  readonly secretHash: PromiseWithResolvers<string>;
  readonly upload: PromiseWithResolvers<AsyncIterable<readonly TailItem[]>>;
  request?: IncomingMessage;
}

/** Receives live tail uploads. An agent authenticates with a secret whose hash it wrote under its own keys. */
export class TailEndpoint {
  readonly #pending = new Map<string, PendingUpload>();

  reserve(): UploadSlot {
    const id = randomBytes(16).toString("hex");
    const pending: PendingUpload = { secretHash: Promise.withResolvers(), upload: Promise.withResolvers() };
    this.#pending.set(id, pending);
    return {
      id,
      authorize: pending.secretHash.resolve,
      upload: pending.upload.promise,
      [Symbol.dispose]: () => {
        this.#pending.delete(id);
        pending.request?.destroy();
      },
    };
  }

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const id = request.url?.split("/").at(-1) ?? "";
    const pending = this.#pending.get(id);
    const isKnown = pending !== undefined && (await knowsSecret(request, pending));
    // A secret is valid for one upload.
    if (!isKnown || !this.#pending.delete(id)) {
      response.writeHead(403, { connection: "close" }).end();
      return;
    }
    pending.request = request.setTimeout(SILENT_MS_MAX, () => request.destroy());
    response.writeHead(200, { "x-accel-buffering": "no" }).flushHeaders();
    pending.upload.resolve(rowsOf(request));
  }
}

async function knowsSecret({ headers }: IncomingMessage, pending: PendingUpload): Promise<boolean> {
  const secret = /^Bearer (\S+)$/.exec(headers.authorization ?? "")?.[1];
  if (secret === undefined) return false;
  const signal = AbortSignal.timeout(HASH_WAIT_MS);
  const hex = await untilAborted(pending.secretHash.promise, { signal }).catch(() => "");
  return hasHash(secret, { hex });
}

/** Ends when the connection breaks or a row is malformed. */
async function* rowsOf(request: IncomingMessage): AsyncGenerator<readonly TailItem[]> {
  let rest: Buffer = Buffer.alloc(0);
  try {
    for await (const chunk of request as AsyncIterable<Buffer>) {
      rest = Buffer.concat([rest, chunk]);
      for (let end = rest.indexOf(NEWLINE); end !== -1; end = rest.indexOf(NEWLINE)) {
        const items = readTailRow(rest.subarray(0, end));
        if (items === undefined) return;
        rest = rest.subarray(end + 1);
        yield items;
      }
      if (rest.length > TAIL_ROW_BYTES_MAX) return;
    }
  } catch (error) {
    if (!request.destroyed) throw error;
  }
}
