import { encodeHeaders } from "../../http2/hpack-encoder.ts";
import type { RequestHead } from "../../http2/request-head.ts";
import type { Stream, StreamListener } from "../../http2/stream.ts";
import type { AnswerHttp } from "../http-answer.ts";

/** Answers a request of HTTP/2 that is not gRPC, when the request has ended. Over TLS, curl and Prometheus ask in this way. */
export function answerNotGrpc(
  stream: Stream,
  { method, path }: RequestHead,
  answerHttp: AnswerHttp,
): StreamListener {
  let hasAsked = false;
  const answer = async () => {
    if (hasAsked) return;
    hasAsked = true;
    const { status, type, body } = await answerHttp({ method, url: path });
    if (stream.isClosed) return;
    stream.begin(encodeHeaders({ ":status": String(status), "content-type": type }));
    if (method !== "HEAD") stream.write(Buffer.from(body));
    stream.end();
  };
  return {
    onData: (_, isLast) => (isLast ? void answer() : stream.askForMore()),
    onStop: () => void answer(),
    onRoom: () => undefined,
    onClose: () => undefined,
  };
}
