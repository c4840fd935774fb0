import { once } from "node:events";
import type { ServerDuplexStream } from "@grpc/grpc-js";

/** Messages buffered per stream before it is paused. */
const WAITING_MAX = 16;

/**
 * Yields a stream's requests until the client half-closes, with backpressure through HTTP/2 flow control. Throws the
 * signal's reason if the call ends first. Unlike the stream's own iterator, it never destroys the stream, which is
 * still needed for responses.
 */
export async function* incomingMessages(
  call: ServerDuplexStream<Uint8Array, Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const waiting: Uint8Array[] = [];
  let hasEnded = false;
  let wake: () => void = () => undefined;
  call.on("data", (message: Uint8Array) => {
    waiting.push(message);
    if (waiting.length >= WAITING_MAX) call.pause();
    wake();
  });
  call.on("end", () => {
    hasEnded = true;
    wake();
  });
  const onAbort = () => wake();
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    for (;;) {
      signal.throwIfAborted();
      const message = waiting.shift();
      if (message !== undefined) {
        if (call.isPaused()) call.resume();
        yield message;
        continue;
      }
      if (hasEnded) return;
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  } finally {
    signal.removeEventListener("abort", onAbort);
    call.pause();
  }
}

/** Writes one message and waits for "drain" if necessary. Rejects if the signal aborts. */
export async function writeMessage(
  call: ServerDuplexStream<Uint8Array, Uint8Array>,
  message: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  if (!call.write(message)) await once(call, "drain", { signal });
}
