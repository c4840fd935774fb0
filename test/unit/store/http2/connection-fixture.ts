import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { Connection, type ConnectionOptions } from "../../../../store/http2/connection.ts";
import { FrameWriter } from "../../../../store/http2/frame-writer.ts";
import type { Handler } from "../../../../store/server/rpc/service.ts";
import { router } from "../../../../store/server/transport/grpc/route.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";
import { block, framesOf, HELLO, type SeenFrame } from "./client-frames.ts";

export const ECHO = block("/echo");
export const ECHOES = block("/echoes");
/** Responds with the number of bytes that the request names. */
export const SIZED = block("/sized");
/** Reads nothing, and runs until the call is cancelled. */
export const NEVER_READS = block("/deaf");

const ZEROS = Buffer.alloc(65 * 1024 * 1024);

export const HANDLERS: Readonly<Record<string, Handler>> = {
  "/echo": { kind: "unary", call: async (request) => request },
  "/sized": {
    kind: "unary",
    call: async (request) => ZEROS.subarray(0, Buffer.from(request).readUInt32BE()),
  },
  "/echoes": {
    kind: "stream",
    call: async (requests, respond) => {
      for await (const request of requests) await respond(request);
    },
  },
  "/deaf": {
    kind: "stream",
    call: async (_requests, _respond, { signal }) => {
      await once(signal, "abort");
      throw signal.reason;
    },
  },
};

/** A gRPC connection without a socket or clock. As in the server, it writes only after calling wake(). */
export function connectionFixture(options: Partial<ConnectionOptions> = {}, hello: Buffer = HELLO) {
  const { log, lines } = recordedLog();
  const handled: number[] = [];
  const writes: Buffer[] = [];
  const writer = new FrameWriter();
  let isAwake = false;
  const onRequest = router(
    {
      table: new Map(Object.entries(HANDLERS)),
      httpHandler: async () => ({ status: 404, type: "text/plain", body: "" }),
      logger: log,
      requestBytesMax: 0,
      concurrentStreamsMax: 0,
      keepaliveIntervalMs: 0,
      keepaliveTimeoutMs: 0,
      onHandled: (_path, _kind, code) => handled.push(code),
    },
    { peer: "test", isSecure: false },
  );
  const wake = () => {
    isAwake = true;
  };
  const connection = new Connection(
    { onRequest, wake, wakeSoon: () => undefined },
    { streamsMax: 65_536, keepalive: { intervalMs: 0, timeoutMs: 0 }, ...options },
  );
  connection.receive(hello);
  connection.writeTo(new FrameWriter());

  /** Feeds the chunks to the connection, and returns the frames that it sends. */
  const send = async (...chunks: Buffer[]): Promise<SeenFrame[]> => {
    const before = writes.length;
    for (const chunk of chunks) connection.receive(chunk);
    for (await setImmediate(); isAwake; await setImmediate()) {
      isAwake = false;
      connection.writeTo(writer);
      if (writer.length > 0) writes.push(writer.take());
    }
    return writes.slice(before).flatMap(framesOf);
  };
  return { connection, send, handled, writes, lines };
}
