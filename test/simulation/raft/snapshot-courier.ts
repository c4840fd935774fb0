import { errorMessage } from "../../../base/errors.ts";
import type { SnapshotContent } from "../../../store/peer/transport.ts";
import type { SnapshotMessage } from "../../../store/raft/types.ts";
import type { PeerNetwork, SimTransport } from "./sim-transport.ts";

/** The time per snapshot chunk on a healthy link. */
const CHUNK_MS = 1;
/** The timeout for a whole snapshot transfer. */
const TIMEOUT_MS = 20_000;

interface SnapshotTransfer {
  readonly sender: SimTransport;
  readonly receiver: SimTransport;
  readonly message: SnapshotMessage;
  readonly content: SnapshotContent;
  readonly signal: AbortSignal;
  readonly peers: PeerNetwork;
}

/** Streams a snapshot to another process, chunk by chunk, over a dedicated connection that can break. */
export async function transferSnapshot(transfer: SnapshotTransfer): Promise<void> {
  const { sender, receiver, message, content, signal, peers } = transfer;
  const { network } = peers;
  const stream = new ChunkStream();
  const outcome = Promise.withResolvers<void>();
  const abort = (reason: string) => {
    sender.process.after(CHUNK_MS, () => outcome.reject(new Error(reason)));
    receiver.process.after(CHUNK_MS, () => stream.fail(new Error(reason)));
  };
  const respond = (error: unknown) => {
    const isSent = network.send(receiver, sender, () => {
      if (error === undefined) outcome.resolve();
      else outcome.reject(error);
    });
    if (!isSent) abort("the connection broke before the answer");
  };
  const sendInOrder = (deliver: () => void) => network.sendInOrder(sender, receiver, deliver, abort);
  const unsubscribe = [
    sender.process.onEnd(() =>
      receiver.process.after(CHUNK_MS, () => stream.fail(new Error("the sender died"))),
    ),
    receiver.process.onEnd(() => abort("the receiver died")),
  ];
  const timer = sender.process.after(TIMEOUT_MS, () => abort("no answer in time"));
  const onAbort = () => abort("the sender stops");
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    sendInOrder(() => {
      peers.log.delivered(message);
      receiver.handler.receiveSnapshot(message, stream.body()).then(
        () => respond(undefined),
        (error: unknown) => respond(new Error(errorMessage(error))),
      );
    });
    outcome.promise.catch(() => undefined);
    for await (const chunk of content.body) {
      const copy = Buffer.from(chunk);
      sendInOrder(() => stream.push(copy));
      await sender.process.delay(CHUNK_MS);
    }
    sendInOrder(() => stream.end());
    await outcome.promise;
  } finally {
    sender.process.cancel(timer);
    signal.removeEventListener("abort", onAbort);
    for (const each of unsubscribe) each();
  }
}

/** Buffers the chunks that have arrived until the receiver reads them. */
class ChunkStream {
  readonly #chunks: Uint8Array[] = [];
  #isEnded = false;
  #failure: Error | undefined;
  #wake: () => void = () => undefined;

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#wake();
  }

  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  fail(error: Error): void {
    if (!this.#isEnded) this.#failure ??= error;
    this.#wake();
  }

  async *body(): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) yield chunk;
      else if (this.#isEnded) return;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}
