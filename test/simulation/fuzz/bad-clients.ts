import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { message } from "../../unit/store/http2/client-frames.ts";

export interface Status {
  readonly code: number;
  readonly text: string;
}

/** Sends bytes on a new connection and returns everything received. `isLast` half-closes after sending. */
export async function exchange(
  url: string,
  bytes: Buffer | string,
  { isLast = false } = {},
): Promise<Buffer> {
  const { hostname, port } = new URL(url);
  const socket = connect(Number(port), hostname);
  const chunks: Buffer[] = [];
  // A server that closes with unread data resets the connection.
  socket.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", () => undefined);
  if (isLast) socket.end(bytes);
  else socket.write(bytes);
  await new Promise((resolve) => socket.once("close", resolve));
  return Buffer.concat(chunks);
}

/** An HTTP/2 connection that sends arbitrary bytes as gRPC messages. */
export class BadClient implements Disposable {
  readonly session: ClientHttp2Session;

  constructor(url: string) {
    this.session = connectHttp2(url).on("error", () => undefined);
  }

  /** Starts a call such as "KV/Put", without reading the response. */
  open(method: string, bytes: Buffer = Buffer.alloc(0)): ClientHttp2Stream {
    const head = {
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
    };
    const stream = this.session.request(head).on("error", () => undefined);
    stream.write(message(bytes));
    return stream;
  }

  async call(method: string, bytes: Buffer): Promise<Status> {
    const stream = this.open(method, bytes);
    const status = statusOf(stream);
    stream.end().resume();
    return status;
  }

  [Symbol.dispose](): void {
    this.session.destroy();
  }
}

/** Resolves with code -1 if the stream closes without a gRPC status. */
export async function statusOf(stream: ClientHttp2Stream): Promise<Status> {
  return new Promise((resolve) => {
    const take = (fields: Readonly<Record<string, unknown>>) => {
      if (fields["grpc-status"] === undefined) return;
      resolve({
        code: Number(fields["grpc-status"]),
        text: decodeURIComponent(`${fields["grpc-message"] ?? ""}`),
      });
    };
    stream
      .on("response", take)
      .on("trailers", take)
      .on("close", () => resolve({ code: -1, text: "" }));
  });
}

export async function httpStatusOf(stream: ClientHttp2Stream): Promise<number> {
  const [head] = await once(stream.resume(), "response");
  return head[":status"];
}
