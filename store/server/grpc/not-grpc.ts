import type { Duplex } from "node:stream";
import { encodeHeaders } from "../../http2/hpack-encoder.ts";
import type { RequestHead } from "../../http2/request-head.ts";
import type { Stream, StreamListener } from "../../http2/stream.ts";

const TEXT = Buffer.from(
  "This port of logstore serves gRPC. /health and /metrics are on --listen-client-http-urls.\n",
);
/** gRPC asks for this status, so that no client of plain HTTP takes the answer for a success. */
const HEAD = encodeHeaders({ ":status": "415", "content-type": "text/plain" });
const HTTP1_HEAD = `HTTP/1.1 415 Unsupported Media Type\r\nContent-Type: text/plain\r\nContent-Length: ${TEXT.length}\r\nConnection: close\r\n\r\n`;

/** Answers a request that is not gRPC with a short text, when the request has ended. */
export function answerWithText(stream: Stream, { method }: RequestHead): StreamListener {
  const answer = () => {
    if (stream.hasAnswerEnded) return;
    stream.begin(HEAD);
    if (method !== "HEAD") stream.write(TEXT);
    stream.end();
  };
  return {
    onData: (_, isLast) => (isLast ? answer() : stream.askForMore()),
    onStop: answer,
    onRoom: () => undefined,
    onClose: () => undefined,
  };
}

/** Gives a client of HTTP/1 the same text, and ends its connection. */
export function answerHttp1(socket: Duplex, first: Buffer): void {
  socket.end(first.toString("latin1", 0, 4) === "HEAD" ? HTTP1_HEAD : `${HTTP1_HEAD}${TEXT}`);
}
