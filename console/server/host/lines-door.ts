import { randomBytes } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { untilAborted } from "../../../base/async/abort.ts";
import {
  readTailRow,
  TAIL_BEAT_MS,
  TAIL_ROW_BYTES_MAX,
  type TailItem,
} from "../../../conf/fleet/tail-query.ts";
import { hasHash } from "../http/secret-hash.ts";

/** An agent may call before its answer has come from the store. It waits so long for that. */
const HASH_WAIT_MS = 5_000;
const SILENT_MS_MAX = 3 * TAIL_BEAT_MS;
const NEWLINE = 10;

/** A place for the one call of one agent. Disposing of it ends the call. */
export interface Expected extends Disposable {
  readonly id: string;
  /** Says what the agent has answered in the store. */
  admit(secretHash: string): void;
  /** The rows of the call. They are read as they are pulled, so a slow page holds the agent's rows back, and the agent skips lines. */
  readonly call: Promise<AsyncIterable<readonly TailItem[]>>;
}

interface Place {
  readonly secretHash: PromiseWithResolvers<string>;
  readonly call: PromiseWithResolvers<AsyncIterable<readonly TailItem[]>>;
  request?: IncomingMessage;
}

/** Where agents bring their lines. Only one gets in that knows the secret whose hash stands in its own folder of the store. */
export class LinesDoor {
  readonly #places = new Map<string, Place>();

  expect(): Expected {
    const id = randomBytes(16).toString("hex");
    const place: Place = { secretHash: Promise.withResolvers(), call: Promise.withResolvers() };
    this.#places.set(id, place);
    return {
      id,
      admit: place.secretHash.resolve,
      call: place.call.promise,
      [Symbol.dispose]: () => {
        this.#places.delete(id);
        place.request?.destroy();
      },
    };
  }

  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const id = request.url?.split("/").at(-1) ?? "";
    const place = this.#places.get(id);
    const isKnown = place !== undefined && (await knowsSecret(request, place));
    // The secret is good for one call.
    if (!isKnown || !this.#places.delete(id)) {
      response.writeHead(403, { connection: "close" }).end();
      return;
    }
    place.request = request.setTimeout(SILENT_MS_MAX, () => request.destroy());
    response.writeHead(200, { "x-accel-buffering": "no" }).flushHeaders();
    place.call.resolve(rowsOf(request));
  }
}

async function knowsSecret({ headers }: IncomingMessage, place: Place): Promise<boolean> {
  const secret = /^Bearer (\S+)$/.exec(headers.authorization ?? "")?.[1];
  if (secret === undefined) return false;
  const signal = AbortSignal.timeout(HASH_WAIT_MS);
  const hex = await untilAborted(place.secretHash.promise, { signal }).catch(() => "");
  return hasHash(secret, { hex });
}

/** Ends when the connection breaks, and at what is no row. */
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
